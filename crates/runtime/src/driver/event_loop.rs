//! The loop of the election's task: waits for the next event, and passes it to the driver.
//!
//! Each turn of the loop ends in a wait for an event, or for at least 50 µs; only in the first 2 ms of an attempt to be
//! elected it does not sleep. The loop turns at least once in a quarter of the ttl, so that others can see that it is
//! alive.

use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Candidate, EndReason, Event, Moment};
use quorate_redis::Notification;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::control::{ControlReceiver, DesiredState};
use crate::driver::{Admitted, Driver, LatestAttempt, ShutdownState, WorkState, queueing};
use crate::handle::ElectionHandle;
use crate::in_flight::CompletedRequest;
use crate::metrics_sink::MetricEvent;
use crate::port::{VoterPort, Work};
use crate::resigning::{Resignation, Resignations};
use crate::turns::Turns;
use crate::verify::Rounds;
use crate::{Alarm, Dependencies, ElectionError, ElectionSettings, LockLog};

/// The loop turns at least this often within a ttl.
const TURNS_PER_TTL: u32 = 4;

/// How long an attempt to be elected waits for responses without sleeping: a sleeping processor may take as long to
/// wake up as the response took to arrive (ADR 0013). On a local network an election is over by then.
const AWAKE_LIMIT: Duration = Duration::from_millis(2);

#[expect(clippy::large_enum_variant, reason = "answers are the most frequent, and none is kept")]
pub(super) enum Woken {
    Answered(CompletedRequest),
    WorkStopped(EndReason),
    Notified(Box<Notification>),
    Turn(Event),
    Desired(DesiredState),
    Resign(Resignation),
    Shutdown,
    Alarm,
    /// The permit has come for which the task has waited.
    Permitted,
}

/// Where requests to the election come from.
pub(crate) struct TaskInputs {
    /// The number by which the others of the group recognize this candidate.
    pub(crate) member: Option<u64>,
    pub(crate) lock_log: Option<LockLog>,
    pub(crate) turns: Option<Box<Turns>>,
    pub(crate) admitted: Admitted,
    pub(crate) rounds: Rounds,
    pub(crate) control: ControlReceiver,
    pub(crate) resignations: Resignations,
}

/// The election's task, and its sources of events.
pub(crate) struct Running<V: ?Sized, W> {
    driver: Driver<V, W>,
    alarm: Alarm,
    notifications: Open<Box<Notification>>,
    resignations: Resignations,
    /// `None` once its owner is gone.
    desired: Option<watch::Receiver<DesiredState>>,
    shutdown: CancellationToken,
}

/// A queue; `None` once all senders are dropped.
struct Open<T>(Option<mpsc::Receiver<T>>);

impl<T> Open<T> {
    /// Never returns once the queue is closed. Dropping the future loses nothing.
    async fn next(&mut self) -> T {
        if let Some(queue) = &mut self.0
            && let Some(next) = queue.recv().await
        {
            return next;
        }
        self.0 = None;
        pending().await
    }
}

impl<V: VoterPort + ?Sized, W: Work> Running<V, W> {
    pub(crate) fn new(
        core: Candidate,
        settings: &ElectionSettings,
        handle: ElectionHandle,
        asked: TaskInputs,
        dependencies: Dependencies<V, W>,
    ) -> Result<Box<Self>, ElectionError> {
        let Dependencies { voters, notifications, work, metrics_sink: report, shutdown } = dependencies;
        let TaskInputs {
            member,
            lock_log,
            turns,
            admitted,
            rounds,
            control: ControlReceiver { desired, progress },
            resignations,
        } = asked;
        let mut driver = Driver::new(core, settings, handle, voters, work, report, progress)?;
        (driver.member, driver.lock_log, driver.turns, driver.rounds) = (member, lock_log, turns, rounds);
        driver.admitted = admitted;
        Ok(Box::new(Self {
            driver,
            alarm: Alarm::new().map_err(ElectionError::Timer)?,
            notifications: Open(Some(notifications)),
            resignations,
            desired: Some(desired),
            shutdown,
        }))
    }
}

pub(crate) async fn run<V: VoterPort + ?Sized, W: Work>(
    mut running: Box<Running<V, W>>,
) -> Result<(), ElectionError> {
    let Running { driver, alarm, notifications, resignations, desired, shutdown } = &mut *running;
    // Before the first turn, so that a candidate that should only watch never campaigns.
    if let Some(desired) = desired {
        driver.begin(*desired.borrow_and_update());
    }
    for resignation in resignations.take() {
        driver.handle_or_keep(Woken::Resign(resignation));
    }
    let mut cancelled = pin!(shutdown.cancelled());
    loop {
        let is_held_back = driver.admitted.is_held_back();
        if !is_held_back {
            driver.settle();
            driver.keep_place();
            driver.return_permit();
        }
        let now = clock::now().at;
        driver.report_obstacles(now);
        if driver.is_over(now) {
            return Ok(());
        }
        let wake = driver.next_wake(now);
        let is_ending = driver.shutdown.is_some();
        let awake = driver.is_racing(now).then(Awake::new).flatten();
        let woken = tokio::select! {
            biased;
            answered = driver.in_flight.next() => Woken::Answered(answered),
            desired = changed(desired) => Woken::Desired(desired),
            reason = stopped(&mut driver.work_state) => Woken::WorkStopped(reason),
            () = &mut cancelled, if !is_ending => Woken::Shutdown,
            () = driver.admitted.permitted() => Woken::Permitted,
            rung = alarm.wait(wake, now), if awake.is_none() => { rung.map_err(ElectionError::Timer)?; Woken::Alarm }
            event = queueing::next_turn(&mut driver.turns), if !is_held_back => Woken::Turn(event),
            notification = notifications.next(), if !is_held_back => Woken::Notified(notification),
            // A task that is awake needs no alarm: to set the kernel's timer takes as long as to send a request.
            () = let_others_run(), if awake.is_some() => if now.is_before(wake) { continue } else { Woken::Alarm },
        };
        drop(awake);
        // Work that ran out of time may be why the owner gives up. That is a loss, and no handover.
        let is_owners = matches!(woken, Woken::Desired(_) | Woken::Shutdown);
        let queued = if is_owners { resignations.take() } else { Vec::new() };
        let (ran_out, asked): (Vec<_>, Vec<_>) =
            queued.into_iter().partition(|one| matches!(one, Resignation::RanOut(_)));
        for resignation in ran_out {
            driver.handle_or_keep(Woken::Resign(resignation));
        }
        if matches!(woken, Woken::Alarm) {
            let late = clock::now().at.observer_elapsed(wake.latest(now));
            driver.metrics_sink.note(MetricEvent::LoopDelay(late));
        }
        driver.handle_or_keep(woken);
        for resignation in asked {
            driver.handle_or_keep(Woken::Resign(resignation));
        }
    }
}

/// Returns the desired state when it changes. Never returns once the owner is gone.
async fn changed(receiver: &mut Option<watch::Receiver<DesiredState>>) -> DesiredState {
    if let Some(desired) = receiver
        && desired.changed().await.is_ok()
    {
        return *desired.borrow_and_update();
    }
    *receiver = None;
    pending().await
}

/// The right to wait without sleeping. One election of a process has it at a time: one keeps the processor awake, and
/// several would take it from the servers and from each other.
struct Awake;

static IS_AWAKE: AtomicBool = AtomicBool::new(false);

impl Awake {
    fn new() -> Option<Self> {
        if IS_AWAKE.swap(true, Ordering::Relaxed) { None } else { Some(Self) }
    }
}

impl Drop for Awake {
    fn drop(&mut self) {
        IS_AWAKE.store(false, Ordering::Relaxed);
    }
}

/// Lets other tasks and threads run first, and returns.
async fn let_others_run() {
    tokio::task::yield_now().await;
    std::thread::yield_now();
}

/// Returns when the work has stopped. Never returns if no work is being stopped.
async fn stopped(state: &mut WorkState) -> EndReason {
    poll_fn(|context| match state {
        WorkState::Stopping(stop, reason) => stop.as_mut().poll(context).map(|()| *reason),
        WorkState::Idle | WorkState::Running => std::task::Poll::Pending,
    })
    .await
}

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    pub(super) fn handle_woken(&mut self, woken: Woken) {
        match woken {
            Woken::Answered(answered) => self.answered(&answered),
            Woken::WorkStopped(reason) => self.work_stopped(reason),
            Woken::Shutdown => self.shut_down(),
            Woken::Notified(notification) => self.on_notification(&notification),
            Woken::Turn(event) => self.turn(event),
            Woken::Desired(desired) => {
                self.apply_desired(desired);
                self.verify();
            }
            Woken::Resign(resignation) => self.resign(resignation),
            Woken::Alarm | Woken::Permitted => self.turn(Event::Wake),
        }
    }

    fn next_wake(&self, now: Moment) -> Moment {
        let heartbeat = now.plus(self.timing.ttl / TURNS_PER_TTL);
        if self.admitted.is_held_back() {
            return self.polls_can_wait_until(now).map_or(now, |due| due.earliest(heartbeat));
        }
        let claim = self.handle.claim();
        let ours = claim.iter().flat_map(|claim| [claim.soft, claim.hard]).filter(|&at| now.is_before(at));
        let ending = self.shutdown.as_ref().map(ShutdownState::patience_ends);
        let parting = self.parting_ends.filter(|_| self.is_parting(now));
        ours.chain(self.core.poll_timeout()).chain(ending).chain(parting).fold(heartbeat, Moment::earliest)
    }

    /// Whether an attempt to be elected has begun less than [`AWAKE_LIMIT`] ago, and a quorum may respond in that time.
    fn is_racing(&self, now: Moment) -> bool {
        let has_just_begun = |attempt: &LatestAttempt| now.leader_elapsed(attempt.begun) < AWAKE_LIMIT;
        self.core.is_electing()
            && self.attempt.as_ref().is_some_and(has_just_begun)
            && self.core.list().for_leases().is_quorum(self.core.voters_within(AWAKE_LIMIT))
    }
}
