//! What an image runs, and how Kubernetes combines that with a container that names no command.

use serde::{Deserialize, Serialize};
use serde_json::Value;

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
    /// The `command` for a container. Its `args` would replace the `CMD`.
    pub(crate) fn command(&self, has_args: bool) -> Vec<Value> {
        // `ENTRYPOINT [""]` takes back that of the base image.
        let entrypoint = if self.entrypoint == [""] { &[] } else { self.entrypoint.as_slice() };
        let cmd = if has_args { &[] } else { self.cmd.as_slice() };
        // The kubelet replaces $(NAME) and $$ in a container's command, and not in an image's.
        entrypoint.iter().chain(cmd).map(|word| word.replace('$', "$$").into()).collect()
    }

    /// Whether [`Self::command`] gives these words. The container may have gained or lost its `args` since.
    pub(crate) fn has_command(&self, words: &[Value]) -> bool {
        self.command(true) == words || self.command(false) == words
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
