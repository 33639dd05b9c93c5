//! One run of a command on the leader: starts the command, asks it to stop, and kills it at its deadlines.

use std::rc::Rc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use nix::sys::signal::Signal;
use quorate_host::{clock, cpu};
use quorate_proto::{EndReason, Moment, Term, end_reason_str, whole_ms};
use quorate_work_contract::{FailureCause, WorkState};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::kill_deadline::KillDeadline;
use super::lease::Lease;
use super::policy::SupervisionPolicy;
use super::process_tree::{CHILDREN_TIMEOUT_REASON, KILL_RETRY_INTERVAL, KillReason, ProcessTree};
use super::spawner::Spawner;
use super::{CommandPlan, ElectionLink, OnExit, Report, StopCause, Transition, stops_standby};
use crate::command::kill_timer::KillTimer;
use crate::command::probes::ProbeFailure;
use crate::guardian::container_stop_signal;
use crate::processes::Descendants;

/// The state of one run of the command on the leader, until all its processes have exited.
pub(super) struct LeaderRun {
    plan: Rc<CommandPlan>,
    link: Rc<ElectionLink>,
    /// Cancelled when `exec` must exit.
    shutdown: CancellationToken,
    pub(super) lease: Lease,
    pub(super) work: ProcessTree,
    /// The deadline for killing the work; `None` until the work has to stop.
    kill_deadline: Option<KillDeadline>,
    /// Why the command was asked to stop; `None` if the end of the leadership has not stopped it.
    pub(super) reason: Option<EndReason>,
    /// When this thread has planned to check the deadlines again.
    scheduled_wakeup: Moment,
    /// When `--hold-at-most` expires; `None` without that flag, and after the expiry.
    max_hold_deadline: Option<Moment>,
    /// The deadline for the command's leftover processes to finish. Set only while the runner waits for them.
    children_deadline: Option<Moment>,
    /// The running `preStop` hook. The stop signal is sent when the hook finishes.
    pub(super) pre_stop: Option<LocalBoxFuture<'static, ()>>,
}

impl LeaderRun {
    /// Arms the timer that kills this process before the lease ends, and starts the command. Returns `None`
    /// if the term is over or the start fails.
    pub(super) fn start(
        plan: &Rc<CommandPlan>,
        link: &Rc<ElectionLink>,
        term: Term,
        kill_timer: &mut KillTimer,
        spawner: &mut Spawner,
        policy: &mut SupervisionPolicy,
    ) -> Option<Self> {
        let now = clock::now();
        let lease = Lease::for_term(link, term, plan.task.drain_timeout, now)?;
        let now = now.at;

        let started = kill_timer.arm(&lease.claim, now).and_then(|()| spawner.start_command(Some(term)));
        let election = link.name();
        let child = match started {
            Ok(child) => child,
            Err(error) => {
                tracing::error!(%election, term, %error,
                    "the command cannot be started: handing over");
                kill_timer.disarm_or_log();
                link.report(Report::Unhealthy(term, FailureCause::NotStarted));
                policy.back_off_after_failed_start(Duration::ZERO);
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
            shutdown: policy.shutdown.clone(),
            lease,
            work,
            kill_deadline: None,
            reason: None,
            scheduled_wakeup: now,
            max_hold_deadline: plan.rules.hold_at_most.map(|longest| now.plus(longest)),
            children_deadline: None,
            pre_stop: None,
        })
    }

    /// Applies renewals, and stops or kills the work when its deadlines have passed.
    pub(super) fn check_deadlines(
        &mut self,
        transitions: &mut mpsc::Receiver<Transition>,
        kill_timer: &mut KillTimer,
        spawner: &Spawner,
        policy: &mut SupervisionPolicy,
    ) {
        let now = clock::now();
        self.lease.apply_renewals(kill_timer, now.at);

        if self.work.exit_status.is_some() && self.kill_deadline.is_none() {
            self.wait_for_children(now.at, spawner);
        }
        if self.kill_deadline.is_none()
            && let Some((reason, kill_deadline)) = self.lease.check_soft_deadline(transitions, now)
        {
            self.stop(reason, kill_deadline, spawner);
        }
        if self.max_hold_deadline.take_if(|deadline| !now.at.is_before(*deadline)).is_some() {
            self.stop_at_max_hold(now.at);
        }

        if self.work.exit_status.is_some() {
            self.pre_stop = None;
        } else if self.hook_deadline().is_some_and(|end| !now.at.is_before(end)) {
            tracing::warn!(election = %self.link.name(), term = self.lease.term,
                "the preStop hook is cut short: the time to stop or the lease is nearly over");
            self.send_stop_signal();
        }

        if self.may_miss_kill_deadline(now.at) && cpu::throttling().is_some() {
            policy.kill_or_exit(&mut self.work, KillReason::HardDeadline, now.at, self.lease.exit_timeout());
            self.tighten_kill_deadline(KillDeadline::after(now.at, Duration::ZERO));
            tracing::warn!(election = %self.link.name(), term = self.lease.term,
                "killed the work without its stop grace: under CPU throttling, exec may not run again before the lease \
                 ends; raise or remove the CPU limit");
        }

        let claim = &self.lease.claim;
        if self
            .kill_deadline
            .is_some_and(|kill_deadline| !now.at.is_before(kill_deadline.effective_kill_time(claim)))
        {
            let reason = if claim.is_past_hard_deadline(now.at) {
                KillReason::HardDeadline
            } else {
                KillReason::StopTimeout
            };
            policy.kill_or_exit(&mut self.work, reason, now.at, self.lease.exit_timeout());
        } else if let Some(kill_deadline) = self.kill_deadline {
            self.work.signal_leftovers(&self.plan, kill_deadline, Some(claim), now.at);
        }

        let is_kept = self.plan.rules.kind.on_exit() == OnExit::Hold
            || now.at.is_before(self.work.started_at.plus(policy.min_hold()));
        if self.reason.is_none() && !is_kept {
            policy.resign_if_stuck(&mut self.work, now.at);
        }
    }

    /// Gives leftover processes time to finish after the command has exited by itself, and stops them when
    /// the time is over.
    fn wait_for_children(&mut self, now: Moment, spawner: &Spawner) {
        let Some(ended) = self.work.exit_status else { return };
        if self.children_deadline.is_none() {
            // With `--on-exit hold`, the leader stays ready after its command has succeeded.
            let is_holding = self.plan.rules.kind.on_exit() == OnExit::Hold && ended.code == 0;
            let state = if is_holding { WorkState::Ready } else { WorkState::Stopping };
            self.link.report(Report::Work(self.lease.term, state));
            // A forwarded signal that has stopped the command is meant for its leftover processes, too.
            if let Some(left) = self.work.remaining_drain_time(self.plan.task.drain_timeout) {
                self.work.check_job_is_complete(&self.plan, &Descendants::find());
                return self.tighten_kill_deadline(KillDeadline::after_drain(now, left));
            }
            self.children_deadline = Some(now.plus(self.plan.rules.children_timeout(ended.code)));
        }
        let is_past_max_hold = self.max_hold_deadline.is_some_and(|deadline| !now.is_before(deadline));
        if self.children_deadline.take_if(|deadline| is_past_max_hold || !now.is_before(*deadline)).is_some()
        {
            let reason = if is_past_max_hold { "hold_at_most" } else { CHILDREN_TIMEOUT_REASON };
            self.work.mark_children_stopped(&self.plan, &spawner.children, reason);
            self.tighten_kill_deadline(KillDeadline::after(now, self.plan.task.stop_grace));
        }
    }

    /// Forwards a signal to the command. While only leftover processes run, handles the signal as a standby
    /// would.
    pub(super) fn forward(&mut self, signal: Signal) {
        if self.children_deadline.is_none() {
            self.work.forward(signal, clock::now().at);
        } else if stops_standby(signal) {
            tracing::info!(signal = signal.as_str(), "shutting down");
            self.shutdown.cancel();
        }
    }

    /// Asks the command to stop, unless it has ended or was asked before. A later call can only bring the
    /// kill forward.
    fn stop(&mut self, reason: EndReason, kill_deadline: KillDeadline, spawner: &Spawner) {
        if self.reason.is_none() && self.work.exit_status.is_none() {
            tracing::info!(election = %self.link.name(), reason = end_reason_str(reason),
                "stopping the work");
            self.reason = Some(reason);
            self.work.stop_cause = self.work.stop_cause.or(self.stop_cause(reason));
            self.link.report(Report::Work(self.lease.term, WorkState::Stopping));
            if !self.work.is_past_max_hold {
                self.pre_stop =
                    if reason == EndReason::Resigned { spawner.pre_stop(self.lease.term) } else { None };
                if self.pre_stop.is_none() {
                    self.send_stop_signal();
                }
            }
        } else if self.children_deadline.take().is_some() {
            self.work.children_stop_reason = Some(reason);
            self.work.stop_cause = self.stop_cause(reason);
            self.work.mark_children_stopped(&self.plan, &spawner.children, end_reason_str(reason));
        } else if self.pre_stop.is_some() && reason != EndReason::Resigned {
            self.send_stop_signal();
        }

        self.tighten_kill_deadline(kill_deadline);
        let kill_at = self.kill_deadline.unwrap_or(kill_deadline).effective_kill_time(&self.lease.claim);
        tracing::debug!(
            election = self.link.name(),
            term = self.lease.term,
            reason = end_reason_str(reason),
            kill_in_ms = whole_ms(kill_at.observer_elapsed(clock::now().at)),
            "the work has to stop"
        );
    }

    /// Why the leadership ends now; `None` if `exec` was asked to shut down.
    fn stop_cause(&self, reason: EndReason) -> Option<StopCause> {
        match reason {
            EndReason::Resigned if self.work.has_failed_probe || self.work.has_failed_health_check => {
                Some(StopCause::Unhealthy)
            }
            EndReason::Resigned => (!self.shutdown.is_cancelled()).then_some(StopCause::Handover),
            _ => Some(StopCause::LostLease),
        }
    }

    /// Sends the stop signal to the command, and aborts the `preStop` hook if it still runs.
    pub(super) fn send_stop_signal(&mut self) {
        self.pre_stop = None;
        let image_stop_signal = if self.plan.is_stop_signal_given { None } else { container_stop_signal() };
        self.work.request_stop(image_stop_signal.unwrap_or(self.plan.task.stop_signal));
    }

    /// Hands over because of a failed probe or hook, and stops the work as for any handover.
    pub(super) fn handle_probe_failure(
        &mut self,
        failure: &ProbeFailure,
        spawner: &Spawner,
        policy: &mut SupervisionPolicy,
    ) {
        let now = clock::now().at;
        let pause = policy.backoffs.exit.next_delay(now.observer_elapsed(self.work.started_at));
        tracing::warn!(election = %self.link.name(), term = self.lease.term,
            why = failure.why, pause_ms = whole_ms(pause), "the work is unhealthy: handing over");
        self.work.has_failed_probe = true;
        self.link.report(Report::Unhealthy(self.lease.term, failure.cause));
        policy.hand_over(pause, true);
        let drain_timeout = self.plan.task.drain_timeout;
        let time = failure.grace_period.map_or(drain_timeout, |time| time.min(drain_timeout));
        self.stop(EndReason::Resigned, KillDeadline::after_drain(now, time), spawner);
    }

    /// Stops a command that has exceeded `--hold-at-most`, and reports it as failed. For work that is already
    /// stopping, only brings the kill forward.
    fn stop_at_max_hold(&mut self, now: Moment) {
        if self.kill_deadline.is_none() {
            tracing::warn!(election = %self.link.name(), term = self.lease.term,
                hold_at_most_ms = self.plan.rules.hold_at_most.map(whole_ms),
                "stopping the command: it has run for as long as --hold-at-most allows");
            self.work.is_past_max_hold = true;
            self.work.stop_cause = Some(StopCause::HoldAtMost);
            self.link.report(Report::Unhealthy(self.lease.term, FailureCause::HeldTooLong));
            self.work.request_stop(self.plan.task.stop_signal);
        }
        self.tighten_kill_deadline(KillDeadline::after(now, self.plan.task.stop_grace));
    }

    pub(super) fn handle_transition(&mut self, transition: Option<Transition>, spawner: &Spawner) {
        if let Some((reason, kill_deadline)) = self.lease.apply_transition(transition) {
            self.stop(reason, kill_deadline, spawner);
        }
    }

    /// Whether the lease is running out, and this thread has woken so late that the same delay at the hard
    /// deadline would let the kernel's timer kill this process before it has killed the work.
    fn may_miss_kill_deadline(&self, now: Moment) -> bool {
        let claim = &self.lease.claim;
        let is_in_grace =
            !now.plus(self.plan.task.stop_grace).is_before(claim.hard) && now.is_before(claim.hard);
        let is_late = now.leader_elapsed(self.scheduled_wakeup) > claim.until.leader_elapsed(claim.hard) / 2;
        self.kill_deadline.is_some() && !self.work.was_killed() && is_in_grace && is_late
    }

    /// Whether the command has exited, or has been given a deadline by which it must stop.
    pub(super) fn is_ending(&self) -> bool {
        self.kill_deadline.is_some() || self.work.exit_status.is_some()
    }

    /// Returns when to check the deadlines again, at the latest, and records that time to detect a late
    /// wakeup.
    pub(super) fn schedule_wakeup(&mut self, now: Moment) -> Moment {
        let next_wakeup = match self.kill_deadline {
            _ if self.work.was_killed() => now.plus(KILL_RETRY_INTERVAL),
            Some(kill_deadline) => kill_deadline.effective_kill_time(&self.lease.claim),
            None => self.lease.claim.soft,
        };
        self.scheduled_wakeup = [
            self.max_hold_deadline,
            self.children_deadline,
            self.work.next_orphan_scan,
            self.hook_deadline(),
        ]
        .into_iter()
        .flatten()
        .fold(next_wakeup, Moment::earliest);
        self.scheduled_wakeup
    }

    /// When a `preStop` hook that still runs is cut short.
    fn hook_deadline(&self) -> Option<Moment> {
        if self.pre_stop.is_some() {
            Some(self.kill_deadline?.hook_abort_time(&self.lease.claim, &self.plan.task))
        } else {
            None
        }
    }

    fn tighten_kill_deadline(&mut self, kill_deadline: KillDeadline) {
        self.kill_deadline =
            Some(self.kill_deadline.map_or(kill_deadline, |before| before.earliest(kill_deadline)));
    }
}
