//! What `exec` does with its outcome: gives the exit code, counts a crash, and names the cause.

use std::cell::Cell;
use std::rc::Rc;

use quorate_host::clock;
use quorate_steering::Directory;
use quorate_supervisor::command::runner::{ExecOutcome, NotElectedReason, OnConflict, RunRules, StopCause};
use quorate_supervisor::crash_loop::CrashLoop;

use crate::Exit;

/// Turns the outcome into an exit.
pub(super) struct ExitPolicy {
    pub(super) rules: RunRules,
    pub(super) crash_loop: Option<CrashLoop>,
    pub(super) elections: Directory,
    pub(super) last_line: LastLine,
}

/// Why Quorate gives a job its exit code, for the last line of the log. Clones share it.
#[derive(Clone, Default)]
pub(super) struct LastLine(Rc<Cell<Option<String>>>);

impl ExitPolicy {
    /// Maps the outcome to an exit code, and updates the crash count for the pod's next process.
    pub(super) fn exit(&self, outcome: ExecOutcome) -> Exit {
        if let Some(crash_loop) = &self.crash_loop {
            crash_loop.save(matches!(
                outcome,
                ExecOutcome::Failed(_) | ExecOutcome::Stopped(StopCause::Unhealthy | StopCause::HoldAtMost)
            ));
        }
        let code = self.rules.exit_code(outcome);
        self.last_line.0.set(match outcome {
            _ if !self.rules.kind.is_job() => None,
            ExecOutcome::Stopped(cause) => {
                Some(format!("exiting with {code}: the job may be half done, because {}", self.describe(cause)))
            }
            ExecOutcome::NotElected(NotElectedReason::EarlierRun) if self.rules.on_conflict == OnConflict::Skip => {
                Some(format!(
                    "exiting with {code}: no host does this run, because an earlier run still holds the lease. Limit a \
                     job that may hang with --hold-at-most, or give --conflict-exit-code 0 if runs overlap on purpose"
                ))
            }
            _ => None,
        });
        Exit::Command(code)
    }

    fn describe(&self, cause: StopCause) -> &'static str {
        let is_paused = || {
            self.elections
                .all()
                .iter()
                .any(|entry| entry.handle.view().snapshot(clock::now()).pause.is_some())
        };
        match cause {
            StopCause::LostLease => "its lease was lost",
            StopCause::Handover if is_paused() => "the election was paused",
            StopCause::Handover => "its leader was asked to hand over",
            StopCause::Unhealthy => "it failed a health check, a probe or a hook",
            StopCause::HoldAtMost => "it ran for as long as --hold-at-most allows",
            StopCause::Leftovers => "the processes that it left behind were cut off",
            StopCause::Breakdown => "its supervision broke down",
        }
    }
}

impl LastLine {
    /// Logs the line, if there is one. Call this after the elections have ended.
    pub(super) fn log(&self, election: &str) {
        if let Some(line) = self.0.take() {
            tracing::warn!(election, "{line}");
        }
    }
}
