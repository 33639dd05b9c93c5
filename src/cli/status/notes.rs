//! Sentences about voters that need attention, and what to do.

use super::report::{Condition, PollResult, same_server};
use crate::core::{LeaseKey, VoterResponse, whole_ms};

/// Each sentence begins with the voter's name.
pub(super) fn notes(sights: &[PollResult], conditions: &[Condition]) -> Vec<String> {
    let notes_of = |(sight, condition): (&PollResult, &Condition)| {
        let mut notes = Vec::new();
        notes.extend(standing(sight, *condition, sights));
        notes.extend(foreign_key(sight));
        notes.extend(eviction(sight));
        notes.extend(single_voter_warning(sights));
        notes.into_iter().map(|note| format!("{}: {note}", sight.name)).collect::<Vec<_>>()
    };
    sights.iter().zip(conditions).flat_map(notes_of).collect()
}

/// The limits of a single voter, which the configuration has allowed.
fn single_voter_warning(sights: &[PollResult]) -> Option<String> {
    let told = "is the only voter: nobody leads while it is down, and for about one ttl after it restarts, is \
                flushed or fails over. Terms still grow if the clocks are right";
    (sights.len() == 1).then(|| told.to_owned())
}

fn standing(sight: &PollResult, condition: Condition, sights: &[PollResult]) -> Option<String> {
    match condition {
        Condition::Member => None,
        Condition::Joining => Some(
            "is new or lost its data; running candidates let it rejoin after about one ttl, and until then it \
             counts for the present leader only"
                .to_owned(),
        ),
        Condition::Amnesia => {
            Some("stores nothing yet, or lost its data; a running candidate lets it join".to_owned())
        }
        Condition::Duplicate => {
            let VoterResponse::Observed(observation) = &sight.response else { return None };
            let others: Vec<_> =
                same_server(sight, observation, sights).map(|other| other.name.as_str()).collect();
            Some(format!(
                "is the same server as {}, so neither counts; give each voter a server of its own",
                others.join(" and ")
            ))
        }
        Condition::Mismatch | Condition::Replica | Condition::Silent => {
            sight.error.clone().or_else(|| Some("did not answer as a voter".to_owned()))
        }
    }
}

fn foreign_key(sight: &PollResult) -> Option<String> {
    let VoterResponse::Observed(observation) = &sight.response else { return None };
    let LeaseKey::Foreign { left } = observation.key else { return None };
    Some(match left {
        Some(left) => format!(
            "the lease key belongs to a client that is not Quorate, for {} ms more; until then it cannot vote",
            whole_ms(left)
        ),
        None => {
            "the lease key belongs to a client that is not Quorate and has no ttl: the voter cannot vote until \
                 somebody deletes it"
                .to_owned()
        }
    })
}

/// An empty policy is unknown, and gets no note.
fn eviction(sight: &PollResult) -> Option<String> {
    let policy = sight.details.as_ref().map(|details| details.eviction_policy.as_str())?;
    let risk = match policy.split('-').next()? {
        "allkeys" => "may evict what the voter remembers",
        "volatile" => "may evict the lease key",
        _ => return None,
    };
    Some(format!("maxmemory-policy {policy} {risk}; set noeviction"))
}
