//! The one timer that all alarms of a runtime share.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::Waker;
use std::time::Duration;

use tokio::runtime::{self, Handle};
use tokio::task::AbortHandle;

use super::Cutoff;
use super::batch_size::BatchSize;
use super::pending::{PendingAlarms, TimerKey};
use super::timer::Timer;
use crate::process_local::ProcessLocal;
use crate::{clock, task};

/// How often other tasks may run before the next batch rings anyway. By then the last one waits for the network, and not for
/// the processor.
const MAX_YIELDS: usize = 16;

/// How alarms ring that are due together.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ringing {
    AtOnce,
    InBatches,
}

type ByRuntime = Vec<((runtime::Id, Ringing), Weak<TimerQueue>)>;

/// When a batch has last rung while alarms were set aside; 0 if none has.
pub(super) static LAST_SHEDDING_NS: ProcessLocal<AtomicU64> = ProcessLocal::new(AtomicU64::new(0));
static ALL: ProcessLocal<Mutex<ByRuntime>> = ProcessLocal::new(Mutex::new(Vec::new()));

/// All alarms of a runtime that ring in one way. Dropped with the last of them.
pub(super) struct TimerQueue {
    shared: Arc<TimerState>,
    /// Wakes the tasks whose alarms are due.
    wake_task: AbortHandle,
}

struct TimerState {
    timer: Timer,
    waiting: Mutex<PendingTimers>,
    /// No alarm after this time of the boot clock has rung.
    fired_until: AtomicU64,
    has_set_aside: AtomicBool,
    /// Each clone is a task that has not finished what it was woken for.
    unfinished: Arc<()>,
}

#[derive(Default)]
struct PendingTimers {
    alarms: PendingAlarms,
    /// When the timer expires, if it is armed.
    armed: Option<u64>,
}

impl TimerQueue {
    /// The queue of the current runtime, or a new one with `new_timer`. A timer works only as long as the runtime
    /// that it was made on.
    ///
    /// # Errors
    ///
    /// The kernel has no descriptor or no memory left.
    pub(super) fn present(ringing: Ringing, new_timer: fn() -> io::Result<Timer>) -> io::Result<Arc<Self>> {
        ALL.with(|all| Self::find_or_start(&mut lock(all), ringing, new_timer))
    }

    /// The queue of the current runtime, if it has one.
    pub(super) fn existing(ringing: Ringing) -> Option<Arc<Self>> {
        ALL.with(|all| Self::find(&lock(all), (Handle::try_current().ok()?.id(), ringing)))
    }

    fn find(all: &ByRuntime, wanted: (runtime::Id, Ringing)) -> Option<Arc<Self>> {
        all.iter().find(|(id, _)| *id == wanted)?.1.upgrade()
    }

    fn find_or_start(
        all: &mut ByRuntime,
        ringing: Ringing,
        new_timer: fn() -> io::Result<Timer>,
    ) -> io::Result<Arc<Self>> {
        let wanted = (Handle::current().id(), ringing);
        all.retain(|(_, timer_queue)| timer_queue.strong_count() > 0);
        if let Some(timer_queue) = Self::find(all, wanted) {
            return Ok(timer_queue);
        }
        let timer = new_timer()?;
        let shared = Arc::new(TimerState {
            timer,
            waiting: Mutex::default(),
            fired_until: AtomicU64::new(0),
            has_set_aside: AtomicBool::new(false),
            unfinished: Arc::default(),
        });
        let wake_task = task::spawn(wake_when_due(Arc::clone(&shared), ringing)).abort_handle();
        let timer_queue = Arc::new(Self { shared, wake_task });
        all.push((wanted, Arc::downgrade(&timer_queue)));
        Ok(timer_queue)
    }

    /// An alarm that wakes `waker` at this time of the boot clock.
    ///
    /// # Errors
    ///
    /// The kernel refuses the timer.
    pub(super) fn add(&self, boot_ns: u64, waker: Waker, cutoff: Option<Cutoff>) -> io::Result<TimerKey> {
        let mut waiting = lock(&self.shared.waiting);
        let timer_key = waiting.alarms.add(boot_ns, waker, cutoff);
        self.shared.arm(&mut waiting)?;
        Ok(timer_key)
    }

    pub(super) fn remove(&self, timer_key: TimerKey) {
        lock(&self.shared.waiting).alarms.remove(timer_key);
    }

    pub(super) fn unfinished(&self) -> Arc<()> {
        Arc::clone(&self.shared.unfinished)
    }

    pub(super) fn backlog(&self) -> Option<Duration> {
        let alarms = &lock(&self.shared.waiting).alarms;
        let now = clock::now().at.boot_ns();
        Some(alarms.behind_for(now)?.min(alarms.lateness(now)))
    }

    pub(super) fn has_fired(&self, timer_key: TimerKey) -> bool {
        timer_key.0 <= self.shared.fired_until.load(Ordering::Acquire)
            && !lock(&self.shared.waiting).alarms.contains(timer_key)
    }

    pub(super) fn is_set_aside(&self, timer_key: TimerKey) -> bool {
        self.shared.has_set_aside.load(Ordering::Acquire)
            && lock(&self.shared.waiting).alarms.is_set_aside(timer_key)
    }
}

impl Drop for TimerQueue {
    fn drop(&mut self) {
        self.wake_task.abort();
    }
}

impl TimerState {
    /// Sets the timer for the first alarm, unless it expires before that anyway.
    fn arm(&self, waiting: &mut PendingTimers) -> io::Result<()> {
        let Some(first) = waiting.alarms.first() else { return Ok(()) };
        if waiting.armed.is_some_and(|armed| armed <= first) {
            return Ok(());
        }
        self.timer.set(first)?;
        waiting.armed = Some(first);
        Ok(())
    }

    fn lateness(&self) -> Duration {
        lock(&self.waiting).alarms.lateness(clock::now().at.boot_ns())
    }

    /// Removes and returns the first alarms that are due. If more are, the timer expires again at once.
    fn due(&self, limit: usize) -> Vec<Waker> {
        let mut waiting = lock(&self.waiting);
        let now = clock::now().at.boot_ns();
        let batch = waiting.alarms.next_batch(now, limit);
        let has_set_aside = waiting.alarms.has_set_aside();
        if has_set_aside {
            LAST_SHEDDING_NS.with(|last| last.store(now, Ordering::Relaxed));
        }
        self.has_set_aside.store(has_set_aside, Ordering::Release);
        self.fired_until.fetch_max(now, Ordering::Release);
        waiting.armed = None;
        // If the kernel refuses, the next call of `add` returns the error.
        let _ = self.arm(&mut waiting);
        batch
    }
}

/// Wakes the tasks whose alarms are due whenever the timer expires, until the runtime shuts down.
async fn wake_when_due(shared: Arc<TimerState>, ringing: Ringing) {
    let mut batch_size = BatchSize::default();
    let mut limit = usize::MAX;
    while shared.timer.expired().await.is_ok() {
        if ringing == Ringing::InBatches {
            wait_until_finished(&shared, limit).await;
            limit = batch_size.advance(shared.lateness());
        }
        shared.due(limit).into_iter().for_each(Waker::wake);
        if ringing == Ringing::InBatches {
            // They count as unfinished only once they have run.
            tokio::task::yield_now().await;
        }
    }
}

/// Lets other tasks run until only the last batch is unfinished, or [`MAX_YIELDS`] times.
async fn wait_until_finished(shared: &TimerState, last_batch: usize) {
    for _ in 0..MAX_YIELDS {
        if Arc::strong_count(&shared.unfinished) - 1 <= last_batch {
            return;
        }
        tokio::task::yield_now().await;
    }
}

/// Ignores poisoning: a panic leaves these values consistent, because they are replaced, never edited in steps.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
