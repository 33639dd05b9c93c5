//! The report of `quorate check`, from which its table and its JSON are printed.

use quorate_config::LoadedConfig;
use quorate_runtime::{ForeignKey, HolderInfo, VoterChangeStatus, printable};
use quorate_steering::CandidateStatus;
use serde::Serialize;

use super::examine::ExaminedVoter;
use super::finding::{Finding, Findings, Severity, Topic};
use super::{change, election, server};
use crate::format_1;
use crate::status::change::ChangeRole;
use crate::status::groups::{GroupReport, has_witnesses};
use crate::status::report::{LeaderReport, Report, State};
use crate::status::voter::VoterCondition;

/// The measurements and settings of one voter. A value that the voter did not report is null.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct VoterFacts {
    /// The voter's configured name.
    pub name: String,
    /// Whether a change of voters adds, keeps or retires this voter.
    #[serde(skip)]
    pub part: ChangeRole,
    /// Whether the server could be inspected.
    pub reachable: bool,
    /// Whether the voter can vote now.
    pub state: VoterCondition,
    /// The server's product and version, such as `Redis 7.0.15`.
    pub server: Option<String>,
    /// The replication role that the server reports: `master` or `slave`.
    pub role: Option<String>,
    /// The median round-trip time of a few polls.
    pub round_trip_ms: Option<f64>,
    /// How long it took to connect and log in.
    pub connect_ms: Option<f64>,
    /// The voter's wall clock minus this host's.
    pub clock_offset_ms: Option<f64>,
    /// The server's `maxmemory-policy`.
    pub eviction_policy: Option<String>,
    /// The persistence mode, as far as the server reports it: `aof`, `rdb` or `none`.
    pub persistence: Option<&'static str>,
    /// How many replicas are attached.
    pub replicas: Option<u64>,
    /// The permissions that the Redis user lacks, in the syntax of `ACL SETUSER`.
    pub lacking_rights: Vec<String>,
    /// The list of voters that the voter stores.
    pub electorate: Option<String>,
    /// Set if another Redis client has stored its own value at Quorate's lease key.
    pub foreign_key: Option<ForeignKey>,
    /// The number of candidates subscribed to release notifications; null if the Redis user may not count
    /// them.
    pub listening: Option<u64>,
}

/// The current or last holder of the lease, as it described itself in the voters' records.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct RecordedHolder {
    /// The holder's name.
    pub identity: Option<String>,
    /// The holder's cluster.
    pub cluster: Option<String>,
    /// Where the holder serves HTTP.
    pub address: Option<String>,
    /// The voters whose record names this holder.
    pub voters: Vec<String>,
}

/// The result of a check.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CheckReport {
    /// The election's name; null if no election is configured.
    pub election: Option<String>,
    /// How many voters a leader needs.
    pub quorum: usize,
    /// The number of voters that count towards the quorum.
    pub voters: usize,
    /// The change of voters, if `formerVoters` is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voter_change: Option<VoterChangeStatus>,
    /// The configured value of `trustServers`.
    pub trust_servers: &'static str,
    /// How many servers responded as voters of this election.
    pub voters_answering: usize,
    /// Whether the election has a leader, as `quorate status` reports it.
    pub state: State,
    /// The leader, if the voters show one with certainty.
    pub leader: Option<LeaderReport>,
    /// The last holder of the lease. Set only if no leader is certain.
    pub last_holder: Option<LeaderReport>,
    /// Every current or last lease holder that any voter stores for the election.
    pub seen: Vec<RecordedHolder>,
    /// How many findings are failures.
    pub failures: usize,
    /// How many findings are warnings.
    pub warnings: usize,
    /// Each voter, in the order of the configuration.
    pub voter: Vec<VoterFacts>,
    /// The responses of the voters' Sentinels and cluster nodes.
    pub groups: Vec<GroupReport>,
    /// All findings, the most severe first.
    pub findings: Vec<Finding>,
    /// The whole status of the election.
    #[serde(skip)]
    pub report: Report,
}

impl CheckReport {
    pub(super) fn new(
        loaded: &LoadedConfig,
        voters: &[ExaminedVoter],
        candidates: &[CandidateStatus],
    ) -> Self {
        let LoadedConfig { config, file: _, warnings } = loaded;
        let polls: Vec<_> = voters.iter().map(|voter| voter.poll.clone()).collect();
        let mut report = Report::new(&config.election, &polls);

        let mut findings = Vec::new();
        for warning in warnings {
            let why = "the setting may not do what is meant";
            let found = &mut Findings::new(None, &mut findings);
            found.warning(Topic::Configuration, warning, why, "correct or remove it");
        }

        if let Some(set) = config.election_set.as_ref().filter(|set| !set.names.is_empty()) {
            let found = &mut Findings::new(None, &mut findings);
            let what = format!(
                "{} elections are configured, and the voters were asked about {}",
                set.names.len(),
                config.election
            );
            let why = "the requirements for a voter are the same for all elections of a key prefix";
            found.remark(Topic::Configuration, what, why, "`quorate status` shows who leads each");
        }

        let is_first_start = report.voter.iter().all(|voter| voter.state != VoterCondition::Member);
        for (voter, polled) in voters.iter().zip(&report.voter) {
            let found = &mut Findings::new(Some(&voter.name), &mut findings);
            if polled.state == VoterCondition::Retired {
                change::check_retired(voter, found);
                continue;
            }
            let electorate = &voter.poll.lists.electorate();
            server::check(voter, &config.timing.core, found);
            election::check(voter, polled, electorate, is_first_start, config.timing.core.ttl, found);
            format_1::check_records(voter, electorate, found);
        }

        // Leave out the retired voters, which are at the end of the list.
        let asked = voters.get(..report.list.active_voters().len()).unwrap_or(voters);
        election::check_across_voters(asked, &report, config.timing.core.ttl, &mut findings);
        change::check_voter_change(voters, candidates, &report, &mut Findings::new(None, &mut findings));

        // The worst first. The sort is stable, so equally bad findings keep their order.
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        let count = |severity| findings.iter().filter(|finding| finding.severity == severity).count();
        let groups: Vec<_> = voters
            .iter()
            .filter_map(|voter| Some(GroupReport::new(&voter.name, voter.group.as_ref()?)))
            .collect();
        report.unwitnessed_primaries = asked
            .iter()
            .filter(|voter| {
                voter.info_number("connected_slaves") > Some(0) && !has_witnesses(&groups, &voter.name)
            })
            .map(|voter| voter.name.clone())
            .collect();

        Self {
            election: config.named_election().map(str::to_owned),
            quorum: report.quorum,
            voters: report.voters,
            voter_change: report.voter_change.clone(),
            trust_servers: config.trust_servers.word(),
            voters_answering: report.voters_answering,
            state: report.state,
            leader: report.leader.clone(),
            last_holder: report.last_holder.clone(),
            seen: recorded_holders(asked),
            failures: count(Severity::Failure),
            warnings: count(Severity::Warning),
            voter: voters
                .iter()
                .zip(&report.voter)
                .map(|(voter, polled)| voter_facts(voter, polled))
                .collect(),
            groups,
            findings,
            report,
        }
    }
}

fn voter_facts(voter: &ExaminedVoter, polled: &crate::status::VoterReport) -> VoterFacts {
    let inspection = voter.inspection.as_ref().ok();
    let ms = |took: std::time::Duration| (took.as_secs_f64() * 1e5).round() / 1e2;
    let printable_field = |name: &str| voter.info_field(name).map(printable);

    VoterFacts {
        name: voter.name.clone(),
        part: polled.part,
        reachable: inspection.is_some(),
        state: polled.state,
        server: server::product_and_version(voter).map(|server| printable(&server)),
        role: printable_field("role"),
        round_trip_ms: voter.round_trip.map(ms),
        connect_ms: inspection.map(|inspection| ms(inspection.connect)),
        #[expect(clippy::cast_precision_loss, reason = "for people, and exact below 285 years")]
        clock_offset_ms: inspection
            .and_then(|inspection| inspection.clock_offset_us)
            .map(|us| (us as f64 / 10.0).round() / 100.0),
        eviction_policy: printable_field("maxmemory_policy"),
        persistence: persistence(voter),
        replicas: voter.info_number("connected_slaves"),
        lacking_rights: inspection.map_or_default(|inspection| inspection.lacking.clone()),
        electorate: voter
            .poll
            .details
            .as_ref()
            .and_then(|details| details.electorate.as_deref().map(printable)),
        foreign_key: polled.foreign_key,
        listening: inspection.and_then(|inspection| inspection.listeners),
    }
}

/// Infers the persistence mode. A server does not report whether it will ever write a snapshot, only whether
/// it has written one since its start.
fn persistence(voter: &ExaminedVoter) -> Option<&'static str> {
    match (voter.info_field("aof_enabled")?, voter.info_number("rdb_last_bgsave_time_sec")) {
        ("1", _) => Some("aof"),
        (_, Some(_)) => Some("rdb"),
        (_, None) => Some("none"),
    }
}

/// Collects every current or last lease holder that any voter stores for the election.
fn recorded_holders(voters: &[ExaminedVoter]) -> Vec<RecordedHolder> {
    let mut seen: Vec<RecordedHolder> = Vec::new();
    for voter in voters {
        let Some(details) = voter.poll.details.as_ref().filter(|details| !details.who.is_empty()) else {
            continue;
        };
        let HolderInfo { identity, cluster, address, .. } = HolderInfo::parse(&details.who);
        let mut holder = RecordedHolder { identity, cluster, address, voters: Vec::new() };
        if let Some(known) = seen.iter_mut().find(|known| known.is_same_holder(&holder)) {
            known.voters.push(voter.name.clone());
        } else {
            holder.voters.push(voter.name.clone());
            seen.push(holder);
        }
    }
    seen
}

impl RecordedHolder {
    fn is_same_holder(&self, other: &Self) -> bool {
        (&self.identity, &self.cluster, &self.address) == (&other.identity, &other.cluster, &other.address)
    }
}
