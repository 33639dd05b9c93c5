//! A pure state machine that tracks the health of a candidate's work.
//!
//! Each election has one [`WorkStatus`]. Only a [`WorkEvent`] changes it, and readiness, metrics, the history
//! and rollouts all read it.

use std::time::Duration;

use quorate_proto::{Moment, Term};

use crate::{Claim, CutOff, FailureCause, JobEnd, RunResult, WorkState};

/// For how long a standby's crash is reported. That is twice the longest backoff, so a crash loop shows without gaps.
const STANDBY_CRASH_SHOWN_FOR: Duration = Duration::from_mins(2);
/// How long a trial waits at most for [`WorkEvent::LivenessPassed`]. Good work may fail its liveness probe for
/// as long as that probe's initial delay, which can be longer than the timeout of a deployment.
pub const MAX_LIVENESS_WAIT: Duration = Duration::from_mins(2);

/// What has happened to the work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkEvent {
    /// The candidate runs a command while it leads. Reported before the election begins.
    CommandExpected,
    /// Sets how long the command's health check allows it to take for a start.
    StartAllowance(Duration),
    /// The command has run successfully on this or another candidate, or the candidate has no way to check.
    Tried,
    /// Sets whether the work is still being prepared, and so cannot begin yet.
    Preparing(bool),
    /// Sets whether a sidecar's worker fails its health check.
    WorkerUnhealthy(bool),
    /// Sets whether a leadership has ended, but something that publishes it, such as a pod label, was not
    /// withdrawn in time.
    Stuck(bool),
    /// The work of a library's leader has missed its heartbeat.
    Hung,
    /// The work that hung has returned.
    Returned,
    /// The work of this term has a new state. [`WorkState::Failed`] is final for the term.
    State(Term, WorkState),
    /// The work of this term has passed its liveness probe.
    LivenessPassed(Term),
    /// The work of this term has failed. The first cause of a term counts.
    Failed(Term, FailureCause),
    /// The command of this term has ended by itself with this error code. Its lease may be kept after that.
    Crashed(Term, u8),
    /// The command has ended by itself with this error code while the candidate stood by, as under `--promote`.
    StandbyCrashed(u8),
    /// The work has failed, and this candidate does not retry it before the given instant.
    RetryAt(Moment),
    /// The command of this term has exited with 0. The command runs again after a delay, if the term lasts.
    Restarting(Term, Option<CutOff>),
    /// How the command of this term has ended. Reported before the lease is released.
    Result(Term, RunResult),
    /// The job of this term is not run again. Reported before the lease is released.
    JobEnded(Term, JobEnd),
    /// The candidate stops campaigning for a while, because its command has ended.
    Cooldown(CooldownCause),
    /// The [`WorkResults`] so far have been counted for a rollout, and are cleared.
    ResultsCounted,
}

/// All that is known about the work of one election.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub struct WorkStatus {
    is_preparing: bool,
    is_worker_unhealthy: bool,
    is_stuck: bool,
    is_hanging: bool,
    cooldown_cause: Option<CooldownCause>,
    /// The state of the supervised command. `None` if the candidate has no command, so that only the lease
    /// counts.
    command: Option<Command>,
}

/// The state of a supervised command that persists across terms.
#[derive(Clone, Copy, Debug, Default)]
struct Command {
    is_tried: bool,
    start_allowance: Duration,
    /// The work of the latest term, or `None` before the first term.
    latest: Option<TermWork>,
    retry_at: Option<Moment>,
    crashed_term: Option<Term>,
    /// When the command last crashed on a standby, and its exit code.
    standby_crash: Option<(Moment, u8)>,
    /// The latest term in which the work has passed its liveness probe.
    live_term: Option<Term>,
    job: Option<(Term, JobEnd)>,
    results: WorkResults,
}

#[derive(Clone, Copy, Debug)]
struct TermWork {
    term: Term,
    state: WorkState,
    since: Moment,
    /// When the work first became ready in this term.
    ready_at: Option<Moment>,
    run: RunResult,
    failure: Option<FailureCause>,
}

/// Why a candidate does not campaign for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CooldownCause {
    /// The candidate's command has exited without an error.
    CommandEnded,
    /// The candidate's work has failed.
    WorkFailed,
}

/// How work has ended since [`WorkEvent::ResultsCounted`].
#[derive(Clone, Copy, Debug, Default)]
pub struct WorkResults {
    /// Whether any work has run, however briefly.
    pub has_run: bool,
    /// Whether the work has failed in at least one term.
    pub has_failed: bool,
    /// Whether a command has exited with 0 after it became ready.
    pub has_completed: bool,
    /// Why the work last failed. An exit with 0 before the work was ready is also recorded here.
    pub cause: Option<FailureCause>,
}

impl WorkStatus {
    /// Applies an event. Returns whether the state or the result of a term's work has changed, so that
    /// whatever publishes the leader, such as a pod label, has to be updated.
    pub fn apply(&mut self, event: WorkEvent, now: Moment) -> bool {
        match (event, &mut self.command) {
            (WorkEvent::Preparing(value), _) => self.is_preparing = value,
            (WorkEvent::WorkerUnhealthy(value), _) => self.is_worker_unhealthy = value,
            (WorkEvent::Stuck(value), _) => self.is_stuck = value,
            (WorkEvent::Hung, _) => self.is_hanging = true,
            (WorkEvent::Returned, _) => self.is_hanging = false,
            (WorkEvent::Cooldown(cause), _) => self.cooldown_cause = Some(cause),
            (WorkEvent::CommandExpected, command) => *command = Some(Command::default()),
            (_, None) => {}
            (WorkEvent::StartAllowance(time), Some(command)) => command.start_allowance = time,
            (WorkEvent::Tried, Some(command)) => command.is_tried = true,
            (WorkEvent::State(term, WorkState::Failed), Some(command)) => {
                return command.fail(term, FailureCause::Other, now);
            }
            (WorkEvent::State(term, state), Some(command)) => return command.enter(term, state, now),
            (WorkEvent::LivenessPassed(term), Some(command)) => command.live_term = Some(term),
            (WorkEvent::Failed(term, cause), Some(command)) => return command.fail(term, cause, now),
            (WorkEvent::Crashed(term, code), Some(command)) => {
                command.crashed_term = Some(term);
                return command.fail(term, FailureCause::Exit { code }, now);
            }
            (WorkEvent::StandbyCrashed(code), Some(command)) => command.standby_crash = Some((now, code)),
            (WorkEvent::RetryAt(at), Some(command)) => command.retry_at = Some(at),
            (WorkEvent::Restarting(term, cut_off), Some(command)) => command.restart(term, cut_off),
            (WorkEvent::Result(term, run), Some(command)) => {
                command.end(term, run);
                return true;
            }
            (WorkEvent::JobEnded(term, end), Some(command)) => command.job = Some((term, end)),
            (WorkEvent::ResultsCounted, Some(command)) => command.results = WorkResults::default(),
        }
        false
    }

    /// Whether the work cannot begin yet.
    #[must_use]
    pub fn is_preparing(&self) -> bool {
        self.is_preparing
    }

    /// Whether a sidecar's worker fails its health check.
    #[must_use]
    pub fn is_worker_unhealthy(&self) -> bool {
        self.is_worker_unhealthy
    }

    /// Whether the work of a leadership has ended, but something that publishes the leadership, such as a pod
    /// label, was not withdrawn in time. The lease is not renewed then.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        self.is_stuck
    }

    /// Whether the work has missed its heartbeat, and has not returned since.
    #[must_use]
    pub fn is_hanging(&self) -> bool {
        self.is_hanging
    }

    /// Whether work could begin: it is not stuck, preparing or unhealthy.
    #[must_use]
    pub fn can_start_work(&self) -> bool {
        !(self.is_stuck || self.is_preparing || self.is_worker_unhealthy())
    }

    /// Whether the candidate has a command that is not yet known to have run successfully.
    #[must_use]
    pub fn is_untried(&self) -> bool {
        self.command.is_some_and(|command| !command.is_tried)
    }

    /// Whether the work has failed, and this candidate does not retry it yet. `leads` is the term that the
    /// candidate leads.
    #[must_use]
    pub fn has_failed(&self, leads: Option<Term>, now: Moment) -> bool {
        self.has_failed_since(now)
            || leads.is_some() && self.command.is_some_and(|command| command.crashed_term == leads)
    }

    /// Whether the work has failed, and this candidate's delay before a retry lasted beyond `since`.
    #[must_use]
    pub fn has_failed_since(&self, since: Moment) -> bool {
        self.command.and_then(|command| command.retry_at).is_some_and(|at| since.boot_ns() < at.boot_ns())
    }

    /// The exit code, if the command has recently crashed while the candidate stood by. No term records that.
    #[must_use]
    pub fn standby_exit_code(&self, now: Moment) -> Option<u8> {
        let (at, code) = self.command?.standby_crash?;
        (now.observer_elapsed(at) < STANDBY_CRASH_SHOWN_FOR).then_some(code)
    }

    /// The work's state at `now`, and how long a leader's work has been in that state. `None` if only the
    /// lease counts: there is no command, or the lease is kept after the command has completed.
    #[must_use]
    pub fn state(&self, claim: Option<&Claim>, now: Moment) -> Option<(WorkState, Duration)> {
        self.command?;
        let Some(claim) = claim.filter(|claim| claim.holds(now)) else {
            let state = match (self.is_stuck, self.has_failed(None, now)) {
                (true, _) => WorkState::Stopping,
                (false, true) => WorkState::Failed,
                (false, false) => WorkState::Stopped,
            };
            return Some((state, Duration::ZERO));
        };
        let (state, since) = match self.work_in_term(claim.term) {
            None => (WorkState::Starting, claim.since),
            Some(work) if work.run.exit_code == Some(0) => return None,
            Some(work) => (work.state, work.since),
        };
        let is_running = matches!(state, WorkState::Starting | WorkState::Ready | WorkState::Unready);
        if is_running && !claim.is_before_soft_deadline(now) {
            return Some((WorkState::Stopping, Duration::ZERO));
        }
        Some((state, now.observer_elapsed(since)))
    }

    /// How long the command's health check allows it to take for a start. Zero without a health check, and
    /// once the check has passed.
    #[must_use]
    pub fn start_allowance(&self) -> Duration {
        self.command.map_or(Duration::ZERO, |command| command.start_allowance)
    }

    /// When the work of this term was first ready.
    #[must_use]
    pub fn ready_at(&self, term: Term) -> Option<Moment> {
        self.work_in_term(term)?.ready_at
    }

    /// Whether the work of this term has passed its liveness probe.
    #[must_use]
    pub fn has_passed_liveness(&self, term: Term) -> bool {
        self.command.is_some_and(|command| command.live_term == Some(term))
    }

    /// How the command of this term has ended, unless a later term has begun.
    #[must_use]
    pub fn run_result(&self, term: Term) -> RunResult {
        self.work_in_term(term).map_or_default(|work| work.run)
    }

    /// Why the command of this term has failed, unless a later term has begun.
    #[must_use]
    pub fn failure(&self, term: Term) -> Option<FailureCause> {
        self.work_in_term(term)?.failure
    }

    /// How the job of this term has ended.
    #[must_use]
    pub fn job_end(&self, term: Term) -> Option<JobEnd> {
        self.command?.job.filter(|(of, _)| *of == term).map(|(_, end)| end)
    }

    /// The cause of the present or the last cooldown.
    #[must_use]
    pub fn cooldown_cause(&self) -> Option<CooldownCause> {
        self.cooldown_cause
    }

    /// How work has ended since [`WorkEvent::ResultsCounted`].
    #[must_use]
    pub fn results(&self) -> WorkResults {
        self.command.map_or_default(|command| command.results)
    }

    fn work_in_term(&self, term: Term) -> Option<TermWork> {
        self.command?.latest.filter(|work| work.term == term)
    }
}

impl Command {
    /// Sets the state of the work in `term`. Returns whether the state has changed.
    fn enter(&mut self, term: Term, state: WorkState, now: Moment) -> bool {
        let mut work = match self.latest.filter(|work| work.term == term) {
            Some(work) if work.state == state || work.state == WorkState::Failed => return false,
            Some(work) => TermWork { state, since: now, ..work },
            None => {
                TermWork { term, state, since: now, ready_at: None, run: RunResult::default(), failure: None }
            }
        };
        if state == WorkState::Ready {
            work.ready_at.get_or_insert(now);
        }
        self.latest = Some(work);
        self.results.has_run = true;
        true
    }

    /// Marks the work in `term` as failed. Returns whether this is the term's first failure.
    fn fail(&mut self, term: Term, cause: FailureCause, now: Moment) -> bool {
        let is_first = self.enter(term, WorkState::Failed, now);
        if is_first {
            self.results.has_failed = true;
            self.results.cause = Some(cause);
            self.latest = self.latest.map(|work| TermWork { failure: Some(cause), ..work });
        }
        is_first
    }

    fn restart(&mut self, term: Term, cut_off: Option<CutOff>) {
        self.is_tried = true;
        let Some(work) = self.latest.as_mut().filter(|work| work.term == term) else { return };
        work.run.cut_off = cut_off.or(work.run.cut_off);
        // Count the run as a success. Otherwise a command whose runs are all short would never stay ready for
        // long enough to pass a rollout's trial.
        self.results.has_completed |= work.ready_at.is_some();
    }

    fn end(&mut self, term: Term, run: RunResult) {
        let Some(work) = self.latest.as_mut().filter(|work| work.term == term) else { return };
        work.run = RunResult { cut_off: run.cut_off.or(work.run.cut_off), ..run };
        let is_completed = run.exit_code == Some(0);
        // An exit with 0 is a success only after the work was ready: a server may just print its usage and
        // exit.
        if is_completed && work.ready_at.is_some() {
            self.results.has_completed = true;
        } else if is_completed && work.state != WorkState::Failed {
            self.results.cause = Some(FailureCause::Exit { code: 0 });
        }
    }
}

impl WorkResults {
    /// Adds later results.
    pub fn merge(&mut self, Self { has_run, has_failed, has_completed, cause }: Self) {
        self.has_run |= has_run;
        self.has_failed |= has_failed;
        self.has_completed |= has_completed;
        self.cause = cause.or(self.cause);
    }
}

#[cfg(test)]
mod tests {
    use super::WorkEvent::{Crashed, Failed, Result, ResultsCounted, RetryAt, State, Stuck};
    use super::WorkState::{Ready, Starting};
    use super::*;
    use crate::Margins;

    const COMPLETED: RunResult = RunResult { exit_code: Some(0), cut_off: None };

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Duration::from_secs(seconds))
    }

    /// The events are a second apart.
    fn after(events: &[WorkEvent]) -> WorkStatus {
        let mut status = WorkStatus::default();
        for (second, event) in (0..).zip([WorkEvent::CommandExpected].iter().chain(events)) {
            status.apply(*event, at(second));
        }
        status
    }

    #[test]
    fn crash_of_standby_is_reported_for_two_minutes() {
        let status = after(&[WorkEvent::StandbyCrashed(3)]);
        assert_eq!([120, 122].map(|second| status.standby_exit_code(at(second))), [Some(3), None]);
    }

    /// The claim holds until second 20, and `soft` is at 15.
    fn state(status: &WorkStatus, term: Term, second: u64) -> Option<WorkState> {
        let margins = Margins { stop_grace: Duration::from_secs(5), fence_margin: Duration::ZERO };
        Some(status.state(Some(&Claim::new(term, at(0), 0, at(20), margins)), at(second))?.0)
    }

    #[test]
    fn work_failure_lasts_for_term_and_keeps_first_cause() {
        let status = after(&[Failed(7, FailureCause::LivenessProbe), Crashed(7, 1), State(7, Ready)]);
        assert_eq!(state(&status, 7, 5), Some(WorkState::Failed));
        assert_eq!(status.results().cause, Some(FailureCause::LivenessProbe));
        assert_eq!([7, 8].map(|term| status.failure(term)), [Some(FailureCause::LivenessProbe), None]);
        assert!(status.has_failed(Some(7), at(5)) && !status.has_failed(Some(8), at(5)));
        assert_eq!(state(&status, 8, 5), Some(Starting));
    }

    #[test]
    fn work_state_follows_lease_deadlines_without_events() {
        let states =
            |event| [10, 16, 21, 31].map(|second| state(&after(&[State(7, Ready), event]), 7, second));
        let expected = [Ready, WorkState::Stopping, WorkState::Failed, WorkState::Stopped];
        assert_eq!(states(RetryAt(at(30))), expected.map(Some));
        assert_eq!(states(Stuck(true))[3], Some(WorkState::Stopping));
    }

    #[test]
    fn work_state_is_none_without_command_or_after_completion() {
        assert_eq!(state(&WorkStatus::default(), 7, 5), None);
        assert_eq!(state(&after(&[State(7, Ready), Result(7, COMPLETED)]), 7, 5), None);
    }

    #[test]
    fn work_counts_as_completed_once_and_only_after_being_ready() {
        let early = after(&[State(6, Ready), State(7, Starting), Result(7, COMPLETED)]).results();
        assert_eq!((early.has_completed, early.cause), (false, Some(FailureCause::Exit { code: 0 })));
        assert!(after(&[State(7, Ready), Result(7, COMPLETED)]).results().has_completed);
        assert!(!after(&[State(7, Ready), Result(7, COMPLETED), ResultsCounted]).results().has_completed);
    }
}
