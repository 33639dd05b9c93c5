//! How the hard deadline of a claim is enforced.

use quorate_proto::words;
use serde::{Deserialize, Serialize};

words! {
    /// What happens if work has not stopped near the end of the lease.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Watchdog {
        /// No watchdog: the process is not terminated.
        None = "none",
        /// The process exits by itself, which works only if it is not suspended.
        Exit = "exit",
        /// The kernel kills the process, even if it is stopped or frozen.
        Kill = "kill",
    }
}
