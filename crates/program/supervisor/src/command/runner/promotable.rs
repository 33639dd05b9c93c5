//! A command that runs on every candidate, leader or not: started, restarted, and stopped with the candidate.

use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::{FailureCause, WorkState};
use tokio::sync::mpsc;

use super::cleanup::{CleanupDemotion, NO_TERM};
use super::command_exit::CommandExit;
use super::kill_deadline::KillDeadline;
use super::lease::Lease;
use super::policy::SupervisionPolicy;
use super::process_tree::{KILL_RETRY_INTERVAL, KillReason, ProcessTree};
use super::roles::{PromotedTerm, RoleHooks};
use super::spawner::Spawner;
use super::{CommandPlan, ElectionLink, ExecOutcome, Report, StopCause, Transition, stops_standby};
use crate::command::health::{EarlyCheckMode, HealthCheck};
use crate::command::kill_timer::KillTimer;
use crate::command::probes::ProbeFailure;
use crate::guardian::CommandSpec;

/// How long killed processes may take to exit before an error is logged, while the candidate holds no lease.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest time between two checks while nothing is pending. Every event wakes the loop earlier.
const IDLE_WAKE_INTERVAL: Duration = Duration::from_mins(1);

/// The state of a command that runs on every candidate, across its restarts and terms.
pub(super) struct PromotableProcess {
    plan: Rc<CommandPlan>,
    link: Rc<ElectionLink>,
    roles: RoleHooks,
    /// The command's processes; `None` once all have exited.
    work: Option<ProcessTree>,
    /// Completes with the reason once the command has failed its health check too often.
    pub(super) health_failure: Pin<Box<dyn Future<Output = ProbeFailure>>>,
    /// The earliest time for the next start of the command.
    next_start: Moment,
    /// When the command's processes are killed. Set once the command has exited, or was asked to stop for a
    /// shutdown.
    kill_deadline: Option<KillDeadline>,
    /// The end of the drain timeout. Set when the shutdown begins.
    drain_deadline: Option<Moment>,
    promoted_term: Option<PromotedTerm>,
    /// A running `--demote` that cleans up the host. Set only while `work` is `None`.
    cleanup_demotion: Option<CleanupDemotion>,
    is_election_running: bool,
}

impl PromotableProcess {
    /// Starts the demotion that precedes the first start of the command.
    pub(super) fn new(
        plan: Rc<CommandPlan>,
        link: Rc<ElectionLink>,
        roles: RoleHooks,
        spawner: &Spawner,
    ) -> Self {
        let next_start = clock::now().at;
        let cleanup_demotion =
            CleanupDemotion::start(link.name(), &plan.task, &roles, spawner, NO_TERM, None);
        link.report(Report::Preparing(cleanup_demotion.is_some()));
        Self {
            plan,
            link,
            roles,
            work: None,
            health_failure: Box::pin(std::future::pending()),
            next_start,
            kill_deadline: None,
            drain_deadline: None,
            promoted_term: None,
            cleanup_demotion,
            is_election_running: true,
        }
    }

    /// Whether the election still runs, and so may send `Open` and `Close` messages.
    pub(super) fn is_election_running(&self) -> bool {
        self.is_election_running
    }

    /// Whether the drain timeout of the shutdown has begun.
    pub(super) fn is_draining(&self) -> bool {
        self.drain_deadline.is_some()
    }

    /// Whether the election has ended, and neither the command nor a demotion runs.
    pub(super) fn is_done(&self) -> bool {
        self.work.is_none() && self.cleanup_demotion.is_none() && !self.is_election_running
    }

    /// Handles the exits of the command and of a [`CleanupDemotion`]. `has_children` says whether a child
    /// process still runs.
    pub(super) fn handle_exits(
        &mut self,
        has_children: bool,
        now: Moment,
        kill_timer: &mut KillTimer,
        spawner: &mut Spawner,
        policy: &mut SupervisionPolicy,
    ) {
        if let Some(work) = &mut self.work {
            work.record_exit(now);
            if !has_children {
                self.finish(kill_timer, spawner, policy);
            }
        }

        if let Some(cleanup_demotion) =
            self.cleanup_demotion.take_if(|cleanup_demotion| cleanup_demotion.poll(now))
        {
            self.link.report(Report::Preparing(false));
            if let Some(term) = cleanup_demotion.pending_term
                && !policy.shutdown.is_cancelled()
            {
                self.lead(term, kill_timer, spawner, policy);
            }
        }
    }

    /// Forwards a signal to the command. While no command runs, a stop signal ends `exec`.
    pub(super) fn forward(&mut self, signal: Signal, policy: &mut SupervisionPolicy) {
        match &mut self.work {
            Some(work) => work.forward(signal, clock::now().at),
            None if stops_standby(signal) => policy.shut_down_on_signal(signal),
            None => {}
        }
    }

    pub(super) fn handle_transition(
        &mut self,
        transition: Option<Transition>,
        kill_timer: &mut KillTimer,
        spawner: &mut Spawner,
        policy: &mut SupervisionPolicy,
    ) {
        self.is_election_running = transition.is_some();
        if let Some(promoted_term) = &mut self.promoted_term {
            let end = promoted_term.lease.apply_transition(transition);
            return promoted_term.schedule_demotion(end);
        }
        if let Some(cleanup_demotion) = &mut self.cleanup_demotion {
            return cleanup_demotion.apply_transition(transition);
        }
        match transition {
            // Do not promote the command: `exec` is shutting down, so the election sends `Close` next.
            Some(Transition::Open(_)) if policy.shutdown.is_cancelled() => {}
            Some(Transition::Open(term)) => self.lead(term, kill_timer, spawner, policy),
            // Sending fails only if the election no longer waits for the work to stop.
            Some(Transition::Close(_, done)) => drop(done.send(())),
            None => {}
        }
    }

    fn lead(
        &mut self,
        term: Term,
        kill_timer: &mut KillTimer,
        spawner: &mut Spawner,
        policy: &mut SupervisionPolicy,
    ) {
        if self.work.is_none() {
            // The backoff must be over, because the candidate does not campaign during a backoff.
            self.start(spawner, policy);
        }
        if self.work.as_ref().is_some_and(|work| work.exit_status.is_none()) {
            let now = clock::now();
            let lease = Lease::for_term(&self.link, term, self.plan.task.drain_timeout, now);
            self.promoted_term = lease.and_then(|lease| {
                PromotedTerm::promote(&self.link, &self.roles, lease, now.at, kill_timer, spawner, policy)
            });
            return;
        }
        self.link.report(Report::Unhealthy(term, FailureCause::NotStarted));
        let pause = policy.back_off_after_failed_start(Duration::ZERO);
        tracing::warn!(election = %self.link.name(), term, pause_ms = whole_ms(pause),
            "the command does not run: handing over");
    }

    /// Handles a failed health check. A leader hands over. A standby does not campaign while it is unhealthy,
    /// and for a backoff delay after that.
    pub(super) fn handle_unhealthy(
        &mut self,
        failure: &ProbeFailure,
        spawner: &Spawner,
        policy: &mut SupervisionPolicy,
    ) {
        if let (Some(work), Some(promoted_term)) = (&self.work, &self.promoted_term) {
            self.link.report(Report::Unhealthy(promoted_term.lease.term, failure.cause));
            policy.resign_unhealthy(work, &failure.why);
        } else {
            policy.suspend_unhealthy(&failure.why);
        }
        // Restart the health check without a start period, because the command has already had one.
        let check = self.plan.health.clone().map(|check| HealthCheck {
            start_period: Duration::ZERO,
            early_checks: EarlyCheckMode::Off,
            ..check
        });
        self.health_failure = spawner.health_failure(check, None);
    }

    /// Starts, demotes, stops or kills the command, as deadlines and events require.
    pub(super) fn update(
        &mut self,
        now: Now,
        transitions: &mut mpsc::Receiver<Transition>,
        kill_timer: &mut KillTimer,
        spawner: &mut Spawner,
        policy: &mut SupervisionPolicy,
    ) {
        if policy.shutdown.is_cancelled() || !self.is_election_running {
            self.drain_deadline.get_or_insert_with(|| now.at.plus(self.plan.task.drain_timeout));
        } else if self.work.is_none() && self.cleanup_demotion.is_none() && !now.at.is_before(self.next_start)
        {
            self.start(spawner, policy);
        }

        if let Some(mut promoted_term) = self.promoted_term.take() {
            let has_ended = self.work.as_ref().is_none_or(|work| work.exit_status.is_some());
            promoted_term.update_lease(transitions, kill_timer, now);
            if promoted_term.poll_demoted(has_ended, now, spawner, policy) {
                self.finish_demotion(promoted_term, kill_timer, policy);
            } else {
                self.promoted_term = Some(promoted_term);
            }
        }

        self.check_deadlines(now, spawner, policy);
    }

    /// Stops or kills the processes of the command when their deadlines require it.
    fn check_deadlines(&mut self, now: Now, spawner: &mut Spawner, policy: &mut SupervisionPolicy) {
        let CommandSpec { drain_timeout, stop_grace, stop_signal, .. } = self.plan.task;
        let Some(work) = &mut self.work else { return };

        // The `--demote` hook is a descendant, too, and must not be stopped with the command's leftover
        // processes.
        let is_demoting = self.promoted_term.as_ref().is_some_and(PromotedTerm::is_demoting);
        if self.kill_deadline.is_none() && work.exit_status.is_some() && !is_demoting {
            let left = work.remaining_drain_time(drain_timeout);
            self.kill_deadline = Some(left.map_or(KillDeadline::after(now.at, stop_grace), |left| {
                KillDeadline::after_drain(now.at, left)
            }));
            if left.is_none() && !work.was_killed() {
                work.mark_children_stopped(&self.plan, &spawner.children, "server_ended");
            }
            if let Some(promoted_term) = &self.promoted_term {
                self.link.report(Report::Work(promoted_term.lease.term, WorkState::Stopping));
            }
        } else if let (None, None, Some(drain_deadline)) =
            (self.kill_deadline, &self.promoted_term, self.drain_deadline)
        {
            tracing::info!(election = %self.link.name(), "stopping the command");
            work.request_stop(stop_signal);
            // Allow at least `timing.stopGrace`, because a demotion may have used up most of the drain
            // timeout.
            self.kill_deadline = Some(KillDeadline::after_drain(
                now.at,
                drain_deadline.observer_elapsed(now.at).max(stop_grace),
            ));
        }

        if self.kill_deadline.is_some() || work.exit_status.is_some() {
            // Cancel the health check, because a hanging check would count as a remaining process.
            self.health_failure = Box::pin(std::future::pending());
        }

        let deadlines = [
            self.kill_deadline,
            self.promoted_term.as_ref().and_then(PromotedTerm::kill_deadline).map(KillDeadline::at),
        ];
        let kill_deadline = deadlines.into_iter().flatten().reduce(KillDeadline::earliest);
        if kill_deadline.is_some_and(|kill_deadline| !now.at.is_before(kill_deadline.kill_at)) {
            let reason = self
                .promoted_term
                .as_ref()
                .map_or(KillReason::StopTimeout, |promoted_term| promoted_term.kill_reason(now.at));
            policy.kill_or_exit(
                work,
                reason,
                now.at,
                self.promoted_term
                    .as_ref()
                    .map_or(EXIT_TIMEOUT, |promoted_term| promoted_term.lease.exit_timeout()),
            );
        } else if !is_demoting && let Some(kill_deadline) = kill_deadline {
            let claim = self.promoted_term.as_ref().map(|promoted_term| &promoted_term.lease.claim);
            work.signal_leftovers(&self.plan, kill_deadline, claim, now.at);
        }

        if self.promoted_term.is_some() {
            spawner.apply_cpu_quota();
            work.signal_permission.check(now.at);
            policy.resign_if_stuck(work, now.at);
        }
    }

    fn start(&mut self, spawner: &mut Spawner, policy: &mut SupervisionPolicy) {
        let now = clock::now().at;
        let election = self.link.name();
        match spawner.start_command(None) {
            Ok(child) => {
                tracing::info!(%election, pid = child.pid.as_raw(), "command started");
                self.work = Some(ProcessTree::new(child, &election, None, now));
                self.health_failure = spawner.health_failure(self.plan.health.clone(), None);
            }
            Err(error) => {
                let pause = policy.back_off_after_failed_start(Duration::ZERO);
                tracing::error!(%election, %error, pause_ms = whole_ms(pause), "the command cannot be started");
                self.next_start = now.plus(pause);
            }
        }
    }

    /// Handles the exit of the command's last process. Decides between exit and backoff before it confirms to
    /// the election that the work has stopped, because the election may end right after that.
    fn finish(&mut self, kill_timer: &mut KillTimer, spawner: &Spawner, policy: &mut SupervisionPolicy) {
        let Some(work) = self.work.take() else { return };
        self.kill_deadline = None;
        self.health_failure = Box::pin(std::future::pending());

        let promoted_term = self.promoted_term.take();
        let is_ending = self.drain_deadline.is_some() || policy.shutdown.is_cancelled();
        let reason = promoted_term
            .as_ref()
            .and_then(PromotedTerm::reason)
            .or(is_ending.then_some(EndReason::Resigned));
        kill_timer.disarm_or_log();
        let command_exit = CommandExit::record(
            &self.plan,
            &self.link,
            &work,
            reason,
            promoted_term.as_ref().map(|promoted_term| &promoted_term.lease),
        );

        if let Some(outcome) = policy.outcome_of(&command_exit) {
            policy.exit_with(outcome);
        } else {
            let pause = policy.back_off(&command_exit);
            self.next_start = clock::now().at.plus(pause);
            tracing::info!(election = %self.link.name(), pause_ms = whole_ms(pause),
                "the command has ended: not campaigning until it is started again");
        }

        let Some(mut promoted_term) = promoted_term else { return };
        if !promoted_term.was_demoted() {
            self.cleanup_demotion = CleanupDemotion::start(
                self.link.name(),
                &self.plan.task,
                &self.roles,
                spawner,
                promoted_term.lease.term,
                self.drain_deadline,
            );
        }

        match &mut self.cleanup_demotion {
            // Keep the lease during the cleanup, unless a demotion has already failed: the next leader does
            // not wait for a retry.
            Some(cleanup_demotion) if !promoted_term.has_demotion_failed() => {
                cleanup_demotion.close_confirmations = Some(promoted_term.lease.close_confirmations);
            }
            Some(_) => {
                self.link.report(Report::Preparing(true));
                promoted_term.confirm_closed();
            }
            None => promoted_term.confirm_closed(),
        }
    }

    /// Ends the term after a successful demotion. The command keeps running as a standby.
    fn finish_demotion(
        &self,
        promoted_term: PromotedTerm,
        kill_timer: &mut KillTimer,
        policy: &mut SupervisionPolicy,
    ) {
        kill_timer.disarm_or_log();
        tracing::info!(election = %self.link.name(), term = promoted_term.lease.term, "command demoted");
        self.link.report(Report::Work(promoted_term.lease.term, WorkState::Stopped));
        if promoted_term.reason().is_some_and(|reason| self.plan.rules.kind.exits_after(reason)) {
            policy.exit_with(ExecOutcome::Stopped(StopCause::LostLease));
        }
        promoted_term.confirm_closed();
    }

    /// When to check the deadlines again, at the latest.
    pub(super) fn next_wakeup(&self, now: Moment) -> Moment {
        let start = Some(self.next_start).filter(|start| self.work.is_none() && now.is_before(*start));
        let sweep =
            self.work.as_ref().filter(|work| work.was_killed()).map(|_| now.plus(KILL_RETRY_INTERVAL));
        let promoted_term = self.promoted_term.as_ref().map(PromotedTerm::next_wakeup);
        let cleanup_demotion =
            self.cleanup_demotion.as_ref().map(|cleanup_demotion| cleanup_demotion.kill_deadline);
        let search =
            self.work.as_ref().and_then(|work| work.next_orphan_scan).filter(|search| now.is_before(*search));
        let next = [
            start,
            self.kill_deadline.map(|kill_deadline| kill_deadline.kill_at),
            promoted_term,
            cleanup_demotion,
            search,
        ]
        .into_iter()
        .flatten();
        // After a kill wake up only for the next round of SIGKILL, because the deadlines have already passed.
        sweep.unwrap_or_else(|| next.fold(now.plus(IDLE_WAKE_INTERVAL), Moment::earliest))
    }
}
