//! `--on-exit restart`: decides whether a command that has exited with 0 is restarted under the same lease.
//!
//! Promise: the next run starts only when no process of the previous run is left, and under the same
//! conditions as the first run.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_proto::Moment;

use super::process_tree::ProcessTree;
use super::{Backoffs, CommandPlan, OnExit};

/// The shortest time between two starts. A run that takes less is *short*.
pub(super) const MIN_RESTART_INTERVAL: Duration = Duration::from_secs(1);
/// How many consecutive short runs cause a handover. The command may be unable to work on this host.
const MAX_SHORT_RUNS: u32 = 10;

/// Counts the consecutive short runs of the command within one term.
pub(super) struct ShortRunCounter {
    started_at: Moment,
    consecutive_short_runs: u32,
}

impl ShortRunCounter {
    pub(super) fn new() -> Self {
        Self { started_at: clock::now().at, consecutive_short_runs: 0 }
    }

    /// Whether to restart the command in this term, after it has exited without being asked to stop.
    pub(super) fn should_restart(
        &mut self,
        work: &ProcessTree,
        plan: &CommandPlan,
        backoffs: &mut Backoffs,
    ) -> bool {
        let has_succeeded = work.exit_status.is_some_and(|ended| ended.code == 0) && !work.is_past_max_hold;
        // A restartable worker also exits soon after a reload signal, so only these signals count as a
        // request to stop.
        let is_stop_signal = match work.last_forwarded() {
            Some(Signal::SIGQUIT) => true,
            Some(Signal::SIGUSR1 | Signal::SIGWINCH) => plan.is_process_one,
            _ => false,
        };
        if plan.rules.kind.on_exit() != OnExit::Restart
            || !has_succeeded
            || is_stop_signal && work.was_signalled(plan)
        {
            return false;
        }

        // A success resets the backoff, however short the run was. Otherwise the delay would keep growing for
        // a worker with very short runs.
        backoffs.exit.reset();
        backoffs.health.reset_after(clock::now().at.observer_elapsed(self.started_at));

        self.consecutive_short_runs =
            if work.ran_for() < MIN_RESTART_INTERVAL { self.consecutive_short_runs + 1 } else { 0 };
        if self.consecutive_short_runs == MAX_SHORT_RUNS {
            tracing::warn!(election = %work.election, term = work.term, runs = MAX_SHORT_RUNS,
                "the command keeps ending within a second, so another candidate gets its turn: let it wait for work, and \
                 do more in each run");
        }
        self.consecutive_short_runs < MAX_SHORT_RUNS
    }
}
