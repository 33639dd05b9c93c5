//! Runs a command while this candidate leads, and proves that it has stopped.
//!
//! Promise: the command starts only before the claim's soft deadline. It is asked to stop at that deadline,
//! and when leadership is lost or resigned. At the hard deadline, or after the drain timeout, the command is
//! killed with all its descendants. The activity reports "closed" only when the kernel confirms that no
//! descendant is left. No step waits for the election's task, because the runner's thread reads the claim and
//! the clock itself.
//!
//! The thread lives as long as the process, because the kernel kills the command when the thread that started
//! it ends.

mod cleanup;
mod command_exit;
mod health_wait;
mod kill_deadline;
mod leader_run;
mod lease;
mod outcome;
mod outer_leases;
mod plan;
mod policy;
mod priority;
mod process_tree;
mod promotable;
mod report;
mod restart;
mod roles;
mod signal_permissions;
mod spawner;
mod stop_order;

use std::future::pending;
use std::io;
use std::rc::Rc;

use futures_util::future::OptionFuture;
use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_host::deadline_timer::DeadlineTimer;
use quorate_proto::{EndReason, Moment, Term, whole_ms};
use quorate_work_contract::WorkState;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::Election;
use super::kill_timer::KillTimer;
use super::signal_forwarding::{ForwardedSignals, stops_standby};
use crate::activity::{
    Activity, ActivityKind, TRANSITION_QUEUE_CAPACITY, Transition, thread, threaded_activity,
};
use crate::guardian::DeadlineSender;
use command_exit::CommandExit;
use health_wait::HealthEvidence;
use leader_run::LeaderRun;
use policy::SupervisionPolicy;
use process_tree::ProcessTree;
use promotable::PromotableProcess;
use report::ElectionLink;
use restart::ShortRunCounter;
use spawner::Spawner;

pub use super::signal_forwarding::FORWARDED_SIGNALS;
pub use outcome::{ExecOutcome, NotElectedReason, OnConflict, StopCause};
pub use outer_leases::OuterLeases;
pub(super) use plan::set_environment;
pub use plan::{Acquire, CommandPlan, ELECTION_PLACEHOLDER, Environment, OnExit, OnLost, RunKind, RunRules};
pub use policy::Backoffs;
pub(crate) use priority::{CpuQuotaScan, CpuQuotaSource};
pub use report::Report;
pub use roles::RoleHooks;

/// Starts the thread that runs the command. Returns the handle with which the election starts and stops the
/// command, and a receiver for the outcome. The outcome is sent when no command runs any more.
///
/// The election must have received [`CommandPlan::initial_reports`]. `shutdown` is cancelled when `exec` must
/// exit; the runner cancels it, too.
///
/// # Errors
///
/// The system refuses a thread, a signal handler or a timer.
pub fn start(
    plan: CommandPlan,
    election: Box<dyn Election>,
    shutdown: CancellationToken,
    deadline_sender: DeadlineSender,
) -> io::Result<(Box<dyn Activity>, oneshot::Receiver<ExecOutcome>)> {
    start_with(plan, election, shutdown, deadline_sender, CpuQuotaSource::Scan(CpuQuotaScan::default()))
}

/// Like [`start`], for a process that may leave the scan of the CPU quota to its parent.
pub(crate) fn start_with(
    plan: CommandPlan,
    election: Box<dyn Election>,
    shutdown: CancellationToken,
    deadline_sender: DeadlineSender,
    quota: CpuQuotaSource,
) -> io::Result<(Box<dyn Activity>, oneshot::Receiver<ExecOutcome>)> {
    let (transitions, receiver) = mpsc::channel(TRANSITION_QUEUE_CAPACITY);
    let (outcome_sender, outcome) = oneshot::channel();
    let begin =
        move || Runner::new(plan, election, shutdown, deadline_sender, quota, receiver, outcome_sender);
    thread::start("quorate-work", begin, |runtime, runner| runtime.block_on(runner.run()))?;
    Ok((
        threaded_activity(
            ActivityKind::Command,
            move |transition| drop(transitions.try_send(transition)),
            None,
        ),
        outcome,
    ))
}

/// The event loops of the command's thread. Only this struct's methods await events. Its components handle
/// each event synchronously.
struct Runner {
    plan: Rc<CommandPlan>,
    link: Rc<ElectionLink>,
    transitions: mpsc::Receiver<Transition>,
    forwarded_signals: ForwardedSignals,
    spawner: Spawner,
    kill_timer: KillTimer,
    wakeup_timer: DeadlineTimer,
    policy: SupervisionPolicy,
    /// Whether the command has been started for any term.
    has_started: bool,
}

/// An event that interrupts a leader which is waiting without a running command.
enum Interruption {
    /// The leadership is ending. The sender confirms to the election that the work has stopped.
    Close(EndReason, oneshot::Sender<()>),
    /// A signal has arrived that shuts down a candidate with no running command.
    Signal(Signal),
    ElectionEnded,
}

impl Runner {
    fn new(
        plan: CommandPlan,
        election: Box<dyn Election>,
        shutdown: CancellationToken,
        deadline_sender: DeadlineSender,
        quota: CpuQuotaSource,
        transitions: mpsc::Receiver<Transition>,
        outcome_sender: oneshot::Sender<ExecOutcome>,
    ) -> io::Result<Self> {
        let plan = Rc::new(plan);
        let link = Rc::new(ElectionLink::new(election));
        Ok(Self {
            spawner: Spawner::new(Rc::clone(&plan), Rc::clone(&link), quota)?,
            kill_timer: KillTimer::new(plan.watchdog, deadline_sender)?,
            wakeup_timer: DeadlineTimer::new()?,
            forwarded_signals: ForwardedSignals::new()?,
            policy: SupervisionPolicy::new(Rc::clone(&plan), Rc::clone(&link), shutdown, outcome_sender),
            has_started: false,
            plan,
            link,
            transitions,
        })
    }

    /// Runs until the election has ended.
    async fn run(mut self) {
        if let Some(roles) = self.plan.roles.clone() {
            self.run_promotable(roles).await;
        } else {
            let started_at = clock::now().at;
            while let Some(term) = self.stand_by().await {
                if !self.has_started {
                    let waited = clock::now().at.observer_elapsed(started_at);
                    self.policy.shorten_min_hold(waited);
                }
                self.lead(term).await;
            }
        }
        self.policy.exit_with(ExecOutcome::ShutDown);
        self.policy.send_outcome();
    }

    /// Waits until this candidate leads; no command runs meanwhile. Returns `None` if the election has ended.
    async fn stand_by(&mut self) -> Option<Term> {
        let mut acquire_failure =
            self.link.election.acquire_failure(self.plan.rules.acquire, self.policy.min_hold());

        loop {
            let is_campaigning = self.policy.is_campaigning();
            tokio::select! {
                biased;
                transition = self.transitions.recv() => match transition? {
                    Transition::Open(term) if is_campaigning => {
                        self.link.refresh_leadership();
                        return Some(term);
                    }
                    // Do not start the command: `exec` is shutting down, so the election sends `Close` next.
                    Transition::Open(term) => tracing::debug!(election = self.link.name(), term,
                        "not starting the work: the process is ending"),
                    Transition::Close(_, done) => drop(done.send(())),
                },
                () = self.spawner.children.changed() => drop(self.spawner.children.reap()),
                signal = self.forwarded_signals.next() => if stops_standby(signal) {
                    self.policy.shut_down_on_signal(signal);
                },
                obstacle = &mut acquire_failure, if is_campaigning => {
                    // If the command has already started here once, another leader does not prove that
                    // another host is running the job.
                    let is_first = !self.has_started || !matches!(obstacle, NotElectedReason::Holder | NotElectedReason::EarlierRun);
                    self.policy.exit_with(ExecOutcome::NotElected(if is_first { obstacle } else { NotElectedReason::Other }));
                }
            }
        }
    }

    /// Runs the command for a term, until all its processes have ended.
    async fn lead(&mut self, term: Term) {
        let mut runs = ShortRunCounter::new();
        while let Some(leader_run) = self.run_once(term).await {
            let still_leads = leader_run.reason.is_none() && leader_run.lease.close_confirmations.is_empty();
            if !(still_leads && runs.should_restart(&leader_run.work, &self.plan, &mut self.policy.backoffs))
            {
                return self.finish(leader_run).await;
            }
            if !self.prepare_restart(term, &leader_run.work).await {
                return;
            }
        }
    }

    /// Starts the command, and returns when all its processes have ended. Returns `None` if the command was
    /// not started.
    async fn run_once(&mut self, term: Term) -> Option<LeaderRun> {
        let mut deadline_changes = self.link.leadership().deadline_changes();
        let mut leader_run = LeaderRun::start(
            &self.plan,
            &self.link,
            term,
            &mut self.kill_timer,
            &mut self.spawner,
            &mut self.policy,
        )?;

        self.has_started = true;
        let mut health_failure = self.spawner.health_failure(self.plan.health.clone(), Some(term));
        let mut probe_failure = self.spawner.probe_failure(term);

        loop {
            let has_children = self.spawner.children.reap();
            let now = clock::now().at;
            leader_run.work.record_exit(now);
            if leader_run.work.exit_status.is_some_and(|ended| ended.code == 0) {
                self.link.record_healthy(HealthEvidence::SuccessfulExit);
            }
            if !has_children {
                return Some(leader_run);
            }

            leader_run.check_deadlines(
                &mut self.transitions,
                &mut self.kill_timer,
                &self.spawner,
                &mut self.policy,
            );
            if leader_run.is_ending() {
                // Stop checking work that is ending. A hanging check would count as a remaining process.
                (health_failure, probe_failure) = (Box::pin(pending()), Box::pin(pending()));
            } else {
                leader_run.work.signal_permission.check(now);
            }
            if !leader_run.work.was_killed() {
                self.spawner.apply_cpu_quota();
            }

            let next_wakeup = leader_run.schedule_wakeup(now);
            tokio::select! {
                biased;
                transition = self.transitions.recv() => leader_run.handle_transition(transition, &self.spawner),
                () = self.spawner.children.changed() => {}
                _ = deadline_changes.changed() => {}
                // If the kernel refuses the timer, this loop checks again at once.
                fired = self.wakeup_timer.wait(next_wakeup, now) => drop(fired),
                signal = self.forwarded_signals.next() => leader_run.forward(signal),
                failure = &mut health_failure => {
                    self.link.report(Report::Unhealthy(term, failure.cause));
                    self.policy.resign_unhealthy(&leader_run.work, &failure.why);
                    leader_run.work.has_failed_health_check = true;
                    health_failure = Box::pin(pending());
                }
                failure = &mut probe_failure => {
                    leader_run.handle_probe_failure(&failure, &self.spawner, &mut self.policy);
                    probe_failure = Box::pin(pending());
                }
                Some(()) = OptionFuture::from(leader_run.pre_stop.as_mut()) => leader_run.send_stop_signal(),
            }
        }
    }

    /// Waits until the command may be restarted. Returns `false` if the leadership ends or `exec` shuts down
    /// first.
    async fn prepare_restart(&mut self, term: Term, work: &ProcessTree) -> bool {
        self.kill_timer.disarm_or_log();

        let next_start = work.started_at.plus(restart::MIN_RESTART_INTERVAL);
        let pause = next_start.observer_elapsed(clock::now().at);
        tracing::info!(election = %self.link.name(), term, pause_ms = whole_ms(pause),
            "restarting the command: it has exited with 0");
        self.link.report(Report::Restarting(term, work.cut_off(&self.plan, true)));
        if !pause.is_zero() {
            self.link.report(Report::Work(term, WorkState::Starting));
        }

        let mut interruption = self.lead_without_command(Some(next_start)).await;
        if interruption.is_none()
            && (self.policy.shutdown.is_cancelled()
                || lease::usable_claim(&self.link, term, clock::now()).is_none())
        {
            // Wait for the election's `Close`, which carries the reason why the term ends.
            interruption = self.lead_without_command(None).await;
        }
        let Some(interruption) = interruption else { return true };

        self.link.report(Report::Work(term, WorkState::Stopped));
        match interruption {
            Interruption::Close(reason, done) => {
                if self.plan.rules.kind.exits_after(reason) {
                    self.policy.exit_with(ExecOutcome::Stopped(StopCause::LostLease));
                }
                // Sending fails only if the election no longer waits for the work to stop.
                let _ = done.send(());
            }
            Interruption::Signal(signal) => self.policy.shut_down_on_signal(signal),
            Interruption::ElectionEnded => {}
        }
        false
    }

    /// Handles the exit of the command's last process. Decides between exit and backoff before it confirms to
    /// the election that the work has stopped, because the election may end right after that.
    async fn finish(&mut self, leader_run: LeaderRun) {
        let LeaderRun { lease, work, reason, .. } = leader_run;
        self.kill_timer.disarm_or_log();
        let mut command_exit = CommandExit::record(&self.plan, &self.link, &work, reason, Some(&lease));
        let mut close_confirmations = lease.close_confirmations;
        if command_exit.reason.is_none() && close_confirmations.is_empty() && !command_exit.was_signalled {
            close_confirmations
                .extend(self.keep_lease_for_min_hold(work.started_at, &mut command_exit).await);
        }
        if let Some(outcome) = self.policy.outcome_of(&command_exit) {
            self.policy.exit_with(outcome);
        } else if command_exit.reason.is_none() && !self.plan.is_meant_to_end() {
            let pause = self.policy.back_off(&command_exit);
            tracing::info!(election = %self.link.name(), pause_ms = whole_ms(pause),
                "handing over: the command has ended");
        }
        for done in close_confirmations {
            // Sending fails only if the election no longer waits for the work to stop.
            let _ = done.send(());
        }
    }

    /// Keeps leading without a command until `hold_at_least` has passed since the command started. Other
    /// hosts that start the same job a moment later then see a leader. Returns early after a stop signal, or
    /// when the leadership ends. In the latter case, the caller must confirm through the returned sender that
    /// the work has stopped.
    async fn keep_lease_for_min_hold(
        &mut self,
        started_at: Moment,
        command_exit: &mut CommandExit,
    ) -> Option<oneshot::Sender<()>> {
        let end = started_at.plus(self.policy.min_hold());
        let left = end.observer_elapsed(clock::now().at);
        let is_retried = (command_exit.has_failed || command_exit.is_job_incomplete)
            && !self.plan.rules.holds_after_failure;
        if left.is_zero() || is_retried || self.plan.rules.kind.on_exit() == OnExit::Hold {
            return None;
        }

        tracing::info!(election = %self.link.name(), keep_ms = whole_ms(left),
            "keeping the lease: the command ended before --hold-at-least");
        match self.lead_without_command(Some(end)).await? {
            Interruption::Close(reason, done) => {
                // The job is done, so a lost leadership matters only for `--on-lost`.
                let kind = self.plan.rules.kind;
                command_exit.reason =
                    (kind.on_exit() == OnExit::Release && kind.exits_after(reason)).then_some(reason);
                Some(done)
            }
            Interruption::Signal(_) => {
                command_exit.was_signalled = true;
                None
            }
            Interruption::ElectionEnded => None,
        }
    }

    /// Waits for an interruption until `end`, or forever if `end` is `None`. A pending interruption is
    /// returned even if `end` has passed.
    async fn lead_without_command(&mut self, end: Option<Moment>) -> Option<Interruption> {
        loop {
            let left = end.map(|end| end.observer_elapsed(clock::now().at));
            tokio::select! {
                biased;
                transition = self.transitions.recv() => match transition {
                    Some(Transition::Close(reason, done)) => return Some(Interruption::Close(reason, done)),
                    // Cannot happen: the election always sends `Close` before the next `Open`.
                    Some(Transition::Open(_)) => {}
                    None => return Some(Interruption::ElectionEnded),
                },
                signal = self.forwarded_signals.next() => if stops_standby(signal) {
                    return Some(Interruption::Signal(signal));
                },
                Some(()) = OptionFuture::from(left.map(tokio::time::sleep)) => return None,
            }
        }
    }

    /// Supervises a command that runs on every candidate, until the election has ended and all processes have
    /// exited.
    async fn run_promotable(&mut self, roles: RoleHooks) {
        let Self {
            plan,
            link,
            transitions,
            forwarded_signals,
            wakeup_timer,
            kill_timer,
            spawner,
            policy,
            ..
        } = self;

        let mut deadline_changes = link.leadership().deadline_changes();
        let mut process = PromotableProcess::new(Rc::clone(plan), Rc::clone(link), roles, spawner);

        loop {
            let has_children = spawner.children.reap();
            let now = clock::now();
            process.handle_exits(has_children, now.at, kill_timer, spawner, policy);
            if process.is_done() {
                return;
            }

            process.update(now, transitions, kill_timer, spawner, policy);
            let next_wakeup = process.next_wakeup(now.at);
            tokio::select! {
                biased;
                transition = transitions.recv(), if process.is_election_running() => {
                    process.handle_transition(transition, kill_timer, spawner, policy);
                }
                () = spawner.children.changed() => {}
                _ = deadline_changes.changed() => {}
                () = policy.shutdown.cancelled(), if !process.is_draining() => {}
                // If the kernel refuses the timer, this loop checks again at once.
                fired = wakeup_timer.wait(next_wakeup, now.at) => drop(fired),
                signal = forwarded_signals.next() => process.forward(signal, policy),
                failure = &mut process.health_failure => process.handle_unhealthy(&failure, spawner, policy),
            }
        }
    }
}
