//! The state of a candidate's work. The lease says who may work; the state says whether the work runs.

use quorate_proto::words;
use serde::{Deserialize, Serialize};

words! {
    /// What the command of a candidate is doing. Only the supervisor sets the state. A candidate without a
    /// command has no work state.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "camelCase")]
    pub enum WorkState {
        /// The command does not run, or runs as a standby that the `--promote` hook has not made active.
        Stopped = "stopped",
        /// The command runs, and has not been ready yet in this term.
        Starting = "starting",
        /// The command runs, any `--promote` hook has succeeded, and its startup and readiness probes pass.
        Ready = "ready",
        /// The command has been ready in this term, and now fails its readiness probe.
        Unready = "unready",
        /// The command has been asked to stop.
        Stopping = "stopping",
        /// The command exited with an error, or was given up because a probe, its `postStart` hook or its
        /// `--promote` hook failed.
        Failed = "failed",
    }
}

words! {
    /// How the work of a term ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum WorkEnd {
        /// The command exited by itself, and no process that it left behind had to be killed.
        Exited = "exited",
        /// The command stopped as requested, in time.
        Stopped = "stopped",
        /// The command, or a process that it left behind, was killed.
        Killed = "killed",
    }
}

/// How a job ended. A job is a command that `exec` does not restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobEnd {
    /// The job exited by itself with 0.
    Completed,
    /// The job exited by itself with a non-zero code.
    Failed,
    /// The job was stopped before it finished.
    Interrupted,
}

words! {
    /// How Quorate interrupted the work, which may therefore be incomplete.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CutOff {
        /// A command that is meant to end by itself was asked to stop.
        Stopped = "stopped",
        /// The command, or one of its child processes, did not stop in time.
        Killed = "killed",
        /// The command ended by itself, and processes that it had started were stopped.
        Children = "children",
    }
}

/// The result of the command's last run in a term, as the history stores it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunResult {
    /// The command's exit code as a shell shows it, if the command exited by itself.
    pub exit_code: Option<u8>,
    /// How Quorate interrupted the run, if at all.
    pub cut_off: Option<CutOff>,
}
