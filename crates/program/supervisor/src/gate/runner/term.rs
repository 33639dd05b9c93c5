//! One run of a command on the leader: starts the command, asks it to stop, and kills it at its deadlines.

use std::rc::Rc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use nix::sys::signal::Signal;
use quorate_host::{clock, cpu};
use quorate_proto::{EndReason, Moment, Term, end_word, whole_ms};
use quorate_work_contract::WorkState;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::kill_deadline::Limit;
use super::lease::Lease;
use super::policy::Policy;
use super::spawner::Spawner;
use super::work::{KillReason, ProcessTree, SWEEP_PAUSE};
use super::{CommandPlan, ElectionLink, GateCommand, OnExit, Report, leftovers, stops_standby};
use crate::gate::fence::Fence;
use crate::gate::probes::Failure;
use crate::guardian::container_stop_signal;

/// The state of one run of the command on the leader, until all its processes have exited.
pub(super) struct Leading {
    plan: Rc<CommandPlan>,
    link: Rc<ElectionLink>,
    pub(super) lease: Lease,
    pub(super) work: ProcessTree,
    /// The deadline for killing the work; `None` until the work has to stop.
    limit: Option<Limit>,
    /// Why the command was asked to stop; `None` if the end of the leadership has not stopped it.
    pub(super) reason: Option<EndReason>,
    /// When this thread has planned to check the deadlines again.
    planned_wake: Moment,
    /// When `--hold-at-most` expires; `None` without that flag, and after the expiry.
    due: Option<Moment>,
    /// The deadline for the command's leftover processes to finish. Set only while the runner waits for them.
    children_due: Option<Moment>,
    /// The running `preStop` hook. The stop signal is sent when the hook finishes.
    pub(super) pre_stop: Option<LocalBoxFuture<'static, ()>>,
}

impl Leading {
    /// Arms the timer that kills this process before the lease ends, and starts the command. Returns `None` if
    /// the term is over or the start fails.
    pub(super) fn begin(
        plan: &Rc<CommandPlan>,
        link: &Rc<ElectionLink>,
        term: Term,
        fence: &mut Fence,
        spawner: &mut Spawner,
        policy: &mut Policy,
    ) -> Option<Self> {
        let now = clock::now();
        let lease = Lease::for_term(link, term, plan.task.drain_timeout, now)?;
        let now = now.at;
        let started = fence.arm(&lease.claim, now).and_then(|()| spawner.start_command(Some(term)));
        let election = link.name();
        let child = match started {
            Ok(child) => child,
            Err(error) => {
                tracing::error!(%election, term, %error, "the command cannot be started: handing over");
                fence.disarm_or_log();
                policy.back_off_from_start(Duration::ZERO);
                return None;
            }
        };
        tracing::info!(%election, term, pid = child.pid.as_raw(), "command started");
        let state = if plan.lifecycle.has_readiness() { WorkState::Starting } else { WorkState::Ready };
        link.report(Report::Work(term, state));
        let work = ProcessTree::new(child, &election, Some(term), now);
        Some(Self {
            plan: Rc::clone(plan),
            link: Rc::clone(link),
            lease,
            work,
            limit: None,
            reason: None,
            planned_wake: now,
            due: plan.hold_at_most.map(|longest| now.plus(longest)),
            children_due: None,
            pre_stop: None,
        })
    }

    /// Applies renewals, and stops or kills the work when its deadlines have passed.
    pub(super) fn check_deadlines(
        &mut self,
        gate_commands: &mut mpsc::Receiver<GateCommand>,
        fence: &mut Fence,
        spawner: &Spawner,
        policy: &mut Policy,
    ) {
        let now = clock::now();
        self.lease.apply_renewals(fence, now.at);
        if self.work.end.is_some() && self.limit.is_none() {
            self.wait_for_children(now.at);
        }
        if self.limit.is_none()
            && let Some((reason, limit)) = self.lease.check_soft_deadline(gate_commands, now)
        {
            self.stop(reason, limit, spawner);
        }
        if self.due.take_if(|due| !now.at.is_before(*due)).is_some() {
            self.stop_overdue(now.at);
        }
        if self.work.end.is_some() {
            self.pre_stop = None;
        } else if self.hook_deadline().is_some_and(|end| !now.at.is_before(end)) {
            tracing::warn!(election = %self.link.name(), term = self.lease.term,
                "the preStop hook is cut short: the time to stop or the lease is nearly over");
            self.send_stop_signal();
        }
        if self.may_miss_kill(now.at) && cpu::throttling().is_some() {
            policy.kill_or_exit(&mut self.work, KillReason::HardDeadline, now.at, self.lease.exit_timeout());
            self.limit_by(Limit::after(now.at, Duration::ZERO));
            tracing::warn!(election = %self.link.name(), term = self.lease.term,
                "killed the work without its stop grace: under CPU throttling, exec may not run again before the lease \
                 ends; raise or remove the CPU limit");
        }
        let claim = &self.lease.claim;
        if self.limit.is_some_and(|limit| !now.at.is_before(limit.instant(claim))) {
            let reason =
                if claim.is_past_hard(now.at) { KillReason::HardDeadline } else { KillReason::StopTimeout };
            policy.kill_or_exit(&mut self.work, reason, now.at, self.lease.exit_timeout());
        } else if let Some(limit) = self.limit {
            self.work.signal_leftovers(&self.plan, limit, Some(claim), now.at);
        }
        let is_kept =
            self.plan.on_exit == OnExit::Hold || now.at.is_before(self.work.begun.plus(policy.min_hold()));
        if self.reason.is_none() && !is_kept {
            policy.resign_if_stuck(&mut self.work, now.at);
        }
    }

    /// Gives leftover processes time to finish after the command has exited by itself, and stops them when
    /// the time is over.
    fn wait_for_children(&mut self, now: Moment) {
        let Some(ended) = self.work.end else { return };
        if self.children_due.is_none() {
            // With `--on-exit hold`, the leader stays ready after its command has succeeded.
            let is_holding = self.plan.on_exit == OnExit::Hold && ended.code == 0;
            let state = if is_holding { WorkState::Ready } else { WorkState::Stopping };
            self.link.report(Report::Work(self.lease.term, state));
            // A forwarded signal that has stopped the command is meant for its leftover processes, too.
            if let Some(left) = self.work.left_to_stop(self.plan.task.drain_timeout) {
                return self.limit_by(Limit::drain(now, left));
            }
            self.children_due = Some(now.plus(leftovers::timeout(&self.plan, ended.code)));
        }
        let is_overdue = self.due.is_some_and(|due| !now.is_before(due));
        if self.children_due.take_if(|due| is_overdue || !now.is_before(*due)).is_some() {
            self.work.cut_off_children(if is_overdue { "hold_at_most" } else { leftovers::TIMED_OUT });
            self.limit_by(Limit::after(now, self.plan.task.stop_grace));
        }
    }

    /// Forwards a signal to the command. While only leftover processes run, handles the signal as a standby
    /// would.
    pub(super) fn forward(&mut self, signal: Signal, shutdown: &CancellationToken) {
        if self.children_due.is_none() {
            self.work.forward(signal, clock::now().at);
        } else if stops_standby(signal) {
            tracing::info!(signal = signal.as_str(), "shutting down");
            shutdown.cancel();
        }
    }

    /// Asks the command to stop, unless it has ended or was asked before. A later call can only bring the
    /// kill forward.
    fn stop(&mut self, reason: EndReason, limit: Limit, spawner: &Spawner) {
        if self.reason.is_none() && self.work.end.is_none() {
            tracing::info!(election = %self.link.name(), reason = end_word(reason), "stopping the work");
            self.reason = Some(reason);
            self.link.report(Report::Work(self.lease.term, WorkState::Stopping));
            if !self.work.is_overdue {
                self.pre_stop =
                    if reason == EndReason::Resigned { spawner.pre_stop(self.lease.term) } else { None };
                if self.pre_stop.is_none() {
                    self.send_stop_signal();
                }
            }
        } else if self.children_due.take().is_some() {
            self.work.children_stop_reason = Some(reason);
            self.work.cut_off_children(end_word(reason));
        } else if self.pre_stop.is_some() && reason != EndReason::Resigned {
            self.send_stop_signal();
        }
        self.limit_by(limit);
        let kill_at = self.limit.unwrap_or(limit).instant(&self.lease.claim);
        tracing::debug!(
            election = self.link.name(),
            term = self.lease.term,
            reason = end_word(reason),
            kill_in_ms = whole_ms(kill_at.observer_elapsed(clock::now().at)),
            "the work has to stop"
        );
    }

    /// Sends the stop signal to the command, and aborts the `preStop` hook if it still runs.
    pub(super) fn send_stop_signal(&mut self) {
        self.pre_stop = None;
        let of_image = if self.plan.is_stop_signal_given { None } else { container_stop_signal() };
        self.work.request_stop(of_image.unwrap_or(self.plan.task.stop_signal));
    }

    /// Hands over because of a failed probe or hook, and stops the work as for any handover.
    pub(super) fn give_up(&mut self, failure: &Failure, spawner: &Spawner, policy: &mut Policy) {
        let now = clock::now().at;
        let pause = policy.backoffs.exit.after(now.observer_elapsed(self.work.begun));
        tracing::warn!(election = %self.link.name(), term = self.lease.term,
            why = failure.why, pause_ms = whole_ms(pause), "the work is unhealthy: handing over");
        self.work.is_given_up = true;
        self.link.report(Report::Unhealthy(self.lease.term, failure.cause));
        policy.hand_over(pause, true);
        let drain_timeout = self.plan.task.drain_timeout;
        let time = failure.grace_period.map_or(drain_timeout, |time| time.min(drain_timeout));
        self.stop(EndReason::Resigned, Limit::drain(now, time), spawner);
    }

    /// Stops a command that has exceeded `--hold-at-most`, and reports it as failed. For work that is already
    /// stopping, only brings the kill forward.
    fn stop_overdue(&mut self, now: Moment) {
        if self.limit.is_none() {
            tracing::warn!(election = %self.link.name(), term = self.lease.term,
                hold_at_most_ms = self.plan.hold_at_most.map(whole_ms),
                "stopping the command: it has run for as long as --hold-at-most allows");
            self.work.is_overdue = true;
            self.link.report(Report::Work(self.lease.term, WorkState::Failed));
            self.work.request_stop(self.plan.task.stop_signal);
        }
        self.limit_by(Limit::after(now, self.plan.task.stop_grace));
    }

    pub(super) fn handle_command(&mut self, order: Option<GateCommand>, spawner: &Spawner) {
        if let Some((reason, limit)) = self.lease.apply_command(order) {
            self.stop(reason, limit, spawner);
        }
    }

    /// Whether the lease is running out, and this thread has woken so late that the same delay at the hard
    /// deadline would let the kernel's timer kill this process before it has killed the work.
    fn may_miss_kill(&self, now: Moment) -> bool {
        let claim = &self.lease.claim;
        let is_in_grace =
            !now.plus(self.plan.task.stop_grace).is_before(claim.hard) && now.is_before(claim.hard);
        let is_late = now.leader_elapsed(self.planned_wake) > claim.until.leader_elapsed(claim.hard) / 2;
        self.limit.is_some() && !self.work.was_killed() && is_in_grace && is_late
    }

    /// Whether the command has exited, or has been given a deadline by which it must stop.
    pub(super) fn is_ending(&self) -> bool {
        self.limit.is_some() || self.work.end.is_some()
    }

    /// Returns when to check the deadlines again, at the latest, and records that time to detect a late wakeup.
    pub(super) fn plan_wake(&mut self, now: Moment) -> Moment {
        let wake = match self.limit {
            _ if self.work.was_killed() => now.plus(SWEEP_PAUSE),
            Some(limit) => limit.instant(&self.lease.claim),
            None => self.lease.claim.soft,
        };
        self.planned_wake = [self.due, self.children_due, self.work.next_search, self.hook_deadline()]
            .into_iter()
            .flatten()
            .fold(wake, Moment::earliest);
        self.planned_wake
    }

    /// When a `preStop` hook that still runs is cut short.
    fn hook_deadline(&self) -> Option<Moment> {
        if self.pre_stop.is_some() {
            Some(self.limit?.for_hook(&self.lease.claim, &self.plan.task))
        } else {
            None
        }
    }

    fn limit_by(&mut self, limit: Limit) {
        self.limit = Some(self.limit.map_or(limit, |before| before.and(limit)));
    }
}
