//! Findings about a voter's address: whether it leads to exactly one server, whether a replica could
//! replace that server, and whether candidates would notice that.

use quorate_redis::VoterError;

use super::examine::ExaminedVoter;
use super::finding::{Findings, Topic};

pub(super) fn check(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    check_single_backend(voter, findings);
    report_failing_address_checks(voter, findings);
    if voter.group.is_none() {
        check_replicas(voter, findings);
    }
}

fn check_single_backend(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    let servers = &voter.servers;
    if servers.len() < 2 {
        return;
    }

    let replicas = servers.values().filter(|server| server.is_replica).count();
    let mut what = format!("the address leads to {} different servers", servers.len());
    if replicas > 0 {
        what = format!("{what}, {replicas} of them {}", if replicas == 1 { "a replica" } else { "replicas" });
    }
    let mut addresses: Vec<_> = servers.values().flat_map(|server| &server.addresses).collect();
    addresses.sort_unstable();
    addresses.dedup();
    if !addresses.is_empty() {
        let addresses: Vec<_> = addresses.iter().map(ToString::to_string).collect();
        what = format!("{what}: its host name resolves to {}", addresses.join(", "));
    }

    let (why, remedy) = if servers.len() - replicas > 1 {
        (
            "candidates that reach different servers each get this voter's vote, so several may lead at once",
            "give an address that leads to one server only, such as that of one pod of a StatefulSet, not of a Service or \
             balancer over several. Independent servers can each be a voter. If the server has just restarted, check again",
        )
    } else {
        (
            "a candidate that reaches a replica gets no vote",
            "give an address that leads to the primary only; under Sentinel write redis+sentinel://S1:26379,S2:26379,S3:26379/NAME",
        )
    };
    findings.failure(Topic::Distinct, what, why, remedy);
}

fn report_failing_address_checks(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    let Some(kind) = voter.inspection.as_ref().ok().and_then(|found| found.address_check_failure) else {
        return;
    };
    let (problem, _) = VoterError::new(kind).advice();
    findings.warning(
        Topic::Connection,
        format!("a candidate cannot check whether the address has moved, because its new connections fail: {problem}"),
        "after a move it may lead next to another candidate, and it cannot reconnect",
        "find the candidate by its log or by quorate_voter_address_check_failing, and let it open new connections. \
         This warning ends two minutes after the last failure, or two TTLs if that is longer",
    );
}

fn check_replicas(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    let Some(count @ 1..) = voter.info_number("connected_slaves") else { return };
    findings.warning(
        Topic::Role,
        format!("{count} replica{} attached, and no witnesses (Sentinels or cluster nodes) confirm the primary", if count == 1 { "" } else { "s" }),
        "candidates follow an address that moves, but two may lead if some are still sent to the old primary after a \
         replica is promoted, or if a partition hides the new primary from the leader",
        "under Sentinel write redis+sentinel://S1:26379,S2:26379,S3:26379/NAME with all Sentinels. Else run it without \
         replicas, or make sure that a failover ends the old primary (docs/operate/redis.md)",
    );
}
