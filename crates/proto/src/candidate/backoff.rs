//! The pause after a failed attempt.

use std::time::Duration;

use super::Candidate;
use crate::time::Moment;

/// The shortest pause, in round trips: mostly enough for the candidate that asked first to be elected, even if many
/// have asked the same voters.
const LEAST_PAUSE_ROUND_TRIPS: u32 = 8;
/// The random part of the pause, in round trips; doubled with each further failure in a row.
const PAUSE_ROUND_TRIPS: u32 = 4;
/// How often the random part is doubled at most.
const MOST_DOUBLINGS: u32 = 6;
/// The longest pause, as a part of the ttl: a split vote must not cost a whole ttl.
const LONGEST_PAUSE_OF_TTL: u32 = 8;

impl Candidate {
    /// Backs off: the candidate that asked first should win undisturbed.
    pub(super) fn pause_after_failure(&mut self, now: Moment) -> Duration {
        let ttl = self.settings.timing.ttl;
        if self.failed_at.is_none_or(|before| now.leader_elapsed(before) >= ttl) {
            self.failures_in_a_row = 0;
        }
        self.failed_at = Some(now);
        let doublings = self.failures_in_a_row.min(MOST_DOUBLINGS);
        self.failures_in_a_row = self.failures_in_a_row.saturating_add(1);
        let longest = ttl / LONGEST_PAUSE_OF_TTL;
        let least = (self.round_trip() * LEAST_PAUSE_ROUND_TRIPS).min(longest / 2);
        let most =
            (self.round_trip() * PAUSE_ROUND_TRIPS * (1 << doublings)).min(longest.saturating_sub(least));
        least + self.random_below(most)
    }
}
