//! Decides when a lock's candidate enters and leaves the queue of waiters, and whether it polls before its
//! first attempt.

use std::sync::Arc;

use quorate_proto::{Candidate, Event, KnownVoter, Moment};

use super::reporter::Reporter;
use crate::held_names::{HeldNames, LastUse};
use crate::lock_queues::LockQueueClient;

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

    /// Whether this is a try whose grants the voters would refuse, because the process has not polled them
    /// since it released `name`. A lock that waits polls anyway, while it checks the queue.
    ///
    /// A try does not poll before the release is complete: the poll could overtake it, and show the lock as
    /// taken.
    pub(crate) fn needs_first_poll(
        &self,
        name: &str,
        now: Moment,
        core: &Candidate,
        known: &[Option<KnownVoter>],
    ) -> bool {
        let (None, Some(LastUse::Released(released_at))) = (&self.queue_client, self.last_use(name)) else {
            return false;
        };
        let was_polled_since = |voter: &usize| {
            known[*voter].is_some_and(|known| released_at.is_at_or_before(known.reading.sent))
        };
        now.observer_elapsed(released_at) < core.settings().timing.observe_interval
            && !core.list().for_leases().is_quorum((0..known.len()).filter(was_polled_since).collect())
    }

    /// Checks the queue first if this process has recently held `name`: a previous holder must not overtake
    /// the waiters. Other processes request the lease at once, so a free lock needs no extra request.
    ///
    /// Call this method before the core campaigns, and pass the returned event to the core.
    pub(super) fn begin(&mut self, name: &str) -> Option<Event> {
        if std::mem::replace(&mut self.has_begun, true) || self.last_use(name).is_none() {
            return None;
        }
        Some(self.queue_client.as_mut()?.peek())
    }

    fn last_use(&self, name: &str) -> Option<LastUse> {
        self.held_names.as_ref()?.last_use(name)
    }

    /// Remembers what this process has done with the lock `name`, for its next request of that name.
    pub(super) fn record_use(&self, name: &str, last_use: LastUse) {
        if let Some(names) = &self.held_names {
            names.record(name, last_use);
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
                let term = if reporter.handle.view().is_taken() {
                    None
                } else {
                    core.observations().map(|observed| observed.term).max()
                };
                queue_client
                    .record_other_holder(reporter.handle.view().is_taken() && !core.has_notified_release());
                // Wait 1.5 poll intervals, so that a second poll confirms that the lease is free.
                queue_client.record_free(term, core.settings().timing.standby_interval * 3 / 2);
                None
            }
            LeaseInterest::Wants
                if !reporter.is_try_lock() && !core.is_electing() && reporter.handle.view().is_taken() =>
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
