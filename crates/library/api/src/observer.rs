//! What a candidate sees, for other parts of its program.

use std::fmt;

use quorate_host::clock;
use quorate_runtime as driver;
use quorate_runtime::{ElectionProgress, Leader, Snapshot};
use tokio::sync::watch;

use super::events::Events;

/// Reads what a candidate sees of its election. It keeps neither the candidate nor a leadership alive.
///
/// Get one from [`Election::observer`](crate::Election::observer) or [`Elections::observer`](crate::Elections::observer).
/// `quorate::Onlooker` is an older name of this type.
#[doc(alias = "Onlooker")]
#[derive(Clone)]
pub struct Observer {
    handle: driver::ElectionHandle,
    progress: watch::Receiver<ElectionProgress>,
}

impl Observer {
    pub(super) fn new(handle: driver::ElectionHandle, progress: watch::Receiver<ElectionProgress>) -> Self {
        Self { handle, progress }
    }

    /// Who leads, as far as the candidate has seen.
    #[must_use]
    pub fn leader(&self) -> Option<Leader> {
        self.handle.leader(clock::now().at)
    }

    /// Everything that the candidate knows, for people and for JSON.
    #[must_use]
    pub fn status(&self) -> Snapshot {
        self.handle.snapshot(clock::now())
    }

    /// The present state of the election, then every change, until the candidate has ended.
    pub fn events(&self) -> Events {
        Events::for_election(&self.handle, &self.progress)
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observer").field("leader", &self.leader()).finish()
    }
}
