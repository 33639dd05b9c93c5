//! The delay between a failed attempt to be elected and the next attempt.

use std::time::Duration;

use super::context::Context;
use crate::time::Moment;

/// The shortest backoff, in round trips. This time usually lets the candidate that asked first win, even if
/// many candidates have asked the same voters.
const MIN_BACKOFF_ROUND_TRIPS: u32 = 8;
/// The random part of the backoff, in round trips; doubled with each further failure in a row.
const JITTER_ROUND_TRIPS: u32 = 4;
const MAX_DOUBLINGS: u32 = 6;
/// The backoff lasts at most the TTL divided by this number, so that a split vote does not cost a whole TTL.
const MAX_BACKOFF_TTL_DIVISOR: u32 = 8;
/// Of so many failures in a row, a lock's queue may replace the backoffs of all but the last. Two rivals can
/// both be first, in the queues of different voters, and only a random delay separates them then.
const FAILURES_PER_REQUIRED_BACKOFF: u32 = 4;

/// Tracks recent failed attempts, each of which lengthens the next backoff.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    /// Failed attempts in a row, each less than a TTL after the one before.
    consecutive_failures: u32,
    failed_at: Option<Moment>,
}

impl Backoff {
    /// Counts a failed attempt, and returns the delay before the next one. The delay lets the candidate that
    /// asked first win undisturbed.
    pub(super) fn next_delay(&mut self, cx: &mut Context<'_>) -> Duration {
        let ttl = cx.timing().ttl;
        if self.failed_at.is_none_or(|before| cx.now().leader_elapsed(before) >= ttl) {
            self.reset();
        }
        self.failed_at = Some(cx.now());
        let doublings = self.consecutive_failures.min(MAX_DOUBLINGS);
        self.consecutive_failures = self.consecutive_failures.saturating_add(1);
        let round_trip = cx.voters.round_trip();
        let max = ttl / MAX_BACKOFF_TTL_DIVISOR;
        let min = (round_trip * MIN_BACKOFF_ROUND_TRIPS).min(max / 2);
        let jitter = (round_trip * JITTER_ROUND_TRIPS * (1 << doublings)).min(max.saturating_sub(min));
        min + cx.random_below(jitter)
    }

    /// Whether the latest delay has to pass even if the candidate queues.
    pub(super) fn is_required(&self) -> bool {
        self.consecutive_failures.is_multiple_of(FAILURES_PER_REQUIRED_BACKOFF)
    }

    pub(super) fn reset(&mut self) {
        self.consecutive_failures = 0;
    }
}
