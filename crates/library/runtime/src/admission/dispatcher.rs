//! The task that wakes the leaders of one tokio runtime when the policy lets them renew.

use std::future::poll_fn;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::Poll;

use futures_util::future::OptionFuture;
use futures_util::task::AtomicWaker;
use quorate_host::deadline_timer::DeadlineTimer;
use quorate_host::stopwatch::Stopwatch;
use quorate_host::{clock, task};
use tokio::runtime::{self, Handle};
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use super::Admission;
use super::policy::QueueId;
use super::renewal_queue::{Position, RenewalSchedule, Step};

/// The dispatchers of one [`Admission`].
#[derive(Default)]
pub(super) struct Dispatchers {
    last_queue: QueueId,
    by_runtime: Vec<(runtime::Id, QueueId, Weak<Dispatcher>)>,
}

/// Owns the task and the renewal queue of one runtime. Both end when the last election there has ended.
pub(crate) struct Dispatcher {
    admission: Admission,
    queue: QueueId,
    head_changed: Arc<Notify>,
    task: AbortHandle,
}

/// A renewal's place in the queue. Hold the ticket until the renewal has finished, or drop it to cancel the
/// renewal.
pub(crate) struct RenewalTicket {
    dispatcher: Arc<Dispatcher>,
    position: Position,
    state: Arc<RenewalState>,
}

/// Whether a queued renewal may run, or was postponed because of overload. The leader reads this state
/// without locking the policy.
#[derive(Default)]
pub(super) struct RenewalState {
    may_run: AtomicBool,
    was_shed: AtomicBool,
    leader: AtomicWaker,
}

impl Dispatchers {
    pub(super) fn current_queue(&self) -> Option<QueueId> {
        let runtime = Handle::try_current().ok()?.id();
        self.by_runtime.iter().rfind(|(id, ..)| *id == runtime).map(|&(_, queue, _)| queue)
    }

    pub(super) fn find_or_start(&mut self, admission: &Admission) -> io::Result<Arc<Dispatcher>> {
        let runtime = Handle::current().id();
        self.by_runtime.retain(|(.., dispatcher)| dispatcher.strong_count() > 0);
        let known = self.by_runtime.iter().find(|(id, ..)| *id == runtime);
        if let Some(dispatcher) = known.and_then(|(.., dispatcher)| dispatcher.upgrade()) {
            return Ok(dispatcher);
        }
        self.last_queue += 1;
        let queue = self.last_queue;
        let head_changed = Arc::new(Notify::new());
        let task =
            task::spawn(dispatch(admission.clone(), queue, Arc::clone(&head_changed), DeadlineTimer::new()?));
        let dispatcher = Arc::new(Dispatcher {
            admission: admission.clone(),
            queue,
            head_changed,
            task: task.abort_handle(),
        });
        self.by_runtime.push((runtime, queue, Arc::downgrade(&dispatcher)));
        Ok(dispatcher)
    }
}

impl Dispatcher {
    pub(crate) fn enqueue(self: &Arc<Self>, due: RenewalSchedule) -> RenewalTicket {
        let state = Arc::<RenewalState>::default();
        let (position, is_first) =
            self.admission.0.policy.lock().add_renewal(self.queue, due, Arc::clone(&state));
        if is_first {
            self.head_changed.notify_one();
        }
        RenewalTicket { dispatcher: Arc::clone(self), position, state }
    }
}

impl Drop for Dispatcher {
    fn drop(&mut self) {
        self.task.abort();
        self.admission.0.policy.lock().remove_queue(self.queue);
    }
}

impl RenewalTicket {
    pub(crate) fn may_run(&self) -> bool {
        self.state.may_run.load(Ordering::Acquire)
    }

    /// Whether this renewal was shed (put behind all others because of overload). Stays true once the renewal
    /// may run.
    pub(crate) fn was_shed(&self) -> bool {
        self.state.was_shed.load(Ordering::Acquire)
    }

    /// Returns when the renewal may run. Cancel safe.
    pub(crate) fn ready(&self) -> impl Future<Output = ()> {
        poll_fn(|context| {
            self.state.leader.register(context.waker());
            if self.may_run() { Poll::Ready(()) } else { Poll::Pending }
        })
    }
}

impl Drop for RenewalTicket {
    fn drop(&mut self) {
        self.dispatcher.admission.0.policy.lock().end_renewal(self.dispatcher.queue, self.position);
    }
}

async fn dispatch(admission: Admission, queue: QueueId, head_changed: Arc<Notify>, mut timer: DeadlineTimer) {
    let mut cpu_time = Stopwatch::default();
    loop {
        let used = cpu_time.lap();
        let now = clock::now().at;
        let step = admission.0.policy.lock().poll_renewals(queue, now, used);

        match step {
            Step::Run(batch) => {
                for state in batch.shed {
                    state.was_shed.store(true, Ordering::Release);
                }
                for state in batch.run {
                    state.may_run.store(true, Ordering::Release);
                    state.leader.wake();
                }
                tokio::task::yield_now().await;
            }
            Step::Sleep(time) => {
                let sleep = async |time| {
                    // Leases depend on this task, so it goes on even if the kernel refuses the exact timer.
                    if timer.wait(now.plus(time), now).await.is_err() {
                        tokio::time::sleep(time).await;
                    }
                };
                tokio::select! {
                    biased;
                    () = head_changed.notified() => {}
                    Some(()) = OptionFuture::from(time.map(sleep)) => {}
                }
            }
        }
    }
}
