//! What follows the end of a command: the end of `exec`, or a pause and another start. One policy for commands that run
//! while leading, and for those that run on every candidate.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, whole_ms};
use quorate_work_contract::Watchdog;
use serde::{Deserialize, Serialize};

use super::command_exit::CommandExit;
use super::{ExecOutcome, OnExit, OnLost, Report, Runner};
use crate::gate::Backoff;

/// Shortest and longest pause between two runs of a command that ends by itself. With a pause of a second, a command
/// that fails at once neither spins nor keeps other candidates from trying.
const PAUSES_AFTER_EXIT: (Duration, Duration) = (Duration::from_secs(1), Duration::from_mins(1));
/// The pause after unhealthy work grows up to this many times the configured one.
const MAX_HEALTH_PAUSE: u32 = 16;

/// The growing pauses of one election's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backoffs {
    /// After the command has ended, or could not be started.
    pub exit: Backoff,
    /// After failed health checks.
    pub(crate) health: Backoff,
}

impl Backoffs {
    /// Pauses that have not grown yet. `health_pause` is the first one after unhealthy work.
    #[must_use]
    pub fn new(health_pause: Duration) -> Self {
        let (shortest, longest) = PAUSES_AFTER_EXIT;
        Self {
            exit: Backoff::new(shortest, longest),
            health: Backoff::new(health_pause, health_pause.saturating_mul(MAX_HEALTH_PAUSE)),
        }
    }
}

impl Runner {
    /// Whether `exec` ends because the work has failed. With `--on-exit exit`, a command that was stopped because of a
    /// probe or hook must not run again either: a Job counts its attempts by its containers.
    pub(super) fn is_fatal_failure(&self, ending: &CommandExit) -> bool {
        let is_stopped_job = self.plan.on_exit == OnExit::Exit && ending.reason.is_some();
        ending.has_failed && (self.plan.exits_on_failure || is_stopped_job)
    }

    /// The outcome, if `exec` ends with this end of the command.
    pub(super) fn outcome_of(&self, ending: &CommandExit) -> Option<ExecOutcome> {
        let plan = &self.plan;
        if self.is_fatal_failure(ending) {
            // Work that fails a probe may well end with 0 when it is stopped, and a Job would take that for a success.
            return Some(ExecOutcome::Failed(ending.ended.code.max(1)));
        }
        // If the end of the leadership has cut its children off, `exec` ends as if that had hit the command itself.
        let ends_exec = |reason| match reason {
            EndReason::Resigned => plan.on_lost == OnLost::ExitJob && !self.shutdown.is_cancelled(),
            _ => plan.on_lost != OnLost::Restandby,
        };
        if ending.children_stop_reason.is_some_and(ends_exec) {
            return Some(ExecOutcome::Lost);
        }
        let with_its_code = Some(ExecOutcome::Command(ending.ended));
        let Some(reason) = ending.reason else {
            // A signal that asked the command to stop is meant for this process, too.
            return with_its_code.filter(|_| ending.was_signalled || plan.on_exit == OnExit::Exit);
        };
        let is_lost = reason != EndReason::Resigned;
        let is_fatal =
            plan.on_lost != OnLost::Restandby || plan.watchdog == Watchdog::Exit && ending.was_killed;
        if is_lost && is_fatal {
            Some(ExecOutcome::Lost)
        } else if self.shutdown.is_cancelled() && (!is_lost || plan.roles.is_some()) {
            // The shutdown has stopped it. A loss does not stop a command that runs on every candidate.
            with_its_code
        } else {
            (plan.on_lost == OnLost::ExitJob).then_some(ExecOutcome::Lost)
        }
    }

    /// Hands over after the command has ended. Returns the pause before it may run again.
    pub(super) fn back_off(&mut self, ending: &CommandExit) -> Duration {
        let pause = self.plan.backoffs.exit.after(ending.lasted);
        let has_failed = if ending.reason.is_some() { ending.was_killed } else { ending.ended.code != 0 };
        self.hand_over(pause, has_failed);
        pause
    }

    /// Hands over after work has failed at its start, which took this long. Returns the pause before the next one.
    pub(super) fn back_off_from_start(&mut self, took: Duration) -> Duration {
        let pause = self.plan.backoffs.exit.after(took);
        self.hand_over(pause, true);
        pause
    }

    /// Hands over, and does not campaign for the pause. After a failure this candidate is not ready meanwhile.
    pub(super) fn hand_over(&mut self, pause: Duration, has_failed: bool) {
        if has_failed {
            self.failed_until = clock::now().at.plus(pause);
        }
        self.report(Report::HandOver { pause, has_failed, backoffs: self.plan.backoffs });
        tracing::debug!(
            election = self.leadership.election(),
            pause_ms = whole_ms(pause),
            has_failed,
            "backing off: the work is not started again here before the pause is over"
        );
    }
}
