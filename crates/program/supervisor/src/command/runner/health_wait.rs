//! Keeps work with a health check in the state `starting` until the check first passes.
//!
//! Probes, hooks and promotions report their results regardless of the health check. [`FirstHealthCheckWait`]
//! holds those back.

use std::time::Duration;

use quorate_proto::Term;
use quorate_work_contract::WorkState;

use super::Report;
use crate::command::health::{EarlyCheckMode, HealthCheck};

/// Whether the current run of the command waits for its health check.
#[derive(Default)]
pub(super) struct FirstHealthCheckWait {
    is_waiting: bool,
    /// Whether a check has passed in this run.
    has_passed: bool,
    /// The term of this run; `None` for a command that runs on every candidate.
    term: Option<Term>,
    /// The report to send when the wait ends.
    withheld_report: Option<Report>,
}

impl FirstHealthCheckWait {
    /// Begins a run of the command.
    pub(super) fn start(&mut self, check: &HealthCheck, term: Option<Term>) {
        let is_restart = term.is_some() && term == self.term;
        // A restart waits only if a check can be expected to pass soon. Otherwise work with short runs would
        // hardly ever be ready.
        let is_waiting = !is_restart || self.has_passed && check.early_checks == EarlyCheckMode::Independent;
        *self = Self { is_waiting, has_passed: false, term, withheld_report: None };
    }

    /// The report to send now in place of `report`.
    pub(super) fn filter(&mut self, report: Report) -> Report {
        let Report::Work(term, state) = report else { return report };
        let is_withheld = self.is_waiting && matches!(state, WorkState::Ready | WorkState::Unready);
        self.withheld_report = is_withheld.then_some(report);
        if is_withheld { Report::Work(term, WorkState::Starting) } else { report }
    }

    /// Ends the wait, and returns the reports to send. After a pass, the check no longer excuses a slow
    /// start.
    pub(super) fn end(&mut self, evidence: HealthEvidence) -> impl Iterator<Item = Report> + use<> {
        let is_first_pass = !self.has_passed && evidence == HealthEvidence::PassedCheck;
        self.is_waiting = false;
        self.has_passed |= is_first_pass;
        self.withheld_report
            .take()
            .into_iter()
            .chain(is_first_pass.then_some(Report::StartAllowance(Duration::ZERO)))
    }
}

/// What shows a run of the command to be healthy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum HealthEvidence {
    PassedCheck,
    /// The command has exited with 0. A run may be too short for any check, and must still prove its
    /// revision.
    SuccessfulExit,
}
