//! Decides when a lock's candidate enters and leaves the queue of waiters.

use quorate_proto::{Candidate, Event};

use super::observations;
use super::reporter::Reporter;
use crate::turns::LockQueueClient;

/// A candidate's use of the queue of waiters. Does nothing unless the candidate is a lock that waits.
pub(super) struct LockQueueing(Option<Box<LockQueueClient>>);

/// Whether a candidate holds the lease, wants it, or neither.
#[derive(Clone, Copy)]
pub(super) enum LeaseInterest {
    Holds,
    Wants,
    None,
}

impl LockQueueing {
    pub(super) fn new(queue_client: Option<Box<LockQueueClient>>) -> Self {
        Self(queue_client)
    }

    pub(super) fn has_queued_behind_others(&self) -> bool {
        self.0.as_ref().is_some_and(|queue_client| queue_client.has_queued_behind_others)
    }

    /// Checks the queue first if this process has recently held `name`. Call this method before the core
    /// campaigns, and pass the returned event to the core.
    pub(super) fn begin(&mut self, name: &str) -> Option<Event> {
        self.0.as_mut()?.begin(name)
    }

    /// Enters or leaves the queue according to `interest`, and returns any event for the core. A candidate
    /// enters when it sees another holder. It leaves when it gives up or gets the lease, so that the next
    /// waiter can prepare while the holder works.
    pub(super) fn update_membership(
        &mut self,
        interest: LeaseInterest,
        core: &Candidate,
        reporter: &Reporter,
    ) -> Option<Event> {
        let queue_client = self.0.as_mut()?;
        match interest {
            LeaseInterest::Holds => {
                queue_client.record_held(reporter.election());
                queue_client.leave()
            }
            LeaseInterest::None => queue_client.leave(),
            LeaseInterest::Wants if queue_client.is_waiting_for_turn() => {
                let term = if reporter.handle.is_taken() {
                    None
                } else {
                    observations(core).map(|observed| observed.term).max()
                };
                queue_client.record_other_holder(reporter.handle.is_taken() && !core.has_notified_release());
                // Wait 1.5 poll intervals, so that a second poll confirms that the lease is free.
                queue_client.record_free(term, core.settings().timing.standby_interval * 3 / 2);
                None
            }
            LeaseInterest::Wants
                if !reporter.is_try_lock() && !core.is_electing() && reporter.handle.is_taken() =>
            {
                queue_client.wait()
            }
            LeaseInterest::Wants => None,
        }
    }

    /// Waits for an update from the queue, and returns it as an event for the core. Stays pending unless the
    /// candidate is waiting for its turn. Cancel-safe.
    pub(super) async fn next(&mut self) -> Box<Event> {
        match &mut self.0 {
            // Box the future, so that it does not enlarge the tasks of elections, which never queue.
            Some(queue_client) if queue_client.is_waiting_for_turn() => {
                Box::new(Box::pin(queue_client.next()).await)
            }
            _ => std::future::pending().await,
        }
    }
}
