//! The elections that have to be free before a pause counts as complete, and who still leads them.
//!
//! Promise: an election counts as free only if a quorum of voters has shown that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_host::clock;
use quorate_redis::{Survey, VoterErrorKind};
use quorate_runtime::ask_all;

use super::vacancy::VacancyTracker;
use crate::client::{AdminClient, leader};
use crate::format_1::LegacyRecords;
use crate::status::report::{Report, State};
use crate::voters::POLL_BATCH_SIZE;
use crate::wording::{abbreviate_names, leader_with_term};

/// How many times the held elections are listed. A second listing follows once all elections of the first are
/// free: a candidate may have won a free election while a voter had lost the pause.
/// Locks ignore pauses, so further listings might never be empty.
const MAX_LISTINGS: usize = 2;

/// The elections that a pause waits for: the slots of one name, or all held elections of the key prefix.
pub(super) struct PendingElections {
    covers_all_elections: bool,
    elections: BTreeMap<String, ElectionState>,
    remaining_listings: usize,
    vacancy: VacancyTracker,
    /// Whether the last attempt to list the held elections failed to reach a quorum.
    has_listing_failed: bool,
}

/// The Redis user may not list the elections.
pub(super) struct ListingForbidden;

/// The state of an election at the last poll.
#[derive(PartialEq, Eq)]
enum ElectionState {
    Free,
    /// The election has a leader, given by name and term.
    LedBy(String),
    /// At least one voter stores a lease holder for the election, but no leader is known.
    Held,
    /// The election is held on the former server of a voter's address.
    Reserved,
    /// Too few voters have responded or have complete data.
    Unknown,
}

impl PendingElections {
    pub(super) fn new(covers_all_elections: bool, ttl: Duration) -> Self {
        Self {
            covers_all_elections,
            elections: BTreeMap::new(),
            remaining_listings: MAX_LISTINGS,
            vacancy: VacancyTracker::new(ttl),
            has_listing_failed: false,
        }
    }

    /// Whether nobody leads any more.
    pub(super) fn is_done(&self) -> bool {
        self.elections.is_empty() && self.remaining_listings == 0
    }

    /// Whether the last poll could not rule out a leader.
    pub(super) fn may_have_leader(&self) -> bool {
        self.has_listing_failed || self.elections.values().any(|seen| *seen != ElectionState::Free)
    }

    /// The elections that are still led, with their leaders; `None` if the voters have shown none.
    pub(super) fn remaining_leaders(&self) -> Option<String> {
        let remaining_leaders = self.elections.iter().filter_map(|(election, seen)| match seen {
            ElectionState::LedBy(leader) => Some(format!("{election} by {leader}")),
            ElectionState::Held => Some(election.clone()),
            ElectionState::Free | ElectionState::Reserved | ElectionState::Unknown => None,
        });
        let remaining_leaders: Vec<String> = remaining_leaders.collect();
        (!remaining_leaders.is_empty()).then(|| abbreviate_names(&remaining_leaders))
    }

    /// The elections that are held on the former server of a voter's address.
    pub(super) fn reserved(&self) -> Vec<String> {
        let reserved = self.elections.iter().filter(|(_, seen)| **seen == ElectionState::Reserved);
        reserved.map(|(election, _)| election.clone()).collect()
    }

    /// Polls the voters, and drops the elections that were free twice in a row.
    pub(super) async fn poll(&mut self, client: &AdminClient) -> Result<(), ListingForbidden> {
        let names = if self.elections.is_empty() {
            self.list(client).await?
        } else {
            self.unreleased_elections(client).await?
        };

        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let (first, rest) = names.split_at(names.len().min(POLL_BATCH_SIZE));
        let sent = clock::now().at;
        let mut reports: Vec<Report> = client.voters.reports(first).await;
        if reports.iter().any(|report| report.leader.is_some()) {
            // Assume that the rest are held. Polling thousands of elections would delay their releases.
            self.elections.extend(rest.iter().map(|&name| (name.to_owned(), ElectionState::Held)));
        } else {
            reports.extend(client.voters.reports::<Report>(rest).await);
        }

        let polled = sent..clock::now().at;
        for report in &reports {
            let seen = if self.vacancy.is_free(report, &polled) {
                ElectionState::Free
            } else {
                ElectionState::from_occupied_report(report)
            };
            if seen == ElectionState::Reserved && self.covers_all_elections {
                // A listing shows only some reserved names, so list again when these have ended.
                self.remaining_listings = self.remaining_listings.max(1);
            }
            self.record(&report.election, seen);
        }
        Ok(())
    }

    /// Lists the elections to wait for, stores them, and returns their names.
    async fn list(&mut self, client: &AdminClient) -> Result<Vec<String>, ListingForbidden> {
        let names = if self.covers_all_elections {
            list_held_elections(client, &mut self.vacancy).await?
        } else {
            Some(client.slots().collect())
        };
        self.has_listing_failed = names.is_none();
        if let Some(names) = names {
            self.remaining_listings = self.remaining_listings.saturating_sub(1);
            self.elections = names.into_iter().map(|name| (name, ElectionState::Free)).collect();
        }
        Ok(self.elections.keys().cloned().collect())
    }

    /// Returns the elections that still need a poll. With many elections, one listing finds the released ones
    /// much faster than polls.
    async fn unreleased_elections(&mut self, client: &AdminClient) -> Result<Vec<String>, ListingForbidden> {
        let mut names: Vec<String> = self.elections.keys().cloned().collect();
        if names.len() > POLL_BATCH_SIZE
            && let Some(held) = list_held_elections(client, &mut self.vacancy).await?
        {
            let reserved: BTreeSet<String> = self.reserved().into_iter().collect();
            for released in names.extract_if(.., |name| !held.contains(name) && !reserved.contains(name)) {
                self.record(&released, ElectionState::Free);
            }
        }
        Ok(names)
    }

    /// Records a poll result, and drops an election that was free twice in a row. One poll is not enough,
    /// because a candidate that has not seen the pause yet may take over.
    fn record(&mut self, election: &str, seen: ElectionState) {
        let Some(before) = self.elections.get_mut(election) else { return };
        if *before == ElectionState::Free && seen == ElectionState::Free {
            self.elections.remove(election);
        } else {
            *before = seen;
        }
    }
}

impl ElectionState {
    fn from_occupied_report(report: &Report) -> Self {
        match leader(report) {
            Some(leader) => Self::LedBy(leader_with_term(&leader)),
            None if report.is_reserved() => Self::Reserved,
            None if report.state == State::NoQuorum => Self::Unknown,
            None if report.voter.iter().any(|voter| voter.held_record.is_some()) => Self::Held,
            None => Self::Unknown,
        }
    }
}

/// The elections of the key prefix for which any voter stores a lease holder; `None` if fewer than a quorum
/// could list them.
async fn list_held_elections(
    client: &AdminClient,
    vacancy: &mut VacancyTracker,
) -> Result<Option<BTreeSet<String>>, ListingForbidden> {
    let timeout = client.voters.timeout;
    // No key scan is needed: the voter's main hash also lists the elections that are stored in the old
    // format.
    let none = LegacyRecords::default();
    let voters = client.voters.all();
    let surveying =
        voters.iter().map(|one| (one, one.voter.admin(&one.scope, timeout).survey(Some(none.elections()))));
    let results = ask_all(surveying.collect(), Result::is_ok).await.into_iter().map(Result::flatten);
    let surveyed: Vec<_> = voters.iter().map(|one| one.voter.name()).zip(results).collect();

    let is_quorum = |names: Vec<&str>| voters.first().is_some_and(|one| one.scope.lists().is_quorum(names));
    let surveys = surveyed.iter().filter_map(|(name, result)| Some((*name, result.as_ref().ok()?)));
    let surveys: Vec<(&str, &Survey)> = surveys.filter(|(_, survey)| survey.is_complete).collect();

    let sent = clock::now().at;
    let report = client.poll().await;
    let complete = vacancy.voters_with_complete_data(&report, &(sent..clock::now().at));
    let is_complete = |name: &&str| complete.iter().any(|voter| report.voter[voter].name == *name);
    if is_quorum(surveys.iter().map(|(name, _)| *name).filter(is_complete).collect()) {
        let records = surveys.iter().flat_map(|(_, survey)| survey.records());
        let held = records.filter(|(_, record)| !record.is_released);
        // A reserved name may have no record.
        let reserved = client.voters.reserved_names(report.answering, &[]).await;
        return Ok(
            reserved.map(|reserved| held.map(|(election, _)| election.to_owned()).chain(reserved).collect())
        );
    }

    let may_list = surveyed.iter().filter(|(_, result)| match result {
        Ok(survey) => survey.is_complete,
        Err(error) => error.kind != VoterErrorKind::NoPerm,
    });
    if is_quorum(may_list.map(|(name, _)| *name).collect()) { Ok(None) } else { Err(ListingForbidden) }
}
