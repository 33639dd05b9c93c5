//! Lets a lock that stops campaigning wait briefly for its last requests. These requests store how long the
//! lock has waited, let a voter rejoin, or release grants.

use std::time::Duration;

use quorate_proto::{Candidate, Moment};

use super::voter_views;
use crate::report::metrics_sink::OperationKind;
use crate::voters::send::InFlight;

/// How long a lock that gives up waits for its last requests, in addition to the round trips. The timeout is
/// long enough for a busy machine, and limits the delay from a voter that has just stopped responding.
const LINGER_TIMEOUT: Duration = Duration::from_millis(100);
/// The round trips needed to let a voter rejoin: loading scripts, copying the pauses and setting the floor (a
/// bound on all earlier terms).
const FLOOR_ROUND_TRIPS: u32 = 9;

#[derive(Default)]
pub(super) struct Linger {
    deadline: Option<Moment>,
}

impl Linger {
    /// Starts the wait for a lock's last requests when it stops campaigning. The wait is needed because the
    /// process may exit as soon as the caller gets the result.
    pub(super) fn begin(&mut self, now: Moment, core: &Candidate, in_flight: &InFlight) {
        if !core.settings().policy.persists_wait_time() {
            return;
        }
        let slowest =
            voter_views(core).filter(|voter| voter.reachable).filter_map(|voter| voter.round_trip).max();
        let round_trips = if in_flight.is_setting_floor() { FLOOR_ROUND_TRIPS } else { 2 };
        let limit = (LINGER_TIMEOUT + round_trips * slowest.unwrap_or_default())
            .min(core.settings().timing.voter_timeout);
        self.deadline = Some(now.plus(limit));
    }

    pub(super) fn deadline(&self) -> Option<Moment> {
        self.deadline
    }

    pub(super) fn is_waiting(&self, now: Moment, core: &Candidate, in_flight: &InFlight) -> bool {
        self.deadline.is_some_and(|deadline| now.is_before(deadline))
            && (core.is_persisting_wait_time()
                || in_flight.is_setting_floor()
                || in_flight.open(OperationKind::Release) > 0)
    }
}
