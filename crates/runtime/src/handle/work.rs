//! The state of this candidate's work, as its supervisor reports it.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Moment, Term};

use super::ElectionHandle;
use crate::WorkState;

/// The latest report about the work.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WorkRecord {
    /// The term of the work; 0 before the first one.
    term: Term,
    state: WorkState,
    since: Moment,
    /// The command of this term has ended by itself with 0.
    is_completed: bool,
    /// The work of this term has been ready.
    was_ready: bool,
    results: WorkResults,
}

/// How work has ended since somebody last asked.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WorkResults {
    pub(crate) has_failed: bool,
    pub(crate) has_completed: bool,
}

impl WorkRecord {
    pub(super) fn new() -> Self {
        Self {
            term: 0,
            state: WorkState::Stopped,
            since: Moment::default(),
            is_completed: false,
            was_ready: false,
            results: WorkResults::default(),
        }
    }
}

impl ElectionHandle {
    /// Records the state of the work of a term. [`WorkState::Failed`] is final for that term.
    pub fn set_work_state(&self, term: Term, state: WorkState) {
        let mut observations = self.observations();
        let Some(work) = observations.work.as_deref_mut() else { return };
        if work.term == term && (work.state == state || work.state == WorkState::Failed) {
            return;
        }
        work.is_completed &= work.term == term;
        work.was_ready = state == WorkState::Ready || work.was_ready && work.term == term;
        work.results.has_failed |= state == WorkState::Failed;
        work.term = term;
        work.state = state;
        work.since = clock::now().at;
        drop(observations);
        self.notify_deadlines();
    }

    /// Records that the command of this term has ended by itself with 0.
    pub fn work_completed(&self, term: Term) {
        if let Some(work) = self.observations().work.as_deref_mut().filter(|work| work.term == term) {
            work.is_completed = true;
            // A server that prints its usage and ends has not worked.
            work.results.has_completed |= work.was_ready;
        }
        self.notify_deadlines();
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
            WorkRecord { is_completed: true, .. } => return None,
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
