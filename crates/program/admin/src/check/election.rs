//! Findings about the election at each voter, and about all voters together.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_config::duration;
use quorate_proto::{ListStage, Observation, VoterResponse, whole_ms};
use quorate_redis::VoterErrorKind;

use super::access;
use super::examine::ExaminedVoter;
use super::finding::{Findings, Severity, Topic};
use crate::format_1;
use crate::status::change::{ChangeRole, format_quorum, is_misnamed_single_voter, remedy_for_other_list};
use crate::status::long_ttl::LongTtl;
use crate::status::report::{Report, SharedNode, State};
use crate::status::voter::{VoterCondition, VoterReport};
use crate::voters::duplicate_voters;
use crate::wording::DELETE_DATA_REMEDY;

/// A leader and a candidate may differ in TTL by this factor at most.
const MAX_TTL_RATIO: u64 = 2;

/// Findings about one voter. `is_first_start` is true if no voter has kept data for long enough to vote, as
/// at a first start.
pub(super) fn check(
    voter: &ExaminedVoter,
    report: &VoterReport,
    electorate: &str,
    is_first_start: bool,
    ttl: Duration,
    findings: &mut Findings<'_>,
) {
    let is_awaited =
        report.part == ChangeRole::New && voter.poll.lists.list().version().stage == ListStage::Former;
    let is_only_voter = voter.poll.is_only_voter();

    match report.state {
        _ if super::trust::check(voter, report.state, findings) => {}
        VoterCondition::Member if !report.is_back => findings.add(
            if is_first_start { Severity::Remark } else { Severity::Warning },
            Topic::Standing,
            "is not back yet: it is new, lost its data, or has missed a release".to_owned(),
            if is_only_voter {
                "it cannot grant all elections and locks yet"
            } else {
                "this voter could not make up for the failure of another voter"
            },
            if is_only_voter {
                "keep a candidate running, and wait with `quorate wait --voters-back`"
            } else {
                "run `quorate wait --voters-back` before you restart another voter"
            },
        ),
        // Replicas, duplicates and errors of the connection have findings of their own.
        VoterCondition::Member | VoterCondition::Duplicate | VoterCondition::Replica | VoterCondition::Retired => {}
        VoterCondition::Amnesia | VoterCondition::Joining if is_awaited => findings.remark(
            Topic::Standing,
            "is new, and has not joined yet",
            "`quorate change-voters` waits until it may vote",
            "run a candidate with both lists, and wait for up to one TTL",
        ),
        VoterCondition::Silent if access::has_finding_for_missing_vote(voter) => {}
        VoterCondition::Silent => {
            let unknown = || ("does not respond to requests about the election".to_owned(), None);
            let (what, remedy) = voter.poll.advice.clone().unwrap_or_else(unknown);
            let remedy = remedy.as_deref().unwrap_or("see what the server's log says");
            findings.failure(Topic::Standing, what, "candidates treat it as unreachable", remedy);
        }
        VoterCondition::Mismatch => report_mismatch(voter, findings),
        VoterCondition::Joining => findings.add(
            if is_first_start { Severity::Remark } else { Severity::Warning },
            Topic::Standing,
            "has not joined yet: it is new, or lost its data".to_owned(),
            joining_reason(&voter.poll.response, ttl),
            if is_only_voter {
                "run a candidate and wait for about one TTL"
            } else {
                "run a candidate and wait for about one TTL; do not restart other voters meanwhile"
            },
        ),
        VoterCondition::Amnesia if is_first_start && voter.poll.trust == quorate_proto::TrustServers::Data => findings.remark(
            Topic::Standing,
            "no data for this key prefix",
            "it may vote about one TTL after the first request of a candidate",
            "no action is needed if no candidate has run yet; otherwise find out why the data was lost",
        ),
        VoterCondition::Amnesia if is_first_start => findings.remark(
            Topic::Standing,
            "no data for this key prefix",
            "it may vote about one TTL after the first request of a candidate. Locks need not wait if Quorate has used none of the \
             servers, and all have been running for a TTL and 3 s",
            "no action is needed if no candidate has run yet; otherwise find out why the data was lost",
        ),
        VoterCondition::Amnesia => findings.warning(
            Topic::Standing,
            "no data for this key prefix, which other voters have: it is new, or lost its data",
            "it may vote about one TTL after the first request of a candidate",
            "find out why the data was lost; run a candidate, and do not restart other voters meanwhile",
        ),
    }
    check_other_voter_lists(voter, electorate, findings);

    check_lease_key(report, findings);
}

fn check_lease_key(report: &VoterReport, findings: &mut Findings<'_>) {
    if report.reserved {
        findings.warning(
            Topic::Reserved,
            "the name is held on the former server of this voter's address",
            "the holder has reserved the name on this server, which grants it to nobody meanwhile",
            "if the move is intended, stop the former server (docs/operate/redis.md#when-an-address-moves)",
        );
    }
    let Some(foreign) = report.foreign_key else { return };
    match foreign.ttl_ms {
        None => findings.failure(
            Topic::ForeignKey,
            "the lease key belongs to a client that is not Quorate and has no TTL",
            "no candidate may take such a key, so the voter cannot vote until it is deleted",
            "find out which program took a lock of this name and never released it; then DEL the key",
        ),
        Some(ms) => findings.warning(
            Topic::ForeignKey,
            format!("the lease key belongs to a client that is not Quorate, for {ms} ms more"),
            "until then the voter cannot vote: two kinds of clients compete for one name",
            "no action is needed if the two clients share the name on purpose \
             (docs/libraries/migrating.md#share-a-lock-with-redlock-clients); else give one of them another \
             name",
        ),
    }
}

fn report_mismatch(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    if let (VoterResponse::Mismatch { electorate_differs, .. }, Some((what, Some(remedy)))) =
        (&voter.poll.response, &voter.poll.advice)
        && (!electorate_differs || is_misnamed_single_voter(&voter.poll))
    {
        let why = "it does not vote for this configuration: a server counts under one name only";
        return findings.failure(Topic::Electorate, what.clone(), why, remedy);
    }
    let change = remedy_for_other_list(&voter.poll).map_or_else(|| "if".to_owned(), |remedy| remedy + ". If");
    findings.failure(
        Topic::Electorate,
        voter.poll.error.clone().unwrap_or_else(|| "stores data of other voters".to_owned()),
        "it does not vote for this configuration, and it blocks an epoch reset. Candidates are inert (cannot be elected) while it shows a \
         holder of their election, or while no majority stores their list of voters",
        &format!(
            "{change} both lists of voters are meant to stay in use: stop all candidates of one list, give them a `keyPrefix` of \
             their own, start them. If a stray client wrote to this voter alone: stop that client, and {DELETE_DATA_REMEDY}. \
             Else give the configuration that wrote it; or stop all candidates and run `quorate reset`, which erases all \
             elections of the key prefix"
        ),
    );
}

/// Explains why a new or restarted voter may not vote yet for a candidate with this TTL (protocol.md §4.2).
fn joining_reason(response: &VoterResponse, ttl: Duration) -> &'static str {
    match response {
        VoterResponse::Observed(Observation { memory, .. }) if memory.has_floor => {
            if memory.unused_for >= memory.missing_age(ttl) {
                "locks can use it, because the server was unused. Elections wait until it has kept its data for longer than the TTL"
            } else {
                "its vote counts only for the current leader, until a candidate has seen that it has kept its data for longer than the TTL"
            }
        }
        _ => {
            "its vote counts only for the current leader, until a candidate has given it a lower bound for terms and about one TTL has passed"
        }
    }
}

/// Reports stored voter lists that differ from the configured list. A voter keeps all elections of a key
/// prefix in one hash, so they need the same list.
fn check_other_voter_lists(voter: &ExaminedVoter, electorate: &str, findings: &mut Findings<'_>) {
    let why = "a voter stores one list of voters for all elections of a key prefix, so candidates with two lists of voters cannot run side by side";
    let survey = match &voter.survey {
        Ok(survey) => survey,
        Err(error) if voter.inspection.is_ok() => {
            let by_hand = "compare the voters in all configurations with this `keyPrefix`";
            let (what, remedy) = if error.kind == VoterErrorKind::NoPerm {
                let grant = access::acl_grant_command(voter, "+scan");
                ("the user lacks +scan".to_owned(), format!("{grant}, for this check alone; or {by_hand}"))
            } else {
                let (what, remedy) = error.advice();
                (what, remedy.map_or(by_hand.to_owned(), |remedy| format!("{remedy}; or {by_hand}")))
            };
            let what = format!("{what}, so other lists of voters cannot be looked for");
            return findings.remark(Topic::Electorate, what, why, &remedy);
        }
        Err(_) => return,
    };
    format_1::check_other_lists(survey, electorate, why, findings);
}

/// Findings about all voters together.
pub(super) fn check_across_voters(
    voters: &[ExaminedVoter],
    report: &Report,
    ttl: Duration,
    found: &mut Vec<super::finding::Finding>,
) {
    for voter in voters {
        if let Some((other, (shared, why, remedy))) = find_duplicate_voter(voter, voters) {
            let findings = &mut Findings::new(Some(&voter.name), found);
            findings.failure(Topic::Distinct, format!("the same {shared} as {other}"), why, remedy);
        }
    }

    let findings = &mut Findings::new(None, found);
    // Compare only the voters of the new list: a new voter may share a host with the voter that it replaces.
    let present = voters.get(..report.list.present().len()).unwrap_or(voters);
    check_failure_domains(present, findings);
    if let Some(shared) = &report.shared_node {
        findings.warning(Topic::Domain, shared.finding(), SharedNode::RISK, SharedNode::REMEDY);
    }

    check_quorum(report, findings);
    check_leader_ttl(report, ttl, findings);
    if let Some(long) = report.long_ttl {
        findings.remark(Topic::Ttl, long.finding(), LongTtl::COST, LongTtl::REMEDY);
    }
}

/// What two voters share, why that matters, and the remedy.
type DuplicateExplanation = (&'static str, &'static str, &'static str);

/// Finds another voter that shares a cluster, a server or a replication history with `voter`.
fn find_duplicate_voter<'a>(
    voter: &ExaminedVoter,
    voters: &'a [ExaminedVoter],
) -> Option<(&'a str, DuplicateExplanation)> {
    let other = |id: fn(&ExaminedVoter) -> Option<&str>, shared: DuplicateExplanation| {
        let name =
            *duplicate_voters(&voter.name, voters.iter().map(|other| (other.name.as_str(), id(other))))
                .first()?;
        Some((name, shared))
    };

    let cluster = (
        "cluster",
        "a Redis Cluster stores all keys of a key prefix on one node. That node would vote twice, so neither voter counts",
        "name the cluster as one voter, by redis+cluster:// with three of its nodes",
    );
    let server =
        ("server", "one server would vote twice, so neither counts", "give each voter a server of its own");
    let history = (
        "replication history",
        "one is a copy or a replica of the other, so they are not independent",
        "replace one of them with a new, empty server",
    );

    other(owning_cluster_node_id, cluster)
        .or_else(|| other(|voter| voter.info_field("run_id"), server))
        .or_else(|| other(|voter| voter.info_field("master_replid"), history))
}

/// The ID of the Redis Cluster node that owns the keys.
fn owning_cluster_node_id(voter: &ExaminedVoter) -> Option<&str> {
    let survey = voter.group.as_ref().filter(|survey| survey.group.primary_name.is_none())?;
    Some(&survey.verdict.as_ref().ok()?.witness_report.primary.server)
}

fn check_failure_domains(voters: &[ExaminedVoter], findings: &mut Findings<'_>) {
    let mut hosts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for voter in voters {
        let host = voter.host.as_deref().unwrap_or("this machine");
        hosts.entry(host).or_default().push(&voter.name);
    }
    for (host, names) in hosts.into_iter().filter(|(_, names)| names.len() > 1) {
        findings.warning(
            Topic::Domain,
            format!("{} are all on {host}", names.join(", ")),
            "they fail together, and an election survives the loss of a minority only",
            "put each voter into a failure domain of its own",
        );
    }
}

fn check_quorum(report: &Report, findings: &mut Findings<'_>) {
    let Report { voters, voters_answering: answering, .. } = report;
    let quorum = format_quorum(report);
    let what = format!(
        "{answering} of {voters} voters answer as voters of this election, and the quorum is {quorum}"
    );

    if !report.has_quorum() {
        findings.failure(
            Topic::Quorum,
            what,
            "nobody can lead",
            "fix the problems that are reported for each voter",
        );
    } else if *voters == 1 {
        findings.remark(
            Topic::Quorum,
            "there is one voter",
            match report.trust_servers {
                quorate_proto::TrustServers::None => {
                    "nobody leads while it is down, and for about one TTL after a failover or a slow restart"
                }
                _ => "nobody leads while it is down",
            },
            "use three or more voters for high availability (docs/operate/redis.md#change-the-list-of-voters)",
        );
    } else if answering < voters && report.list.tolerated_failures(report.answering) == Some(0) {
        findings.warning(
            Topic::Quorum,
            what,
            "if one more fails, nobody can lead",
            "fix the problems that are reported for each voter",
        );
    }
}

/// Compares the configured TTL with the leader's. A candidate whose TTL differs too much is inert (cannot be
/// elected).
fn check_leader_ttl(report: &Report, ttl: Duration, findings: &mut Findings<'_>) {
    let (State::Leading, Some(leader_ttl_ms)) = (report.state, report.ttl_ms) else { return };
    let configured_ttl_ms = whole_ms(ttl);
    let what = format!(
        "the leader's TTL is {}, and timing.ttl here is {}",
        duration::format(Duration::from_millis(leader_ttl_ms)),
        duration::format(ttl)
    );

    if leader_ttl_ms > MAX_TTL_RATIO * configured_ttl_ms || MAX_TTL_RATIO * leader_ttl_ms < configured_ttl_ms
    {
        findings.failure(
            Topic::Ttl,
            what,
            "a candidate that differs by more than a factor of two is inert (cannot be elected)",
            "change the TTL in steps of at most a factor of two, restarting all candidates between them",
        );
    } else if leader_ttl_ms != configured_ttl_ms {
        findings.remark(
            Topic::Ttl,
            what,
            "that is allowed, so that the TTL can be changed in steps",
            "give all candidates the same TTL after the last step",
        );
    }
}
