//! How many paced alarms ring at a time.

use std::thread::{self, ThreadId};
use std::time::Duration;

use nix::time::ClockId;

use super::pending::BEHIND_AFTER;

/// What two such batches have to do takes about 10 ms.
const USUAL: usize = 50;
/// A throttled process is stopped again and again, and each stop wakes all requests under way for their timeouts.
const WHILE_BEHIND: usize = 25;
/// Several times what a renewal takes. If the thread has spent more since the last batch, that went to other tasks, such as a
/// program's own. Then a small batch would only leave more to those.
const MAX_TIME_PER_ALARM: Duration = Duration::from_micros(500);

#[derive(Default)]
pub(super) struct BatchSize {
    at_last_batch: Option<(ThreadId, Duration)>,
}

impl BatchSize {
    /// Call it once for each batch, whose first alarm is so `late`.
    pub(super) fn advance(&mut self, late: Duration) -> usize {
        let now = processor_time();
        let spent = match (std::mem::replace(&mut self.at_last_batch, now), now) {
            (Some((last_thread, before)), Some((thread, now))) if last_thread == thread => {
                now.saturating_sub(before)
            }
            _ => Duration::ZERO,
        };
        let least = if late > BEHIND_AFTER { WHILE_BEHIND } else { USUAL };
        usize::try_from(spent.as_micros() / MAX_TIME_PER_ALARM.as_micros()).unwrap_or(usize::MAX).max(least)
    }
}

fn processor_time() -> Option<(ThreadId, Duration)> {
    #[cfg(feature = "simulation")]
    if crate::simulated::current().is_some() {
        return None;
    }
    Some((thread::current().id(), ClockId::CLOCK_THREAD_CPUTIME_ID.now().ok()?.into()))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

    use super::*;

    #[test]
    fn batches_are_smaller_while_alarms_are_late() {
        assert!(BatchSize::default().advance(Duration::from_secs(1)) < USUAL);
    }

    #[test]
    fn a_batch_grows_with_what_the_thread_computes_but_not_while_it_waits() {
        let mut size = BatchSize::default();
        size.advance(Duration::ZERO);
        thread::sleep(Duration::from_millis(100));
        assert_eq!(size.advance(Duration::ZERO), USUAL);
        let until = processor_time().unwrap().1 + Duration::from_millis(100);
        while processor_time().unwrap().1 < until {}
        assert!(size.advance(Duration::ZERO) >= 200);
    }
}
