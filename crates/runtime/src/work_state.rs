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
