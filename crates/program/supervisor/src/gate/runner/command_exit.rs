//! How a command has ended: for the log, the history and what follows.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term, end_word};
use quorate_work_contract::{CutOff, JobEnd, RunResult, WorkEnd, WorkState};

use super::lease::Lease;
use super::work::ProcessTree;
use super::{OnExit, Report, Runner};
use crate::gate::SETTLE_TIME;
use crate::processes::ProcessExit;

/// The exit code of a command that `--hold-at-most` has stopped, as `timeout` has it.
const OVERDUE: ProcessExit = ProcessExit { code: 124, signal: None };

pub(super) struct CommandExit {
    pub(super) ended: ProcessExit,
    /// Why it was stopped; `None`: it ended by itself.
    pub(super) reason: Option<EndReason>,
    /// Why the leadership ended, if that has cut off the processes that it left behind.
    pub(super) children_stop_reason: Option<EndReason>,
    /// It ended soon after a signal that may have asked it to stop.
    pub(super) was_signalled: bool,
    pub(super) was_killed: bool,
    /// It ended by itself with an error, or was stopped because of a probe or hook.
    pub(super) has_failed: bool,
    pub(super) lasted: Duration,
}

impl Runner {
    /// Lowers the fence after all processes have ended, and reports how the command ended.
    pub(super) fn ended(
        &mut self,
        work: &ProcessTree,
        reason: Option<EndReason>,
        lease: Option<&Lease>,
    ) -> CommandExit {
        self.disarm_fence();
        let now = clock::now().at;
        let ended = if work.is_overdue { OVERDUE } else { work.end.unwrap_or_else(ProcessExit::unknown) };
        let was_killed = work.was_killed();
        let how = match (was_killed, reason) {
            (true, _) => WorkEnd::Killed,
            (false, None) if !work.is_overdue => WorkEnd::Exited,
            (false, _) => WorkEnd::Stopped,
        };
        let election = self.leadership.election();
        let term = lease.map(|lease| lease.term);
        let to_until_ms = lease.map(|lease| signed_ms(now, lease.claim.until));
        tracing::info!(%election, term, how = how.word(), code = ended.code, to_until_ms,
            "command ended, with all its processes");
        let was_signalled = self.was_signalled(work);
        let has_failed = reason.is_none() && !was_signalled && ended.code != 0;
        if has_failed {
            tracing::warn!(%election, term, code = ended.code, "the command failed");
        }
        let is_by_itself = reason.is_none() && !was_signalled && !work.is_overdue;
        let result = RunResult {
            exit_code: is_by_itself.then_some(ended.code),
            cut_off: self.cut_off(work, is_by_itself),
        };
        if let Some(term) = term.filter(|_| self.plan.on_exit == OnExit::Hold && result.exit_code == Some(0))
        {
            // This command is meant to end, even before a probe has seen it.
            self.report(Report::Work(term, WorkState::Ready));
        }
        self.report(Report::Ended { term, how, code: ended.code, has_failed });
        if let Some(term) = term {
            self.report(Report::Result(term, result));
        }
        let lasted = now.observer_elapsed(work.begun);
        let has_failed = has_failed || work.is_given_up;
        let ending = CommandExit {
            ended,
            reason,
            children_stop_reason: work.children_stop_reason,
            was_signalled,
            was_killed,
            has_failed,
            lasted,
        };
        if !is_by_itself {
            self.warn_if_incomplete(work, term, &ending);
        }
        match term {
            // Otherwise the history would take the end of the process for a shutdown.
            Some(term) if self.is_fatal_failure(&ending) && !work.is_overdue => {
                self.report(Report::JobEnded(term, JobEnd::Failed));
            }
            Some(term) if self.plan.on_exit == OnExit::Exit => {
                self.report_job(term, work, result);
            }
            _ => {}
        }
        ending
    }

    /// Whether the command ended soon after a forwarded signal that may have asked it to stop.
    pub(super) fn was_signalled(&self, work: &ProcessTree) -> bool {
        work.left_to_stop(self.plan.task.drain_timeout + SETTLE_TIME).is_some()
    }

    /// A service that stops in time when it is asked to has not been cut off.
    pub(super) fn cut_off(&self, work: &ProcessTree, is_by_itself: bool) -> Option<CutOff> {
        if is_by_itself {
            (work.are_children_cut_off || work.was_killed()).then_some(CutOff::Children)
        } else if work.was_hit_by_kill() {
            Some(CutOff::Killed)
        } else {
            (work.is_overdue || self.plan.runs_once()).then_some(CutOff::Stopped)
        }
    }

    /// For a command that has not ended by itself. `--hold-at-most` has a warning of its own.
    fn warn_if_incomplete(&self, work: &ProcessTree, term: Option<Term>, ending: &CommandExit) {
        let election = self.leadership.election();
        let reason = ending.reason.map_or(if work.is_overdue { "overdue" } else { "signal" }, end_word);
        if self.plan.runs_once() && !work.is_overdue {
            tracing::warn!(%election, term, code = ending.ended.code, reason,
                "the job was stopped before its end, and may be incomplete");
        }
        if work.was_hit_by_kill() {
            tracing::warn!(%election, term, reason,
                "the work was killed, and may be incomplete: it has to stop within timing.drainTimeout in a handover, and \
                 within timing.stopGrace otherwise");
        }
    }

    /// Reports for the history how a command ended that is not run again. A service that was stopped is not new.
    fn report_job(&self, term: Term, work: &ProcessTree, result: RunResult) {
        let end = match result.exit_code {
            Some(0) if result.cut_off.is_none() => JobEnd::Completed,
            Some(0) => JobEnd::Interrupted,
            Some(_) => JobEnd::Failed,
            None if work.is_overdue || self.plan.is_job() => JobEnd::Interrupted,
            None => return,
        };
        self.report(Report::JobEnded(term, end));
    }

    pub(super) fn disarm_fence(&mut self) {
        if let Err(error) = self.fence.disarm() {
            tracing::error!(%error, "cannot stop the timer that kills the command in time");
        }
    }
}

/// Milliseconds from `now` to `until`; negative after it.
fn signed_ms(now: Moment, until: Moment) -> f64 {
    let before = until.observer_elapsed(now);
    let after = now.leader_elapsed(until);
    let ms = |duration: Duration| (duration.as_secs_f64() * 1e6).round() / 1e3;
    if after.is_zero() { ms(before) } else { -ms(after) }
}
