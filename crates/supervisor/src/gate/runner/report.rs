//! What a runner reports to its election.
//!
//! A runner reads its lease, and changes the election only by a [`Report`]. So it works in the same way next to the
//! election and in a child process, which sends its reports to the parent.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Cooldown, Term};
use quorate_runtime::{JobEnd, MetricEvent, WorkEnd, WorkState};
use serde::{Deserialize, Serialize};

use super::RunnerContext;
use super::policy::Backoffs;

/// An event of the command that concerns its election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// Whether the work cannot begin yet. The candidate does not campaign meanwhile.
    Preparing(bool),
    /// The candidate has to hand over if it leads, and must not campaign for a pause.
    HandOver {
        /// The pause.
        pause: Duration,
        /// Whether the work has failed. Then its state is `failed` before the handover begins, and the candidate
        /// is not ready during the pause.
        has_failed: bool,
        /// The pauses that follow, for a runner that takes over from this one.
        backoffs: Backoffs,
    },
    /// The state of this term's work has changed.
    Work(Term, WorkState),
    /// `soft` of this term has passed, and the work is being stopped.
    RanOut(Term),
    /// The command has ended, with all its processes.
    Ended {
        /// The term for which it worked; `None`: it ran on a standby.
        term: Option<Term>,
        /// How it ended.
        how: WorkEnd,
        /// Its exit code, as a shell shows it.
        code: u8,
        /// Whether it ended by itself with an error.
        has_failed: bool,
    },
    /// The command of this term has ended, and is not run again.
    JobEnded(Term, JobEnd),
}

impl RunnerContext {
    /// Applies a report to the election, its readiness, its metrics and its history. Does not block.
    pub fn apply(&self, report: Report) {
        let Self { handle, resigner, control, metrics_sink, shutdown: _ } = self;
        match report {
            Report::Preparing(is_preparing) => {
                handle.set_preparing(is_preparing);
                if is_preparing { control.stop_campaigning() } else { control.campaign() }
            }
            Report::HandOver { pause, has_failed, backoffs: _ } => {
                if has_failed {
                    if let Some(claim) = handle.claim() {
                        handle.set_work_state(claim.term, WorkState::Failed);
                    }
                    handle.work_failed(clock::now().at.plus(pause));
                }
                resigner.resign(Cooldown::For(pause));
            }
            Report::Work(term, state) => handle.set_work_state(term, state),
            Report::RanOut(term) => resigner.ran_out(term),
            Report::Ended { term, how, code, has_failed } => {
                metrics_sink.note(MetricEvent::WorkEnded(how));
                if has_failed {
                    metrics_sink.note(MetricEvent::WorkFailed { code });
                }
                if let Some(term) = term.filter(|_| has_failed) {
                    handle.term_failed(term);
                }
                if let Some(term) = term {
                    handle.set_work_state(
                        term,
                        if has_failed { WorkState::Failed } else { WorkState::Stopped },
                    );
                }
                if let Some(term) = term.filter(|_| how == WorkEnd::Exited && code == 0 && !has_failed) {
                    handle.work_completed(term);
                }
                if code == 0 {
                    handle.work_succeeded();
                }
            }
            Report::JobEnded(term, end) => handle.job_ended(term, end),
        }
    }
}
