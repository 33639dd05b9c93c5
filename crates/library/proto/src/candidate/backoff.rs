//! The pause after a failed attempt.

use std::time::Duration;

use super::context::Context;
use crate::time::Moment;

/// The shortest pause, in round trips: mostly enough for the candidate that asked first to be elected, even if many
/// have asked the same voters.
const MIN_PAUSE_ROUND_TRIPS: u32 = 8;
/// The random part of the pause, in round trips; doubled with each further failure in a row.
const PAUSE_ROUND_TRIPS: u32 = 4;
/// How often the random part is doubled at most.
const MAX_DOUBLINGS: u32 = 6;
/// The longest pause, as a part of the ttl: a split vote must not cost a whole ttl.
const MAX_PAUSE_OF_TTL: u32 = 8;

/// The recent failures, which make the pause grow.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    /// Failed attempts in a row, each less than a ttl after the one before.
    failures_in_a_row: u32,
    failed_at: Option<Moment>,
}

impl Backoff {
    /// Counts a failure, and returns the pause after it: the candidate that asked first should win undisturbed.
    pub(super) fn next_pause(&mut self, cx: &mut Context<'_>) -> Duration {
        let ttl = cx.timing().ttl;
        if self.failed_at.is_none_or(|before| cx.now().leader_elapsed(before) >= ttl) {
            self.reset();
        }
        self.failed_at = Some(cx.now());
        let doublings = self.failures_in_a_row.min(MAX_DOUBLINGS);
        self.failures_in_a_row = self.failures_in_a_row.saturating_add(1);
        let round_trip = cx.voters.round_trip();
        let max = ttl / MAX_PAUSE_OF_TTL;
        let min = (round_trip * MIN_PAUSE_ROUND_TRIPS).min(max / 2);
        let jitter = (round_trip * PAUSE_ROUND_TRIPS * (1 << doublings)).min(max.saturating_sub(min));
        min + cx.random_below(jitter)
    }

    pub(super) fn reset(&mut self) {
        self.failures_in_a_row = 0;
    }
}
