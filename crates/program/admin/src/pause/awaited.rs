//! The elections that have to be free before a pause counts as complete, and who still leads them.
//!
//! Promise: an election counts as free only if a quorum of voters has shown that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_host::clock;
use quorate_redis::{Survey, VoterErrorKind};
use quorate_runtime::ask_all;

use super::vacancy::Vacancy;
use crate::client::{AdminClient, leader};
use crate::format_1::LegacyRecords;
use crate::status::report::{Report, State};
use crate::voters::AT_ONCE;
use crate::wording::{leader_with_term, some_of};

/// How many times the held elections are listed. A second listing follows once all elections of the first are free:
/// a candidate of an earlier Quorate version may have won a free election, as may any candidate while a voter has
/// lost the pause. Locks ignore pauses, so further listings might never be empty.
const LISTS: usize = 2;

/// The elections that a pause waits for: the slots of one name, or all held elections of the key prefix.
pub(super) struct Awaited {
    is_all: bool,
    elections: BTreeMap<String, Seen>,
    lists_left: usize,
    vacancy: Vacancy,
    /// Whether the last attempt to list the held elections failed to reach a quorum.
    is_list_missing: bool,
}

/// The Redis user may not list the elections.
pub(super) struct Forbidden;

/// The state of an election at the last poll.
#[derive(PartialEq, Eq)]
enum Seen {
    Free,
    /// The election has a leader, given by name and term.
    Led(String),
    /// At least one voter stores a lease holder for the election, but no leader is known.
    Held,
    /// Too few voters have responded or have complete data.
    Unknown,
}

impl Awaited {
    pub(super) fn new(is_all: bool, ttl: Duration) -> Self {
        Self {
            is_all,
            elections: BTreeMap::new(),
            lists_left: LISTS,
            vacancy: Vacancy::new(ttl),
            is_list_missing: false,
        }
    }

    /// Whether nobody leads any more.
    pub(super) fn is_done(&self) -> bool {
        self.elections.is_empty() && self.lists_left == 0
    }

    /// Whether the last poll could not rule out a leader.
    pub(super) fn may_be_led(&self) -> bool {
        self.is_list_missing || self.elections.values().any(|seen| *seen != Seen::Free)
    }

    /// The elections that are still led, with their leaders; `None` if the voters have shown none.
    pub(super) fn led(&self) -> Option<String> {
        let led = self.elections.iter().filter_map(|(election, seen)| match seen {
            Seen::Led(leader) => Some(format!("{election} by {leader}")),
            Seen::Held => Some(election.clone()),
            Seen::Free | Seen::Unknown => None,
        });
        let led: Vec<String> = led.collect();
        (!led.is_empty()).then(|| some_of(&led.iter().map(String::as_str).collect::<Vec<_>>()))
    }

    /// Polls the voters, and drops the elections that were free twice in a row.
    pub(super) async fn poll(&mut self, client: &AdminClient) -> Result<(), Forbidden> {
        let names = if self.elections.is_empty() {
            self.list(client).await?
        } else {
            self.unreleased(client).await?
        };
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let (first, rest) = names.split_at(names.len().min(AT_ONCE));
        let sent = clock::now().at;
        let mut reports: Vec<Report> = client.voters.reports(first).await;
        if reports.iter().any(|report| report.leader.is_some()) {
            // Assume that the rest are held. Polling thousands of elections would delay their releases.
            self.elections.extend(rest.iter().map(|&name| (name.to_owned(), Seen::Held)));
        } else {
            reports.extend(client.voters.reports::<Report>(rest).await);
        }
        let polled = sent..clock::now().at;
        for report in &reports {
            let seen =
                if self.vacancy.is_free(report, &polled) { Seen::Free } else { Seen::of_unfree(report) };
            self.record(&report.election, seen);
        }
        Ok(())
    }

    /// Lists the elections to wait for, stores them, and returns their names.
    async fn list(&mut self, client: &AdminClient) -> Result<Vec<String>, Forbidden> {
        let names =
            if self.is_all { held(client, &mut self.vacancy).await? } else { Some(client.slots().collect()) };
        self.is_list_missing = names.is_none();
        if let Some(names) = names {
            self.lists_left = self.lists_left.saturating_sub(1);
            self.elections = names.into_iter().map(|name| (name, Seen::Free)).collect();
        }
        Ok(self.elections.keys().cloned().collect())
    }

    /// Returns the elections that still need a poll. With many elections, one listing finds the released ones
    /// much faster than polls.
    async fn unreleased(&mut self, client: &AdminClient) -> Result<Vec<String>, Forbidden> {
        let mut names: Vec<String> = self.elections.keys().cloned().collect();
        if names.len() > AT_ONCE
            && let Some(held) = held(client, &mut self.vacancy).await?
        {
            for released in names.extract_if(.., |name| !held.contains(name)) {
                self.record(&released, Seen::Free);
            }
        }
        Ok(names)
    }

    /// Records a poll result, and drops an election that was free twice in a row. One poll is not enough,
    /// because a candidate that has not seen the pause yet may take over.
    fn record(&mut self, election: &str, seen: Seen) {
        let Some(before) = self.elections.get_mut(election) else { return };
        if *before == Seen::Free && seen == Seen::Free {
            self.elections.remove(election);
        } else {
            *before = seen;
        }
    }
}

impl Seen {
    fn of_unfree(report: &Report) -> Self {
        match leader(report) {
            Some(leader) => Self::Led(leader_with_term(&leader)),
            None if report.state == State::NoQuorum => Self::Unknown,
            None if report.voter.iter().any(|voter| voter.held_record.is_some()) => Self::Held,
            None => Self::Unknown,
        }
    }
}

/// The elections of the key prefix for which any voter stores a lease holder; `None` if fewer than a quorum could list them.
async fn held(client: &AdminClient, vacancy: &mut Vacancy) -> Result<Option<BTreeSet<String>>, Forbidden> {
    let timeout = client.voters.timeout;
    // No key scan is needed: the voter's main hash also lists the elections that are stored in the old format.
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
    let complete = vacancy.complete_voters(&report, &(sent..clock::now().at));
    let is_complete = |name: &&str| complete.iter().any(|voter| report.voter[voter].name == *name);
    if is_quorum(surveys.iter().map(|(name, _)| *name).filter(is_complete).collect()) {
        let records = surveys.iter().flat_map(|(_, survey)| survey.records());
        let held = records.filter(|(_, record)| !record.is_released);
        return Ok(Some(held.map(|(election, _)| election.to_owned()).collect()));
    }
    let may_list = surveyed.iter().filter(|(_, result)| match result {
        Ok(survey) => survey.is_complete,
        Err(error) => error.kind != VoterErrorKind::NoPerm,
    });
    if is_quorum(may_list.map(|(name, _)| *name).collect()) { Ok(None) } else { Err(Forbidden) }
}
