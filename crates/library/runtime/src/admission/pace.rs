//! Holds requests back while their caller does not take the locks that it has won.
//!
//! An event loop that starts thousands of tasks sees its first result seconds later. Each lock that is won until then
//! has to be renewed, and keeps its name from others.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit, watch};

/// How many locks may wait for their caller. It may release them all at once, and renewals then wait behind that.
const MAX_UNTAKEN: usize = 64;
/// How many requests that have passed may wait for a permit. They are won even if the caller falls behind meanwhile.
const MAX_PASSING: usize = 32;

/// The pace of one caller. Clones are the same.
#[derive(Clone, Debug)]
pub struct Pace(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    passing: Semaphore,
    untaken: watch::Sender<usize>,
}

/// A lock that waits for its caller, until this is dropped.
pub struct Untaken(Pace);

impl Default for Pace {
    fn default() -> Self {
        Self(Arc::new(Shared { passing: Semaphore::new(MAX_PASSING), untaken: watch::Sender::new(0) }))
    }
}

impl Pace {
    /// Records that a lock was won.
    #[must_use]
    pub fn won(&self) -> Untaken {
        self.0.untaken.send_if_modified(|untaken| {
            *untaken += 1;
            false
        });
        Untaken(self.clone())
    }

    /// Whether a request has to wait.
    pub(super) fn is_behind(&self) -> bool {
        *self.0.untaken.borrow() >= MAX_UNTAKEN || self.0.passing.available_permits() < MAX_PASSING
    }

    /// Returns when the caller has caught up. Keep the result while waiting for a permit.
    pub(super) async fn pass(&self) -> Option<SemaphorePermit<'_>> {
        // Neither is ever closed.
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
