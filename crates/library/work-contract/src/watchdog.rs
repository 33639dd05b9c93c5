//! How the deadline is enforced by which a leader's work must have stopped.

use quorate_proto::words;
use serde::{Deserialize, Serialize};

words! {
    /// What happens if work has not stopped near the end of the lease.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Watchdog {
        /// No watchdog: the `quorate` process is not terminated.
        None = "none",
        /// The `quorate` process exits by itself, which works only if it is not suspended.
        Exit = "exit",
        /// The kernel kills the `quorate` process, even if it is stopped or frozen.
        Kill = "kill",
    }
}
