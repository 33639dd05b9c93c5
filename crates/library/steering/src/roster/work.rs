//! What a candidate with a command publishes about the work of the elections that it leads.

use std::cmp::Reverse;
use std::time::Duration;

use quorate_proto::Term;
use quorate_redis::{MAX_SLOTS, slot_name};
use quorate_runtime::WorkState;
use serde::{Deserialize, Serialize};

use crate::notes::digest::Digest;

/// How many elections a candidate's published status lists. The status has 1,000 bytes in all, and an entry
/// takes about 40.
const MAX_LISTED_ELECTIONS: usize = 6;

/// An election that this candidate leads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnWork<'a> {
    pub(crate) election: &'a str,
    pub(crate) term: Term,
    pub(crate) led_for: Duration,
    /// `None` if the command has completed, and the candidate only holds the lease.
    pub(crate) state: Option<WorkState>,
    /// How long the work has had its current state.
    pub(crate) state_for: Duration,
    /// How long after the election the work was first ready.
    pub(crate) ready_after: Option<Duration>,
    /// The work has passed its liveness probe in this term.
    pub(crate) has_passed_liveness: bool,
    /// A switchover has chosen this candidate, so an operator may be waiting for the work to get ready.
    pub(crate) is_switchover_target: bool,
    /// A switchover of this election is under way.
    pub(crate) has_switchover: bool,
}

impl OwnWork<'_> {
    pub(crate) fn is_ready(&self) -> bool {
        self.state.is_none_or(|state| state == WorkState::Ready)
    }
}

/// The state of a candidate's work.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WorkNote {
    /// Election, term and work state. Targets of a switchover come first, then work that is not ready.
    leads: Vec<(Digest, Term, Option<WorkState>)>,
    /// Set if the candidate leads more elections than `leads` lists: whether all unlisted work is ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    more: Option<bool>,
    /// Work that has been ready in its term is being started again, under `--on-exit restart`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_restarting: bool,
}

/// What a candidate's published status says about the work of one leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PublishedWorkState {
    /// The candidate's status does not name this leadership.
    Missing,
    /// The state of the work; `None` if the command has completed.
    Listed(Option<WorkState>),
}

impl WorkNote {
    pub(crate) fn new(leads: &[OwnWork<'_>]) -> Self {
        let mut sorted: Vec<_> = leads.iter().collect();
        // `is_switchover_target` stays set for the whole term, so list the latest terms first.
        sorted.sort_by_key(|work| {
            (!work.is_switchover_target, work.is_ready() && !work.is_switchover_target, Reverse(work.term))
        });
        let (listed, rest) = sorted.split_at(sorted.len().min(MAX_LISTED_ELECTIONS));
        Self {
            leads: listed.iter().map(|work| (Digest::of(work.election), work.term, work.state)).collect(),
            more: (!rest.is_empty()).then(|| rest.iter().all(|work| work.is_ready())),
            is_restarting: leads
                .iter()
                .any(|work| work.state == Some(WorkState::Starting) && work.ready_after.is_some()),
        }
    }

    pub(crate) fn is_leading(&self) -> bool {
        !self.leads.is_empty()
    }

    /// The slot of `exec --limit` that the candidate holds under this name, other than slot 0.
    pub(crate) fn extra_slot(&self, name: &str) -> Option<usize> {
        (1..MAX_SLOTS).find(|&slot| {
            let election = Digest::of(&slot_name(name, slot));
            self.leads.iter().any(|(led, ..)| *led == election)
        })
    }

    pub(crate) fn listing(&self, election: &str, term: Term) -> PublishedWorkState {
        let election = Digest::of(election);
        let entry = self.leads.iter().find(|(name, led, _)| *name == election && *led == term);
        entry.map_or(PublishedWorkState::Missing, |(.., state)| PublishedWorkState::Listed(*state))
    }

    /// The work state in a term that the candidate is known to lead; `None` if completed or unknown.
    pub(crate) fn state(&self, election: &str, term: Term) -> Option<WorkState> {
        match (self.listing(election, term), self.more) {
            (PublishedWorkState::Listed(state), _) => state,
            // The candidate published this status before it was elected, so its work is still starting.
            (PublishedWorkState::Missing, None) => Some(WorkState::Starting),
            (PublishedWorkState::Missing, Some(are_ready)) => are_ready.then_some(WorkState::Ready),
        }
    }

    /// Like [`Self::state`], but work that did not fit into the published status counts as starting until all
    /// of it is ready.
    pub(crate) fn awaited_state(&self, election: &str, term: Term) -> Option<WorkState> {
        let is_unknown =
            self.listing(election, term) == PublishedWorkState::Missing && self.more == Some(false);
        if is_unknown { Some(WorkState::Starting) } else { self.state(election, term) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn work(election: &str, term: Term, state: WorkState) -> OwnWork<'_> {
        OwnWork {
            election,
            term,
            led_for: Duration::ZERO,
            state: Some(state),
            state_for: Duration::ZERO,
            ready_after: None,
            has_passed_liveness: false,
            is_switchover_target: false,
            has_switchover: false,
        }
    }

    #[test]
    fn work_state_is_starting_for_term_newer_than_published_state() {
        let note = WorkNote::new(&[work("orders", 7, WorkState::Ready)]);
        assert_eq!(note.state("orders", 7), Some(WorkState::Ready));
        assert_eq!(note.state("orders", 9), Some(WorkState::Starting));
    }

    #[test]
    fn size_limited_work_report_lists_switchover_target_and_unready_work_first() {
        let names: Vec<_> = (0..1000).map(|number| format!("shard-{number}")).collect();
        let mut leads: Vec<_> =
            names.iter().zip(1..).map(|(name, term)| work(name, term, WorkState::Ready)).collect();
        leads[0].is_switchover_target = true;
        leads[1].state = Some(WorkState::Unready);
        let note = WorkNote::new(&leads);
        assert_eq!(note.listing("shard-0", 1), PublishedWorkState::Listed(Some(WorkState::Ready)));
        assert_eq!(note.state("shard-1", 2), Some(WorkState::Unready));
        assert_eq!(note.state("shard-2", 3), Some(WorkState::Ready));
        for work in &mut leads {
            work.state = Some(WorkState::Unready);
        }
        assert_eq!(WorkNote::new(&leads).state("shard-2", 3), None, "there is no room for it");
        assert_eq!(WorkNote::new(&leads).awaited_state("shard-2", 3), Some(WorkState::Starting));
    }
}
