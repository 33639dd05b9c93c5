//! Exponential backoff for work that exits soon after its start.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// An exponential backoff: the delay doubles with each consecutive use, up to a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backoff {
    shortest: Duration,
    longest: Duration,
    next: Duration,
}

impl Backoff {
    /// Creates a backoff whose delay grows from `shortest` to `longest`.
    #[must_use]
    pub fn new(shortest: Duration, longest: Duration) -> Self {
        Self { shortest, longest, next: shortest }
    }

    pub(crate) fn shortest(&self) -> Duration {
        self.shortest
    }

    pub(crate) fn reset(&mut self) {
        self.next = self.shortest;
    }

    /// Resets the backoff if the work has run for longer than the maximum delay.
    pub(crate) fn reset_after(&mut self, run_time: Duration) {
        if run_time > self.longest {
            self.reset();
        }
    }

    /// Returns the next delay, after work that ran for `run_time`. A run longer than the maximum delay resets
    /// the backoff first.
    pub fn next_delay(&mut self, run_time: Duration) -> Duration {
        self.reset_after(run_time);
        let pause = self.next;
        self.next = (pause * 2).min(self.longest);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_and_resets_after_long_run() {
        let seconds = Duration::from_secs;
        let mut pause = Backoff::new(seconds(1), seconds(5));
        let pauses: Vec<_> = [0, 1, 2, 5, 6, 0].map(|run_time| pause.next_delay(seconds(run_time))).to_vec();
        assert_eq!(pauses, [1, 2, 4, 5, 1, 2].map(seconds));
    }
}
