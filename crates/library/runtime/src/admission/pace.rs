//! Backpressure: delays new lock requests while the caller has not collected the locks already acquired.
//!
//! An event loop that starts thousands of tasks sees its first result seconds later. Meanwhile each acquired
//! lock has to be renewed, and blocks other processes that want the same name.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit, watch};

/// How many acquired locks may wait to be collected by the caller. The caller may release all these locks at
/// once, which delays renewals.
const MAX_UNCOLLECTED: usize = 64;
/// How many requests may be past the backpressure check and waiting for an admission permit. These requests
/// proceed even if the caller falls behind meanwhile.
const MAX_AWAITING_PERMIT: usize = 32;

/// Delays one caller's lock requests while too many acquired locks are uncollected. Clones share the state.
#[derive(Clone, Debug)]
pub struct Pace(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    awaiting_permit: Semaphore,
    uncollected: watch::Sender<usize>,
}

/// A guard that counts an acquired lock as uncollected. Drop the guard when the caller receives the lock.
pub struct UncollectedLock(Pace);

impl Default for Pace {
    fn default() -> Self {
        Self(Arc::new(Shared {
            awaiting_permit: Semaphore::new(MAX_AWAITING_PERMIT),
            uncollected: watch::Sender::new(0),
        }))
    }
}

impl Pace {
    /// Counts a newly acquired lock as uncollected until the returned guard is dropped.
    #[must_use]
    pub fn won(&self) -> UncollectedLock {
        self.0.uncollected.send_if_modified(|uncollected| {
            *uncollected += 1;
            false
        });
        UncollectedLock(self.clone())
    }

    /// Whether a new request has to wait, because too many locks are uncollected or earlier requests are
    /// waiting.
    pub(super) fn is_behind(&self) -> bool {
        *self.0.uncollected.borrow() >= MAX_UNCOLLECTED
            || self.0.awaiting_permit.available_permits() < MAX_AWAITING_PERMIT
    }

    /// Waits until fewer than `MAX_UNCOLLECTED` locks are uncollected. Hold the result while waiting for an
    /// admission permit.
    pub(super) async fn wait_for_capacity(&self) -> Option<SemaphorePermit<'_>> {
        // Neither wait can fail, because the semaphore and the channel are never closed.
        let awaiting_permit = self.0.awaiting_permit.acquire().await.ok();
        let _ = self.0.uncollected.subscribe().wait_for(|&uncollected| uncollected < MAX_UNCOLLECTED).await;
        awaiting_permit
    }
}

impl Drop for UncollectedLock {
    fn drop(&mut self) {
        self.0.0.uncollected.send_if_modified(|uncollected| {
            *uncollected -= 1;
            *uncollected == MAX_UNCOLLECTED - 1
        });
    }
}
