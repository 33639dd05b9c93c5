//! The loop of the election's task: waits for the next event, and passes it to the driver.
//!
//! Each turn of the loop ends in a wait for an event, or for at least 50 µs; only in the first 2 ms of an attempt to be
//! elected it does not sleep. The loop turns at least once in a quarter of the ttl, so that others can see that it is
//! alive, unless it waits for its turn in a process that is short of time.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use quorate_host::process_local::ProcessLocal;
use quorate_host::{clock, task};
use quorate_proto::Candidate;
use quorate_redis::Notification;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::alarms::{Alarms, Rung};
use super::inputs::WakeReason;
use super::schedule::NextWait;
use super::{Driver, TaskInputs, shedding};
use crate::inbox::InboxReader;
use crate::metrics_sink::MetricEvent;
use crate::port::Work;
use crate::resigner::Resignation;
use crate::wake_filter::WakeFilter;
use crate::{Dependencies, ElectionError, ElectionSettings};

/// The election's task, and its sources of events.
pub(crate) struct Running<W> {
    driver: Driver<W>,
    alarms: Alarms,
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
    /// Never returns once the queue is closed. Dropping the future loses nothing.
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
            alarms: Alarms::new().map_err(ElectionError::Timer)?,
            inbox,
            notifications: Notifications { queue: notifications, filter },
            shutdown,
        }))
    }
}

pub(crate) async fn run<W: Work>(mut running: Box<Running<W>>) -> Result<(), ElectionError> {
    let Running { driver, alarms, inbox, notifications, shutdown } = &mut *running;
    // Before the first turn, so that a candidate that should only watch never campaigns.
    driver.begin(inbox.take_desired());
    handle_resignations(driver, inbox.take_resignations());
    let mut cancelled = pin!(shutdown.cancelled());
    let mut filter = notifications.filter.sibling();
    let mut cancelled = poll_fn(|context| filter.poll(context, |context| cancelled.as_mut().poll(context)));
    let mut before_confirm = None;
    while let Some(next) = driver.next_wait(before_confirm.take()) {
        let NextWait { from, until, is_urgent, .. } = next;
        let is_held_back = driver.admitted.is_held_back();
        let is_ending = driver.shutdown.is_some();
        let awake = is_urgent.then(SpinPermit::new).flatten();
        let mut woken = tokio::select! {
            biased;
            completed = driver.in_flight.next() => WakeReason::Responded(completed),
            desired = inbox.changed() => WakeReason::Desired(desired),
            reason = poll_fn(|context| driver.leadership.poll_work_stopped(context)) => WakeReason::WorkStopped(reason),
            () = &mut cancelled, if !is_ending => WakeReason::Shutdown,
            () = driver.admitted.permitted() => WakeReason::Permitted,
            () = driver.poll_duty.alerted() => if alarms.is_set_aside() { WakeReason::Timer } else { continue },
            rung = alarms.wait(&next), if awake.is_none() => match rung.map_err(ElectionError::Timer)? {
                Rung::Due => WakeReason::Timer,
                Rung::InTurn(unfinished) => { driver.begin_paced_turn(unfinished, &next); WakeReason::Timer }
                Rung::Deadline if alarms.is_set_aside() => WakeReason::Timer,
                Rung::Deadline => { shedding::pass_deadline(&driver.reporter); continue }
            },
            event = driver.queueing.next(), if !is_held_back => WakeReason::Turn(event),
            notification = notifications.next(), if !is_held_back => WakeReason::Notified(notification),
            // A task that is awake needs no alarm: to set the kernel's timer takes as long as to send a request.
            () = task::yield_to_others(), if awake.is_some() => if from.is_before(until) { continue } else { WakeReason::Timer },
        };
        drop(awake);
        if alarms.is_set_aside() && !woken.is_confirm() && driver.can_stand_aside(&next) {
            Box::pin(stand_aside(driver, alarms, inbox, shutdown, next)).await?;
            if matches!(woken, WakeReason::Desired(_)) {
                woken = WakeReason::Timer;
            }
        }
        // A desired state has a deferral of its own, and may be older than the quiet one.
        if !matches!(woken, WakeReason::Desired(_))
            && let Some(by) = inbox.take_quiet_defer()
        {
            driver.apply_defer(by);
        }
        if matches!(woken, WakeReason::Desired(_) | WakeReason::Shutdown) {
            handle_owner(driver, woken, inbox.take_resignations());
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

/// Keeps a leader that is set aside from acting on what has woken it. To hand over at once would take the time of renewals that
/// can still succeed. Afterwards what the owner wants comes first, so that nobody leads in a pause.
async fn stand_aside<W: Work>(
    driver: &mut Driver<W>,
    alarms: &mut Alarms,
    inbox: &InboxReader,
    shutdown: &CancellationToken,
    mut wait: NextWait,
) -> Result<(), ElectionError> {
    let limit = shedding::limit(driver.timing());
    driver.admitted.shedding.record(&driver.reporter);
    loop {
        wait.from = shedding::pass_deadline(&driver.reporter);
        if !driver.reporter.handle.holds(wait.from) {
            driver.poll_duty.record_resignation();
            shedding::report_lapse(&driver.reporter);
        } else if driver.poll_duty.has_to_poll() {
            break;
        }
        wait.deadline = shedding::watched_deadline(wait.from, &driver.reporter).or(Some(limit));
        tokio::select! {
            biased;
            // Each lock ends this way when its work has had to stop.
            () = shutdown.cancelled(), if !driver.reporter.is_library_lock() => break,
            rung = alarms.wait(&wait) => match rung.map_err(ElectionError::Timer)? {
                Rung::InTurn(unfinished) => { driver.admitted.unfinished = Some(unfinished); break }
                Rung::Deadline if wait.deadline != Some(limit) => {}
                Rung::Deadline | Rung::Due => break,
            },
            () = driver.poll_duty.alerted() => {}
            // It may have got its first watcher.
            _ = inbox.changed() => {}
        }
    }
    handle_owner(driver, WakeReason::Desired(inbox.take_desired()), inbox.take_resignations());
    Ok(())
}

/// Handles a request of the owner together with the resignations that wait.
fn handle_owner<W: Work>(driver: &mut Driver<W>, woken: WakeReason, queued: Vec<Resignation>) {
    // Work that ran out of time may be why the owner gives up. That is a loss, and no handover.
    let (ran_out, asked) = queued.into_iter().partition(|one| matches!(one, Resignation::RanOut(_)));
    handle_resignations(driver, ran_out);
    driver.handle_or_keep(clock::now(), woken);
    handle_resignations(driver, asked);
}

fn handle_resignations<W: Work>(driver: &mut Driver<W>, resignations: Vec<Resignation>) {
    for resignation in resignations {
        driver.handle_or_keep(clock::now(), WakeReason::Resign(resignation));
    }
}

/// The right to wait without sleeping. One election of a process has it at a time: one keeps the processor awake, and
/// several would take it from the servers and from each other.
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
