//! Wakes a task at an instant of the boot clock, with an error of some ten microseconds on Linux.
//!
//! tokio's timers stop while the host is suspended and count whole milliseconds; the core pauses for a few hundred
//! microseconds. Waking early or twice is harmless here. The task that waits measures how late it wakes.
//!
//! All alarms of a runtime share one timer, because a process may have as many alarms as elections.

mod batch_size;
#[cfg(target_os = "linux")]
mod kernel_timer;
mod pending;
mod polling_timer;
mod timer;
mod timer_queue;

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Poll, Waker};
use std::time::Duration;

use quorate_proto::Moment;

use self::pending::TimerKey;
use self::timer::Timer;
use self::timer_queue::{LAST_SHEDDING_NS, Ringing, TimerQueue};

/// The shortest wait. It leaves the processor to other tasks even if the core always wants to wake now, and 50 µs are
/// well below the round trip to any voter.
const MIN_WAIT: Duration = Duration::from_micros(50);

/// Wakes a task at an instant of the boot clock, which also counts the time of a suspend.
pub struct Alarm {
    timer_queue: Arc<TimerQueue>,
    armed: Option<Armed>,
}

/// Holds back further [paced](Alarm::paced) alarms for a while, until it is dropped.
pub struct Unfinished {
    _counted: Arc<()>,
}

/// When it is too late for a [paced](Alarm::paced) alarm. Then it is set aside, and rings only when there is time to spare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cutoff {
    /// In nanoseconds of the boot clock.
    pub boot_ns: u64,
    /// How long the runtime may try to catch up first, as after a stall.
    pub grace_period: Duration,
}

/// How late the paced alarms of the current runtime are, if it is short of processor time. A stall alone does not count.
#[must_use]
pub fn backlog() -> Option<Duration> {
    TimerQueue::existing(Ringing::InBatches)?.backlog()
}

/// Whether this process has rung alarms after `since`, while it kept others [aside](Cutoff).
#[must_use]
pub fn has_shed_load_since(since: Moment) -> bool {
    LAST_SHEDDING_NS.with(|last| last.load(Ordering::Relaxed)) > since.boot_ns()
}

struct Armed {
    /// The requested instant.
    instant: Moment,
    timer_key: TimerKey,
    cutoff: Option<Cutoff>,
    /// What the queue wakes.
    waker: Waker,
}

impl Alarm {
    /// An alarm that is not armed. Must be called within a tokio runtime, which is the one to wait on.
    ///
    /// # Errors
    ///
    /// The kernel has no descriptor or no memory left.
    pub fn new() -> io::Result<Self> {
        Ok(Self { timer_queue: TimerQueue::present(Ringing::AtOnce, Timer::new)?, armed: None })
    }

    /// The same, but if many are due, they ring in batches, the earliest first, and no faster than their tasks
    /// [finish](Self::unfinished). So a process that is short of time completes what it has begun, and begins the rest late.
    ///
    /// # Errors
    ///
    /// As [`new`](Self::new).
    pub fn paced() -> io::Result<Self> {
        Ok(Self { timer_queue: TimerQueue::present(Ringing::InBatches, Timer::new)?, armed: None })
    }

    /// Keep this until that is done for which a paced alarm has rung.
    #[must_use]
    pub fn unfinished(&self) -> Unfinished {
        Unfinished { _counted: self.timer_queue.unfinished() }
    }

    /// For tests: the first alarm of a runtime, on the timer that macOS has. While it exists, all others share that timer.
    ///
    /// # Errors
    ///
    /// As [`new`](Self::new).
    pub fn portable() -> io::Result<Self> {
        Ok(Self { timer_queue: TimerQueue::present(Ringing::AtOnce, || Ok(Timer::polling()))?, armed: None })
    }

    /// Returns when a clock that was before `instant` at `now` reaches it. Dropping the future and calling this again
    /// with the same instant does not move the alarm.
    ///
    /// # Errors
    ///
    /// The kernel refuses the timer.
    pub fn wait(&mut self, instant: Moment, now: Moment) -> impl Future<Output = io::Result<()>> {
        self.wait_with_cutoff(instant, now, None)
    }

    /// The same for a paced alarm that can be too late.
    ///
    /// # Errors
    ///
    /// As [`wait`](Self::wait).
    pub async fn wait_with_cutoff(
        &mut self,
        instant: Moment,
        now: Moment,
        cutoff: Option<Cutoff>,
    ) -> io::Result<()> {
        // A paced alarm that is overdue keeps its place.
        let is_overdue = |armed: &Armed| armed.instant.latest(instant).is_at_or_before(now);
        if self.armed.as_ref().is_some_and(|armed| armed.instant != instant && !is_overdue(armed)) {
            self.disarm();
        }
        poll_fn(|context| self.poll_fired(instant, now, cutoff, context.waker())).await?;
        self.armed = None;
        Ok(())
    }

    /// Locks the queue only to add the alarm, and once it is due.
    fn poll_fired(
        &mut self,
        instant: Moment,
        now: Moment,
        cutoff: Option<Cutoff>,
        waker: &Waker,
    ) -> Poll<io::Result<()>> {
        let boot_ns = match &self.armed {
            Some(armed) if self.timer_queue.has_fired(armed.timer_key) => return Poll::Ready(Ok(())),
            Some(armed) if armed.waker.will_wake(waker) && armed.cutoff == cutoff => return Poll::Pending,
            Some(armed) => armed.timer_key.0,
            None => now.plus(pause(instant, now)).boot_ns(),
        };
        self.disarm();
        let timer_key = self.timer_queue.add(boot_ns, waker.clone(), cutoff)?;
        self.armed = Some(Armed { instant, timer_key, cutoff, waker: waker.clone() });
        Poll::Pending
    }

    /// Whether it has missed its [`Cutoff`], and has not rung yet.
    #[must_use]
    pub fn is_set_aside(&self) -> bool {
        self.armed.as_ref().is_some_and(|armed| self.timer_queue.is_set_aside(armed.timer_key))
    }

    /// Leaves the queue, so that the task is not woken in vain.
    pub fn disarm(&mut self) {
        if let Some(Armed { timer_key, .. }) = self.armed.take() {
            self.timer_queue.remove(timer_key);
        }
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        self.disarm();
    }
}

/// How long to sleep: until the first of the two clocks reaches `instant`. If one has reached it and the task still
/// waits, until the other does (their rates differ by up to 0.05 %).
fn pause(instant: Moment, now: Moment) -> Duration {
    let first = instant.observer_elapsed(now);
    let second = instant.leader_elapsed(now);
    if first.is_zero() { second.max(MIN_WAIT) } else { first.max(MIN_WAIT) }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

    use super::*;
    use crate::clock;

    #[tokio::test]
    async fn an_alarm_rings_at_its_instant_and_not_before() {
        let mut alarm = Alarm::new().unwrap();
        let start = clock::now().at;
        let instant = start.plus(Duration::from_micros(300));
        alarm.wait(instant, start).await.unwrap();
        assert!(clock::now().at.boot_ns() >= instant.boot_ns());
    }

    /// Lets 1000 paced alarms be due together, whose tasks then do `work`. Returns the most that were unfinished at a time.
    async fn max_unfinished<F: Future + Send>(work: impl Fn() -> F + Clone + Send + 'static) -> usize {
        let running = Arc::new(());
        let start = clock::now().at;
        let mut tasks = tokio::task::JoinSet::new();
        for number in 0..1000 {
            let mut alarm = Alarm::paced().unwrap();
            let running = Arc::downgrade(&running);
            let work = work.clone();
            tasks.spawn(async move {
                alarm
                    .wait(start.plus(Duration::from_millis(100) + Duration::from_nanos(number)), start)
                    .await
                    .unwrap();
                let _unfinished = (alarm.unfinished(), running.upgrade());
                let count = running.strong_count() - 1;
                work().await;
                count
            });
        }
        tasks.join_all().await.into_iter().max().unwrap()
    }

    #[tokio::test]
    async fn paced_alarms_wait_for_tasks_that_need_the_processor() {
        let busy = || async {
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
        };
        assert!(max_unfinished(busy).await <= 500);
    }

    #[tokio::test]
    async fn paced_alarms_do_not_wait_for_tasks_that_wait_for_something_else() {
        let all = Arc::new(tokio::sync::Barrier::new(1000));
        let waiting = move || {
            let all = Arc::clone(&all);
            async move { all.wait().await }
        };
        assert_eq!(tokio::time::timeout(Duration::from_mins(1), max_unfinished(waiting)).await, Ok(1000));
    }

    #[tokio::test]
    async fn an_instant_in_the_past_still_takes_the_shortest_wait() {
        let mut alarm = Alarm::new().unwrap();
        let start = clock::now().at;
        alarm.wait(Moment::default(), start).await.unwrap();
        assert!(clock::now().at.leader_elapsed(start) >= MIN_WAIT);
    }

    #[tokio::test]
    async fn alarms_share_a_timer_and_each_rings_at_its_own_instant() {
        ring_three().await;
    }

    #[tokio::test]
    async fn alarms_ring_on_the_portable_timer_also_if_it_was_set_for_later() {
        let mut first = Alarm::portable().unwrap();
        let start = clock::now().at;
        let later = first.wait(start.plus(Duration::from_hours(1)), start);
        assert!(tokio::time::timeout(Duration::from_millis(1), later).await.is_err());
        tokio::time::timeout(Duration::from_secs(30), ring_three()).await.unwrap();
    }

    async fn ring_three() {
        let start = clock::now().at;
        let wait = |ms: u64| async move {
            let mut alarm = Alarm::new().unwrap();
            // An alarm that was armed for another instant before does not ring then.
            let earlier = alarm.wait(start.plus(Duration::from_millis(3)), start);
            let _ = tokio::time::timeout(Duration::ZERO, earlier).await;
            alarm.wait(start.plus(Duration::from_millis(ms)), start).await.unwrap();
            assert!(clock::now().at.leader_elapsed(start) >= Duration::from_millis(ms));
            ms
        };
        let (late, early, middle) = tokio::join!(wait(30), wait(10), wait(20));
        assert_eq!((late, early, middle), (30, 10, 20));
    }

    #[test]
    fn an_alarm_works_on_each_runtime() {
        for _ in 0..2 {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let start = clock::now().at;
                let instant = start.plus(Duration::from_millis(1));
                tokio::time::timeout(Duration::from_secs(30), Alarm::new().unwrap().wait(instant, start))
                    .await
                    .unwrap()
                    .unwrap();
            });
        }
    }

    #[test]
    fn if_one_clock_lags_the_wait_is_for_the_other() {
        let now = Moment::from_nanos(1_000_000_000, 900_000_000);
        let instant = Moment::from_nanos(999_000_000, 905_000_000);
        assert_eq!(pause(instant, now), Duration::from_millis(5));
    }
}
