//! What steering writes for others to see, and what only steering reads.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Moment, Term};
use quorate_work_contract::{RunResult, WorkEvent, WorkResults};

use super::ElectionHandle;
use crate::events::ElectionEvent;
use crate::status::{Pause, Tenure};

/// Shows the pause, the history and the reasons for handovers. It cannot change the claim.
#[derive(Clone)]
pub struct SteeringHandle(pub(super) ElectionHandle);

/// Gets every event of an election.
pub trait EventSink: Send + Sync {
    /// Called while the state of the election is locked, so it must only pass the event on.
    fn report(&self, election: SteeringHandle, event: ElectionEvent);
}

/// The part of the status that steering reads and writes.
#[derive(Default)]
pub(crate) struct OperatorState {
    pub(crate) pause: Option<Pause>,
    pub(super) history: Vec<Tenure>,
    pub(super) other_clusters: OtherClusters,
    /// How long nobody had led before this term.
    pub(super) gap: Option<(Term, Duration)>,
    /// The last leadership that has ended.
    pub(super) ended: Option<EndedTerm>,
    /// Why this leadership is handed over, and who requested it.
    pub(super) cause: Option<(Term, &'static str, Option<String>)>,
}

/// A leadership that has ended, with times by the wall clock in microseconds.
#[derive(Clone)]
pub struct EndedTerm {
    pub(super) term: Term,
    pub(super) from_us: u64,
    /// When its lease ended: earlier than a process that was suspended notices it.
    pub to_us: u64,
    /// The word for [`Tenure::ended`].
    pub why: &'static str,
    /// Who requested it.
    pub by: Option<String>,
    /// How its command ended.
    pub run: RunResult,
}

/// How many candidates are known to run in other clusters.
#[derive(Clone, Copy, Debug, Default)]
pub struct OtherClusters {
    /// Those that lead, or could take over.
    pub able: u16,
    /// The rest.
    pub unable: u16,
}

impl SteeringHandle {
    /// Sends all events from now on to this sink.
    pub fn report_events_to(&self, sink: Box<dyn EventSink>) {
        self.shared.steering.get_or_init(|| sink);
    }

    /// Shows this pause. Returns whether that is a change.
    #[must_use]
    pub fn set_pause(&self, pause: Option<&Pause>) -> bool {
        let mut observations = self.observations();
        let is_change = observations.operator_state.pause.as_ref() != pause;
        if is_change {
            self.shared.remember_tried_work(&observations, clock::now().at);
            observations.operator_state.pause = pause.cloned();
        }
        is_change
    }

    /// Shows these candidates of other clusters.
    pub fn set_other_clusters(&self, count: OtherClusters) {
        self.observations().operator_state.other_clusters = count;
    }

    /// Shows this history.
    pub fn set_history(&self, history: Vec<Tenure>) {
        self.observations().operator_state.history = history;
    }

    /// Records why this leadership is handed over, as a word for [`Tenure::ended`], and who requested it.
    pub fn set_cause(&self, term: Term, cause: &'static str, by: Option<String>) {
        // A process that is ending hands over for that reason.
        if !self.is_ending() {
            self.observations().operator_state.cause = Some((term, cause, by));
        }
    }

    /// How work has ended since the last call.
    #[must_use]
    pub fn take_work_results(&self) -> WorkResults {
        let mut work = self.shared.work();
        let results = work.results();
        work.apply(WorkEvent::ResultsCounted, clock::now().at);
        results
    }

    /// Whether a pause is shown.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.observations().operator_state.pause.is_some()
    }

    /// Whether both are handles of one candidate.
    #[must_use]
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    /// How long nobody had led before this term, if this candidate knows when the leader before ended.
    #[must_use]
    pub fn gap_before(&self, term: Term) -> Option<Duration> {
        self.observations().operator_state.gap.filter(|(of, _)| *of == term).map(|(_, gap)| gap)
    }

    /// When this leadership began, by the wall clock in microseconds.
    #[must_use]
    pub fn start_of(&self, term: Term) -> Option<u64> {
        let present = self.claim().filter(|claim| claim.term == term).map(|claim| claim.since_wall_us);
        present.or_else(|| Some(self.end_of(term)?.from_us))
    }

    /// How this leadership ended, unless a later one has ended, too.
    #[must_use]
    pub fn end_of(&self, term: Term) -> Option<EndedTerm> {
        self.observations().operator_state.ended.clone().filter(|ended| ended.term == term)
    }

    /// The round trip within which a quorum of voters has last responded; `None` if fewer are in reach.
    #[must_use]
    pub fn quorum_round_trip(&self) -> Option<Duration> {
        self.list().at_quorum_by_key(self.observations().round_trips(), |&round_trip| round_trip)
    }

    /// The number of the other member of the group that leads at `now`, as far as it is known.
    #[must_use]
    pub fn leading_member(&self, now: Moment) -> Option<u64> {
        self.observations().observed.as_ref().filter(|observed| observed.is_live(now))?.member
    }

    /// That member, and when a poll has last shown it to renew.
    #[must_use]
    pub fn last_renewal_by_member(&self, now: Moment) -> Option<(u64, Moment)> {
        let observations = self.observations();
        let observed = observations.observed.as_ref().filter(|observed| observed.is_live(now))?;
        Some((observed.member?, observed.last_seen_alive))
    }

    /// For how long this candidate has seen the present leader, if that is another one; else zero.
    #[must_use]
    pub fn other_has_led_for(&self, now: Moment) -> Duration {
        let observations = self.observations();
        let is_led = observations.observed.as_ref().is_some_and(|observed| observed.is_live(now));
        observations
            .leader_since
            .filter(|_| is_led)
            .map_or(Duration::ZERO, |since| now.observer_elapsed(since))
    }

    /// Whether less than a third is left of another leader's lease. Rare polls do not make a sound leader look like that.
    #[must_use]
    pub fn is_other_expiring(&self, now: Moment) -> bool {
        self.observations()
            .observed
            .as_ref()
            .is_some_and(|observed| observed.lease_left(now) < observed.ttl / 3)
    }

    /// Whether another leader has missed a renewal, as far as this candidate has seen.
    #[must_use]
    pub fn is_other_late(&self) -> bool {
        self.observations().is_leader_late()
    }

    /// Whether nobody leads at `now`, as far as it is known, although a quorum of voters could elect somebody.
    #[must_use]
    pub fn is_free(&self, now: Moment) -> bool {
        let observations = self.observations();
        let is_led =
            self.holds(now) || observations.observed.as_ref().is_some_and(|observed| observed.is_live(now));
        !is_led && self.list().is_quorum(observations.voters_able())
    }
}

impl Deref for SteeringHandle {
    type Target = ElectionHandle;

    fn deref(&self) -> &ElectionHandle {
        &self.0
    }
}
