//! Decides what follows the exit of a command: either `exec` exits, or it backs off and starts the command
//! again. The policy is the same for commands that run only on the leader and commands that run on every
//! candidate.

use std::rc::Rc;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, whole_ms};
use quorate_work_contract::Watchdog;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::command_exit::CommandExit;
use super::process_tree::{KillReason, ProcessTree};
use super::{CommandPlan, ElectionLink, ExecOutcome, OnExit, OnLost, Report, RunKind, StopCause};
use crate::command::Backoff;
use crate::guardian::unkillable;

/// The shortest and longest delay between two runs of a command that ends by itself. With a delay of a
/// second, a command that fails at once neither spins nor keeps other candidates from trying.
const EXIT_BACKOFF_RANGE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_mins(1));
/// The backoff after unhealthy work grows up to this multiple of its configured initial value.
const MAX_HEALTH_BACKOFF_FACTOR: u32 = 16;

/// The exponential backoffs of one election's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backoffs {
    /// The backoff after the command has exited, or could not be started.
    pub exit: Backoff,
    /// The backoff after failed health checks.
    pub(crate) health: Backoff,
}

impl Backoffs {
    /// Creates backoffs at their initial values. `health_backoff` is the first delay after unhealthy work.
    #[must_use]
    pub fn new(health_backoff: Duration) -> Self {
        let (shortest, longest) = EXIT_BACKOFF_RANGE;
        Self {
            exit: Backoff::new(shortest, longest),
            health: Backoff::new(health_backoff, health_backoff.saturating_mul(MAX_HEALTH_BACKOFF_FACTOR)),
        }
    }
}

/// Decides when the candidate hands over and when `exec` exits. Its state lasts across terms.
pub(super) struct SupervisionPolicy {
    plan: Rc<CommandPlan>,
    link: Rc<ElectionLink>,
    /// Cancelled when `exec` must exit, by the policy or from outside the runner.
    pub(super) shutdown: CancellationToken,
    /// The current backoffs. The plan only has their initial values.
    pub(super) backoffs: Backoffs,
    min_hold: Duration,
    /// When the backoff after the last failure ends.
    backoff_until: Moment,
    /// Why Quorate has last stopped a job. Under `--on-lost restandby`, the job then waits to begin again.
    job_stop_cause: Option<StopCause>,
    /// Why `exec` exits. The first outcome that is set counts.
    outcome: Option<ExecOutcome>,
    /// The channel for `outcome`; `None` once the outcome has been sent.
    outcome_sender: Option<oneshot::Sender<ExecOutcome>>,
}

impl SupervisionPolicy {
    pub(super) fn new(
        plan: Rc<CommandPlan>,
        link: Rc<ElectionLink>,
        shutdown: CancellationToken,
        outcome_sender: oneshot::Sender<ExecOutcome>,
    ) -> Self {
        Self {
            backoffs: plan.backoffs,
            min_hold: plan.rules.hold_at_least,
            backoff_until: Moment::default(),
            job_stop_cause: None,
            outcome: None,
            outcome_sender: Some(outcome_sender),
            plan,
            link,
            shutdown,
        }
    }

    pub(super) fn is_campaigning(&self) -> bool {
        self.outcome.is_none() && !self.shutdown.is_cancelled()
    }

    /// How long the lease is kept at least, counted from the start of the command.
    pub(super) fn min_hold(&self) -> Duration {
        self.min_hold
    }

    /// Shortens the default `--hold-at-least` of a job that has waited long for its first start.
    pub(super) fn shorten_min_hold(&mut self, waited: Duration) {
        self.min_hold = self.plan.rules.acquire.min_hold_after_wait(waited, self.min_hold);
    }

    /// Returns the outcome if this exit of the command also ends `exec`, and `None` if the candidate
    /// continues.
    pub(super) fn outcome_of(&mut self, command_exit: &CommandExit) -> Option<ExecOutcome> {
        match self.plan.rules.kind {
            RunKind::Job { on_stopped } => self.outcome_of_job(command_exit, on_stopped),
            RunKind::Service { on_exit, .. } => self.outcome_of_service(command_exit, on_exit),
        }
    }

    fn outcome_of_job(&mut self, command_exit: &CommandExit, on_stopped: OnLost) -> Option<ExecOutcome> {
        let code = command_exit.ended.code;
        // A failure keeps its code, whatever happens to the processes that it has left behind.
        let has_own_failure = command_exit.children_stop_reason.is_some() && code != 0;
        let cause = command_exit.stop_cause.filter(|_| !has_own_failure);
        let Some(cause) = cause.or(command_exit.is_job_incomplete.then_some(StopCause::Leftovers)) else {
            let is_fatal = command_exit.is_fatal_failure(&self.plan);
            return Some(if is_fatal { ExecOutcome::Failed(code) } else { ExecOutcome::Command(code) });
        };

        self.job_stop_cause = Some(cause);
        let may_begin_again = on_stopped == OnLost::Restandby
            && command_exit.reason.is_some()
            && !command_exit.is_fatal_failure(&self.plan)
            && !self.is_exit_required_by_watchdog(command_exit);
        (!may_begin_again).then_some(ExecOutcome::Stopped(cause))
    }

    fn outcome_of_service(&self, command_exit: &CommandExit, on_exit: OnExit) -> Option<ExecOutcome> {
        let plan = &self.plan;
        let code = command_exit.ended.code;
        if command_exit.is_fatal_failure(plan) {
            // Exit with at least 1, because work that fails a probe may exit with 0 when it is stopped.
            return Some(ExecOutcome::Failed(code.max(1)));
        }

        // If the end of the leadership has stopped leftover processes, `exec` exits as if the command itself
        // had been stopped.
        let reason = command_exit.reason.or(command_exit.children_stop_reason);
        if reason.is_some_and(|reason| plan.rules.kind.exits_after(reason))
            || self.is_exit_required_by_watchdog(command_exit)
        {
            return Some(ExecOutcome::Stopped(StopCause::LostLease));
        }

        let exits = match command_exit.reason {
            // A signal that asked the command to stop is meant for this process, too.
            None => command_exit.was_signalled || on_exit == OnExit::Exit,
            // The shutdown has stopped the command. A lost leadership does not stop a command that runs on
            // every candidate.
            Some(reason) => {
                self.shutdown.is_cancelled() && (reason == EndReason::Resigned || plan.roles.is_some())
            }
        };
        exits.then_some(ExecOutcome::Command(code))
    }

    /// Whether the lease was lost, the command had to be killed, and `watchdog: exit` is set.
    fn is_exit_required_by_watchdog(&self, command_exit: &CommandExit) -> bool {
        self.plan.watchdog == Watchdog::Exit
            && command_exit.was_killed
            && command_exit.reason.is_some_and(|reason| reason != EndReason::Resigned)
    }

    /// Hands over after the command has exited. Returns the delay before the command may run again.
    pub(super) fn back_off(&mut self, command_exit: &CommandExit) -> Duration {
        let pause = self.backoffs.exit.next_delay(command_exit.run_time);
        let has_failed = if command_exit.reason.is_some() {
            command_exit.was_killed
        } else {
            command_exit.ended.code != 0
        };
        self.hand_over(pause, has_failed);
        pause
    }

    /// Hands over after a start that failed after `took`. Returns the delay before the next start.
    pub(super) fn back_off_after_failed_start(&mut self, took: Duration) -> Duration {
        let pause = self.backoffs.exit.next_delay(took);
        self.hand_over(pause, true);
        pause
    }

    /// Hands over, and suspends campaigning for `pause`. With `has_failed`, the candidate is also unready
    /// during that time.
    pub(super) fn hand_over(&mut self, pause: Duration, has_failed: bool) {
        if has_failed {
            self.backoff_until = clock::now().at.plus(pause);
        }
        self.link.report(Report::HandOver { pause, has_failed, backoffs: self.backoffs });
        tracing::debug!(
            election = self.link.name(),
            pause_ms = whole_ms(pause),
            has_failed,
            "backing off: the work is not started again here before the pause is over"
        );
    }

    pub(super) fn resign_unhealthy(&mut self, work: &ProcessTree, why: &str) {
        let pause = self.backoffs.health.next_delay(clock::now().at.observer_elapsed(work.started_at));
        tracing::warn!(election = %self.link.name(), term = work.term, why,
            pause_ms = whole_ms(pause), "the work is unhealthy: handing over");
        self.hand_over(pause, true);
    }

    /// Keeps a standby whose command is unhealthy from campaigning, for the shortest health backoff.
    pub(super) fn suspend_unhealthy(&mut self, why: &str) {
        if !clock::now().at.is_before(self.backoff_until) {
            tracing::warn!(election = %self.link.name(), why,
                "the work is unhealthy: not campaigning until it is healthy");
        }
        self.hand_over(self.backoffs.health.shortest(), true);
    }

    /// Ends the leadership, once, if killed processes do not exit. Otherwise they would keep the lease
    /// without limit.
    pub(super) fn resign_if_stuck(&mut self, work: &mut ProcessTree, now: Moment) {
        if work.detect_stuck(now) {
            tracing::debug!(
                election = self.link.name(),
                term = work.term,
                "handing over: killed processes have not exited"
            );
            self.hand_over(Duration::ZERO, false);
        }
    }

    /// Kills the work. If permission to kill is denied, `exec` exits at the hard deadline. It exits sooner if
    /// its job has finished, or if it is PID 1.
    pub(super) fn kill_or_exit(
        &self,
        work: &mut ProcessTree,
        reason: KillReason,
        now: Moment,
        exit_timeout: Duration,
    ) {
        if work.kill(reason, now, exit_timeout).unkillable.is_empty() {
            return;
        }

        let plan = &self.plan;
        let has_left_daemon = work.were_children_stopped && work.children_stop_reason.is_none();
        // A job that has finished but left a daemon behind keeps its exit code, or it would be retried.
        let finished_job = if has_left_daemon && plan.rules.kind.on_exit() == OnExit::Exit {
            work.exit_status
        } else {
            None
        };
        let exits_early = if finished_job.is_some() {
            // A job's `exec` exits once `--hold-at-least` is over. Keeping the lease for the unkillable
            // daemon would block all later runs, on every host.
            (plan.rules.kind.is_job() || plan.is_process_one)
                && !now.is_before(work.started_at.plus(self.min_hold))
        } else {
            // Exit early only as PID 1, because only then is the exit of `exec` certain to kill the work.
            plan.is_process_one
        };

        if exits_early || reason == KillReason::HardDeadline {
            let completed = finished_job.filter(|_| !work.is_job_incomplete);
            let outcome = completed
                .map_or(ExecOutcome::Stopped(StopCause::Breakdown), |ended| ExecOutcome::Command(ended.code));
            unkillable::exit(plan.rules.exit_code(outcome));
        }
    }

    pub(super) fn shut_down_on_signal(&mut self, signal: Signal) {
        tracing::info!(signal = signal.as_str(), "shutting down");
        self.exit_with(ExecOutcome::ShutDown);
    }

    pub(super) fn exit_with(&mut self, outcome: ExecOutcome) {
        // A job that was stopped, and has not begun again, must not look as if it had never begun.
        let outcome = match (outcome, self.job_stop_cause) {
            (ExecOutcome::ShutDown | ExecOutcome::NotElected(_), Some(cause)) => ExecOutcome::Stopped(cause),
            _ => outcome,
        };
        if self.outcome.is_none() {
            self.outcome = Some(outcome);
            tracing::debug!(election = self.link.name(), ?outcome, "the command is not started again");
        }
        // With `--promote` and `--demote`, the outcome is sent later, because the command still has to be
        // stopped.
        if self.plan.roles.is_none() {
            self.send_outcome();
        }
        self.shutdown.cancel();
    }

    pub(super) fn send_outcome(&mut self) {
        if let (Some(outcome_sender), Some(outcome)) = (self.outcome_sender.take(), self.outcome) {
            // The caller of `start` may have stopped waiting for the outcome.
            let _ = outcome_sender.send(outcome);
        }
    }
}
