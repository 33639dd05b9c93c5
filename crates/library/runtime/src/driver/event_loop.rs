//! The loop of the election's task: waits for the next event, and passes it to the driver.
//!
//! Each turn ends in a wait for an event, or for at least 50 µs. The loop spins only in the first 2 ms of an
//! attempt to be elected. Unless the process is short of CPU time, the loop turns at least four times per
//! TTL, which `/livez` checks.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use quorate_host::deadline_timer::DeadlineTimer;
use quorate_host::process_local::ProcessLocal;
use quorate_host::{clock, task};
use quorate_proto::Candidate;
use quorate_redis::Notification;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::inputs::WakeReason;
use super::schedule::NextWait;
use super::settings::{Dependencies, ElectionError, ElectionSettings};
use super::wake_filter::WakeFilter;
use super::{Driver, TaskInputs};
use crate::control::inbox::InboxReader;
use crate::work::Work;

/// The election's task, and its sources of events.
pub(crate) struct EventLoop<W> {
    driver: Driver<W>,
    timer: DeadlineTimer,
    inbox: InboxReader,
    notifications: Notifications,
    shutdown: CancellationToken,
}

struct Notifications {
    queue: mpsc::Receiver<Box<Notification>>,
    filter: WakeFilter,
}

impl Notifications {
    /// Never returns once the queue is closed. Cancel safe.
    fn next(&mut self) -> impl Future<Output = Box<Notification>> {
        poll_fn(|context| {
            self.filter.poll(context, |context| match self.queue.poll_recv(context) {
                Poll::Ready(Some(notification)) => Poll::Ready(notification),
                Poll::Ready(None) | Poll::Pending => Poll::Pending,
            })
        })
    }
}

impl<W: Work> EventLoop<W> {
    pub(crate) fn new(
        core: Candidate,
        settings: &ElectionSettings,
        inputs: TaskInputs,
        inbox: InboxReader,
        dependencies: Dependencies<W>,
    ) -> Result<Box<Self>, ElectionError> {
        let Dependencies { voters, notifications, work, metrics_sink, shutdown } = dependencies;
        let driver = Driver::new(core, settings, inputs, voters, work, metrics_sink)?;
        let filter = driver.poll_duty.filter.sibling();
        Ok(Box::new(Self {
            driver,
            timer: DeadlineTimer::new().map_err(ElectionError::Timer)?,
            inbox,
            notifications: Notifications { queue: notifications, filter },
            shutdown,
        }))
    }
}

pub(crate) async fn run<W: Work>(mut event_loop: Box<EventLoop<W>>) -> Result<(), ElectionError> {
    let EventLoop { driver, timer, inbox, notifications, shutdown } = &mut *event_loop;
    // The desired state is applied before the first turn, so that a candidate that should only watch never
    // campaigns.
    driver.begin(inbox.take_desired());
    driver.handle_resignations(inbox.take_resignations());

    let mut cancelled = pin!(shutdown.cancelled());
    let mut filter = notifications.filter.sibling();
    let mut cancelled = poll_fn(|context| filter.poll(context, |context| cancelled.as_mut().poll(context)));

    let mut before_confirm = None;
    while let Some(next) = driver.next_wait(before_confirm.take()) {
        let NextWait { from, until, should_spin } = next;
        driver.record_run(from, false);
        driver.loop_delay.record_wait(until);
        let accepts_notifications = driver.admission_state.accepts_notifications();
        let accepts_shutdown = driver.shutdown.is_none() && driver.admission_state.accepts_shutdown();
        let spin_permit = should_spin.then(SpinPermit::new).flatten();

        let woken = tokio::select! {
            biased;
            completed = driver.in_flight.next() => WakeReason::Responded(completed),
            desired = inbox.changed() => WakeReason::DesiredStateChanged(desired),
            reason = poll_fn(|context| driver.leadership.poll_work_stopped(context)) => WakeReason::WorkStopped(reason),
            () = &mut cancelled, if accepts_shutdown => WakeReason::Shutdown,
            () = driver.poll_duty.poll_needed() => WakeReason::Recheck,
            due = driver.admission_state.wait(timer, &next), if spin_permit.is_none() => due.map_err(ElectionError::Timer)?,
            event = driver.queueing.next(), if accepts_notifications => WakeReason::LockQueueChanged(event),
            notification = notifications.next(), if accepts_notifications => WakeReason::Notified(notification),
            // A task that spins needs no timer. Setting the kernel's timer takes as long as sending a
            // request.
            () = task::yield_to_others(), if spin_permit.is_some() => if from.is_before(until) { continue } else { WakeReason::Timer },
        };
        drop(spin_permit);

        let Some(woken) = driver.admit(woken, &next, inbox) else { continue };
        // The campaign delay (`defer`) can change without waking the task, so check it now. Skip the check if
        // a desired state woke the task: that state may be older, and would overwrite the new delay.
        if !matches!(woken, WakeReason::DesiredStateChanged(_))
            && let Some(by) = inbox.take_defer_update()
        {
            driver.apply_defer(by);
        }

        if matches!(woken, WakeReason::DesiredStateChanged(_) | WakeReason::Shutdown) {
            driver.handle_owner_request(woken, inbox.take_resignations());
            continue;
        }

        let now = clock::now();
        driver.record_run(now.at, matches!(woken, WakeReason::Timer));
        before_confirm = woken.is_confirm().then_some(next);
        driver.handle_or_postpone(now, woken);
    }

    // The lease is released, or has to expire because the work is stuck.
    driver.reporter.handle.ballot_keeper().erase();
    if let Some(releasing) = driver.releasing.take() {
        Box::pin(releasing.wait_for_release_quorum(&driver.core)).await;
    }
    Ok(())
}

/// The right to wait without sleeping. Only one election per process spins at a time. One is enough to keep
/// the CPU awake, and several would take CPU time from the servers and from each other.
struct SpinPermit;

static IS_SPINNING: ProcessLocal<AtomicBool> = ProcessLocal::new(AtomicBool::new(false));

impl SpinPermit {
    fn new() -> Option<Self> {
        if IS_SPINNING.with(|spins| spins.swap(true, Ordering::Relaxed)) { None } else { Some(Self) }
    }
}

impl Drop for SpinPermit {
    fn drop(&mut self) {
        IS_SPINNING.with(|spins| spins.store(false, Ordering::Relaxed));
    }
}
