//! The loop of the election's task: waits for the next event, and passes it to the driver.
//!
//! Each turn ends in a wait for an event, or for at least 50 µs. The loop spins only in the first 2 ms of an attempt to be
//! elected. Unless the process is short of CPU time, the loop turns at least four times per TTL, which `/livez` checks.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use quorate_host::alarm::Alarm;
use quorate_host::process_local::ProcessLocal;
use quorate_host::{clock, task};
use quorate_proto::Candidate;
use quorate_redis::Notification;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::inputs::WakeReason;
use super::schedule::NextWait;
use super::{Driver, TaskInputs};
use crate::inbox::InboxReader;
use crate::metrics_sink::MetricEvent;
use crate::port::Work;
use crate::wake_filter::WakeFilter;
use crate::{Dependencies, ElectionError, ElectionSettings};

/// The election's task, and its sources of events.
pub(crate) struct Running<W> {
    driver: Driver<W>,
    alarm: Alarm,
    inbox: InboxReader,
    notifications: Notifications,
    shutdown: CancellationToken,
}

/// The release notifications of the voters.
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

impl<W: Work> Running<W> {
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
            alarm: Alarm::new().map_err(ElectionError::Timer)?,
            inbox,
            notifications: Notifications { queue: notifications, filter },
            shutdown,
        }))
    }
}

pub(crate) async fn run<W: Work>(mut running: Box<Running<W>>) -> Result<(), ElectionError> {
    let Running { driver, alarm, inbox, notifications, shutdown } = &mut *running;
    // The desired state is applied before the first turn, so that a candidate that should only watch never campaigns.
    driver.begin(inbox.take_desired());
    driver.handle_resignations(inbox.take_resignations());
    let mut cancelled = pin!(shutdown.cancelled());
    let mut filter = notifications.filter.sibling();
    let mut cancelled = poll_fn(|context| filter.poll(context, |context| cancelled.as_mut().poll(context)));
    let mut before_confirm = None;
    while let Some(next) = driver.next_wait(before_confirm.take()) {
        let NextWait { from, until, is_urgent } = next;
        let takes_notifications = driver.admitted.takes_notifications();
        let takes_shutdown = driver.shutdown.is_none() && driver.admitted.takes_shutdown();
        let awake = is_urgent.then(SpinPermit::new).flatten();
        let woken = tokio::select! {
            biased;
            completed = driver.in_flight.next() => WakeReason::Responded(completed),
            desired = inbox.changed() => WakeReason::Desired(desired),
            reason = poll_fn(|context| driver.leadership.poll_work_stopped(context)) => WakeReason::WorkStopped(reason),
            () = &mut cancelled, if takes_shutdown => WakeReason::Shutdown,
            () = driver.poll_duty.alerted() => WakeReason::Recheck,
            due = driver.admitted.wait(alarm, &next), if awake.is_none() => due.map_err(ElectionError::Timer)?,
            event = driver.queueing.next(), if takes_notifications => WakeReason::Turn(event),
            notification = notifications.next(), if takes_notifications => WakeReason::Notified(notification),
            // A task that spins needs no timer. Setting the kernel's timer takes as long as sending a request.
            () = task::yield_to_others(), if awake.is_some() => if from.is_before(until) { continue } else { WakeReason::Timer },
        };
        drop(awake);
        let Some(woken) = driver.admit(woken, &next, inbox) else { continue };
        // The campaign delay (`defer`) can change without waking the task, so check it now. Skip the check if a
        // desired state woke the task: that state may be older, and would overwrite the new delay.
        if !matches!(woken, WakeReason::Desired(_))
            && let Some(by) = inbox.take_quiet_defer()
        {
            driver.apply_defer(by);
        }
        if matches!(woken, WakeReason::Desired(_) | WakeReason::Shutdown) {
            driver.handle_owner(woken, inbox.take_resignations());
            continue;
        }
        let now = clock::now();
        if matches!(woken, WakeReason::Timer) {
            driver.reporter.count(MetricEvent::LoopDelay(now.at.observer_elapsed(until.latest(from))));
        }
        before_confirm = woken.is_confirm().then_some(next);
        driver.handle_or_keep(now, woken);
    }
    if let Some(releasing) = driver.releasing.take() {
        Box::pin(releasing.outlast_outage(&driver.core)).await;
    }
    Ok(())
}

/// The right to wait without sleeping. Only one election per process spins at a time. One is enough to keep the CPU awake,
/// and several would take CPU time from the servers and from each other.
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
