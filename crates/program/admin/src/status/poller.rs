//! Polls the voters for the state of one election or of a set.

use std::collections::BTreeMap;

use futures_util::future::{OptionFuture, join_all};
use quorate_config::Config;
use quorate_proto::{TrustServers, VoterSet};
use quorate_redis::slot_name;
use quorate_runtime::{Leader, VoterChangeStatus};
use quorate_steering::health::{Finding, findings};
use quorate_steering::{OperatorRequests, RequestStore, RevisionStatus, RosterStore, read_histories};
use serde::Serialize;

use super::candidate::{CandidateReport, absent_revisions};
use super::evidence::{Evidence, names_of};
use super::report::Report;
use crate::voters::VoterClients;

/// Polls the configured elections at the configured voters.
pub struct ElectionPoller<'a> {
    config: &'a Config,
    pub(super) voters: VoterClients,
}

/// The state of the configured elections.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum StatusReport {
    /// A single election is configured.
    One(Box<Report>),
    /// A set of elections is configured.
    Several(SetReport),
}

/// The status of a set of elections.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SetReport {
    /// The `trustServers` mode that the poll used.
    #[serde(serialize_with = "super::serialize_trust")]
    pub trust_servers: TrustServers,
    /// The change of voters, if `formerVoters` is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voter_change: Option<VoterChangeStatus>,
    /// The candidates that lead at least one election, ordered by name.
    pub leaders: Vec<ElectionsOfLeader>,
    /// The elections whose leader is absent or unknown.
    pub without_leader: Vec<String>,
    /// What is wrong with the elections, or worth knowing.
    pub findings: Vec<Finding>,
    /// Each election, in the order of the set.
    pub elections: Vec<Report>,
    /// The processes that are configured with this set.
    pub candidates: Vec<CandidateReport>,
    /// The revisions that have failed a trial, and that no current candidate runs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent_revisions: Vec<RevisionStatus>,
    /// Whether a quorum of voters responded to every poll.
    #[serde(skip)]
    pub has_quorum: bool,
}

/// The elections that one candidate leads.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ElectionsOfLeader {
    /// The candidate's display name.
    #[serde(skip)]
    pub named: String,
    /// The identity that the candidate wrote to the voters.
    pub identity: Option<String>,
    /// The candidate's cluster.
    pub cluster: Option<String>,
    /// Where the candidate serves HTTP.
    pub address: Option<String>,
    /// The names of the elections.
    pub elections: Vec<String>,
}

impl<'a> ElectionPoller<'a> {
    /// Creates the poller without connecting to any voter.
    #[must_use]
    pub fn new(config: &'a Config) -> Self {
        Self { config, voters: VoterClients::new(config) }
    }

    /// Polls only the first configured election, to learn the state of the voters.
    pub async fn poll_voters(&self) -> Report {
        Report::new(&self.config.election, &self.voters.poll().await)
    }

    /// Polls all configured elections.
    pub async fn poll(&self) -> StatusReport {
        self.read(false).await.0
    }

    /// Like [`Self::poll`], but also finds failures in the history, and returns the other slots of a single election.
    /// That puts more load on the voters.
    pub(super) async fn poll_in_detail(&self) -> (StatusReport, Vec<Report>) {
        self.read(true).await
    }

    async fn read(&self, is_detailed: bool) -> (StatusReport, Vec<Report>) {
        // The first poll connects to the voters, and shows whether they respond even if the set of elections
        // is empty.
        let first = self.poll_voters().await;
        let history_voters = is_detailed.then_some(first.answering);
        let Some(set) = &self.config.election_set else {
            let (rosters, limit) = self.rosters_and_limit(&first, is_detailed).await;
            let names: Vec<_> = (0..limit).map(|slot| slot_name(&first.election, slot)).collect();
            let mut all = vec![first];
            let candidates = self.complete(&mut all, &names, &rosters, history_voters).await;
            let mut first = all.remove(0);
            first.absent_revisions = absent_revisions(&candidates);
            first.candidates = candidates;
            return (StatusReport::One(Box::new(first)), all);
        };

        let has_quorum = first.has_quorum();
        let names: Vec<_> = set.names.iter().cloned().collect();
        let roster = RosterStore::for_names(&self.voters.note_store(), &set.names);
        let mut all = Vec::from_iter(self.config.named_election().map(|_| first));
        let candidates = self.complete(&mut all, &names, &[roster], history_voters).await;
        let has_quorum = has_quorum && all.iter().all(Report::has_quorum);
        (
            StatusReport::Several(SetReport::new(all, candidates, has_quorum, self.config.trust_servers)),
            Vec::new(),
        )
    }

    /// The lists of a single election's candidates, and the highest `exec --limit` among them, or else 1.
    async fn rosters_and_limit(&self, first: &Report, is_detailed: bool) -> (Vec<RosterStore>, usize) {
        let notes = self.voters.note_store();
        let leader = first.leader.as_ref().map(|shown| &shown.leader);
        // A process with slots takes part as the member of a set.
        if is_detailed && first.has_quorum() && leader.is_none_or(|leader| leader.member().is_some()) {
            let limits = RosterStore::for_limits(&notes, &first.election).await;
            if let Some(&(limit, _)) = limits.last() {
                let rosters = limits.into_iter().map(|(_, roster)| roster);
                return (rosters.chain([RosterStore::new(&notes)]).collect(), limit);
            }
        }
        (vec![RosterStore::for_leader(&notes, leader).await], 1)
    }

    /// Adds the reports of all `names` but the first, and then the work, pause and health to each report. Reads the
    /// history only if there are `history_voters`. Returns the candidates.
    async fn complete(
        &self,
        reports: &mut Vec<Report>,
        names: &[String],
        rosters: &[RosterStore],
        history_voters: Option<VoterSet>,
    ) -> Vec<CandidateReport> {
        let notes = self.voters.note_store();
        let mut requests = OperatorRequests::default();
        let others: Vec<&str> = names.iter().skip(1).map(String::as_str).collect();
        let (others, candidates, _, histories) = tokio::join!(
            self.voters.reports::<Report>(&others),
            join_all(rosters.iter().map(RosterStore::candidates)),
            RequestStore(&notes).read(&mut requests),
            OptionFuture::from(history_voters.map(|voters| read_histories(&notes, voters, names)))
        );
        reports.extend(others);

        let candidates = candidates.concat();
        let histories = histories.unwrap_or_default();
        let held_names = names_of(reports.iter().filter(|one| one.leader.is_some()).map(|one| &one.election));
        let evidence = Evidence { requests: &requests, histories: &histories, held_names };
        for Report { election, leader, health, work, pause, .. } in reports {
            (*work, *pause) = evidence.apply(election, leader.as_ref(), candidates.iter(), health);
        }
        candidates.into_iter().map(CandidateReport::from).collect()
    }
}

impl StatusReport {
    /// Whether a quorum of voters responded.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        match self {
            Self::One(report) => report.has_quorum(),
            Self::Several(set) => set.has_quorum,
        }
    }

    /// The report without values that change all the time, to see whether anything else has changed.
    pub(super) fn without_volatile_fields(&self) -> Self {
        match self {
            Self::One(report) => Self::One(Box::new(report.without_volatile_fields())),
            Self::Several(set) => Self::Several(SetReport::new(
                set.elections.iter().map(Report::without_volatile_fields).collect(),
                set.candidates.clone(),
                set.has_quorum,
                set.trust_servers,
            )),
        }
    }
}

impl SetReport {
    fn new(
        elections: Vec<Report>,
        candidates: Vec<CandidateReport>,
        has_quorum: bool,
        trust_servers: TrustServers,
    ) -> Self {
        let mut shares: BTreeMap<String, ElectionsOfLeader> = BTreeMap::new();
        for (leader, election) in
            elections.iter().filter_map(|report| Some((report.leader.as_ref()?, &report.election)))
        {
            let Leader { identity, cluster, address, .. } = leader.leader.clone();
            let named = leader.name();
            let new =
                ElectionsOfLeader { named: named.clone(), identity, cluster, address, elections: Vec::new() };
            shares.entry(named).or_insert(new).elections.push(election.clone());
        }
        let without = elections.iter().filter(|report| report.leader.is_none());
        let without_leader = without.map(|report| report.election.clone()).collect();

        Self {
            trust_servers,
            voter_change: elections.first().and_then(|first| first.voter_change.clone()),
            leaders: shares.into_values().collect(),
            without_leader,
            findings: findings(elections.iter().map(|report| (report.election.as_str(), &report.health))),
            elections,
            absent_revisions: absent_revisions(&candidates),
            candidates,
            has_quorum,
        }
    }
}
