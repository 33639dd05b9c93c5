//! Sentences about voters that need attention, and what to do.

use quorate_proto::{LeaseKey, TrustServers, whole_ms};

use super::report::{Condition, PollResult, same_server};

/// Each sentence begins with the voter's name.
pub(super) fn notes(polls: &[PollResult], conditions: &[Condition]) -> Vec<String> {
    let notes_of = |(poll, condition): (&PollResult, &Condition)| {
        let mut notes = Vec::new();
        notes.extend(standing(poll, *condition, polls));
        notes.extend(foreign_key(poll));
        notes.extend(eviction(poll));
        notes.extend(single_voter_warning(polls));
        notes.into_iter().map(|note| format!("{}: {note}", poll.name)).collect::<Vec<_>>()
    };
    polls.iter().zip(conditions).flat_map(notes_of).collect()
}

/// The limits of a single voter, which the configuration has allowed.
fn single_voter_warning(polls: &[PollResult]) -> Option<String> {
    let warning = "is the only voter: nobody leads while it is down, and for about one ttl after it restarts, is \
                flushed or fails over. Terms still grow if the clocks are right";
    match polls {
        [only] if only.trust == TrustServers::None => Some(warning.to_owned()),
        [_] => Some("is the only voter: nobody leads while it is down".to_owned()),
        _ => None,
    }
}

fn standing(poll: &PollResult, condition: Condition, polls: &[PollResult]) -> Option<String> {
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
        Condition::Duplicate => Some(format!(
            "is the same server as {}, so neither counts; give each voter a server of its own",
            same_server(poll, polls).join(" and ")
        )),
        Condition::Mismatch | Condition::Replica | Condition::Silent => {
            poll.error.clone().or_else(|| Some("did not answer as a voter".to_owned()))
        }
    }
}

fn foreign_key(poll: &PollResult) -> Option<String> {
    let LeaseKey::Foreign { left } = poll.observation()?.key else { return None };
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
fn eviction(poll: &PollResult) -> Option<String> {
    let policy = poll.details.as_ref().map(|details| details.eviction_policy.as_str())?;
    let risk = match policy.split('-').next()? {
        "allkeys" => "may evict what the voter remembers",
        "volatile" => "may evict the lease key",
        _ => return None,
    };
    Some(format!("maxmemory-policy {policy} {risk}; set noeviction"))
}
