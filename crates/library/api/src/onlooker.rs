//! What a candidate sees, for other parts of its program.

use std::fmt;

use quorate_host::clock;
use quorate_runtime as driver;
use quorate_runtime::{ElectionProgress, Leader, Snapshot};
use tokio::sync::watch;

use super::events::Events;

/// Reads what a candidate sees of its election. It keeps neither the candidate nor a leadership alive.
#[derive(Clone)]
pub struct Onlooker {
    handle: driver::ElectionHandle,
    progress: watch::Receiver<ElectionProgress>,
}

impl Onlooker {
    pub(super) fn new(handle: driver::ElectionHandle, progress: watch::Receiver<ElectionProgress>) -> Self {
        Self { handle, progress }
    }

    /// As [`Election::leader`](crate::Election::leader).
    #[must_use]
    pub fn leader(&self) -> Option<Leader> {
        self.handle.leader(clock::now().at)
    }

    /// As [`Election::status`](crate::Election::status).
    #[must_use]
    pub fn status(&self) -> Snapshot {
        self.handle.snapshot(clock::now())
    }

    /// The present state of the election, then every change, until the candidate has ended.
    pub fn events(&self) -> Events {
        Events::for_election(&self.handle, &self.progress)
    }
}

impl fmt::Debug for Onlooker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Onlooker").field("leader", &self.leader()).finish()
    }
}
