//! Classifies how a command has ended, for the log, the history and the restart policy.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term, end_reason_str};
use quorate_work_contract::{JobEnd, RunResult, WorkEnd, WorkState};

use super::lease::Lease;
use super::process_tree::ProcessTree;
use super::{CommandPlan, ElectionLink, OnExit, Report, StopCause};
use crate::guardian::code;
use crate::processes::ProcessExit;

/// The exit status of a command that `--hold-at-most` has stopped.
const TIMED_OUT_EXIT: ProcessExit = ProcessExit { code: code::JOB_STOPPED, signal: None };

#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub(super) struct CommandExit {
    pub(super) ended: ProcessExit,
    /// Why the command was stopped; `None` if it exited by itself.
    pub(super) reason: Option<EndReason>,
    /// Why the leadership ended, if its end stopped the processes that the command had left behind.
    pub(super) children_stop_reason: Option<EndReason>,
    /// Why Quorate has stopped the command or its leftover processes; `None` if a signal to `exec` came first.
    pub(super) stop_cause: Option<StopCause>,
    /// Whether a job's command has exited with 0, but the rest of the job had to be stopped.
    pub(super) is_job_incomplete: bool,
    /// Whether the command exited soon after a signal that may have asked it to stop.
    pub(super) was_signalled: bool,
    pub(super) was_killed: bool,
    /// Whether the command exited by itself with an error, or was stopped because of a probe or hook.
    pub(super) has_failed: bool,
    pub(super) run_time: Duration,
}

impl CommandExit {
    /// Logs and reports how the command ended. All its processes must have exited.
    pub(super) fn record(
        plan: &CommandPlan,
        link: &ElectionLink,
        work: &ProcessTree,
        reason: Option<EndReason>,
        lease: Option<&Lease>,
    ) -> Self {
        let now = clock::now().at;
        let ended = if work.is_past_max_hold {
            TIMED_OUT_EXIT
        } else {
            work.exit_status.unwrap_or_else(ProcessExit::unknown)
        };

        let was_killed = work.was_killed();
        let how = match (was_killed, reason) {
            (true, _) => WorkEnd::Killed,
            (false, None) if !work.is_past_max_hold => WorkEnd::Exited,
            (false, _) => WorkEnd::Stopped,
        };

        let election = link.name();
        let term = lease.map(|lease| lease.term);
        let to_until_ms = lease.map(|lease| signed_ms(now, lease.claim.until));
        tracing::info!(%election, term, how = how.word(), code = ended.code, to_until_ms,
            "command ended, with all its processes");

        let was_signalled = work.was_signalled(plan);
        let has_failed = reason.is_none() && !was_signalled && ended.code != 0;
        if has_failed {
            tracing::warn!(%election, term, code = ended.code, "the command failed");
        }

        let exited_by_itself = reason.is_none() && !was_signalled && !work.is_past_max_hold;
        // Other hosts take a job's exit code 0 to mean that its run is done.
        let is_undone = work.is_job_incomplete
            || plan.rules.kind.is_job() && ended.code == 0 && work.children_stop_reason.is_some();
        let result = RunResult {
            exit_code: (exited_by_itself && !is_undone).then_some(ended.code),
            cut_off: work.cut_off(plan, exited_by_itself),
        };

        if let Some(term) = term
            && plan.rules.kind.on_exit() == OnExit::Hold
            && result.exit_code == Some(0)
        {
            // With `--on-exit hold`, success makes the leader ready, even if no probe has passed yet.
            link.report(Report::Work(term, WorkState::Ready));
        }
        link.report(Report::Ended { term, how, code: ended.code, has_failed });
        if let Some(term) = term {
            link.report(Report::Result(term, result));
            if let Some(ended) = work.exit_status.filter(|_| work.was_killed_from_outside) {
                link.report(Report::KilledFromOutside(term, ended.code));
            }
        }

        let run_time = now.observer_elapsed(work.started_at);
        let has_failed = has_failed || work.has_failed_probe;
        let command_exit = Self {
            ended,
            reason,
            children_stop_reason: work.children_stop_reason,
            stop_cause: work.stop_cause,
            is_job_incomplete: work.is_job_incomplete,
            was_signalled,
            was_killed,
            has_failed,
            run_time,
        };
        if !exited_by_itself {
            command_exit.warn_if_incomplete(plan, &election, work, term);
        }

        match term {
            // Without this report, the history would record the exit of `exec` as a normal shutdown.
            Some(term) if command_exit.is_fatal_failure(plan) && !work.is_past_max_hold => {
                link.report(Report::JobEnded(term, JobEnd::Failed));
            }
            Some(term) if plan.rules.kind.on_exit() == OnExit::Exit => {
                if let Some(end) = job_end(plan, work, result) {
                    link.report(Report::JobEnded(term, end));
                }
            }
            _ => {}
        }
        command_exit
    }

    /// Warns that a stopped or killed command may have left its work incomplete. `--hold-at-most` has a
    /// separate warning.
    fn warn_if_incomplete(&self, plan: &CommandPlan, election: &str, work: &ProcessTree, term: Option<Term>) {
        let reason =
            self.reason.map_or(if work.is_past_max_hold { "overdue" } else { "signal" }, end_reason_str);
        if plan.is_meant_to_end() && !work.is_past_max_hold {
            tracing::warn!(%election, term, code = self.ended.code, reason,
                "the job was stopped before its end, and may be incomplete");
        }
        if work.was_kill_delivered() {
            tracing::warn!(%election, term, reason,
                "the work was killed, and may be incomplete: it has to stop within timing.drainTimeout in a handover, and \
                 within timing.stopGrace otherwise");
        }
    }

    /// Whether `exec` exits because the work has failed. With `--on-exit exit`, a command that was stopped
    /// because of a probe or hook must not run again either: a Kubernetes Job counts one attempt per
    /// container.
    pub(super) fn is_fatal_failure(&self, plan: &CommandPlan) -> bool {
        let is_stopped_job = plan.rules.kind.on_exit() == OnExit::Exit && self.reason.is_some();
        self.has_failed && (plan.rules.exits_on_failure || is_stopped_job)
    }
}

/// The history entry for a command that is not run again. A service that was stopped gets no entry.
fn job_end(plan: &CommandPlan, work: &ProcessTree, result: RunResult) -> Option<JobEnd> {
    match result.exit_code {
        Some(0) if result.cut_off.is_none() => Some(JobEnd::Completed),
        Some(0) => Some(JobEnd::Interrupted),
        Some(_) => Some(JobEnd::Failed),
        None if work.is_past_max_hold || plan.rules.kind.is_job() => Some(JobEnd::Interrupted),
        None => None,
    }
}

/// Milliseconds from `now` to `until`; negative once `until` has passed.
fn signed_ms(now: Moment, until: Moment) -> f64 {
    let before = until.observer_elapsed(now);
    let after = now.leader_elapsed(until);
    let ms = |duration: Duration| (duration.as_secs_f64() * 1e6).round() / 1e3;
    if after.is_zero() { ms(before) } else { -ms(after) }
}
