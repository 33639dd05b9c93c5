//! The short wait of a lock that stops campaigning: voters still have to take its marks or a floor, or to release its grants.

use std::time::Duration;

use quorate_proto::{Candidate, Moment};

use super::voter_views;
use crate::in_flight::InFlight;
use crate::metrics_sink::OperationKind;

/// How long a lock that gives up waits for its last requests, besides two round trips. A busy machine needs that long,
/// and a voter that has just fallen silent costs no more.
const LINGER_TIMEOUT: Duration = Duration::from_millis(100);
/// To copy the pauses and give a floor, with the scripts that have to be loaded for that.
const FLOOR_ROUND_TRIPS: u32 = 9;

#[derive(Default)]
pub(super) struct Linger {
    deadline: Option<Moment>,
}

impl Linger {
    /// The candidate stops campaigning. The process of a lock may end as soon as it is told so.
    pub(super) fn begin(&mut self, now: Moment, core: &Candidate, in_flight: &InFlight) {
        if !core.settings().policy.hands_on_waiting() {
            return;
        }
        let slowest =
            voter_views(core).filter(|voter| voter.reachable).filter_map(|voter| voter.round_trip).max();
        let round_trips = if in_flight.is_giving_floor() { FLOOR_ROUND_TRIPS } else { 2 };
        let limit = (LINGER_TIMEOUT + round_trips * slowest.unwrap_or_default())
            .min(core.settings().timing.voter_timeout);
        self.deadline = Some(now.plus(limit));
    }

    pub(super) fn deadline(&self) -> Option<Moment> {
        self.deadline
    }

    pub(super) fn is_waiting(&self, now: Moment, core: &Candidate, in_flight: &InFlight) -> bool {
        self.deadline.is_some_and(|deadline| now.is_before(deadline))
            && (core.is_leaving_marks()
                || in_flight.is_giving_floor()
                || in_flight.open(OperationKind::Release) > 0)
    }
}
