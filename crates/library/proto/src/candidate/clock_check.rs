//! Compares a leader's clocks with each other and with the voters' clocks. A leader that cannot trust its own
//! clocks steps down, and has to be elected again.

use std::time::Duration;

use super::voters::Voters;
use crate::record::ClockReading;
use crate::time::{Moment, Now};

/// How far two clocks may diverge before the leader steps down.
const MAX_CLOCK_DIVERGENCE: Duration = Duration::from_millis(250);

/// A voter's clock, compared with this host's.
#[derive(Debug, Default)]
pub(super) struct VoterClock {
    /// The reading of the last answered poll.
    last_reading: Option<ClockReading>,
    /// Since when all readings have advanced as this host's clocks did.
    agreed_since: Moment,
    /// By how much `TIME` ran ahead of this host's clocks between the last two answered polls.
    ran_ahead_by: Option<Duration>,
    /// Whether the next reading is the first of a leadership, and so sets no `ran_ahead_by`.
    is_first_of_term: bool,
}

impl VoterClock {
    pub(super) fn record(&mut self, reading: &ClockReading) {
        let is_first_of_term = std::mem::take(&mut self.is_first_of_term);
        if self.last_reading.is_some_and(|last| reading.sent.is_at_or_before(last.sent)) {
            return;
        }
        if let Some(last) = self.last_reading.filter(|_| !is_first_of_term) {
            let own = reading.received.leader_elapsed(last.sent);
            let theirs = Duration::from_micros(reading.time_us.saturating_sub(last.time_us));
            self.ran_ahead_by = Some(theirs.saturating_sub(own));
        }
        if !self.advances_with_host_clock(reading) {
            self.agreed_since = reading.received;
        }
        self.last_reading = Some(*reading);
    }

    /// Keeps a step of the voter's clock before the election from ending the new leadership.
    pub(super) fn begin_term(&mut self) {
        self.ran_ahead_by = None;
        self.is_first_of_term = true;
    }

    pub(super) fn last_reading(&self) -> Option<ClockReading> {
        self.last_reading
    }

    /// Whether the voter's clock has neither run ahead nor fallen behind, from `since` to the `next` reading.
    pub(super) fn has_matched_host_clock_since(&self, since: Moment, next: &ClockReading) -> bool {
        self.agreed_since.is_at_or_before(since) && self.advances_with_host_clock(next)
    }

    fn advances_with_host_clock(&self, next: &ClockReading) -> bool {
        self.last_reading.is_some_and(|last| {
            let before = Duration::from_micros(last.time_us);
            let earliest =
                (before + next.sent.observer_elapsed(last.received)).saturating_sub(MAX_CLOCK_DIVERGENCE);
            let latest = before + next.received.leader_elapsed(last.sent) + MAX_CLOCK_DIVERGENCE;
            (earliest..=latest).contains(&Duration::from_micros(next.time_us))
        })
    }

    pub(super) fn clear_comparison(&mut self) {
        self.ran_ahead_by = None;
    }

    /// Whether the voter's clock has been compared with this host's clocks, and did not run too far ahead.
    pub(super) fn agrees_with_host_clock(&self) -> bool {
        self.ran_ahead_by.is_some_and(|ran_ahead_by| ran_ahead_by <= MAX_CLOCK_DIVERGENCE)
    }

    pub(super) fn ran_ahead(&self) -> bool {
        self.ran_ahead_by.is_some_and(|ran_ahead_by| ran_ahead_by > MAX_CLOCK_DIVERGENCE)
    }
}

/// Whether the clocks of a quorum of voters have run ahead of this leader's clocks since the last round of polls.
pub(super) fn voters_ran_ahead(voters: &Voters) -> bool {
    voters.list().is_quorum(voters.matching(|tracked| tracked.clock.ran_ahead()))
}

/// Whether the wall clock and the boot clock have diverged since `before`.
pub(super) fn wall_and_boot_clocks_diverged(before: Now, now: Now) -> bool {
    let boot = Duration::from_nanos(now.at.boot_ns().saturating_sub(before.at.boot_ns()));
    let wall_before = Duration::from_micros(before.wall_us);
    let wall = Duration::from_micros(now.wall_us);
    (wall_before + boot).abs_diff(wall) > MAX_CLOCK_DIVERGENCE
}
