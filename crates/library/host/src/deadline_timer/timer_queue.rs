//! The one system timer that all deadline timers of a runtime share.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::task::Waker;

use tokio::runtime::{self, Handle};
use tokio::task::AbortHandle;

use super::timer::Timer;
use crate::process_local::ProcessLocal;
use crate::sync::Mutex;
use crate::{clock, task};

/// When a deadline timer fires, in nanoseconds of the boot clock, and its unique number.
pub(super) type TimerKey = (u64, u64);

type QueuesByRuntime = Vec<(runtime::Id, Weak<TimerQueue>)>;

static QUEUES_BY_RUNTIME: ProcessLocal<Mutex<QueuesByRuntime>> = ProcessLocal::new(Mutex::new(Vec::new()));

/// The armed deadline timers of one runtime. The queue is dropped with the runtime's last deadline timer.
pub(super) struct TimerQueue {
    shared: Arc<TimerState>,
    wake_task: AbortHandle,
}

struct TimerState {
    timer: Timer,
    waiting: Mutex<PendingTimers>,
    /// The boot clock time up to which deadline timers have fired. A later one can tell without a lock that
    /// it is still pending.
    fired_until: AtomicU64,
}

#[derive(Default)]
struct PendingTimers {
    last_timer_id: u64,
    wakers: BTreeMap<TimerKey, Waker>,
    /// When the system timer expires, if it is armed.
    armed_expiry_ns: Option<u64>,
}

impl TimerQueue {
    /// The queue of the current runtime, or a new one with `new_timer`. A timer works only as long as the
    /// runtime that it was made on.
    pub(super) fn for_current_runtime(new_timer: fn() -> io::Result<Timer>) -> io::Result<Arc<Self>> {
        QUEUES_BY_RUNTIME.with(|all| Self::find_or_start(&mut all.lock(), new_timer))
    }

    fn find_or_start(
        all: &mut QueuesByRuntime,
        new_timer: fn() -> io::Result<Timer>,
    ) -> io::Result<Arc<Self>> {
        let runtime = Handle::current().id();
        all.retain(|(_, timer_queue)| timer_queue.strong_count() > 0);
        if let Some(timer_queue) =
            all.iter().find(|(id, _)| *id == runtime).and_then(|(_, known)| known.upgrade())
        {
            return Ok(timer_queue);
        }
        let timer = new_timer()?;
        let shared =
            Arc::new(TimerState { timer, waiting: Mutex::default(), fired_until: AtomicU64::new(0) });
        let wake_task = task::spawn(wake_when_due(Arc::clone(&shared))).abort_handle();
        let timer_queue = Arc::new(Self { shared, wake_task });
        all.push((runtime, Arc::downgrade(&timer_queue)));
        Ok(timer_queue)
    }

    /// Adds a deadline that wakes `waker` at this time of the boot clock. Fails if the kernel refuses the
    /// system timer.
    pub(super) fn add(&self, boot_ns: u64, waker: Waker) -> io::Result<TimerKey> {
        let mut waiting = self.shared.waiting.lock();
        waiting.last_timer_id += 1;
        let timer_key = (boot_ns, waiting.last_timer_id);
        waiting.wakers.insert(timer_key, waker);
        self.shared.arm(&mut waiting)?;
        Ok(timer_key)
    }

    pub(super) fn remove(&self, timer_key: TimerKey) {
        self.shared.waiting.lock().wakers.remove(&timer_key);
    }

    pub(super) fn has_fired(&self, timer_key: TimerKey) -> bool {
        timer_key.0 <= self.shared.fired_until.load(Ordering::Acquire)
            && !self.shared.waiting.lock().wakers.contains_key(&timer_key)
    }
}

impl Drop for TimerQueue {
    fn drop(&mut self) {
        self.wake_task.abort();
    }
}

impl TimerState {
    /// Sets the system timer for the first deadline, unless it expires earlier anyway.
    fn arm(&self, waiting: &mut PendingTimers) -> io::Result<()> {
        let Some(&(first, _)) = waiting.wakers.keys().next() else { return Ok(()) };
        if waiting.armed_expiry_ns.is_some_and(|armed_expiry_ns| armed_expiry_ns <= first) {
            return Ok(());
        }
        self.timer.set(first)?;
        waiting.armed_expiry_ns = Some(first);
        Ok(())
    }

    fn take_due(&self) -> Vec<Waker> {
        let mut waiting = self.waiting.lock();
        let now = clock::now().at.boot_ns();
        let mut due = Vec::new();
        while let Some(first) = waiting.wakers.first_entry().filter(|first| first.key().0 <= now) {
            due.push(first.remove());
        }
        self.fired_until.fetch_max(now, Ordering::Release);
        waiting.armed_expiry_ns = None;
        // If the kernel refuses to set the timer, the next call of `add` returns the error.
        let _ = self.arm(&mut waiting);
        due
    }
}

/// Wakes the tasks whose deadlines are due whenever the system timer expires, until the runtime shuts down.
async fn wake_when_due(shared: Arc<TimerState>) {
    while shared.timer.expired().await.is_ok() {
        shared.take_due().into_iter().for_each(Waker::wake);
    }
}
