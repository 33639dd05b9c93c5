//! Why work has failed, in a form that is short enough to store at the voters.

use serde::{Deserialize, Serialize};

/// Why the work did not become ready, or stopped being ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
#[non_exhaustive]
pub enum FailureCause {
    /// The command ended by itself: with an error, or with 0 before it was ready.
    Exit {
        /// The command's exit code, as a shell shows it.
        code: u8,
    },
    /// The command's `postStart` hook failed.
    PostStartHook,
    /// The command's startup probe failed.
    StartupProbe,
    /// The command's liveness probe failed.
    LivenessProbe,
    /// The work's health check failed.
    HealthCheck {
        /// How the last check failed, if that is known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        detail: Option<FailureDetail>,
    },
    /// The `--promote` hook failed.
    Promotion {
        /// How the hook failed, if it could be started.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        detail: Option<FailureDetail>,
    },
    /// The command could not be started.
    NotStarted,
    /// The command ran for longer than `--hold-at-most` allows.
    HeldTooLong,
    /// The work was not ready within the time that a rollout gives a new revision of the pods.
    Timeout {
        /// How long the work was given to become ready.
        seconds: u64,
    },
    /// The work of a library's leader sent no heartbeat within its `heartbeat_timeout`.
    NoHeartbeat {
        /// The timeout, in milliseconds.
        ms: u64,
    },
    /// Any other cause, including causes that only a later version of Quorate knows.
    #[serde(other)]
    Other,
}

/// How a health check or a hook has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
#[non_exhaustive]
pub enum FailureDetail {
    /// The program exited with an error.
    Exit {
        /// The exit code, as a shell shows it.
        code: u8,
    },
    /// The server responded with a status that is no success.
    HttpStatus {
        /// The status code.
        code: u16,
    },
    /// Nothing listens at the port.
    Refused,
    /// The check or the hook did not end in time.
    Timeout,
    /// A detail that only a later version of Quorate knows.
    #[serde(other)]
    Other,
}

impl FailureCause {
    /// A human-readable description of the cause.
    #[must_use]
    pub fn message(self) -> String {
        match self {
            Self::Exit { code: 0 } => "exit code 0 before it was ready".to_owned(),
            Self::Exit { code } => describe_exit_code(code),
            Self::PostStartHook => "the postStart hook failed".to_owned(),
            Self::StartupProbe => "the startup probe failed".to_owned(),
            Self::LivenessProbe => "the liveness probe failed".to_owned(),
            Self::HealthCheck { detail } => describe_failure("the health check", detail),
            Self::Promotion { detail } => describe_failure("the --promote hook", detail),
            Self::NotStarted => "the command could not be started".to_owned(),
            Self::HeldTooLong => "the command ran for longer than --hold-at-most allows".to_owned(),
            Self::Timeout { seconds } => format!("timeout: not ready after {seconds} s"),
            Self::NoHeartbeat { ms } => {
                let seconds = format!("{}.{:03}", ms / 1000, ms % 1000);
                format!(
                    "the work sent no heartbeat for {} s",
                    seconds.trim_end_matches('0').trim_end_matches('.')
                )
            }
            Self::Other => "the work failed".to_owned(),
        }
    }
}

fn describe_failure(subject: &str, detail: Option<FailureDetail>) -> String {
    match detail {
        Some(FailureDetail::Exit { code }) => format!("{subject} failed with {}", describe_exit_code(code)),
        Some(FailureDetail::HttpStatus { code }) => format!("{subject} failed with HTTP status {code}"),
        Some(FailureDetail::Refused) => format!("{subject} failed, because its connection was refused"),
        Some(FailureDetail::Timeout) => format!("{subject} timed out"),
        Some(FailureDetail::Other) | None => format!("{subject} failed"),
    }
}

/// Describes an exit code, as in "exit code 137, as after SIGKILL". A shell reports a signal as 128 plus its
/// number, but a program can also exit with such a code by itself.
#[must_use]
pub fn describe_exit_code(code: u8) -> String {
    // Only the signals whose numbers are the same on all platforms.
    let signal = match code.checked_sub(128) {
        Some(1) => "HUP",
        Some(2) => "INT",
        Some(3) => "QUIT",
        Some(4) => "ILL",
        Some(6) => "ABRT",
        Some(8) => "FPE",
        Some(9) => "KILL",
        Some(11) => "SEGV",
        Some(13) => "PIPE",
        Some(15) => "TERM",
        _ => return format!("exit code {code}"),
    };
    format!("exit code {code}, as after SIG{signal}")
}
