//! The state of one election or of several, from the voters.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_config::Config;
use quorate_host::clock;
use quorate_proto::TrustServers;
use quorate_runtime::steering::{CandidateStatus, OperatorRequests};
use quorate_runtime::{Leader, Pause, VoterChangeStatus};
use serde::Serialize;

use super::groups::GroupReport;
use super::report::{CandidateReport, Report};
use super::{change, table};
use crate::cli::style::{Mark, Paint, some_of};
use crate::cli::voters::VoterClients;

/// How many elections without a leader are listed for people.
const LISTED: usize = 20;

/// The elections of a configuration, at its voters.
pub(in crate::cli) struct ElectionPoller<'a> {
    config: &'a Config,
    voters: VoterClients,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub(in crate::cli) enum StatusReport {
    One(Box<Report>),
    Several(SetReport),
}

/// Several elections, for people and programs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::cli) struct SetReport {
    #[serde(serialize_with = "super::trust::serialize")]
    trust_servers: TrustServers,
    #[serde(skip_serializing_if = "Option::is_none")]
    voter_change: Option<VoterChangeStatus>,
    leaders: Vec<Share>,
    pub(in crate::cli) without_leader: Vec<String>,
    pub(in crate::cli) elections: Vec<Report>,
    /// The processes that have this set.
    candidates: Vec<CandidateReport>,
    /// Whether a quorum of voters responded to every poll.
    #[serde(skip)]
    has_quorum: bool,
}

/// The elections that one candidate leads.
#[derive(Clone, Debug, PartialEq, Serialize)]
struct Share {
    /// The candidate's name, for people.
    #[serde(skip)]
    named: String,
    identity: Option<String>,
    cluster: Option<String>,
    address: Option<String>,
    elections: Vec<String>,
}

impl<'a> ElectionPoller<'a> {
    pub(in crate::cli) fn new(config: &'a Config) -> Self {
        Self { config, voters: VoterClients::new(config) }
    }

    /// What the voters' Sentinels and nodes say. To be called after [`Self::poll`].
    pub(super) async fn groups(&self) -> Vec<GroupReport> {
        self.voters.groups().await.iter().map(|(voter, survey)| GroupReport::new(voter, survey)).collect()
    }

    /// Polls all of them.
    pub(in crate::cli) async fn poll(&self) -> StatusReport {
        let Self { config, voters } = self;
        // The first poll connects to the voters. It also shows whether they respond if a set has no names.
        let mut first = Report::new(&config.election, &voters.poll().await);
        let (notes, mut requests) = (voters.note_store(), OperatorRequests::default());
        let Some(set) = &config.election_set else {
            let notes = notes.of_leader(first.leader.as_ref().map(|shown| &shown.leader)).await;
            let candidates = tokio::join!(notes.candidates(), notes.read(&mut requests)).0;
            first = with_work(first, &candidates);
            first.candidates = candidates.into_iter().map(CandidateReport::from).collect();
            return StatusReport::One(Box::new(with_pause(first, &requests)));
        };
        let has_quorum = first.has_quorum();
        let others: Vec<&str> = set.names.iter().skip(1).map(String::as_str).collect();
        let notes = notes.of_names(&set.names);
        let (others, candidates, _) =
            tokio::join!(voters.reports(&others), notes.candidates(), notes.read(&mut requests));
        let all = config.named_election().map(|_| first).into_iter().chain(others);
        let all: Vec<Report> =
            all.map(|report| with_pause(with_work(report, &candidates), &requests)).collect();
        let has_quorum = has_quorum && all.iter().all(Report::has_quorum);
        StatusReport::Several(SetReport::new(
            all,
            candidates.into_iter().map(CandidateReport::from).collect(),
            has_quorum,
            config.trust_servers,
        ))
    }
}

fn with_work(mut report: Report, candidates: &[CandidateStatus]) -> Report {
    report.work = report.leader.as_ref().and_then(|shown| {
        let leader = CandidateStatus::of_leader(candidates.iter(), &report.election, &shown.leader)?;
        leader.work_state(&report.election, shown.leader.term)
    });
    report
}

fn with_pause(mut report: Report, requests: &OperatorRequests) -> Report {
    report.pause = requests.pause(&report.election, clock::now().at).map(|(pause, _)| pause);
    report
}

impl StatusReport {
    /// Whether a quorum of voters responded.
    pub(in crate::cli) fn has_quorum(&self) -> bool {
        match self {
            Self::One(report) => report.has_quorum(),
            Self::Several(set) => set.has_quorum,
        }
    }

    /// The report without values that change all the time, to see whether anything else has changed.
    pub(super) fn at_rest(&self) -> Self {
        match self {
            Self::One(report) => Self::One(Box::new(report.at_rest())),
            Self::Several(set) => Self::Several(SetReport::new(
                set.elections.iter().map(Report::at_rest).collect(),
                set.candidates.clone(),
                set.has_quorum,
                set.trust_servers,
            )),
        }
    }

    /// For people; `wall_us` is this host's Unix time.
    pub(super) fn table(&self, wall_us: u64, paint: Paint) -> String {
        match self {
            Self::One(report) => table::table(report, wall_us, paint),
            Self::Several(set) => set.table(paint),
        }
    }

    /// One line that says what matters.
    pub(super) fn line(&self, wall_us: u64) -> String {
        match self {
            Self::One(report) => table::line(report, wall_us),
            Self::Several(set) => format!("{}{}\n", table::timestamp(wall_us), set.sentence()),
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
        let mut shares: BTreeMap<String, Share> = BTreeMap::new();
        for (leader, election) in
            elections.iter().filter_map(|report| Some((report.leader.as_ref()?, &report.election)))
        {
            let Leader { identity, cluster, address, .. } = leader.leader.clone();
            let named = table::named(leader);
            let new = Share { named: named.clone(), identity, cluster, address, elections: Vec::new() };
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
            candidates,
            has_quorum,
        }
    }

    fn table(&self, paint: Paint) -> String {
        let mut text = String::new();
        let mut fact = |name: &str, value: &str, mark: Mark| {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{name:<10}{}", paint.on(value, mark));
        };
        let (all, without) = (self.elections.len(), self.without_leader.len());
        let mark = if without == 0 { Mark::Good } else { Mark::Bad };
        let state = if self.has_quorum {
            format!("{all}, {without} without a leader")
        } else {
            format!("{all}; too few voters answer to say who leads {without} of them")
        };
        fact("elections", &state, mark);
        if let Some(unready) = self.unready_work() {
            fact("work", &unready, Mark::Bad);
        }
        if let Some(first) = self.elections.first() {
            fact("voters", &table::voters(first), first.margin.may_fail.map_or(Mark::Bad, |_| Mark::None));
            change::line(first, &mut fact);
        }
        if !self.candidates.is_empty() {
            let named: Vec<_> = self.candidates.iter().map(CandidateReport::named).collect();
            fact("processes", &named.join(", "), Mark::None);
        }
        super::candidate::revision_lines(&self.candidates, &mut fact);
        super::trust::line(self.trust_servers, &mut fact);
        let rows = self.leaders.iter().map(|share| {
            let names: Vec<_> = share.elections.iter().map(String::as_str).collect();
            (Mark::None, [share.named.clone(), names.len().to_string(), some_of(&names)])
        });
        if !self.leaders.is_empty() {
            text.push('\n');
            text.push_str(&paint.table(["LEADER", "LEADS", "ELECTIONS"], rows));
        }
        let without = || self.elections.iter().filter(|report| report.leader.is_none());
        if without().next().is_some() {
            let why = |report: &Report| {
                report.pause.as_ref().map_or_else(|| table::verdict(report), Pause::sentence)
            };
            let rows =
                without().take(LISTED).map(|report| (Mark::Bad, [report.election.clone(), why(report)]));
            text.push('\n');
            text.push_str(&paint.table(["WITHOUT A LEADER", ""], rows));
            if let Some(more @ 1..) = without().count().checked_sub(LISTED) {
                let _ = writeln!(text, "and {more} more; -o json names all");
            }
        }
        let notes = self.elections.first().map(|first| first.notes.as_slice()).unwrap_or_default();
        if !notes.is_empty() {
            text.push('\n');
            for note in notes {
                let _ = writeln!(text, "{note}");
            }
        }
        text
    }

    /// Names the elections whose work is known not to be ready, if there are any.
    fn unready_work(&self) -> Option<String> {
        let describe = |report: &Report| Some(format!("{} ({})", report.election, report.unready_work()?));
        let unready: Vec<_> = self.elections.iter().filter_map(describe).collect();
        let names: Vec<_> = unready.iter().map(String::as_str).collect();
        (!names.is_empty()).then(|| format!("not ready: {}", some_of(&names)))
    }

    fn sentence(&self) -> String {
        let shares = self.leaders.iter().map(|share| format!("{} {}", share.named, share.elections.len()));
        let without: Vec<_> = self.without_leader.iter().map(String::as_str).collect();
        let without = if without.is_empty() {
            String::new()
        } else {
            let state = if self.has_quorum { "without a leader" } else { "unknown" };
            format!("; {} {state}: {}", without.len(), some_of(&without))
        };
        let change = self.elections.first().map(change::summary).unwrap_or_default();
        let work = self.unready_work().map_or_else(String::new, |unready| format!("; work {unready}"));
        format!(
            "{} elections: {}{without}{work}{change}",
            self.elections.len(),
            shares.collect::<Vec<_>>().join(", ")
        )
    }
}
