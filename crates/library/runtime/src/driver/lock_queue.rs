//! Decides when a lock's candidate enters and leaves the queue of waiters, and whether it polls before its first attempt.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{Candidate, Event, Moment};

use super::reporter::Reporter;
use crate::held_names::HeldNames;
use crate::turns::LockQueueClient;

/// A candidate's use of the queue of waiters. Does nothing unless the candidate is a lock.
#[derive(Default)]
pub(crate) struct LockQueueing {
    /// `None` for an election.
    held_names: Option<Arc<HeldNames>>,
    /// `None` also for a lock that does not wait for holders.
    queue_client: Option<Box<LockQueueClient>>,
    has_begun: bool,
}

/// Whether a candidate holds the lease, wants it, or neither.
#[derive(Clone, Copy)]
pub(super) enum LeaseInterest {
    Holds,
    Wants,
    None,
}

impl LockQueueing {
    pub(crate) fn new(held_names: Arc<HeldNames>, queue_client: Option<Box<LockQueueClient>>) -> Self {
        Self { held_names: Some(held_names), queue_client, has_begun: false }
    }

    pub(super) fn has_queued_behind_others(&self) -> bool {
        self.queue_client.as_ref().is_some_and(|queue_client| queue_client.has_queued_behind_others)
    }

    /// Whether this is a try of a name that the process has held within the last `poll_interval`. Voters refuse its grant
    /// unless the process has polled them since the release. A lock that waits polls while it checks the queue.
    pub(crate) fn is_repeated_try(&self, name: &str, now: Moment, poll_interval: Duration) -> bool {
        self.queue_client.is_none()
            && self.last_held(name).is_some_and(|held_at| now.observer_elapsed(held_at) < poll_interval)
    }

    /// Checks the queue first if this process has recently held `name`: a previous holder must not overtake the
    /// waiters. Other processes request the lease at once, so a free lock needs no extra request.
    ///
    /// Call this method before the core campaigns, and pass the returned event to the core.
    pub(super) fn begin(&mut self, name: &str) -> Option<Event> {
        if std::mem::replace(&mut self.has_begun, true) || self.last_held(name).is_none() {
            return None;
        }
        Some(self.queue_client.as_mut()?.peek())
    }

    fn last_held(&self, name: &str) -> Option<Moment> {
        self.held_names.as_ref()?.last_held(name)
    }

    /// Remembers that this process holds the lock `name`, for its next request of that name.
    pub(super) fn record_held(&self, name: &str, now: Moment) {
        if let Some(names) = &self.held_names {
            names.record(name, now);
        }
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
        let queue_client = self.queue_client.as_mut()?;
        match interest {
            LeaseInterest::Holds | LeaseInterest::None => queue_client.leave(),
            LeaseInterest::Wants if queue_client.is_waiting_for_turn() => {
                let term = if reporter.handle.is_taken() {
                    None
                } else {
                    core.observations().map(|observed| observed.term).max()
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
        match &mut self.queue_client {
            // Box the future, so that it does not enlarge the tasks of elections, which never queue.
            Some(queue_client) if queue_client.is_waiting_for_turn() => {
                Box::new(Box::pin(queue_client.next()).await)
            }
            _ => std::future::pending().await,
        }
    }
}
