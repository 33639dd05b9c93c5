//! `--on-exit restart`: starts a command that has ended with 0 again, under the same lease.
//!
//! Promise: the next run starts only when no process of the last one is left, and under the same conditions as the first.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term, whole_ms};
use quorate_work_contract::WorkState;

use super::min_hold::Interruption;
use super::work::ProcessTree;
use super::{ExecOutcome, OnExit, OnLost, Report, Runner};

/// The shortest time between two starts. A run that takes less is *short*.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// After so many short runs in a row the command may be unable to work on this host, and another candidate gets its turn.
const MAX_SHORT_RUNS: u32 = 10;

/// The runs of one term.
pub(super) struct Runs {
    begun: Moment,
    short_in_a_row: u32,
}

impl Runs {
    pub(super) fn new() -> Self {
        Self { begun: clock::now().at, short_in_a_row: 0 }
    }
}

impl Runner {
    /// Whether a run that was not asked to stop is followed by another one in this term.
    pub(super) fn should_restart(&mut self, runs: &mut Runs, work: &ProcessTree) -> bool {
        let has_succeeded = work.end.is_some_and(|ended| ended.code == 0) && !work.is_overdue;
        // Such a worker also ends soon after a reload.
        let is_stop_signal = match work.last_forwarded() {
            Some(Signal::SIGQUIT) => true,
            Some(Signal::SIGUSR1 | Signal::SIGWINCH) => self.plan.is_process_one,
            _ => false,
        };
        if self.plan.on_exit != OnExit::Restart
            || !has_succeeded
            || is_stop_signal && self.was_signalled(work)
        {
            return false;
        }
        // A success ends a row of failures. A worker with very short runs must not wait longer and longer, either.
        self.plan.backoffs.exit.reset();
        self.plan.backoffs.health.reset_after(clock::now().at.observer_elapsed(runs.begun));
        runs.short_in_a_row = if work.ran_for() < MIN_INTERVAL { runs.short_in_a_row + 1 } else { 0 };
        if runs.short_in_a_row == MAX_SHORT_RUNS {
            tracing::warn!(election = %self.leadership.election(), term = work.term, runs = MAX_SHORT_RUNS,
                "the command keeps ending within a second, so another candidate gets its turn: let it wait for work, and \
                 do more in each run");
        }
        runs.short_in_a_row < MAX_SHORT_RUNS
    }

    /// Waits until the next run may start. Returns `false` if the term or the process ends instead.
    pub(super) async fn prepare_restart(&mut self, term: Term, work: &ProcessTree) -> bool {
        self.disarm_fence();
        let next_start = work.begun.plus(MIN_INTERVAL);
        let pause = next_start.observer_elapsed(clock::now().at);
        tracing::info!(election = %self.leadership.election(), term, pause_ms = whole_ms(pause),
            "restarting the command: it has ended with 0");
        self.report(Report::Restarting(term, self.cut_off(work, true)));
        if !pause.is_zero() {
            self.report(Report::Work(term, WorkState::Starting));
        }
        let mut interruption = self.lead_without_command(Some(next_start)).await;
        if interruption.is_none()
            && (self.shutdown.is_cancelled() || self.usable_claim(term, clock::now()).is_none())
        {
            // The election is about to say why the term ends.
            interruption = self.lead_without_command(None).await;
        }
        let Some(interruption) = interruption else { return true };
        self.report(Report::Work(term, WorkState::Stopped));
        match interruption {
            Interruption::Close(reason, done) => {
                if reason != EndReason::Resigned && self.plan.on_lost == OnLost::Exit {
                    self.end(ExecOutcome::Lost);
                }
                // The election may have ended.
                let _ = done.send(());
            }
            Interruption::Signal(signal) => self.end_without_command(signal),
            Interruption::ElectionEnded => {}
        }
        false
    }
}
