//! The state of a candidate's work. The lease says who may work; this says whether the work runs.

use quorate_proto::words;
use serde::{Deserialize, Serialize};

words! {
    /// What the command of a candidate is doing. Only the supervisor sets it; a candidate without a command has none.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "camelCase")]
    pub enum WorkState {
        /// It does not run, or has not been promoted.
        Stopped = "stopped",
        /// It runs, and has not been ready yet in this term.
        Starting = "starting",
        /// It runs, its promotion has succeeded, and its startup and readiness probes pass.
        Ready = "ready",
        /// It has been ready in this term, and now fails its readiness probe.
        Unready = "unready",
        /// It has been asked to stop.
        Stopping = "stopping",
        /// It ended with an error, or was given up because of its probes, its hook or its promotion.
        Failed = "failed",
    }
}

words! {
    /// How the work of a term ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum WorkEnd {
        /// It exited by itself, and nothing that it left behind had to be killed.
        Exited = "exited",
        /// It stopped as requested, in time.
        Stopped = "stopped",
        /// It, or something it had left behind, was killed.
        Killed = "killed",
    }
}

words! {
    /// How a command ended that `exec` does not start again.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum JobEnd {
        /// It exited by itself with 0.
        Completed = "completed",
        /// It exited by itself with another code.
        Failed = "failed",
        /// It was stopped before its end.
        Interrupted = "interrupted",
    }
}

words! {
    /// How Quorate has cut work off, which may be incomplete therefore.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CutOff {
        /// A command that is meant to end by itself was asked to stop.
        Stopped = "stopped",
        /// The command, or a process of it, did not stop in time.
        Killed = "killed",
        /// The command ended by itself, and processes that it had started were stopped.
        Children = "children",
    }
}

/// What the history keeps of the last run of a term's command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunResult {
    /// Its exit code as a shell shows it, if it ended by itself.
    pub exit_code: Option<u8>,
    /// Whether it was cut off.
    pub cut_off: Option<CutOff>,
}
