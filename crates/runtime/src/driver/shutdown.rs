//! The end of the process: stop leading, release the lease, and wait for the acknowledgements.

use quorate_host::clock;
use quorate_proto::{Cooldown, Event, Moment};

use crate::driver::Driver;
use crate::driver::releasing::REST_WAITS;
use crate::metrics_sink::OperationKind;
use crate::port::{VoterPort, Work};

pub(super) struct ShutdownState {
    /// By this instant the leadership is over in any case: the work was killed after its drain timeout, every promise
    /// has passed, and a lease that was not released has expired.
    last: Moment,
    /// Until when to wait for the releases to be sent. Set when the leadership has ended.
    released: Option<Moment>,
    /// A leadership has to be released, and no release has been sent yet.
    owes_release: bool,
}

impl ShutdownState {
    /// When to check again whether the shutdown is complete.
    pub(super) fn patience_ends(&self) -> Moment {
        self.released.unwrap_or(self.last)
    }
}

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    pub(super) fn shut_down(&mut self) {
        let now = clock::now().at;
        let timing = self.timing;
        let longest = self.drain_timeout + timing.ttl + timing.voter_timeout;
        self.shutdown = Some(ShutdownState {
            last: now.plus(longest),
            released: None,
            owes_release: self.leading_term.is_some(),
        });
        if !self.only_watches {
            self.begin_parting(now);
        }
        self.handle.drain();
        self.resigning = Some(Cooldown::ForGood);
        self.turn(Event::Resign { cooldown: Cooldown::ForGood });
        self.note_resigned();
    }

    /// Whether nothing is left to do or to wait for.
    pub(super) fn is_over(&mut self, now: Moment) -> bool {
        let is_leading = self.leading_term.is_some() || self.holds_release_back();
        let releasing = self.in_flight.open(OperationKind::Release);
        let Some(ending) = &mut self.shutdown else { return false };
        if !now.is_before(ending.last) {
            tracing::warn!(election = %self.handle.candidate_info().election, "gave up waiting for a clean shutdown");
            return true;
        }
        if is_leading {
            // A stuck gate must not keep the process from ending, once the lease has expired.
            return self.leading_term.is_none() && self.handle.is_stuck();
        }
        if releasing > 0 {
            // Each ends with its timeout, unless it waits behind thousands that the voter is answering.
            (ending.owes_release, ending.released) = (false, None);
            return false;
        }
        if !ending.owes_release {
            // No caller waits for the task of a library's lock, so its marks may take a whole voter timeout.
            let is_marking = self.lock_log.is_some() && self.core.is_leaving_marks();
            return !self.is_parting(now) && !is_marking;
        }
        let patience = REST_WAITS + self.timing.voter_timeout;
        let end = *ending.released.get_or_insert_with(|| now.plus(patience));
        let is_late = !now.is_before(end);
        if is_late {
            self.log_release();
        }
        is_late
    }
}
