//! The one timer that all alarms of a runtime share.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::Waker;
use std::time::Duration;

use tokio::runtime::{self, Handle};
use tokio::task::AbortHandle;

use super::batch_size::BatchSize;
use super::timer::Timer;
use crate::process_local::ProcessLocal;
use crate::{clock, task};

/// When an alarm rings, in nanoseconds of the boot clock, and its unique number.
pub(super) type TimerKey = (u64, u64);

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

/// All alarms of a runtime that ring in one way. Dropped with the last of them.
pub(super) struct TimerQueue {
    shared: Arc<TimerState>,
    /// Wakes the tasks whose alarms are due.
    wake_task: AbortHandle,
}

struct TimerState {
    timer: Timer,
    waiting: Mutex<PendingTimers>,
    /// All alarms up to this time of the boot clock are due.
    fired_until: AtomicU64,
    /// Each clone is a task that has not finished what it was woken for.
    unfinished: Arc<()>,
}

#[derive(Default)]
struct PendingTimers {
    last_number: u64,
    by_time: BTreeMap<TimerKey, Waker>,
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
        static ALL: ProcessLocal<Mutex<ByRuntime>> = ProcessLocal::new(Mutex::new(Vec::new()));
        ALL.with(|all| Self::find_or_start(&mut lock(all), ringing, new_timer))
    }

    fn find_or_start(
        all: &mut ByRuntime,
        ringing: Ringing,
        new_timer: fn() -> io::Result<Timer>,
    ) -> io::Result<Arc<Self>> {
        let wanted = (Handle::current().id(), ringing);
        all.retain(|(_, timer_queue)| timer_queue.strong_count() > 0);
        let own = all.iter().find(|(id, _)| *id == wanted);
        if let Some(timer_queue) = own.and_then(|(_, timer_queue)| timer_queue.upgrade()) {
            return Ok(timer_queue);
        }
        let timer = new_timer()?;
        let shared = Arc::new(TimerState {
            timer,
            waiting: Mutex::default(),
            fired_until: AtomicU64::new(0),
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
    pub(super) fn add(&self, boot_ns: u64, waker: Waker) -> io::Result<TimerKey> {
        let mut waiting = lock(&self.shared.waiting);
        waiting.last_number += 1;
        let timer_key = (boot_ns, waiting.last_number);
        waiting.by_time.insert(timer_key, waker);
        self.shared.arm(&mut waiting)?;
        Ok(timer_key)
    }

    pub(super) fn remove(&self, timer_key: TimerKey) {
        lock(&self.shared.waiting).by_time.remove(&timer_key);
    }

    pub(super) fn unfinished(&self) -> Arc<()> {
        Arc::clone(&self.shared.unfinished)
    }

    pub(super) fn has_fired(&self, (boot_ns, _): TimerKey) -> bool {
        boot_ns <= self.shared.fired_until.load(Ordering::Acquire)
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
        let Some(&(first, _)) = waiting.by_time.keys().next() else { return Ok(()) };
        if waiting.armed.is_some_and(|armed| armed <= first) {
            return Ok(());
        }
        self.timer.set(first)?;
        waiting.armed = Some(first);
        Ok(())
    }

    /// For how long the first alarm has been due.
    fn lateness(&self) -> Duration {
        let first = lock(&self.waiting).by_time.keys().next().map_or(u64::MAX, |&(boot_ns, _)| boot_ns);
        Duration::from_nanos(clock::now().at.boot_ns().saturating_sub(first))
    }

    /// Removes and returns the first alarms that are due. If more are, the timer expires again at once.
    fn due(&self, limit: usize) -> BTreeMap<TimerKey, Waker> {
        let mut waiting = lock(&self.waiting);
        let now = clock::now().at.boot_ns();
        let last_of_batch = waiting.by_time.range(..=(now, u64::MAX)).nth(limit - 1);
        let until = last_of_batch.map_or(now, |(&(boot_ns, _), _)| boot_ns);
        self.fired_until.fetch_max(until, Ordering::Release);
        let later = waiting.by_time.split_off(&(until.saturating_add(1), 0));
        let due = std::mem::replace(&mut waiting.by_time, later);
        waiting.armed = None;
        // If the kernel refuses, the next call of `add` returns the error.
        let _ = self.arm(&mut waiting);
        due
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
        shared.due(limit).into_values().for_each(Waker::wake);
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
