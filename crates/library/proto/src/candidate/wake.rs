//! When to wake a candidate.

use crate::time::Moment;

/// Collects the instants at which something becomes due, and keeps the earliest that is not past.
///
/// An instant is past when both clocks have reached it. After a suspend the clocks differ. Then the instant
/// that is reached first is kept as it is: an instant made of the earlier value on each clock could be past
/// although neither instant is, and the candidate would wake again and again.
pub(super) struct Wake {
    now: Moment,
    next: Option<Moment>,
    next_except_poll_round: Option<Moment>,
    wait_ns: u64,
}

impl Wake {
    pub(super) fn at_once() -> Self {
        Self { now: Moment::default(), next: None, next_except_poll_round: None, wait_ns: 0 }
    }

    pub(super) fn after(now: Moment) -> Self {
        Self { now, next: None, next_except_poll_round: None, wait_ns: u64::MAX }
    }

    pub(super) fn at(&mut self, due: Moment) {
        let wait_ns = due.ns_until_reached(self.now);
        if wait_ns > 0 && wait_ns < self.wait_ns {
            (self.next, self.wait_ns) = (Some(due), wait_ns);
        }
    }

    /// Adds the regular round of polls, after all other instants.
    pub(super) fn add_poll_round(&mut self, round: Moment) {
        self.next_except_poll_round = self.next;
        self.at(round);
    }

    pub(super) fn next_except_poll_round(&self) -> Option<Moment> {
        self.next_except_poll_round
    }

    /// Whether a collected instant may be due, even if the clocks have diverged since. Each instant was at
    /// least `wait_ns` ahead on one of the clocks.
    pub(super) fn may_be_due(&self, now: Moment) -> bool {
        now.ns_since(self.now) >= self.wait_ns
    }

    pub(super) fn next(&self) -> Option<Moment> {
        self.next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_wakeup_is_earliest_future_deadline() {
        let at = |ms: u64| Moment::from_nanos(ms * 1_000_000, ms * 1_000_000);
        let mut wake = Wake::after(at(10));
        for due in [at(9), at(10), at(30), at(20), at(40)] {
            wake.at(due);
        }
        assert_eq!(wake.next(), Some(at(20)));
    }

    #[test]
    fn wakeup_may_be_due_once_either_clock_passes_deadline() {
        let mut wake = Wake::after(Moment::from_nanos(100, 100));
        wake.at(Moment::from_nanos(110, 130));
        assert!(!wake.may_be_due(Moment::from_nanos(129, 129)));
        assert!(wake.may_be_due(Moment::from_nanos(130, 101)));
    }

    #[test]
    fn wakeup_after_suspend_takes_both_clock_readings_from_one_deadline() {
        let now = Moment::from_nanos(9_000, 500);
        let before_the_suspend = Moment::from_nanos(4_000, 900);
        let after_it = Moment::from_nanos(9_001, 499);
        let mut wake = Wake::after(now);
        wake.at(before_the_suspend);
        wake.at(after_it);
        assert_eq!(wake.next(), Some(after_it));
    }
}
