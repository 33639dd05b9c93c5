//! The request that an election's work ends after its running action.
//!
//! Promise: once the request has returned, the election's leadership is false, and no campaign runs. Nothing is
//! released here, because the work may still run.

use std::sync::Arc;

use quorate::{Cause, Leadership};
use quorate_host::sync::Mutex;
use tokio_util::sync::CancellationToken;

use crate::lease::{Lease, WeakLease};
use crate::runtime::Service;

/// Whether an election has to finish. Clones share that state.
#[derive(Clone, Default)]
pub struct Finish {
    requested: CancellationToken,
    /// The latest lease of the election, which has at most one at a time.
    latest: Arc<Mutex<WeakLease>>,
}

impl Finish {
    pub fn request(&self) {
        self.requested.cancel();
        let latest = self.latest.lock();
        latest.set_cause(Cause::Shutdown);
        latest.give_up();
    }

    pub fn is_requested(&self) -> bool {
        self.requested.is_cancelled()
    }

    /// Runs a campaign, or returns `None` once the election has to finish.
    pub async fn guard<T>(&self, campaign: impl Future<Output = T>) -> Option<T> {
        self.requested.run_until_cancelled(campaign).await
    }

    /// Creates the lease for a leadership that was just won, so that the request reaches its work.
    pub fn lease(&self, leadership: Leadership, service: &'static Service) -> Lease {
        let lease = Lease::for_election(leadership, service);
        *self.latest.lock() = lease.downgrade();
        // A request since the end of the campaign has found the previous lease.
        if self.is_requested() {
            self.request();
        }
        lease
    }
}
