//! Measures how late the election's task runs, whatever wakes it, and also if it stalls while it handles an event.

use std::time::Duration;

use quorate_proto::Moment;

/// A shorter delay counts only after a timer. Otherwise the time to handle each event would count, too.
pub(crate) const MIN_STALL: Duration = Duration::from_millis(1);

pub(crate) struct LoopDelay {
    /// When the task last read the clocks.
    ran_at: Moment,
    /// When the task has to run again: at the end of its wait, or else at once.
    due: Moment,
}

impl LoopDelay {
    pub(crate) fn new(now: Moment) -> Self {
        Self { ran_at: now, due: now }
    }

    /// Records that the task runs at `now`, and returns how late that is. Each delay is returned once.
    pub(crate) fn record_run(&mut self, now: Moment) -> Duration {
        // The faster clock also counts the time in which the host was suspended.
        let delay = now.leader_elapsed(self.due);
        self.ran_at = self.ran_at.latest(now);
        self.due = self.ran_at;
        delay
    }

    pub(crate) fn record_wait(&mut self, until: Moment) {
        self.due = self.ran_at.latest(until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_counts_once_after_a_wait_and_between_two_steps() {
        let at = |seconds| Moment::default().plus(Duration::from_secs(seconds));
        let mut delays = LoopDelay::new(at(0));
        delays.record_wait(at(2));
        assert_eq!(delays.record_run(at(1)).as_secs(), 0, "an event came before the timer");
        assert_eq!(delays.record_run(at(4)).as_secs(), 3, "the task stalled while it handled the event");
        delays.record_wait(at(5));
        assert_eq!(delays.record_run(at(12)).as_secs(), 7);
        delays.record_wait(at(5));
        assert_eq!(delays.record_run(at(12)).as_secs(), 0, "the overdue timer fires after the response");
    }
}
