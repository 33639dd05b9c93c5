//! The part of a view that concerns pauses, handovers and history.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Term;

use crate::report::events::rfc3339;
use crate::report::history::Succession;
use crate::report::history::{CauseLabel, EndedTerm, HistoryEntry, ProcessStart};
use crate::report::status::Pause;

/// How many ended pauses a candidate remembers, as many as the status page draws leaderships.
const MAX_PAST_PAUSES: usize = 20;

/// What steering has read from the voters, and what the election's task has recorded for steering.
#[derive(Clone, Default)]
pub struct SteeringState {
    /// The pause that currently applies to the election, if any.
    pub pause: Option<Pause>,
    /// The latest pauses that this candidate saw end, oldest first. `until` is when each one ended.
    pub past_pauses: Box<[Pause]>,
    /// The history as last read from the voters, oldest first. Shared, so that a copy of the view stays cheap.
    pub history: Arc<[HistoryEntry]>,
    /// When this process started, or when the present client of an agent began to campaign.
    pub started: Option<ProcessStart>,
    pub(crate) other_clusters: OtherClusterCandidates,
    /// A term, and how long the election had no leader before that term.
    pub(crate) gap: Option<(Term, Duration)>,
    /// The latest term of any candidate, and how the lease came free before that term.
    pub(crate) succession: Option<(Term, Succession)>,
    pub(crate) changes: Vec<CountedChange>,
    /// The term during which the previous process of this container was killed.
    pub(crate) dead_predecessor: Option<Term>,
    /// Whether the last known leader runs in another cluster.
    pub(crate) is_passive: bool,
    /// The last leadership that has ended.
    pub(crate) ended: Option<Arc<EndedTerm>>,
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
    /// What caused the change.
    pub cause: CauseLabel,
}

/// How many candidates are known to run in other clusters.
#[derive(Clone, Copy, Debug, Default)]
pub struct OtherClusterCandidates {
    /// The number of candidates that lead or could take over.
    pub able: u16,
    /// The number of candidates that could not take over.
    pub unable: u16,
}

impl SteeringState {
    /// Whether a pause applies to the election.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.pause.is_some()
    }

    /// The remembered changes of leader. None of them is churn while the leader runs in another cluster.
    pub fn changes(&self) -> impl Iterator<Item = CountedChange> {
        self.changes.iter().map(|one| CountedChange { is_churn: one.is_churn && !self.is_passive, ..*one })
    }

    /// How the lease came free before `term`. Only the latest term is remembered.
    #[must_use]
    pub fn succession_of(&self, term: Term) -> Option<Succession> {
        self.succession.filter(|(of, _)| *of == term).map(|(_, how)| how)
    }

    /// Whether the previous process of this container was killed while it led, and nobody has led since.
    #[must_use]
    pub fn follows_own_crash(&self) -> bool {
        self.dead_predecessor.is_some_and(|dead| self.succession.is_none_or(|(latest, _)| latest <= dead))
    }

    /// How long the election had no leader before `term`, if the end of the previous leadership is known.
    #[must_use]
    pub fn leaderless_time_before(&self, term: Term) -> Option<Duration> {
        self.gap.filter(|(of, _)| *of == term).map(|(_, gap)| gap)
    }

    /// How the leadership of `term` ended. Only the most recently ended term is remembered.
    #[must_use]
    pub(crate) fn ended_term(&self, term: Term) -> Option<&EndedTerm> {
        self.ended.as_deref().filter(|ended| ended.term == term)
    }

    /// Replaces the pause, and remembers when the previous one ended.
    pub(crate) fn replace_pause(&mut self, pause: Option<Pause>, wall_us: u64) {
        let Some(mut ended) = std::mem::replace(&mut self.pause, pause) else { return };
        ended.until = ended.until.min(rfc3339(wall_us));
        let forgotten = (self.past_pauses.len() + 1).saturating_sub(MAX_PAST_PAUSES);
        self.past_pauses = self.past_pauses.iter().skip(forgotten).cloned().chain([ended]).collect();
    }
}
