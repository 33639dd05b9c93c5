//! Compares a leader's clocks with each other and with the voters' clocks. A leader that cannot trust its own
//! clocks steps down, and has to be elected again.

use std::time::Duration;

use super::voters::Voters;
use crate::time::{Moment, Now};

/// How far two clocks may diverge before the leader steps down.
const CLOCK_TRIP: Duration = Duration::from_millis(250);

/// A voter's clock, compared with this host's.
#[derive(Debug, Default)]
pub(super) struct VoterClock {
    /// The server's `TIME` in the last answered poll, and when that poll was sent.
    last_reading: Option<(u64, Moment)>,
    /// By how much `TIME` ran ahead of this host's clocks between the last two answered polls.
    excess: Option<Duration>,
}

impl VoterClock {
    pub(super) fn record(&mut self, time_us: u64, sent: Moment, received: Moment) {
        if self.last_reading.is_some_and(|(_, last)| sent.is_at_or_before(last)) {
            return;
        }
        if let Some((before_us, since)) = self.last_reading {
            let own = received.leader_elapsed(since);
            let theirs = Duration::from_micros(time_us.saturating_sub(before_us));
            self.excess = Some(theirs.saturating_sub(own));
        }
        self.last_reading = Some((time_us, sent));
    }

    pub(super) fn forget_comparison(&mut self) {
        self.excess = None;
    }

    /// Whether the voter's clock has been compared with this host's clocks, and did not run too far ahead.
    pub(super) fn agrees(&self) -> bool {
        self.excess.is_some_and(|excess| excess <= CLOCK_TRIP)
    }

    pub(super) fn ran_ahead(&self) -> bool {
        self.excess.is_some_and(|excess| excess > CLOCK_TRIP)
    }
}

/// Whether the median of the voters' clocks has run ahead of this leader's clocks since the last round of polls.
pub(super) fn voters_ran_ahead(voters: &Voters) -> bool {
    let compared = voters.matching(|tracked| tracked.clock.excess.is_some());
    let ahead = voters.matching(|tracked| tracked.clock.ran_ahead());
    voters.list().is_quorum(compared) && ahead.len() * 2 > compared.len()
}

/// Whether the wall clock and the boot clock have diverged since `before`.
pub(super) fn diverged(before: Now, now: Now) -> bool {
    let boot = Duration::from_nanos(now.at.boot_ns().saturating_sub(before.at.boot_ns()));
    let wall_before = Duration::from_micros(before.wall_us);
    let wall = Duration::from_micros(now.wall_us);
    (wall_before + boot).abs_diff(wall) > CLOCK_TRIP
}
