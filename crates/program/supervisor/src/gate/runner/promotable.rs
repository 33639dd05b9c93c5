//! A command that runs on every candidate, leader or not: started, restarted, and stopped with the candidate.

use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::WorkState;
use tokio::sync::mpsc;

use super::cleanup::{Cleanup, NO_TERM};
use super::command_exit::CommandExit;
use super::kill_deadline::Limit;
use super::lease::Lease;
use super::policy::Policy;
use super::roles::{PromotedTerm, Roles};
use super::spawner::Spawner;
use super::work::{KillReason, ProcessTree, SWEEP_PAUSE};
use super::{CommandPlan, ElectionLink, ExecOutcome, GateCommand, OnLost, Report, stops_standby};
use crate::gate::fence::Fence;
use crate::gate::health::Check;
use crate::guardian::Task;

/// How long killed processes may take to exit before an error is logged, while the candidate holds no lease.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest time between two checks while nothing is pending. Every event wakes the loop earlier.
const IDLE: Duration = Duration::from_mins(1);

/// The state of a command that runs on every candidate, across its restarts and terms.
pub(super) struct PromotableProcess {
    plan: Rc<CommandPlan>,
    link: Rc<ElectionLink>,
    roles: Roles,
    /// The command's processes; `None` once all have exited.
    work: Option<ProcessTree>,
    /// Completes with the reason once the command has failed its health check too often.
    pub(super) unhealthy: Pin<Box<dyn Future<Output = String>>>,
    /// The earliest time for the next start of the command.
    next_start: Moment,
    /// When the command's processes are killed. Set once the command has exited, or was asked to stop for a
    /// shutdown.
    limit: Option<Limit>,
    /// The end of the drain timeout. Set when the shutdown begins.
    last: Option<Moment>,
    acting: Option<PromotedTerm>,
    /// A running `--demote` that cleans up the host. Set only while `work` is `None`.
    cleanup: Option<Cleanup>,
    has_election: bool,
}

impl PromotableProcess {
    /// Starts the demotion that precedes the first start of the command.
    pub(super) fn new(
        plan: Rc<CommandPlan>,
        link: Rc<ElectionLink>,
        roles: Roles,
        spawner: &Spawner,
    ) -> Self {
        let next_start = clock::now().at;
        let cleanup = Cleanup::begin(link.name(), &plan.task, &roles, spawner, NO_TERM, None);
        link.report(Report::Preparing(cleanup.is_some()));
        Self {
            plan,
            link,
            roles,
            work: None,
            unhealthy: Box::pin(std::future::pending()),
            next_start,
            limit: None,
            last: None,
            acting: None,
            cleanup,
            has_election: true,
        }
    }

    /// Whether the election still runs, and so may send `Open` and `Close` messages.
    pub(super) fn has_election(&self) -> bool {
        self.has_election
    }

    /// Whether the drain timeout of the shutdown has begun.
    pub(super) fn is_draining(&self) -> bool {
        self.last.is_some()
    }

    /// Whether the election has ended, and neither the command nor a demotion runs.
    pub(super) fn is_done(&self) -> bool {
        self.work.is_none() && self.cleanup.is_none() && !self.has_election
    }

    /// Handles the exits of the command and of a [`Cleanup`]. `any_left` says whether a child process still runs.
    pub(super) fn handle_exits(
        &mut self,
        any_left: bool,
        now: Moment,
        fence: &mut Fence,
        spawner: &mut Spawner,
        policy: &mut Policy,
    ) {
        if let Some(work) = &mut self.work {
            work.record_exit(now);
            if !any_left {
                self.finish(fence, spawner, policy);
            }
        }
        if let Some(cleanup) = self.cleanup.take_if(|cleanup| cleanup.poll(now)) {
            self.link.report(Report::Preparing(false));
            if let Some(term) = cleanup.elected
                && !policy.shutdown.is_cancelled()
            {
                self.lead(term, fence, spawner, policy);
            }
        }
    }

    /// Forwards a signal to the command. While no command runs, a stop signal ends `exec`.
    pub(super) fn forward(&mut self, signal: Signal, policy: &mut Policy) {
        match &mut self.work {
            Some(work) => work.forward(signal, clock::now().at),
            None if stops_standby(signal) => policy.end_without_command(signal),
            None => {}
        }
    }

    pub(super) fn handle_command(
        &mut self,
        order: Option<GateCommand>,
        fence: &mut Fence,
        spawner: &mut Spawner,
        policy: &mut Policy,
    ) {
        self.has_election = order.is_some();
        if let Some(acting) = &mut self.acting {
            let end = acting.lease.apply_command(order);
            return acting.end_by(end);
        }
        if let Some(cleanup) = &mut self.cleanup {
            return cleanup.apply_command(order);
        }
        match order {
            // Do not promote the command: `exec` is shutting down, so the election sends `Close` next.
            Some(GateCommand::Open(_)) if policy.shutdown.is_cancelled() => {}
            Some(GateCommand::Open(term)) => self.lead(term, fence, spawner, policy),
            // Sending fails only if the election no longer waits for the work to stop.
            Some(GateCommand::Close(_, done)) => drop(done.send(())),
            None => {}
        }
    }

    fn lead(&mut self, term: Term, fence: &mut Fence, spawner: &mut Spawner, policy: &mut Policy) {
        if self.work.is_none() {
            // The backoff must be over, because the candidate does not campaign during a backoff.
            self.start(spawner, policy);
        }
        if self.work.as_ref().is_some_and(|work| work.end.is_none()) {
            let now = clock::now();
            let lease = Lease::for_term(&self.link, term, self.plan.task.drain_timeout, now);
            self.acting = lease.and_then(|lease| {
                PromotedTerm::promote(&self.link, &self.roles, lease, now.at, fence, spawner, policy)
            });
            return;
        }
        let pause = policy.back_off_from_start(Duration::ZERO);
        tracing::warn!(election = %self.link.name(), term, pause_ms = whole_ms(pause),
            "the command does not run: handing over");
    }

    /// Handles a failed health check. A leader hands over. A standby does not campaign while it is unhealthy,
    /// and for a backoff delay after that.
    pub(super) fn handle_unhealthy(&mut self, why: &str, spawner: &Spawner, policy: &mut Policy) {
        if let (Some(work), Some(_)) = (&self.work, &self.acting) {
            policy.resign_unhealthy(work, why);
        } else {
            policy.suspend_unhealthy(why);
        }
        // Restart the health check without a start period, because the command has already had one.
        let check = self.plan.health.clone().map(|check| Check {
            start_period: Duration::ZERO,
            has_early_checks: false,
            ..check
        });
        self.unhealthy = spawner.unhealthy(check, None);
    }

    /// Starts, demotes, stops or kills the command, as deadlines and events require.
    pub(super) fn update(
        &mut self,
        now: Now,
        gate_commands: &mut mpsc::Receiver<GateCommand>,
        fence: &mut Fence,
        spawner: &mut Spawner,
        policy: &mut Policy,
    ) {
        if policy.shutdown.is_cancelled() || !self.has_election {
            self.last.get_or_insert_with(|| now.at.plus(self.plan.task.drain_timeout));
        } else if self.work.is_none() && self.cleanup.is_none() && !now.at.is_before(self.next_start) {
            self.start(spawner, policy);
        }
        if let Some(mut acting) = self.acting.take() {
            let has_ended = self.work.as_ref().is_none_or(|work| work.end.is_some());
            acting.follow_lease(gate_commands, fence, now);
            if acting.poll_demoted(has_ended, now, spawner, policy) {
                self.demoted(acting, fence, policy);
            } else {
                self.acting = Some(acting);
            }
        }
        self.check_deadlines(now, spawner, policy);
    }

    /// Stops or kills the processes of the command when their deadlines require it.
    fn check_deadlines(&mut self, now: Now, spawner: &mut Spawner, policy: &mut Policy) {
        let Task { drain_timeout, stop_grace, stop_signal, .. } = self.plan.task;
        let Some(work) = &mut self.work else { return };
        // The `--demote` hook is a descendant, too, and must not be stopped with the command's leftover
        // processes.
        let is_demoting = self.acting.as_ref().is_some_and(PromotedTerm::is_demoting);
        if self.limit.is_none() && work.end.is_some() && !is_demoting {
            let left = work.left_to_stop(drain_timeout);
            self.limit =
                Some(left.map_or(Limit::after(now.at, stop_grace), |left| Limit::drain(now.at, left)));
            if left.is_none() && !work.was_killed() {
                work.cut_off_children("server_ended");
            }
            if let Some(acting) = &self.acting {
                self.link.report(Report::Work(acting.lease.term, WorkState::Stopping));
            }
        } else if let (None, None, Some(last)) = (self.limit, &self.acting, self.last) {
            tracing::info!(election = %self.link.name(), "stopping the command");
            work.request_stop(stop_signal);
            // Allow at least `timing.stopGrace`, because a demotion may have used up most of the drain timeout.
            self.limit = Some(Limit::drain(now.at, last.observer_elapsed(now.at).max(stop_grace)));
        }
        if self.limit.is_some() || work.end.is_some() {
            // Cancel the health check, because a hanging check would count as a remaining process.
            self.unhealthy = Box::pin(std::future::pending());
        }
        let limits = [self.limit, self.acting.as_ref().and_then(PromotedTerm::limit).map(Limit::at)];
        let limit = limits.into_iter().flatten().reduce(Limit::and);
        if limit.is_some_and(|limit| !now.at.is_before(limit.kill_at)) {
            let reason =
                self.acting.as_ref().map_or(KillReason::StopTimeout, |acting| acting.kill_reason(now.at));
            policy.kill_or_exit(
                work,
                reason,
                now.at,
                self.acting.as_ref().map_or(EXIT_TIMEOUT, |acting| acting.lease.exit_timeout()),
            );
        } else if !is_demoting && let Some(limit) = limit {
            let claim = self.acting.as_ref().map(|acting| &acting.lease.claim);
            work.signal_leftovers(&self.plan, limit, claim, now.at);
        }
        if self.acting.is_some() {
            spawner.follow_quota();
            work.rights.check(now.at);
            policy.resign_if_stuck(work, now.at);
        }
    }

    fn start(&mut self, spawner: &mut Spawner, policy: &mut Policy) {
        let now = clock::now().at;
        let election = self.link.name();
        match spawner.start_command(None) {
            Ok(child) => {
                tracing::info!(%election, pid = child.pid.as_raw(), "command started");
                self.work = Some(ProcessTree::new(child, &election, None, now));
                self.unhealthy = spawner.unhealthy(self.plan.health.clone(), None);
            }
            Err(error) => {
                let pause = policy.back_off_from_start(Duration::ZERO);
                tracing::error!(%election, %error, pause_ms = whole_ms(pause), "the command cannot be started");
                self.next_start = now.plus(pause);
            }
        }
    }

    /// Handles the exit of the command's last process. Decides between exit and backoff before it confirms to
    /// the election that the work has stopped, because the election may end right after that.
    fn finish(&mut self, fence: &mut Fence, spawner: &Spawner, policy: &mut Policy) {
        let Some(work) = self.work.take() else { return };
        self.limit = None;
        self.unhealthy = Box::pin(std::future::pending());
        let acting = self.acting.take();
        let is_ending = self.last.is_some() || policy.shutdown.is_cancelled();
        let reason =
            acting.as_ref().and_then(PromotedTerm::reason).or(is_ending.then_some(EndReason::Resigned));
        fence.disarm_or_log();
        let ending = CommandExit::record(
            &self.plan,
            &self.link,
            &work,
            reason,
            acting.as_ref().map(|acting| &acting.lease),
        );
        if let Some(outcome) = policy.outcome_of(&ending) {
            policy.end(outcome);
        } else {
            let pause = policy.back_off(&ending);
            self.next_start = clock::now().at.plus(pause);
            tracing::info!(election = %self.link.name(), pause_ms = whole_ms(pause),
                "the command has ended: not campaigning until it is started again");
        }
        let Some(mut acting) = acting else { return };
        if !acting.was_demoted() {
            self.cleanup = Cleanup::begin(
                self.link.name(),
                &self.plan.task,
                &self.roles,
                spawner,
                acting.lease.term,
                self.last,
            );
        }
        match &mut self.cleanup {
            // Keep the lease during the cleanup, unless a demotion has already failed: the next leader does
            // not wait for a retry.
            Some(cleanup) if !acting.is_refused() => cleanup.closing = Some(acting.lease.closing),
            Some(_) => {
                self.link.report(Report::Preparing(true));
                acting.report_closed();
            }
            None => acting.report_closed(),
        }
    }

    /// Ends the term after a successful demotion. The command keeps running as a standby.
    fn demoted(&self, acting: PromotedTerm, fence: &mut Fence, policy: &mut Policy) {
        fence.disarm_or_log();
        tracing::info!(election = %self.link.name(), term = acting.lease.term, "command demoted");
        self.link.report(Report::Work(acting.lease.term, WorkState::Stopped));
        if acting.reason().is_some_and(|reason| reason != EndReason::Resigned)
            && self.plan.on_lost == OnLost::Exit
        {
            policy.end(ExecOutcome::Lost);
        }
        acting.report_closed();
    }

    /// When to check the deadlines again, at the latest.
    pub(super) fn wake(&self, now: Moment) -> Moment {
        let start = Some(self.next_start).filter(|start| self.work.is_none() && now.is_before(*start));
        let sweep = self.work.as_ref().filter(|work| work.was_killed()).map(|_| now.plus(SWEEP_PAUSE));
        let acting = self.acting.as_ref().map(PromotedTerm::wake);
        let cleanup = self.cleanup.as_ref().map(|cleanup| cleanup.limit);
        let search =
            self.work.as_ref().and_then(|work| work.next_search).filter(|search| now.is_before(*search));
        let next =
            [start, self.limit.map(|limit| limit.kill_at), acting, cleanup, search].into_iter().flatten();
        // After a kill wake up only for the next round of SIGKILL, because the deadlines have already passed.
        sweep.unwrap_or_else(|| next.fold(now.plus(IDLE), Moment::earliest))
    }
}
