//! How many paced alarms ring at a time.

use std::thread::{self, ThreadId};
use std::time::Duration;

use nix::time::ClockId;

/// What two such batches have to do takes about 10 ms.
const USUAL: usize = 50;
/// Several times what a renewal takes. If the thread has spent more since the last batch, that went to other tasks, such as a
/// program's own. Then a small batch would only leave more to those.
const MAX_TIME_PER_ALARM: Duration = Duration::from_micros(500);

#[derive(Default)]
pub(super) struct BatchSize {
    at_last_batch: Option<(ThreadId, Duration)>,
}

impl BatchSize {
    /// Call it once for each batch.
    pub(super) fn advance(&mut self) -> usize {
        let now = processor_time();
        let spent = match (std::mem::replace(&mut self.at_last_batch, now), now) {
            (Some((last_thread, before)), Some((thread, now))) if last_thread == thread => {
                now.saturating_sub(before)
            }
            _ => Duration::ZERO,
        };
        usize::try_from(spent.as_micros() / MAX_TIME_PER_ALARM.as_micros()).unwrap_or(usize::MAX).max(USUAL)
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
    fn a_batch_grows_with_what_the_thread_computes_but_not_while_it_waits() {
        let mut size = BatchSize::default();
        size.advance();
        thread::sleep(Duration::from_millis(100));
        assert_eq!(size.advance(), USUAL);
        let until = processor_time().unwrap().1 + Duration::from_millis(100);
        while processor_time().unwrap().1 < until {}
        assert!(size.advance() >= 200);
    }
}
