//! The state of this candidate's work, as its supervisor reports it.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Moment, Term};
use quorate_work_contract::CutOff;

use super::ElectionHandle;
use crate::{FailureCause, RunResult, WorkState};

/// The latest report about the work.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WorkRecord {
    /// The term of the work; 0 before the first one.
    term: Term,
    state: WorkState,
    since: Moment,
    /// How the command of this term has ended.
    run: RunResult,
    /// When the work of this term was first ready.
    ready_at: Option<Moment>,
    results: WorkResults,
    cooldown_cause: Option<CooldownCause>,
}

/// Why a candidate with a command does not campaign for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CooldownCause {
    /// It was asked to resign, until then at least.
    Request(Moment),
    /// Its command has ended without an error.
    CommandEnded,
    /// Its work has failed.
    WorkFailed,
}

/// How work has ended since somebody last asked.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WorkResults {
    /// There was work at all, however briefly.
    pub(crate) has_run: bool,
    pub(crate) has_failed: bool,
    /// Work that was ready has ended with 0.
    pub(crate) has_completed: bool,
    /// Why it has failed, or that it ended with 0 before it was ready.
    pub(crate) cause: Option<FailureCause>,
}

impl WorkResults {
    pub(crate) fn merge(&mut self, Self { has_run, has_failed, has_completed, cause }: Self) {
        self.has_run |= has_run;
        self.has_failed |= has_failed;
        self.has_completed |= has_completed;
        self.cause = cause.or(self.cause);
    }
}

impl WorkRecord {
    pub(super) fn new() -> Self {
        Self {
            term: 0,
            state: WorkState::Stopped,
            since: Moment::default(),
            run: RunResult::default(),
            ready_at: None,
            results: WorkResults::default(),
            cooldown_cause: None,
        }
    }
}

impl ElectionHandle {
    /// Records the state of the work of a term. [`WorkState::Failed`] is final for that term.
    pub fn set_work_state(&self, term: Term, state: WorkState) {
        self.record_work(term, state, (state == WorkState::Failed).then_some(FailureCause::Other));
    }

    /// Records [`WorkState::Failed`] with its cause. The first cause of a term counts.
    pub fn set_work_failed(&self, term: Term, cause: FailureCause) {
        self.record_work(term, WorkState::Failed, Some(cause));
    }

    fn record_work(&self, term: Term, state: WorkState, cause: Option<FailureCause>) {
        let mut observations = self.observations();
        let Some(work) = observations.work.as_deref_mut() else { return };
        if work.term == term && (work.state == state || work.state == WorkState::Failed) {
            return;
        }
        if work.term != term {
            work.run = RunResult::default();
        }
        let now = clock::now().at;
        work.ready_at =
            work.ready_at.filter(|_| work.term == term).or((state == WorkState::Ready).then_some(now));
        let has_failed = state == WorkState::Failed;
        work.results.merge(WorkResults { has_run: true, has_failed, has_completed: false, cause });
        work.term = term;
        work.state = state;
        work.since = now;
        drop(observations);
        self.notify_deadlines();
    }

    /// Records how the command of this term has ended. To be called before the lease is released.
    pub fn set_run_result(&self, term: Term, run: RunResult) {
        if let Some(work) = self.observations().work.as_deref_mut().filter(|work| work.term == term) {
            work.run = RunResult { cut_off: run.cut_off.or(work.run.cut_off), ..run };
            let is_completed = run.exit_code == Some(0);
            // A server that prints its usage and ends has not worked.
            if is_completed && work.ready_at.is_some() {
                work.results.has_completed = true;
            } else if is_completed && work.state != WorkState::Failed {
                work.results.cause = Some(FailureCause::Exit { code: 0 });
            }
        }
        self.notify_deadlines();
    }

    /// Records that the command has ended with 0, and runs again in this term.
    pub fn work_restarts(&self, term: Term, cut_off: Option<CutOff>) {
        if let Some(work) = self.observations().work.as_deref_mut().filter(|work| work.term == term) {
            work.run.cut_off = cut_off.or(work.run.cut_off);
            // Its runs may all be shorter than the time that proves a revision.
            work.results.has_completed |= work.ready_at.is_some();
        }
    }

    /// How the command of this term has ended, unless a later one has begun.
    pub(crate) fn run_result(&self, term: Term) -> RunResult {
        self.observations()
            .work
            .as_deref()
            .filter(|work| work.term == term)
            .map(|work| work.run)
            .unwrap_or_default()
    }

    /// Records the cause of the cooldown that follows. A request that still lasts stays the cause.
    pub fn set_cooldown_cause(&self, cause: CooldownCause) {
        let now = clock::now().at;
        let mut observations = self.observations();
        let Some(work) = observations.work.as_deref_mut() else { return };
        let is_requested =
            matches!(work.cooldown_cause, Some(CooldownCause::Request(until)) if now.is_before(until));
        if !is_requested || matches!(cause, CooldownCause::Request(_)) {
            work.cooldown_cause = Some(cause);
        }
    }

    /// The cause of the present or the last cooldown, if this candidate has a command.
    pub(crate) fn cooldown_cause(&self) -> Option<CooldownCause> {
        self.observations().work.as_deref()?.cooldown_cause
    }

    /// When the work of this term was first ready.
    pub(crate) fn work_ready_at(&self, term: Term) -> Option<Moment> {
        self.observations().work.as_deref().filter(|work| work.term == term)?.ready_at
    }

    /// How work has ended since the last call.
    pub(crate) fn take_work_results(&self) -> WorkResults {
        self.observations()
            .work
            .as_deref_mut()
            .map(|work| std::mem::take(&mut work.results))
            .unwrap_or_default()
    }

    /// How long this candidate has led with work that is not ready; zero otherwise.
    #[cfg(feature = "metrics")]
    pub(crate) fn work_not_ready_for(&self, now: Moment) -> Duration {
        let state = self.work_state_for(now).filter(|(state, _)| *state != WorkState::Ready);
        state.map_or(Duration::ZERO, |(_, lasted)| lasted)
    }

    /// The state of the work at `now`. `None` if only the lease counts: this candidate has no command, or keeps the
    /// lease after its command has completed.
    #[must_use]
    pub fn work_state(&self, now: Moment) -> Option<WorkState> {
        Some(self.work_state_for(now)?.0)
    }

    /// As [`Self::work_state`], and for how long a leader's work has had that state.
    pub(crate) fn work_state_for(&self, now: Moment) -> Option<(WorkState, Duration)> {
        let work = *self.observations().work.as_deref()?;
        let Some(claim) = self.claim().filter(|claim| claim.holds(now)) else {
            let state = match (self.is_stuck(), self.has_failed_work(now)) {
                (true, _) => WorkState::Stopping,
                (false, true) => WorkState::Failed,
                (false, false) => WorkState::Stopped,
            };
            return Some((state, Duration::ZERO));
        };
        let (state, since) = match work {
            WorkRecord { term, .. } if term != claim.term => (WorkState::Starting, claim.since),
            WorkRecord { run: RunResult { exit_code: Some(0), .. }, .. } => return None,
            WorkRecord { state, since, .. } => (state, since),
        };
        let is_running = matches!(state, WorkState::Starting | WorkState::Ready | WorkState::Unready);
        if is_running && !claim.leads_before_soft(now) {
            return Some((WorkState::Stopping, Duration::ZERO));
        }
        Some((state, now.observer_elapsed(since)))
    }

    /// Whether this candidate should get the leader's traffic at `now`: it leads, and its work, if it has any, is ready.
    #[must_use]
    pub fn is_serving(&self, now: Moment) -> bool {
        self.leads_before_soft(now) && self.work_state(now).is_none_or(|state| state == WorkState::Ready)
    }
}
