//! Builds the list of elections and locks from the discovered names and their poll results.

use std::collections::BTreeSet;

use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::{HELD_ON_FORMER_SERVER, Pause, WorkState};
use quorate_steering::ListedSet;
use quorate_steering::health::{Finding, Health, findings};
use serde::Serialize;

use super::inventory::Inventory;
use crate::status::evidence::{Evidence, names_of};
use crate::status::{CandidateReport, LeaderReport, Report, State};
use crate::wording::abbreviate_names;

/// Everything that `quorate status --all` shows.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Listing {
    /// The elections that have a leader, candidates, a pause or an expired lease, in the order of their
    /// names.
    pub elections: Vec<ElectionSummary>,
    /// What is wrong with the elections, or worth knowing.
    pub findings: Vec<Finding>,
    /// The sets of elections that have candidates.
    pub sets: Vec<SetSummary>,
    /// The locks that are held, in the order of their names.
    pub locks: Vec<ElectionSummary>,
    /// How many further locks the voters store. They exceed the maximum for one listing, and were not polled.
    pub more_locks: usize,
    /// The pause of all elections.
    pub pause: Option<Pause>,
    /// A line for each voter that needs attention, and for each reason why the listing may be incomplete.
    #[serde(rename = "notes")]
    pub remarks: Vec<String>,
    /// A poll that shows the state of the voters.
    #[serde(skip)]
    pub voters: Report,
    /// Whether a quorum of voters has listed its records, and responded to every poll.
    #[serde(skip)]
    pub has_quorum: bool,
}

/// One election or lock. Fields shared with [`Report`] have the same meaning.
#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ElectionSummary {
    /// The name of the election or lock.
    pub election: String,
    /// Whether there is a leader, and if not, why.
    pub state: State,
    /// The leader's term.
    pub term: Option<Term>,
    /// When the leader was elected.
    pub since: Option<String>,
    /// The leader, if the voters show one with certainty.
    pub leader: Option<LeaderReport>,
    /// The last holder of the lease. Set only if no leader is certain.
    pub last_holder: Option<LeaderReport>,
    /// The state of the leader's work, if the leader publishes it.
    pub work: Option<WorkState>,
    /// What is wrong with the election or lock.
    #[serde(flatten)]
    pub health: Health,
    /// The number of candidates, including the candidates of the election's set.
    pub candidate_count: usize,
    /// The candidates that run for this election individually, not as part of a set.
    pub candidates: Vec<CandidateReport>,
    /// The ID of the election's set, under which the remaining candidates are listed.
    pub set: Option<String>,
    /// The pause in force.
    pub pause: Option<Pause>,
}

/// A set of elections, and the processes that are configured with it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SetSummary {
    /// The ID by which [`ElectionSummary::set`] refers to this set.
    pub id: String,
    /// Whether the elections listed with this ID are exactly the set's elections.
    pub complete: bool,
    /// The processes that are configured with this set.
    pub candidates: Vec<CandidateReport>,
}

impl Listing {
    /// The `remarks` to print under a table. Leaves out voters that are expected to have no data.
    #[must_use]
    pub fn remarks_for_people(&self) -> Vec<&str> {
        let about_list = self.remarks.iter().filter(|remark| !self.voters.remarks.contains(remark));
        self.voters.remarks_for_people.iter().chain(about_list).map(String::as_str).collect()
    }

    pub(super) fn new(
        voters: Report,
        inventory: &Inventory,
        elections: Vec<ElectionSummary>,
        locks: Vec<ElectionSummary>,
    ) -> Self {
        let has_quorum =
            inventory.has_quorum() && elections.iter().chain(&locks).all(|one| one.state != State::NoQuorum);

        let held_names =
            names_of(elections.iter().filter(|one| one.leader.is_some()).map(|one| &one.election));
        let evidence =
            Evidence { requests: &inventory.requests, histories: &inventory.histories, held_names };
        let sets = set_of_each_election(&elections, inventory);
        let elections = elections
            .into_iter()
            .zip(sets)
            .map(|(report, set)| add_inventory_details(report, set, inventory, &evidence));
        let elections: Vec<_> = elections.filter(|election| should_be_listed(election, inventory)).collect();

        let is_held = |lock: &ElectionSummary| {
            matches!(lock.state, State::Leading | State::Unclear | State::Reserved | State::NoQuorum)
        };
        let sets: Vec<_> = inventory.sets.iter().map(|set| SetSummary::new(set, &elections)).collect();
        let incomplete = sets.iter().filter(|set| !set.complete).map(SetSummary::remark_on_missing_names);

        let is_reserved = elections.iter().chain(&locks).any(|one| one.state == State::Reserved);
        let reserved = is_reserved.then(|| format!("a reserved name is {HELD_ON_FORMER_SERVER}"));

        Self {
            remarks: voters
                .remarks
                .iter()
                .cloned()
                .chain(inventory.remarks())
                .chain(incomplete)
                .chain(reserved)
                .collect(),
            findings: findings(elections.iter().map(|one| (one.election.as_str(), &one.health))),
            elections,
            sets,
            locks: locks.into_iter().filter(is_held).collect(),
            more_locks: inventory.more_locks(),
            pause: inventory.requests.global_pause(clock::now().at).map(|(pause, _)| pause),
            voters,
            has_quorum,
        }
    }
}

impl From<Report> for ElectionSummary {
    fn from(report: Report) -> Self {
        let Report {
            election, state, term, since, leader, last_holder, work, health, pause, candidates, ..
        } = report;
        let candidate_count = candidates.len();
        Self {
            election,
            state,
            term,
            since,
            leader,
            last_holder,
            work,
            health,
            candidate_count,
            candidates,
            set: None,
            pause,
        }
    }
}

impl SetSummary {
    fn new(set: &ListedSet, elections: &[ElectionSummary]) -> Self {
        let own = elections.iter().filter(|election| election.set.as_ref() == Some(&set.id));
        Self {
            id: set.id.clone(),
            complete: set.consists_of(&own.map(|one| one.election.clone()).collect()),
            candidates: set.candidates.iter().cloned().map(CandidateReport::from).collect(),
        }
    }

    fn remark_on_missing_names(&self) -> String {
        let names: Vec<_> = self.candidates.iter().map(|one| one.identity.as_str()).collect();
        format!(
            "the set of {} may have elections that are not listed, because none of its processes leads them; \
             `quorate status` with its configuration shows all",
            abbreviate_names(&names)
        )
    }
}

/// Finds the set that each election belongs to, from its current leader or else from its last leader in the
/// history. The history may name elections that a set has since dropped, so it is ignored if current leaders
/// account for the whole set.
fn set_of_each_election<'a>(
    reports: &[ElectionSummary],
    inventory: &'a Inventory,
) -> Vec<Option<&'a ListedSet>> {
    let sets = &inventory.sets;
    let of_holder = |report: &ElectionSummary| {
        sets.iter().position(|set| report.leader.as_ref().is_some_and(|one| set.has(&one.leader)))
    };
    let known: Vec<_> = reports.iter().map(of_holder).collect();
    let is_complete = |(index, set): (usize, &ListedSet)| {
        let own = reports.iter().zip(&known).filter(|(_, known)| **known == Some(index));
        set.consists_of(&own.map(|(report, _)| report.election.clone()).collect::<BTreeSet<_>>())
    };
    let complete: Vec<bool> = sets.iter().enumerate().map(is_complete).collect();
    let set = |(report, known): (&ElectionSummary, &Option<usize>)| {
        let guess = || {
            inventory
                .probable_set_index(&report.election)
                .filter(|index| complete.get(*index) == Some(&false))
        };
        sets.get(known.or_else(guess)?)
    };
    reports.iter().zip(&known).map(set).collect()
}

/// Adds the candidates, the work state, the pause and the health to the result of a poll.
fn add_inventory_details(
    mut report: ElectionSummary,
    set: Option<&ListedSet>,
    inventory: &Inventory,
    evidence: &Evidence<'_>,
) -> ElectionSummary {
    let own = inventory.candidates.get(&report.election).map_or(&[][..], Vec::as_slice);
    let all = || own.iter().chain(set.into_iter().flat_map(|set| &set.candidates));
    let (work, pause) = evidence.apply(&report.election, report.leader.as_ref(), all(), &mut report.health);
    ElectionSummary {
        work,
        candidate_count: all().count(),
        candidates: own.iter().cloned().map(CandidateReport::from).collect(),
        set: set.map(|set| set.id.clone()),
        pause,
        ..report
    }
}

/// Whether to list the election. An election whose candidates have all exited cleanly is left out, even if a
/// voter that was down still stores it.
fn should_be_listed(election: &ElectionSummary, inventory: &Inventory) -> bool {
    !matches!(election.state, State::Released | State::Vacant)
        || election.candidate_count > 0
        || inventory.paused.contains(&election.election)
        || inventory.ended_by_pause(&election.election)
}
