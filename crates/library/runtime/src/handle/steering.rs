//! Access to an election for the steering crate, which manages pauses, switchovers and history.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Moment, Term};
use quorate_work_contract::{Claim, RunResult, StopDecision, WorkEvent, WorkResults};

use super::ElectionHandle;
use crate::events::{ElectionEvent, rfc3339};
use crate::history::{Ending, HistoryEntry};
use crate::predecessor::Succession;
use crate::status::Pause;

/// How many ended pauses a candidate remembers, as many as the status page draws leaderships.
const MAX_PAST_PAUSES: usize = 20;

/// Publishes an election's pause, history and handover reasons. Cannot begin, extend or end a leadership.
#[derive(Clone)]
pub struct SteeringHandle(pub(super) ElectionHandle);

/// Gets every event of an election.
pub trait EventSink: Send + Sync {
    /// Receives an event. The election's state is locked during the call, so only forward the event.
    fn report(&self, election: SteeringHandle, event: ElectionEvent);
}

/// The part of the status that concerns pauses, handovers and history.
#[derive(Default)]
pub(crate) struct OperatorState {
    pub(crate) pause: Option<Pause>,
    pub(super) past_pauses: Box<[Pause]>,
    pub(super) history: Vec<HistoryEntry>,
    pub(super) other_clusters: OtherClusterCandidates,
    /// A term, and how long the election had no leader before that term.
    pub(super) gap: Option<(Term, Duration)>,
    /// The latest term of any candidate, and how the lease came free before that term.
    pub(super) succession: Option<(Term, Succession)>,
    pub(super) changes: Vec<CountedChange>,
    /// The term during which the previous process of this container was killed.
    pub(super) dead_predecessor: Option<Term>,
    /// Whether the last known leader runs in another cluster.
    pub(super) is_passive: bool,
    /// The last leadership that has ended.
    pub(super) ended: Option<EndedTerm>,
    /// The term that is being handed over, the reason, and who requested the handover.
    pub(super) cause: Option<(Term, Ending, Option<String>)>,
}

/// A leadership that has ended, with times by the wall clock in microseconds.
#[derive(Clone)]
pub struct EndedTerm {
    pub(super) term: Term,
    pub(super) from_us: u64,
    /// When the leadership ended. A suspended process may have noticed the end only later.
    pub to_us: u64,
    /// Why the leadership ended.
    pub why: Ending,
    /// Who requested the end of the leadership.
    pub by: Option<String>,
    /// How the leader's command ended.
    pub run: RunResult,
}

/// A change of leader, as the metrics show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountedChange {
    /// The term that ended.
    pub term: Term,
    /// When the leadership ended, as the time since 1970.
    pub at: Duration,
    /// Whether the change counts as churn.
    pub is_churn: bool,
}

/// How many candidates are known to run in other clusters.
#[derive(Clone, Copy, Debug, Default)]
pub struct OtherClusterCandidates {
    /// The number of candidates that lead or could take over.
    pub able: u16,
    /// The number of candidates that could not take over.
    pub unable: u16,
}

impl OperatorState {
    /// Replaces the pause, and remembers when the previous one ended.
    fn replace_pause(&mut self, pause: Option<Pause>, wall_us: u64) {
        let Some(mut ended) = std::mem::replace(&mut self.pause, pause) else { return };
        ended.until = ended.until.min(rfc3339(wall_us));
        let forgotten = (self.past_pauses.len() + 1).saturating_sub(MAX_PAST_PAUSES);
        self.past_pauses = self.past_pauses.iter().skip(forgotten).cloned().chain([ended]).collect();
    }

    /// Records a leadership as lapsed if it is given up after its soft deadline. A program of the library
    /// resigns when its lease runs out, which would otherwise look like a handover.
    pub(super) fn record_lapse(&mut self, claim: &Claim, now: Moment) {
        if claim.stop_decision(now) == StopDecision::RanOut {
            self.cause = Some((claim.term, Ending::Lapsed, None));
        }
    }
}

impl SteeringHandle {
    /// Sends all events from now on to this sink.
    pub fn report_events_to(&self, sink: Box<dyn EventSink>) {
        self.shared.steering.get_or_init(|| sink);
    }

    /// Sets the pause that the election's status reports. Returns whether the pause has changed.
    #[must_use]
    pub fn set_pause(&self, pause: Option<&Pause>) -> bool {
        let mut observations = self.observations();
        let is_change = observations.operator_state.pause.as_ref() != pause;
        if is_change {
            let now = clock::now();
            self.shared.latch_work_tried(&observations, now.at);
            observations.operator_state.replace_pause(pause.cloned(), now.wall_us);
        }
        is_change
    }

    /// Sets the reported number of candidates in other clusters.
    pub fn set_other_clusters(&self, count: OtherClusterCandidates) {
        self.observations().operator_state.other_clusters = count;
    }

    /// Sets the history that the election's status reports.
    pub fn set_history(&self, history: Vec<HistoryEntry>) {
        self.observations().operator_state.history = history;
    }

    /// Sets the changes of leader that the metrics report.
    pub fn set_changes(&self, changes: Vec<CountedChange>) {
        self.observations().operator_state.changes = changes;
    }

    /// Sets whether the leader runs in another cluster, which then reports the churn.
    pub fn set_passive(&self, is_passive: bool) {
        self.observations().operator_state.is_passive = is_passive;
    }

    /// How the lease came free before `term`. Only the latest term is remembered.
    #[must_use]
    pub fn succession_of(&self, term: Term) -> Option<Succession> {
        self.observations().operator_state.succession.filter(|(of, _)| *of == term).map(|(_, how)| how)
    }

    /// Records that the previous process of this container was killed while it led `term`.
    pub fn set_dead_predecessor(&self, term: Term) {
        self.observations().operator_state.dead_predecessor = Some(term);
    }

    /// Whether the previous process of this container was killed while it led, and nobody has led since.
    #[must_use]
    pub fn follows_own_crash(&self) -> bool {
        let OperatorState { dead_predecessor, succession, .. } = self.observations().operator_state;
        dead_predecessor.is_some_and(|dead| succession.is_none_or(|(latest, _)| latest <= dead))
    }

    /// Records why `term` is handed over, and who requested the handover.
    pub fn set_cause(&self, term: Term, cause: Ending, by: Option<String>) {
        // During a shutdown, the shutdown remains the reported cause.
        if !self.is_ending() {
            self.observations().operator_state.cause = Some((term, cause, by));
        }
    }

    /// Returns and resets the results of the work since the last call.
    #[must_use]
    pub fn take_work_results(&self) -> WorkResults {
        let mut work = self.shared.work();
        let results = work.results();
        work.apply(WorkEvent::ResultsCounted, clock::now().at);
        results
    }

    /// Whether the election's status reports a pause.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.observations().operator_state.pause.is_some()
    }

    /// Whether `self` and `other` refer to the same candidate.
    #[must_use]
    pub fn is_same_candidate(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    /// How long the election had no leader before `term`, if the end of the previous leadership is known.
    #[must_use]
    pub fn leaderless_time_before(&self, term: Term) -> Option<Duration> {
        self.observations().operator_state.gap.filter(|(of, _)| *of == term).map(|(_, gap)| gap)
    }

    /// When this candidate's leadership of `term` began, in Unix microseconds.
    #[must_use]
    pub fn term_start_us(&self, term: Term) -> Option<u64> {
        let present = self.claim().filter(|claim| claim.term == term).map(|claim| claim.since_wall_us);
        present.or_else(|| Some(self.ended_term(term)?.from_us))
    }

    /// How the leadership of `term` ended. Only the most recently ended term is remembered.
    #[must_use]
    pub fn ended_term(&self, term: Term) -> Option<EndedTerm> {
        self.observations().operator_state.ended.clone().filter(|ended| ended.term == term)
    }

    /// The time within which a quorum of voters last responded. `None` if no quorum is reachable.
    #[must_use]
    pub fn quorum_round_trip(&self) -> Option<Duration> {
        self.list()
            .value_completing_quorum_by_key(self.observations().round_trips(), |&round_trip| round_trip)
    }

    /// The leader's member id, if another member of the set is known to lead at `now`.
    #[must_use]
    pub fn leading_member(&self, now: Moment) -> Option<u64> {
        self.observations().observed.as_ref().filter(|observed| observed.is_live(now))?.member
    }

    /// The id of the other member of the set that leads at `now`, and when a poll last showed a renewal by
    /// that member.
    #[must_use]
    pub fn last_renewal_by_member(&self, now: Moment) -> Option<(u64, Moment)> {
        let observations = self.observations();
        let observed = observations.observed.as_ref().filter(|observed| observed.is_live(now))?;
        Some((observed.member?, observed.last_seen_alive))
    }

    /// How long this candidate has been observing the current leader. Zero unless another candidate leads.
    #[must_use]
    pub fn other_leader_observed_for(&self, now: Moment) -> Duration {
        let observations = self.observations();
        let is_led = observations.observed.as_ref().is_some_and(|observed| observed.is_live(now));
        if !is_led {
            return Duration::ZERO;
        }
        observations.leader_since.map_or(Duration::ZERO, |since| now.observer_elapsed(since))
    }

    /// Whether another leader's lease has less than a third of its TTL left. A healthy leader stays above
    /// that threshold even if polls are infrequent.
    #[must_use]
    pub fn is_other_leader_expiring(&self, now: Moment) -> bool {
        self.observations()
            .observed
            .as_ref()
            .is_some_and(|observed| observed.lease_left(now) < observed.ttl / 3)
    }

    /// Whether another leader has missed a renewal, as far as this candidate has seen.
    #[must_use]
    pub fn is_other_leader_late(&self) -> bool {
        self.observations().is_leader_late()
    }

    /// Whether no leader is known at `now`, although a quorum of voters is able to vote.
    #[must_use]
    pub fn is_free(&self, now: Moment) -> bool {
        let observations = self.observations();
        let is_led =
            self.holds(now) || observations.observed.as_ref().is_some_and(|observed| observed.is_live(now));
        !is_led && self.list().is_quorum(observations.eligible_voters())
    }
}

impl Deref for SteeringHandle {
    type Target = ElectionHandle;

    fn deref(&self) -> &ElectionHandle {
        &self.0
    }
}
