//! Why work has failed, in a form that is short enough for a note at the voters.

use serde::{Deserialize, Serialize};

/// Why work did not get ready, or did not stay so.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub enum FailureCause {
    /// The command ended by itself: with an error, or with 0 before it was ready.
    Exit {
        /// Its exit code, as a shell shows it.
        code: u8,
    },
    /// Its `postStart` hook failed.
    PostStartHook,
    /// Its startup probe failed.
    StartupProbe,
    /// Its liveness probe failed.
    LivenessProbe,
    /// Its health check failed.
    HealthCheck,
    /// It was not ready at the end of its trial.
    Timeout {
        /// The time that it had.
        seconds: u64,
    },
    /// Any other cause, also one that only a later version knows.
    #[serde(other)]
    Other,
}

impl FailureCause {
    /// The cause for people.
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
