//! Backpressure: delays new lock requests while the caller has not collected the locks already acquired.
//!
//! An event loop that starts thousands of tasks sees its first result seconds later. Meanwhile each acquired
//! lock has to be renewed, and blocks other processes that want the same name.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit, watch};

/// How many acquired locks may wait to be collected by the caller. The caller may release all these locks at
/// once, which delays renewals.
const MAX_UNTAKEN: usize = 64;
/// How many requests may be past the backpressure check and waiting for an admission permit. These requests
/// proceed even if the caller falls behind meanwhile.
const MAX_PASSING: usize = 32;

/// Delays one caller's lock requests while too many acquired locks are uncollected. Clones share the state.
#[derive(Clone, Debug)]
pub struct Pace(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    passing: Semaphore,
    untaken: watch::Sender<usize>,
}

/// A guard that counts an acquired lock as uncollected. Drop the guard when the caller receives the lock.
pub struct Untaken(Pace);

impl Default for Pace {
    fn default() -> Self {
        Self(Arc::new(Shared { passing: Semaphore::new(MAX_PASSING), untaken: watch::Sender::new(0) }))
    }
}

impl Pace {
    /// Counts a newly acquired lock as uncollected until the returned guard is dropped.
    #[must_use]
    pub fn won(&self) -> Untaken {
        self.0.untaken.send_if_modified(|untaken| {
            *untaken += 1;
            false
        });
        Untaken(self.clone())
    }

    /// Whether a new request has to wait, because too many locks are uncollected or earlier requests are
    /// waiting.
    pub(super) fn is_behind(&self) -> bool {
        *self.0.untaken.borrow() >= MAX_UNTAKEN || self.0.passing.available_permits() < MAX_PASSING
    }

    /// Waits until fewer than `MAX_UNTAKEN` locks are uncollected. Hold the result while waiting for an
    /// admission permit.
    pub(super) async fn pass(&self) -> Option<SemaphorePermit<'_>> {
        // Neither wait can fail, because the semaphore and the channel are never closed.
        let passing = self.0.passing.acquire().await.ok();
        let _ = self.0.untaken.subscribe().wait_for(|&untaken| untaken < MAX_UNTAKEN).await;
        passing
    }
}

impl Drop for Untaken {
    fn drop(&mut self) {
        self.0.0.untaken.send_if_modified(|untaken| {
            *untaken -= 1;
            *untaken == MAX_UNTAKEN - 1
        });
    }
}
