//! The two trip-wires: a leader that cannot trust its own clocks steps down, and has to be elected again.

use std::time::Duration;

use super::Candidate;
use crate::time::Now;

/// How far two clocks may diverge before the leader steps down.
pub(super) const CLOCK_TRIP: Duration = Duration::from_millis(250);

impl Candidate {
    /// Whether the median of the voters' clocks has run ahead of this leader's clocks since the last round of polls.
    pub(super) fn voters_clocks_ran_ahead(&self) -> bool {
        let answered = self.voters_that(|tracked| tracked.time_excess.is_some());
        let ahead = self.voters_that(|tracked| tracked.time_excess.is_some_and(|excess| excess > CLOCK_TRIP));
        self.list.is_quorum(answered) && ahead.len() * 2 > answered.len()
    }
}

/// Whether the wall clock and the boot clock have diverged since `before`.
pub(super) fn diverged(before: Now, now: Now) -> bool {
    let boot = Duration::from_nanos(now.at.boot_ns().saturating_sub(before.at.boot_ns()));
    let wall_before = Duration::from_micros(before.wall_us);
    let wall = Duration::from_micros(now.wall_us);
    (wall_before + boot).abs_diff(wall) > CLOCK_TRIP
}
