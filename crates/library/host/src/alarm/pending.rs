//! The alarms of one queue that have not rung yet, and which of them ring next. It reads no clock.
//!
//! If paced alarms come faster than their tasks finish, all of them end up ringing too late. So those that have missed their
//! [`Cutoff`] are set aside, and the others stay in time. They are not woken for that, which would take much of the time saved.

use std::collections::BTreeMap;
use std::task::Waker;
use std::time::Duration;

use super::Cutoff;

/// When an alarm rings, in nanoseconds of the boot clock, and its unique number.
pub(super) type TimerKey = (u64, u64);

/// A process whose first alarm is this late is short of processor time.
pub(super) const BEHIND_AFTER: Duration = Duration::from_millis(250);
/// So many alarms ring for each one that was set aside, until the queue has caught up. Such a task has more to do than others.
const RUNG_PER_SET_ASIDE: usize = 50;

#[derive(Default)]
pub(super) struct PendingAlarms {
    last_number: u64,
    by_time: BTreeMap<TimerKey, (Waker, Option<Cutoff>)>,
    set_aside: BTreeMap<TimerKey, Waker>,
    /// How many have rung since the last one that was set aside.
    rung: usize,
    /// Since when each batch has left alarms that are very late.
    behind_since: Option<u64>,
}

impl PendingAlarms {
    pub(super) fn add(&mut self, boot_ns: u64, waker: Waker, cutoff: Option<Cutoff>) -> TimerKey {
        self.last_number += 1;
        let key = (boot_ns, self.last_number);
        self.by_time.insert(key, (waker, cutoff));
        key
    }

    pub(super) fn remove(&mut self, key: TimerKey) {
        self.by_time.remove(&key);
        self.set_aside.remove(&key);
    }

    /// When the next batch is due.
    pub(super) fn first(&self) -> Option<u64> {
        self.set_aside.keys().chain(self.by_time.keys()).next().map(|&(boot_ns, _)| boot_ns)
    }

    pub(super) fn contains(&self, key: TimerKey) -> bool {
        self.by_time.contains_key(&key) || self.is_set_aside(key)
    }

    pub(super) fn has_set_aside(&self) -> bool {
        !self.set_aside.is_empty()
    }

    pub(super) fn is_set_aside(&self, key: TimerKey) -> bool {
        self.set_aside.contains_key(&key)
    }

    /// For how long the first alarm has been due that is not set aside.
    pub(super) fn lateness(&self, now: u64) -> Duration {
        Duration::from_nanos(
            self.by_time.keys().next().map_or(0, |&(boot_ns, _)| now.saturating_sub(boot_ns)),
        )
    }

    /// For how long batches have not caught up. A stall that has caused the backlog does not count.
    pub(super) fn behind_for(&self, now: u64) -> Option<Duration> {
        self.behind_since.map(|since| Duration::from_nanos(now.saturating_sub(since)))
    }

    /// Removes about `size` of the alarms that are due.
    pub(super) fn next_batch(&mut self, now: u64, size: usize) -> Vec<Waker> {
        let behind_for = self.behind_for(now);
        let is_missed = |cutoff: Cutoff| cutoff.boot_ns <= now && behind_for > Some(cutoff.grace_period);
        let mut batch = Vec::new();
        while batch.len() < size
            && let Some(first) = self.by_time.first_entry().filter(|first| first.key().0 <= now)
        {
            let (key, (waker, cutoff)) = first.remove_entry();
            if cutoff.is_some_and(is_missed) {
                self.set_aside.insert(key, waker);
            } else {
                batch.push(waker);
            }
        }
        self.rung += batch.len();
        let room = size.saturating_sub(batch.len()).max(self.rung / RUNG_PER_SET_ASIDE);
        self.rung %= RUNG_PER_SET_ASIDE;
        batch.extend((0..room).map_while(|_| self.set_aside.pop_first()).map(|(_, waker)| waker));
        let is_behind = self.lateness(now) > BEHIND_AFTER || self.has_set_aside();
        self.behind_since = self.behind_since.or(Some(now)).filter(|_| is_behind);
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// A thousand that are due at one instant. The first 400 have until the fourth second.
    fn overloaded() -> PendingAlarms {
        let mut alarms = PendingAlarms::default();
        for number in 0..1000 {
            let boot_ns = if number < 400 { 4 * SECOND } else { 60 * SECOND };
            alarms.add(
                0,
                Waker::noop().clone(),
                Some(Cutoff { boot_ns, grace_period: Duration::from_secs(2) }),
            );
        }
        alarms
    }

    #[test]
    fn after_a_stall_all_keep_their_order() {
        let mut alarms = overloaded();
        let sizes = [5, 6].map(|second| alarms.next_batch(second * SECOND, 50).len());
        assert_eq!((sizes, alarms.has_set_aside()), ([50, 50], false));
    }

    #[test]
    fn those_that_are_too_late_get_a_few_turns_and_all_spare_time() {
        let mut alarms = overloaded();
        alarms.next_batch(SECOND, 50);
        assert_eq!(alarms.next_batch(4 * SECOND, 50).len(), 51);
        assert_eq!(alarms.set_aside.len(), 349);
        let mut rung = 0;
        while alarms.first().is_some() {
            rung += alarms.next_batch(4 * SECOND, 50).len();
        }
        assert_eq!((rung, alarms.behind_for(4 * SECOND)), (349 + 550, None));
    }
}
