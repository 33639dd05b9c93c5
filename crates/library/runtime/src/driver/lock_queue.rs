//! When a lock enters the queue of its waiters, and when it leaves it.

use quorate_proto::{Candidate, Event};

use super::observations;
use super::reporter::Reporter;
use crate::turns::Turns;

/// Does nothing unless the candidate is a lock that waits.
pub(super) struct Queueing(Option<Box<Turns>>);

/// What a candidate wants of the lease.
#[derive(Clone, Copy)]
pub(super) enum Interest {
    Holds,
    Wants,
    None,
}

impl Queueing {
    pub(super) fn new(turns: Option<Box<Turns>>) -> Self {
        Self(turns)
    }

    /// Whether others are or were ahead in the queue.
    pub(super) fn has_met_others(&self) -> bool {
        self.0.as_ref().is_some_and(|turns| turns.has_met_others)
    }

    /// Must come before the core may campaign. Returns the event for the core.
    pub(super) fn begin(&mut self, name: &str) -> Option<Event> {
        self.0.as_mut()?.begin(name)
    }

    /// A lock is in the queue from when it sees another holder until it has the lease or gives up. So the next waiter
    /// gets ready while this one works. Returns the event for the core.
    pub(super) fn keep_place(
        &mut self,
        interest: Interest,
        core: &Candidate,
        reporter: &Reporter,
    ) -> Option<Event> {
        let turns = self.0.as_mut()?;
        match interest {
            Interest::Holds => {
                turns.record_held(reporter.election());
                turns.leave()
            }
            Interest::None => turns.leave(),
            Interest::Wants if turns.is_awaited() => {
                let term =
                    observations(core).map(|shown| shown.term).max().filter(|_| !reporter.handle.is_taken());
                turns.record_other_holder(reporter.handle.is_taken() && !core.has_notified_release());
                // So long that a further poll has confirmed it.
                turns.record_free(term, core.settings().timing.standby_interval * 3 / 2);
                None
            }
            Interest::Wants
                if !reporter.is_one_try() && !core.is_electing() && reporter.handle.is_taken() =>
            {
                turns.wait()
            }
            Interest::Wants => None,
        }
    }

    /// Returns the event for the core when there is news. Never returns unless a turn is awaited. Dropping the future
    /// loses nothing.
    pub(super) async fn next(&mut self) -> Box<Event> {
        match &mut self.0 {
            // Boxed, so that the tasks of elections need no room for it.
            Some(turns) if turns.is_awaited() => Box::new(Box::pin(turns.next()).await),
            _ => std::future::pending().await,
        }
    }
}
