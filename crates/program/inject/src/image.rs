//! The command of an image, and how Kubernetes applies it to a container without `command`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::nested_exec;

/// The signals 1 to 31 of Linux on x86 and ARM.
const SIGNALS: [&str; 31] = [
    "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2", "PIPE",
    "ALRM", "TERM", "STKFLT", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG", "XCPU", "XFSZ",
    "VTALRM", "PROF", "WINCH", "IO", "PWR", "SYS",
];

/// The command and the stop signal from an image's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ImageConfig {
    /// The image's `ENTRYPOINT`: the program and its fixed arguments.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub entrypoint: Vec<String>,
    /// The image's `CMD`, which follows the entrypoint unless the container has `args`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cmd: Vec<String>,
    /// The image's `STOPSIGNAL`, as an unparsed name or number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<String>,
}

/// The image from which an injection has read the work's command.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct RecordedImage {
    /// The image's name, as written in the container.
    pub(crate) name: String,
    #[serde(flatten)]
    pub(crate) config: ImageConfig,
}

impl ImageConfig {
    /// The container `command` that is equivalent to the image's command. Omits `CMD` if the container has
    /// `args`.
    pub(crate) fn command(&self, has_args: bool) -> Vec<Value> {
        // `ENTRYPOINT [""]` clears the entrypoint of the base image.
        let entrypoint = if self.entrypoint == [""] { &[] } else { self.entrypoint.as_slice() };
        let cmd = if has_args { &[] } else { self.cmd.as_slice() };
        // Escape `$`, because the kubelet expands $(NAME) and $$ in a container's command, but not in an
        // image's command.
        entrypoint.iter().chain(cmd).map(|word| word.replace('$', "$$").into()).collect()
    }

    /// Whether [`Self::command`] returns `words`, with or without `args`, which may have changed since the
    /// injection, and with or without the image's own `quorate exec --`.
    pub(crate) fn has_command(&self, words: &[Value]) -> bool {
        let commands = [self.command(true), self.command(false)];
        commands.iter().any(|command| command == words || nested_exec::without_exec_wrapper(command) == words)
    }
}

/// The canonical name, such as `SIGTERM`, for a signal's number or case-insensitive name. `None` for
/// real-time and unknown signals.
pub(crate) fn signal_name(signal: &str) -> Option<String> {
    let signal = signal.trim().to_uppercase();
    let name = match signal.trim_prefix("SIG") {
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
