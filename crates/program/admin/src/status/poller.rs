//! Polls the voters for the state of one election or of a set.

use std::collections::BTreeMap;

use futures_util::future::OptionFuture;
use quorate_config::Config;
use quorate_host::clock;
use quorate_proto::TrustServers;
use quorate_runtime::{Leader, VoterChangeStatus, WorkState};
use quorate_steering::{
    CandidateStatus, OperatorRequests, RequestStore, RevisionStatus, RosterStore, read_last_failure,
};
use serde::Serialize;

use super::candidate::{CandidateReport, absent_revisions};
use super::report::{LeaderReport, Report};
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
        self.read(false).await
    }

    /// Like [`Self::poll`], but adds the last failure of a single election. Reading the history for that puts
    /// more load on the voters.
    pub(super) async fn poll_with_last_failure(&self) -> StatusReport {
        self.read(true).await
    }

    async fn read(&self, with_failure: bool) -> StatusReport {
        let Self { config, voters } = self;
        // The first poll connects to the voters, and shows whether they respond even if the set of elections
        // is empty.
        let mut first = self.poll_voters().await;
        let notes = voters.note_store();
        let mut requests = OperatorRequests::default();

        let Some(set) = &config.election_set else {
            let roster =
                RosterStore::for_leader(&notes, first.leader.as_ref().map(|shown| &shown.leader)).await;
            let failure =
                OptionFuture::from(with_failure.then(|| read_last_failure(&notes, &config.election)));
            let (candidates, _, failure) =
                tokio::join!(roster.candidates(), RequestStore(&notes).read(&mut requests), failure);

            first.last_failure = failure.flatten().map(|entry| Box::new(entry.to_tenure()));
            first = with_work_state(first, &candidates);
            first.candidates = candidates.into_iter().map(CandidateReport::from).collect();
            first.absent_revisions = absent_revisions(&first.candidates);
            return StatusReport::One(Box::new(with_pause(first, &requests)));
        };

        let has_quorum = first.has_quorum();
        let others: Vec<&str> = set.names.iter().skip(1).map(String::as_str).collect();
        let roster = RosterStore::for_names(&notes, &set.names);
        let (others, candidates, _) = tokio::join!(
            voters.reports::<Report>(&others),
            roster.candidates(),
            RequestStore(&notes).read(&mut requests)
        );

        let all = config.named_election().map(|_| first).into_iter().chain(others);
        let all: Vec<Report> =
            all.map(|report| with_pause(with_work_state(report, &candidates), &requests)).collect();
        let has_quorum = has_quorum && all.iter().all(Report::has_quorum);
        StatusReport::Several(SetReport::new(
            all,
            candidates.into_iter().map(CandidateReport::from).collect(),
            has_quorum,
            config.trust_servers,
        ))
    }
}

fn with_work_state(mut report: Report, candidates: &[CandidateStatus]) -> Report {
    report.work = leader_work_state(&report.election, report.leader.as_ref(), candidates.iter());
    report
}

/// The work state that the leader has published in its entry among `candidates`.
pub(super) fn leader_work_state<'a>(
    election: &str,
    leader: Option<&LeaderReport>,
    candidates: impl Iterator<Item = &'a CandidateStatus>,
) -> Option<WorkState> {
    let leader = &leader?.leader;
    CandidateStatus::for_leader(candidates, election, leader)?.work_state(election, leader.term)
}

fn with_pause(mut report: Report, requests: &OperatorRequests) -> Report {
    report.pause = requests.pause(&report.election, clock::now().at).map(|(pause, _)| pause);
    report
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
            elections,
            absent_revisions: absent_revisions(&candidates),
            candidates,
            has_quorum,
        }
    }
}
