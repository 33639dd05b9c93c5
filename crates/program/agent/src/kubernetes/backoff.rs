//! How long to wait before a failed request is repeated.

use std::time::Duration;

use quorate_supervisor::command::Backoff;

/// The initial backoff: long enough for a conflict or a brief outage to pass, and no burden on the API
/// server.
const MIN_BACKOFF: Duration = Duration::from_millis(200);
/// The maximum backoff, which bounds the delay of an update after the API server recovers. Three candidates
/// retrying at this rate add little load.
const MAX_BACKOFF: Duration = Duration::from_secs(10);

/// A retry delay that doubles with each failure in a row.
pub(super) struct JitteredBackoff(Backoff);

impl Default for JitteredBackoff {
    fn default() -> Self {
        Self(Backoff::new(MIN_BACKOFF, MAX_BACKOFF))
    }
}

impl JitteredBackoff {
    /// The next delay: a random 50 to 100 % of the backoff, so that candidates do not retry together. Never
    /// below `min`, the delay that the server requested.
    pub(super) fn next(&mut self, min: Option<Duration>) -> Duration {
        let whole = self.0.next_delay(Duration::ZERO);
        // If no random number is available, use the full backoff.
        let share = getrandom::u32().map_or(1.0, |random| f64::from(random) / f64::from(u32::MAX));
        let pause = whole.mul_f64(f64::midpoint(1.0, share));
        min.map_or(pause, |min| pause.max(min + pause / 4))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_grows_to_maximum_with_jitter() {
        let mut backoff = JitteredBackoff::default();
        let pauses: Vec<_> = (0..8).map(|_| backoff.next(None)).collect();
        assert!(pauses[0] >= MIN_BACKOFF / 2 && pauses[0] <= MIN_BACKOFF, "{pauses:?}");
        assert!(pauses[7] >= MAX_BACKOFF / 2 && pauses[7] <= MAX_BACKOFF, "{pauses:?}");
        assert_ne!(pauses[6], pauses[7], "two candidates would ask together");
    }

    #[test]
    fn backoff_respects_retry_after() {
        let desired = Duration::from_secs(30);
        assert!(JitteredBackoff::default().next(Some(desired)) >= desired);
    }
}
