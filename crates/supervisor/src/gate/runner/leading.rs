//! One term: starts the command, watches it, asks it to stop, kills it, and waits until nothing of it is left.

use std::ffi::OsString;
use std::pin::Pin;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term, whole_ms};
use quorate_runtime::{JobEnd, WorkEnd, end_word};

use super::lease::Lease;
use super::stopping::Limit;
use super::work::{ProcessTree, SWEEP_PAUSE};
use super::{GateCommand, OnExit, Report, Runner, set_environment};
use crate::gate::closing::SETTLE_TIME;
use crate::gate::health::Check;
use crate::guardian::{Isolation, Task, work_command};
use crate::processes::ProcessExit;

/// The exit code of a command that `--hold-at-most` has stopped, as `timeout` has it.
const OVERDUE: ProcessExit = ProcessExit { code: 124, signal: None };

pub(super) struct CommandExit {
    pub(super) ended: ProcessExit,
    /// Why it was stopped; `None`: it ended by itself.
    pub(super) reason: Option<EndReason>,
    /// It ended soon after a signal that may have asked it to stop.
    pub(super) was_signalled: bool,
    pub(super) was_killed: bool,
    pub(super) lasted: Duration,
}

/// The work of a term, until all its processes have ended.
struct Leading {
    lease: Lease,
    work: ProcessTree,
    /// When the work is killed, once it has to end.
    limit: Option<Limit>,
    reason: Option<EndReason>,
    /// The end of `--hold-at-most`, until it has passed.
    due: Option<Moment>,
}

impl Runner {
    /// Runs the command for a term, until all its processes have ended.
    pub(super) async fn lead(&mut self, term: Term) {
        let mut moves = self.handle.deadline_changes();
        let Some(mut leading) = self.begin(term) else { return };
        let mut unhealthy = self.unhealthy(self.plan.health.clone(), Some(term));
        loop {
            let any_left = self.children.reap();
            let now = clock::now().at;
            leading.work.record_exit(now);
            if !any_left {
                break;
            }
            self.check_deadlines(&mut leading);
            let wake = leading.wake(now);
            tokio::select! {
                biased;
                order = self.orders.recv() => self.handle_command(&mut leading, order),
                () = self.children.changed() => {}
                _ = moves.changed() => {}
                // If the kernel refuses the timer, this loop checks again at once.
                rung = self.alarm.wait(wake, now) => drop(rung),
                signal = self.forwards.next() => leading.work.forward(signal, clock::now().at),
                why = &mut unhealthy => {
                    self.resign_unhealthy(&leading.work, &why);
                    unhealthy = Box::pin(std::future::pending());
                }
            }
            if leading.limit.is_some() {
                // Work that must end is not checked any more. A check that hangs would count as a process that is left.
                unhealthy = Box::pin(std::future::pending());
            }
        }
        self.finish(leading).await;
    }

    /// Returns the reason once the work has failed its health check too often; never without a health check.
    pub(super) fn unhealthy(
        &self,
        check: Option<Check>,
        term: Option<Term>,
    ) -> Pin<Box<dyn Future<Output = String>>> {
        let Some(check) = check else { return Box::pin(std::future::pending()) };
        let (starter, task) = (self.children.starter(), self.plan.task.clone());
        let (election, environment) = (self.handle.candidate_info().election.clone(), self.environment(term));
        Box::pin(async move {
            let run = |line: &str| {
                let command = ["sh", "-c", line].map(OsString::from).to_vec();
                // The launcher gives the check normal priority, and lets it die with this process.
                let mut command = work_command(Isolation::Group, &Task { command, ..task.clone() });
                set_environment(&mut command, &environment);
                command
            };
            check.until_unhealthy(&election, &starter, run).await
        })
    }

    fn begin(&mut self, term: Term) -> Option<Leading> {
        let now = clock::now();
        let (lease, now) = (self.lease(term, now)?, now.at);
        let election = &self.handle.candidate_info().election;
        let command = self.command(Some(term));
        let started =
            self.fence.raise(&lease.claim, now).and_then(|()| self.children.starter().start(command));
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
        let work = ProcessTree::new(child, Some(term), now);
        Some(Leading {
            lease,
            work,
            limit: None,
            reason: None,
            due: self.plan.hold_at_most.map(|longest| now.plus(longest)),
        })
    }

    /// Applies renewals, and stops or kills the work when its deadlines have passed.
    fn check_deadlines(&mut self, leading: &mut Leading) {
        let now = clock::now();
        self.apply_renewals(&mut leading.lease, now.at);
        if leading.work.end.is_some() && leading.limit.is_none() {
            let left = leading.work.left_to_stop(self.plan.task.drain_timeout);
            leading.limit = Some(Limit::after(now.at, left.unwrap_or(self.plan.task.stop_grace)));
        }
        if leading.limit.is_none()
            && let Some((reason, limit)) = self.check_soft_deadline(&mut leading.lease, now)
        {
            self.stop(leading, reason, limit);
        }
        if leading.due.take_if(|due| !now.at.is_before(*due)).is_some() {
            self.stop_overdue(leading, now.at);
        }
        leading.work.ask_leftovers(self.plan.task.stop_signal);
        let claim = &leading.lease.claim;
        if leading.limit.is_some_and(|limit| !now.at.is_before(limit.instant(claim))) {
            leading.work.kill(now.at, leading.lease.patience());
        }
        let is_kept = self.plan.on_exit == OnExit::Hold
            || now.at.is_before(leading.work.begun.plus(self.plan.hold_at_least));
        if leading.reason.is_none() && !is_kept {
            self.resign_if_stuck(&mut leading.work, now.at);
        }
    }

    /// Asks the command to stop, unless it has ended or was asked before. A later reason can only shorten the time.
    fn stop(&self, leading: &mut Leading, reason: EndReason, limit: Limit) {
        if leading.reason.is_none() && leading.work.end.is_none() {
            tracing::info!(election = %self.handle.candidate_info().election, reason = end_word(reason), "stopping the work");
            leading.reason = Some(reason);
            if !leading.work.is_overdue {
                leading.work.ask_to_stop(self.plan.task.stop_signal);
            }
        }
        leading.limit_by(limit);
    }

    /// Stops a command that has run for `--hold-at-most`: it counts as one that has failed. Work that is being stopped
    /// already only gets less time.
    fn stop_overdue(&self, leading: &mut Leading, now: Moment) {
        if leading.limit.is_none() {
            tracing::warn!(election = %self.handle.candidate_info().election, term = leading.lease.term,
                hold_at_most_ms = self.plan.hold_at_most.map(whole_ms),
                "stopping the command: it has run for as long as --hold-at-most allows");
            leading.work.is_overdue = true;
            leading.work.ask_to_stop(self.plan.task.stop_signal);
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
        tracing::warn!(election = %self.handle.candidate_info().election, term = work.term, why,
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
        } else if ending.reason.is_none() && self.plan.on_exit == OnExit::Release {
            let pause = self.back_off(&ending);
            tracing::info!(election = %self.handle.candidate_info().election, pause_ms = whole_ms(pause),
                "handing over: the command has ended");
        }
        for done in closing {
            // The election may have ended.
            let _ = done.send(());
        }
    }

    /// Lowers the fence after all processes have ended, and reports how the command ended.
    pub(super) fn ended(
        &mut self,
        work: &ProcessTree,
        reason: Option<EndReason>,
        lease: Option<&Lease>,
    ) -> CommandExit {
        self.lower_fence();
        let now = clock::now().at;
        let ended = if work.is_overdue { OVERDUE } else { work.end.unwrap_or_else(ProcessExit::unknown) };
        let was_killed = work.was_killed();
        let how = match (was_killed, reason) {
            (true, _) => WorkEnd::Killed,
            (false, None) if !work.is_overdue => WorkEnd::Exited,
            (false, _) => WorkEnd::Stopped,
        };
        let (election, term) = (&self.handle.candidate_info().election, lease.map(|lease| lease.term));
        let to_until_ms = lease.map(|lease| signed_ms(now, lease.claim.until));
        tracing::info!(%election, term, how = how.word(), code = ended.code, to_until_ms,
            "command ended, with all its processes");
        let was_signalled = work.left_to_stop(self.plan.task.drain_timeout + SETTLE_TIME).is_some();
        let has_failed = reason.is_none() && !was_signalled && ended.code != 0;
        if has_failed {
            tracing::warn!(%election, term, code = ended.code, "the command failed");
        }
        self.report(Report::Ended { term, how, code: ended.code, has_failed });
        let lasted = now.observer_elapsed(work.begun);
        let ending = CommandExit { ended, reason, was_signalled, was_killed, lasted };
        if let Some(term) = term.filter(|_| self.plan.on_exit == OnExit::Exit) {
            self.report_job(term, &ending, work.is_overdue);
        }
        ending
    }

    /// Reports for the history how a command ended that is not run again. A service that was stopped is no news.
    fn report_job(&self, term: Term, ending: &CommandExit, is_overdue: bool) {
        let code = ending.ended.code;
        if is_overdue {
            self.report(Report::JobEnded(term, JobEnd::Interrupted));
        } else if ending.reason.is_none() && !ending.was_signalled {
            self.report(Report::JobEnded(term, if code == 0 { JobEnd::Completed } else { JobEnd::Failed }));
        } else if self.plan.is_job() {
            tracing::warn!(election = %self.handle.candidate_info().election, term, code,
                reason = ending.reason.map_or("signal", end_word),
                "the job was stopped before its end, and may be incomplete");
            self.report(Report::JobEnded(term, JobEnd::Interrupted));
        }
    }

    pub(super) fn lower_fence(&mut self) {
        if let Err(error) = self.fence.lower() {
            tracing::error!(%error, "cannot stop the timer that kills the command in time");
        }
    }
}

impl Leading {
    /// When to check the deadlines again, at the latest.
    fn wake(&self, now: Moment) -> Moment {
        let wake = match self.limit {
            _ if self.work.was_killed() => now.plus(SWEEP_PAUSE),
            Some(limit) => limit.instant(&self.lease.claim),
            None => self.lease.claim.soft,
        };
        self.due.map_or(wake, |due| due.earliest(wake))
    }

    fn limit_by(&mut self, limit: Limit) {
        self.limit = Some(self.limit.map_or(limit, |before| before.and(limit)));
    }
}

/// Milliseconds from `now` to `until`; negative after it.
fn signed_ms(now: Moment, until: Moment) -> f64 {
    let (before, after) = (until.observer_elapsed(now), now.leader_elapsed(until));
    let ms = |duration: Duration| (duration.as_secs_f64() * 1e6).round() / 1e3;
    if after.is_zero() { ms(before) } else { -ms(after) }
}
