//! One term: starts the command, watches it, asks it to stop, kills it, and waits until nothing of it is left.

use std::future::pending;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, OptionFuture};
use nix::sys::signal::Signal;
use quorate_host::{clock, cpu};
use quorate_proto::{EndReason, Moment, Term, end_word, whole_ms};
use quorate_work_contract::{FailureCause, WorkState};

use super::kill_deadline::Limit;
use super::lease::Lease;
use super::restart::Runs;
use super::work::{KillReason, ProcessTree, SWEEP_PAUSE};
use super::{GateCommand, OnExit, Report, Runner, leftovers, stops_standby};
use crate::gate::probes::Failure;
use crate::guardian::{Task, container_stop_signal};

/// The work of a term, until all its processes have ended.
struct Leading {
    lease: Lease,
    work: ProcessTree,
    /// When the work is killed, once it has to end.
    limit: Option<Limit>,
    reason: Option<EndReason>,
    /// When this thread has planned to check the deadlines again.
    planned_wake: Moment,
    /// The end of `--hold-at-most`, until it has passed.
    due: Option<Moment>,
    /// Until when the processes that the command has left behind may finish, while that time lasts.
    children_due: Option<Moment>,
    /// The `preStop` hook, while it runs. The stop signal follows it.
    pre_stop: Option<LocalBoxFuture<'static, ()>>,
}

impl Runner {
    /// Runs the command for a term, until all its processes have ended.
    pub(super) async fn lead(&mut self, term: Term) {
        let mut runs = Runs::new();
        while let Some(leading) = self.run_once(term).await {
            let goes_on = leading.reason.is_none() && leading.lease.closing.is_empty();
            if !(goes_on && self.should_restart(&mut runs, &leading.work)) {
                return self.finish(leading).await;
            }
            if !self.prepare_restart(term, &leading.work).await {
                return;
            }
        }
    }

    /// Starts the command, and returns when all its processes have ended. `None`: it was not started.
    async fn run_once(&mut self, term: Term) -> Option<Leading> {
        let mut moves = self.leadership.deadline_changes();
        let mut leading = self.begin(term)?;
        let mut unhealthy = self.unhealthy(self.plan.health.clone(), Some(term));
        let mut failing = self.failing(term);
        loop {
            let any_left = self.children.reap();
            let now = clock::now().at;
            leading.work.record_exit(now);
            if !any_left {
                return Some(leading);
            }
            self.check_deadlines(&mut leading);
            if leading.limit.is_some() || leading.work.end.is_some() {
                // Work that must end is not checked any more. A check that hangs would count as a process that is left.
                (unhealthy, failing) = (Box::pin(pending()), Box::pin(pending()));
            } else {
                leading.work.rights.check(now);
            }
            if !leading.work.was_killed() {
                self.priority.follow_quota(self.plan.isolation);
            }
            let wake = leading.wake(now, &self.plan.task);
            leading.planned_wake = wake;
            tokio::select! {
                biased;
                order = self.gate_commands.recv() => self.handle_command(&mut leading, order),
                () = self.children.changed() => {}
                _ = moves.changed() => {}
                // If the kernel refuses the timer, this loop checks again at once.
                rung = self.alarm.wait(wake, now) => drop(rung),
                signal = self.forwards.next() => self.forward(&mut leading, signal),
                why = &mut unhealthy => {
                    self.report(Report::Unhealthy(term, FailureCause::HealthCheck));
                    self.resign_unhealthy(&leading.work, &why);
                    unhealthy = Box::pin(pending());
                }
                failure = &mut failing => {
                    self.give_up(&mut leading, &failure);
                    failing = Box::pin(pending());
                }
                Some(()) = OptionFuture::from(leading.pre_stop.as_mut()) => self.send_stop_signal(&mut leading),
            }
        }
    }

    fn begin(&mut self, term: Term) -> Option<Leading> {
        let now = clock::now();
        let lease = self.lease(term, now)?;
        let now = now.at;
        let started = self.fence.arm(&lease.claim, now).and_then(|()| self.start_command(Some(term)));
        let election = self.leadership.election();
        let child = match started {
            Ok(child) => child,
            Err(error) => {
                tracing::error!(%election, term, %error, "the command cannot be started: handing over");
                self.back_off_from_start(Duration::ZERO);
                return None;
            }
        };
        tracing::info!(%election, term, pid = child.pid.as_raw(), "command started");
        self.has_started = true;
        let state = if self.plan.lifecycle.has_readiness() { WorkState::Starting } else { WorkState::Ready };
        self.report(Report::Work(term, state));
        let work = ProcessTree::new(child, election, Some(term), now);
        Some(Leading {
            lease,
            work,
            limit: None,
            reason: None,
            planned_wake: now,
            due: self.plan.hold_at_most.map(|longest| now.plus(longest)),
            children_due: None,
            pre_stop: None,
        })
    }

    /// Applies renewals, and stops or kills the work when its deadlines have passed.
    fn check_deadlines(&mut self, leading: &mut Leading) {
        let now = clock::now();
        self.apply_renewals(&mut leading.lease, now.at);
        if leading.work.end.is_some() && leading.limit.is_none() {
            self.wait_for_children(leading, now.at);
        }
        if leading.limit.is_none()
            && let Some((reason, limit)) = self.check_soft_deadline(&mut leading.lease, now)
        {
            self.stop(leading, reason, limit);
        }
        if leading.due.take_if(|due| !now.at.is_before(*due)).is_some() {
            self.stop_overdue(leading, now.at);
        }
        if leading.work.end.is_some() {
            leading.pre_stop = None;
        } else if leading.hook_deadline(&self.plan.task).is_some_and(|end| !now.at.is_before(end)) {
            tracing::warn!(election = %self.leadership.election(), term = leading.lease.term,
                "the preStop hook is cut short: the time to stop or the lease is nearly over");
            self.send_stop_signal(leading);
        }
        if leading.may_miss_kill(now.at, &self.plan.task) && cpu::throttling().is_some() {
            self.kill(&mut leading.work, KillReason::HardDeadline, now.at, leading.lease.exit_timeout());
            leading.limit_by(Limit::after(now.at, Duration::ZERO));
            tracing::warn!(election = %self.leadership.election(), term = leading.lease.term,
                "killed the work without its stop grace: under CPU throttling, exec may not run again before the lease \
                 ends; raise or remove the CPU limit");
        }
        let claim = &leading.lease.claim;
        if leading.limit.is_some_and(|limit| !now.at.is_before(limit.instant(claim))) {
            let reason =
                if claim.is_past_hard(now.at) { KillReason::HardDeadline } else { KillReason::StopTimeout };
            self.kill(&mut leading.work, reason, now.at, leading.lease.exit_timeout());
        } else if let Some(limit) = leading.limit {
            leading.work.signal_leftovers(&self.plan, limit.instant(claim), now.at);
        }
        let is_kept = self.plan.on_exit == OnExit::Hold
            || now.at.is_before(leading.work.begun.plus(self.plan.hold_at_least));
        if leading.reason.is_none() && !is_kept {
            self.resign_if_stuck(&mut leading.work, now.at);
        }
    }

    /// The command has ended although `exec` had not asked it to stop, and has left processes behind.
    fn wait_for_children(&self, leading: &mut Leading, now: Moment) {
        let Some(ended) = leading.work.end else { return };
        if leading.children_due.is_none() {
            // Such a leader serves without its command.
            let is_holding = self.plan.on_exit == OnExit::Hold && ended.code == 0;
            let state = if is_holding { WorkState::Ready } else { WorkState::Stopping };
            self.report(Report::Work(leading.lease.term, state));
            // A forwarded signal that has stopped the command is meant for them, too.
            if let Some(left) = leading.work.left_to_stop(self.plan.task.drain_timeout) {
                return leading.limit_by(Limit::after(now, left));
            }
            leading.children_due = Some(now.plus(leftovers::timeout(&self.plan, ended.code)));
        }
        let is_overdue = leading.due.is_some_and(|due| !now.is_before(due));
        if leading.children_due.take_if(|due| is_overdue || !now.is_before(*due)).is_some() {
            self.cut_off_children(
                &mut leading.work,
                if is_overdue { "hold_at_most" } else { leftovers::TIMED_OUT },
            );
            leading.limit_by(Limit::after(now, self.plan.task.stop_grace));
        }
    }

    /// After the end of the command, a signal means what it means to a standby.
    fn forward(&self, leading: &mut Leading, signal: Signal) {
        if leading.children_due.is_none() {
            leading.work.forward(signal, clock::now().at);
        } else if stops_standby(signal) {
            tracing::info!(signal = signal.as_str(), "shutting down");
            self.shutdown.cancel();
        }
    }

    /// Asks the command to stop, unless it has ended or was asked before. A later reason can only shorten the time.
    fn stop(&self, leading: &mut Leading, reason: EndReason, limit: Limit) {
        if leading.reason.is_none() && leading.work.end.is_none() {
            tracing::info!(election = %self.leadership.election(), reason = end_word(reason), "stopping the work");
            leading.reason = Some(reason);
            self.report(Report::Work(leading.lease.term, WorkState::Stopping));
            if !leading.work.is_overdue {
                leading.pre_stop =
                    self.pre_stop(leading.lease.term).filter(|_| reason == EndReason::Resigned);
                if leading.pre_stop.is_none() {
                    self.send_stop_signal(leading);
                }
            }
        } else if leading.children_due.take().is_some() {
            leading.work.children_stop_reason = Some(reason);
            self.cut_off_children(&mut leading.work, end_word(reason));
        } else if leading.pre_stop.is_some() && reason != EndReason::Resigned {
            self.send_stop_signal(leading);
        }
        leading.limit_by(limit);
        let kill_at = leading.limit.unwrap_or(limit).instant(&leading.lease.claim);
        tracing::debug!(
            election = self.leadership.election(),
            term = leading.lease.term,
            reason = end_word(reason),
            kill_in_ms = whole_ms(kill_at.observer_elapsed(clock::now().at)),
            "the work has to stop"
        );
    }

    /// Ends the `preStop` hook if it still runs.
    fn send_stop_signal(&self, leading: &mut Leading) {
        leading.pre_stop = None;
        let of_image = container_stop_signal().filter(|_| !self.plan.is_stop_signal_given);
        leading.work.request_stop(of_image.unwrap_or(self.plan.task.stop_signal));
    }

    /// Hands over because of a probe or hook, and stops the work as for any handover.
    fn give_up(&mut self, leading: &mut Leading, failure: &Failure) {
        let now = clock::now().at;
        let pause = self.plan.backoffs.exit.after(now.observer_elapsed(leading.work.begun));
        tracing::warn!(election = %self.leadership.election(), term = leading.lease.term,
            why = failure.why, pause_ms = whole_ms(pause), "the work is unhealthy: handing over");
        leading.work.is_given_up = true;
        self.report(Report::Unhealthy(leading.lease.term, failure.cause));
        self.hand_over(pause, true);
        let drain_timeout = self.plan.task.drain_timeout;
        let time = failure.grace_period.map_or(drain_timeout, |time| time.min(drain_timeout));
        self.stop(leading, EndReason::Resigned, Limit::after(now, time));
    }

    /// Stops a command that has run for `--hold-at-most`: it counts as one that has failed. Work that is being stopped
    /// already only gets less time.
    fn stop_overdue(&self, leading: &mut Leading, now: Moment) {
        if leading.limit.is_none() {
            tracing::warn!(election = %self.leadership.election(), term = leading.lease.term,
                hold_at_most_ms = self.plan.hold_at_most.map(whole_ms),
                "stopping the command: it has run for as long as --hold-at-most allows");
            leading.work.is_overdue = true;
            self.report(Report::Work(leading.lease.term, WorkState::Failed));
            leading.work.request_stop(self.plan.task.stop_signal);
        }
        leading.limit_by(Limit::after(now, self.plan.task.stop_grace));
    }

    fn handle_command(&mut self, leading: &mut Leading, order: Option<GateCommand>) {
        if let Some((reason, limit)) = self.apply_command(&mut leading.lease, order) {
            self.stop(leading, reason, limit);
        }
    }

    pub(super) fn resign_unhealthy(&mut self, work: &ProcessTree, why: &str) {
        let pause = self.plan.backoffs.health.after(clock::now().at.observer_elapsed(work.begun));
        tracing::warn!(election = %self.leadership.election(), term = work.term, why,
            pause_ms = whole_ms(pause), "the work is unhealthy: handing over");
        self.hand_over(pause, true);
    }

    /// All processes have ended. Decides what follows before reporting "closed", because the election may end then.
    async fn finish(&mut self, leading: Leading) {
        let Leading { lease, work, reason, .. } = leading;
        let mut ending = self.ended(&work, reason, Some(&lease));
        let mut closing = lease.closing;
        if ending.reason.is_none() && closing.is_empty() && !ending.was_signalled {
            closing.extend(self.keep_lease(work.begun, &mut ending).await);
        }
        if let Some(outcome) = self.outcome_of(&ending) {
            self.end(outcome);
        } else if ending.reason.is_none() && !self.plan.runs_once() {
            let pause = self.back_off(&ending);
            tracing::info!(election = %self.leadership.election(), pause_ms = whole_ms(pause),
                "handing over: the command has ended");
        }
        for done in closing {
            // The election may have ended.
            let _ = done.send(());
        }
    }
}

impl Leading {
    /// Whether the lease is running out, and this thread has woken so late that the same delay at `hard` would pass the fence.
    fn may_miss_kill(&self, now: Moment, task: &Task) -> bool {
        let claim = &self.lease.claim;
        let is_in_grace = !now.plus(task.stop_grace).is_before(claim.hard) && now.is_before(claim.hard);
        let is_late = now.leader_elapsed(self.planned_wake) > claim.until.leader_elapsed(claim.hard) / 2;
        self.limit.is_some() && !self.work.was_killed() && is_in_grace && is_late
    }

    /// When to check the deadlines again, at the latest.
    fn wake(&self, now: Moment, task: &Task) -> Moment {
        let wake = match self.limit {
            _ if self.work.was_killed() => now.plus(SWEEP_PAUSE),
            Some(limit) => limit.instant(&self.lease.claim),
            None => self.lease.claim.soft,
        };
        [self.due, self.children_due, self.work.next_search, self.hook_deadline(task)]
            .into_iter()
            .flatten()
            .fold(wake, Moment::earliest)
    }

    /// When a `preStop` hook that still runs is cut short.
    fn hook_deadline(&self, task: &Task) -> Option<Moment> {
        let limit = self.limit.filter(|_| self.pre_stop.is_some())?;
        Some(limit.for_hook(&self.lease.claim, task))
    }

    fn limit_by(&mut self, limit: Limit) {
        self.limit = Some(self.limit.map_or(limit, |before| before.and(limit)));
    }
}
