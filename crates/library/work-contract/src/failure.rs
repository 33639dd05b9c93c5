//! Why work has failed, in a form that is short enough to store at the voters.

use serde::{Deserialize, Serialize};

/// Why the work did not become ready, or stopped being ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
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
    HealthCheck,
    /// The work was not ready within the time that a rollout gives a new revision of the pods.
    Timeout {
        /// How long the work was given to become ready.
        seconds: u64,
    },
    /// Any other cause, including causes that only a later version of Quorate knows.
    #[serde(other)]
    Other,
}

impl FailureCause {
    /// A human-readable description of the cause.
    #[must_use]
    pub fn message(self) -> String {
        match self {
            Self::Exit { code: 0 } => "exit code 0 before it was ready".to_owned(),
            Self::Exit { code } => format!("exit code {code}"),
            Self::PostStartHook => "the postStart hook failed".to_owned(),
            Self::StartupProbe => "the startup probe failed".to_owned(),
            Self::LivenessProbe => "the liveness probe failed".to_owned(),
            Self::HealthCheck => "the health check failed".to_owned(),
            Self::Timeout { seconds } => format!("timeout: not ready after {seconds} s"),
            Self::Other => "the work failed".to_owned(),
        }
    }
}
