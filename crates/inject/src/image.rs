//! What an image runs, and how Kubernetes combines that with a container that names no command.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::fields::items;

/// The signals 1 to 31 of Linux on x86 and ARM.
const SIGNALS: [&str; 31] = [
    "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2", "PIPE",
    "ALRM", "TERM", "STKFLT", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG", "XCPU", "XFSZ",
    "VTALRM", "PROF", "WINCH", "IO", "PWR", "SYS",
];

/// What the configuration of an image says about its process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ImageConfig {
    /// `ENTRYPOINT`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub entrypoint: Vec<String>,
    /// `CMD`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cmd: Vec<String>,
    /// `STOPSIGNAL`, as it is written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<String>,
}

/// The image from which an injection has its command.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct ReadImage {
    /// As the container names it.
    pub(crate) name: String,
    #[serde(flatten)]
    pub(crate) config: ImageConfig,
}

impl ImageConfig {
    /// What precedes the `args` of the container. These replace the `CMD`.
    pub(crate) fn command(&self, container: &Value) -> Vec<&str> {
        // `ENTRYPOINT [""]` takes back that of the base image.
        let entrypoint = if self.entrypoint == [""] { &[] } else { self.entrypoint.as_slice() };
        let cmd = if items(&container["args"]).is_empty() { self.cmd.as_slice() } else { &[] };
        entrypoint.iter().chain(cmd).map(String::as_str).collect()
    }
}

/// The usual name of a signal that is given by a number or a name in any case. `None` for real-time and unknown signals.
pub(crate) fn signal_name(signal: &str) -> Option<String> {
    let signal = signal.trim().to_uppercase();
    let name = match signal.strip_prefix("SIG").unwrap_or(&signal) {
        "CLD" => "CHLD",
        "IOT" => "ABRT",
        "POLL" => "IO",
        other => other,
    };
    let mut known = SIGNALS.iter().zip(1_u8..);
    known
        .find(|(known, number)| **known == name || name.parse() == Ok(*number))
        .map(|(name, _)| format!("SIG{name}"))
}
