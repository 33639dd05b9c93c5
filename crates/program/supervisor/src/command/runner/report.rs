//! The events that the runner (the thread that runs the command) reports to its election.
//!
//! A runner reads its lease, and changes the election only by a [`Report`]. So a runner works the same in the
//! election's process and in a child process, which sends its reports to the parent.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Term;
use quorate_work_contract::{CutOff, FailureCause, JobEnd, RunResult, WorkEnd, WorkState};
use serde::{Deserialize, Serialize};

use super::health_wait::{FirstHealthCheckWait, HealthEvidence};
use super::policy::Backoffs;
use crate::command::health::HealthCheck;
use crate::command::{Election, Leadership};

/// An event of the command that concerns its election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// Whether the work cannot begin yet. The candidate does not campaign meanwhile.
    Preparing(bool),
    /// The candidate has to hand over if it leads, and must not campaign until `pause` has passed.
    HandOver {
        /// How long the candidate must not campaign.
        pause: Duration,
        /// Whether the work has failed. Then its state is `failed` before the handover begins, and the
        /// candidate is not ready until it may campaign again.
        has_failed: bool,
        /// The current backoffs, so that the delays keep growing if a new child process runs this election's
        /// command.
        backoffs: Backoffs,
    },
    /// How long the health check allows the work to take for a start.
    StartAllowance(Duration),
    /// The state of this term's work has changed.
    Work(Term, WorkState),
    /// This term's work, which has no readiness probe, has passed its liveness probe.
    LivenessPassed(Term),
    /// This term's work has failed a probe, a hook or a health check.
    Unhealthy(Term, FailureCause),
    /// The soft deadline of this term has passed, and the work is being stopped.
    RanOut(Term),
    /// The command has ended, with all its processes.
    Ended {
        /// The term in which the command ran; `None` if it ran on a standby.
        term: Option<Term>,
        /// Whether the command exited by itself, was stopped, or was killed.
        how: WorkEnd,
        /// The command's exit code, as a shell shows it.
        code: u8,
        /// Whether the command exited by itself with an error.
        has_failed: bool,
    },
    /// The command of this term has exited with 0, and is restarted. The second field says whether its
    /// leftover processes were stopped.
    Restarting(Term, Option<CutOff>),
    /// The result of this term's command. Sent after `Ended`.
    Result(Term, RunResult),
    /// The command of this term has died of a SIGKILL that Quorate did not send, with this exit code.
    KilledFromOutside(Term, u8),
    /// The command of this term has ended, and is not run again.
    JobEnded(Term, JobEnd),
}

/// The runner's access to its election. All parts of a runner share one link.
pub(super) struct ElectionLink {
    pub(super) election: Box<dyn Election>,
    leadership: RefCell<Arc<dyn Leadership>>,
    health_wait: RefCell<FirstHealthCheckWait>,
}

impl ElectionLink {
    pub(super) fn new(election: Box<dyn Election>) -> Self {
        Self { leadership: RefCell::new(election.leadership()), election, health_wait: RefCell::default() }
    }

    /// Switches to the leadership that has just begun. With `--limit`, each term may belong to another slot.
    pub(super) fn refresh_leadership(&self) {
        self.leadership.replace(self.election.leadership());
    }

    /// The leadership of the current term, or of the last term while the candidate is a standby.
    pub(super) fn leadership(&self) -> Arc<dyn Leadership> {
        Arc::clone(&self.leadership.borrow())
    }

    /// The name of the election, for logs.
    pub(super) fn name(&self) -> String {
        self.leadership.borrow().election().to_owned()
    }

    /// Sends a report. While the work waits for its health check, its readiness is held back.
    pub(super) fn report(&self, report: Report) {
        let report = self.health_wait.borrow_mut().filter(report);
        self.election.report(report);
    }

    /// Holds back the readiness of a new run of the command until [`Self::record_healthy`].
    pub(super) fn await_health(&self, check: &HealthCheck, term: Option<Term>) {
        self.health_wait.borrow_mut().start(check, term);
        self.report(Report::StartAllowance(check.start_allowance()));
    }

    /// Lets the current run of the command be ready.
    pub(super) fn record_healthy(&self, evidence: HealthEvidence) {
        let reports = self.health_wait.borrow_mut().end(evidence);
        for report in reports {
            self.election.report(report);
        }
    }
}
