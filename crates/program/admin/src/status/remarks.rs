//! Messages about voters that need attention, and what to do.

use quorate_proto::{Ballot, LeaseKey, ListStage, TrustServers, whole_ms};
use quorate_runtime::HELD_ON_FORMER_SERVER;

use super::change::{ChangeRole, remedy_for_other_list};
use super::voter::{PollResult, VoterCondition, incomplete_recovery_reason, voters_on_same_server};
use crate::wording::REVOKE_ACCESS_REMEDY;

/// Builds the messages about all voters. Each message begins with the voter's name.
pub(super) fn remarks(polls: &[PollResult], conditions: &[VoterCondition]) -> Vec<String> {
    polls.iter().zip(conditions).flat_map(|(poll, &condition)| about_voter(poll, condition, polls)).collect()
}

/// Builds the messages about the voter of `poll`, which is one of `polls`.
pub(crate) fn about_voter(poll: &PollResult, condition: VoterCondition, polls: &[PollResult]) -> Vec<String> {
    collect_remarks(poll, condition, condition_remark(poll, condition, polls))
}

/// Like [`remarks`], but for the table: a voter that is expected to have no data is not reported as a problem.
pub(super) fn table_remarks(
    polls: &[PollResult],
    conditions: &[VoterCondition],
    are_voters_new: bool,
) -> Vec<String> {
    let about_voter = |(index, (poll, &condition)): (usize, (&PollResult, &VoterCondition))| {
        let list = poll.lists.list();
        let is_awaited =
            ChangeRole::of(index, list) == ChangeRole::New && list.version().stage == ListStage::Former;
        let first = match condition {
            VoterCondition::Amnesia | VoterCondition::Joining if are_voters_new => None,
            VoterCondition::Amnesia | VoterCondition::Joining if is_awaited => {
                Some("is new; a candidate with both lists lets it join within about one TTL".to_owned())
            }
            condition => condition_remark(poll, condition, polls),
        };
        collect_remarks(poll, condition, first)
    };
    let first_start = "This is normal at the first start. Otherwise check keyPrefix: if it is right, Quorate's data in Redis has been lost.";
    let first_start = are_voters_new.then(|| first_start.to_owned());
    first_start.into_iter().chain(polls.iter().zip(conditions).enumerate().flat_map(about_voter)).collect()
}

/// A message for each voter that may vote but has not fully recovered, so that restarting another voter is
/// not safe yet.
pub(super) fn incomplete_recovery_remarks(
    polls: &[PollResult],
    conditions: &[VoterCondition],
    leader: Option<Ballot>,
) -> Vec<String> {
    let members = polls.iter().zip(conditions).filter(|(_, condition)| **condition == VoterCondition::Member);
    let remark = |poll: &PollResult| {
        let why = incomplete_recovery_reason(poll, leader)?;
        let advice = if poll.is_only_voter() { "" } else { "; restart no other voter until it is" };
        Some(format!("{}: is not back yet: {why}{advice}", poll.name))
    };
    members.filter_map(|(poll, _)| remark(poll)).collect()
}

/// Builds the messages about one voter. The `first` is about its ability to vote.
fn collect_remarks(poll: &PollResult, condition: VoterCondition, first: Option<String>) -> Vec<String> {
    let mut remarks = Vec::from_iter(first);
    if condition != VoterCondition::Retired {
        remarks.extend(poll.dead_node_remedy.clone());
        remarks.extend(remedy_for_other_list(poll));
        remarks.extend(lease_key_remark(poll));
        remarks.extend(eviction_remark(poll));
        remarks.extend(single_voter_warning(poll));
    }
    remarks.into_iter().map(|remark| format!("{}: {remark}", poll.name)).collect()
}

/// Warns about the limits of running with a single voter.
fn single_voter_warning(poll: &PollResult) -> Option<String> {
    let warning = "is the only voter: nobody leads while it is down, and for about one TTL after a failover \
                or a slow restart. Terms keep growing then, if the clocks are right";
    let warning = if poll.trust == TrustServers::None {
        warning
    } else {
        "is the only voter: nobody leads while it is down"
    };
    poll.is_only_voter().then(|| warning.to_owned())
}

fn condition_remark(poll: &PollResult, condition: VoterCondition, polls: &[PollResult]) -> Option<String> {
    match condition {
        VoterCondition::Member => None,
        // The reservation explains why the server is empty, and has its own message.
        VoterCondition::Amnesia | VoterCondition::Joining if poll.is_reserved() => None,
        VoterCondition::Retired => poll.round_trip.map(|_| format!("is retired, but still runs; {REVOKE_ACCESS_REMEDY}")),
        VoterCondition::Joining => Some(
            "is new or lost its data; running candidates let it rejoin after about one TTL, and until then its \
             vote counts only for the current leader"
                .to_owned(),
        ),
        VoterCondition::Amnesia => {
            let wait = if poll.trust == TrustServers::All { "once" } else { "about one TTL after" };
            Some(format!(
                "stores nothing yet, or lost its data; it can vote {wait} a candidate has begun to use it. If its \
                 address has moved, running candidates may stay with the old server until you stop it"
            ))
        }
        VoterCondition::Duplicate => Some(format!(
            "is the same server as {}, so neither counts; give each voter a server of its own",
            voters_on_same_server(poll, polls).join(" and ")
        )),
        VoterCondition::Mismatch | VoterCondition::Replica | VoterCondition::Silent => {
            poll.error.clone().or_else(|| Some("did not answer as a voter".to_owned()))
        }
    }
}

fn lease_key_remark(poll: &PollResult) -> Option<String> {
    if poll.is_reserved() {
        return Some(format!("the name is {HELD_ON_FORMER_SERVER}"));
    }
    let LeaseKey::Foreign { left } = poll.observation()?.key else { return None };
    Some(match left {
        Some(left) => format!(
            "the lease key belongs to a client that is not Quorate, for {} ms more; until then it cannot vote",
            whole_ms(left)
        ),
        None => {
            "the lease key belongs to a client that is not Quorate and has no TTL: the voter cannot vote until \
                 somebody deletes it"
                .to_owned()
        }
    })
}

/// Warns if `maxmemory-policy` may evict Quorate's keys. An empty policy means unknown, and gets no warning.
fn eviction_remark(poll: &PollResult) -> Option<String> {
    let policy = poll.details.as_ref().map(|details| details.eviction_policy.as_str())?;
    let risk = match policy.split('-').next()? {
        "allkeys" => "may evict Quorate's data",
        "volatile" => "may evict the lease key",
        _ => return None,
    };
    Some(format!("maxmemory-policy {policy} {risk}; set noeviction"))
}
