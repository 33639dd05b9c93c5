//! What a standby remembers of the leaders during a switchover. No I/O.
//!
//! The observed terms distinguish a leadership from the grants of an attempt that is about to fail, and a
//! crash from a handover.

use std::time::Duration;

use quorate_proto::{Moment, Term};

/// A failed attempt is released within the TTL divided by this value: a few voter timeouts.
const ATTEMPT_TTL_DIVISOR: u32 = 2;

#[derive(Default)]
pub(crate) struct SeenTerms {
    /// The term that the latest switchover was to end.
    requested: Term,
    /// Since when the requested term has had no leader, as far as this candidate can see.
    ended: Option<Moment>,
    /// The term that is seen now, and since when.
    current: Option<(Term, Moment)>,
    /// The last term that was seen for longer than a failed attempt lasts. Its holder has led, or has
    /// crashed.
    pub(crate) last_established: Term,
    /// The last term that was seen, if its holder had long stopped renewing then.
    pub(crate) last_abandoned: Option<Term>,
}

impl SeenTerms {
    /// Records the term that a switchover is to end. If terms have fallen, the earlier ones mean nothing.
    pub(crate) fn record_request(&mut self, term: Term) {
        if term < self.requested {
            *self = Self::default();
        }
        self.ended.take_if(|_| term != self.requested);
        self.requested = term;
    }

    /// For how long the term that the switchover was to end has been over.
    pub(crate) fn time_since_end(&self, now: Moment) -> Duration {
        self.ended.map_or(Duration::ZERO, |ended| now.observer_elapsed(ended))
    }

    /// Records the term of the observed leader. `is_expiring`: that leader's lease is about to expire.
    pub(crate) fn record(&mut self, seen: Option<Term>, is_expiring: bool, ttl: Duration, now: Moment) {
        if seen.is_some() {
            self.last_abandoned = if is_expiring { seen } else { None };
        }
        self.ended = if seen == Some(self.requested) { None } else { self.ended.or(Some(now)) };
        let same = self.current.filter(|(term, _)| Some(*term) == seen);
        self.current = same.or(seen.map(|term| (term, now)));
        if let Some((term, since)) = self.current
            && now.observer_elapsed(since) >= ttl / ATTEMPT_TTL_DIVISOR
        {
            self.last_established = term;
        }
    }
}
