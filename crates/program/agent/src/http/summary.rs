//! The role, the term and the quorum of a candidate in one line, for `/readyz`.

use std::sync::Arc;

use quorate_proto::Moment;
use quorate_runtime::{ElectionHandle, HELD_ON_FORMER_SERVER};
use quorate_steering::ElectionEntry;

use super::Endpoints;

/// Summarizes role and quorum for `entries`, the elections that the request is about.
pub(super) fn summary(endpoints: &Endpoints, entries: &[Arc<ElectionEntry>], now: Moment) -> String {
    let mut handles = entries.iter().map(|entry| &entry.handle);
    let role = match entries {
        [] => "there are no elections to take part in".to_owned(),
        [only] => describe_role(&only.handle, now),
        _ => match handles.clone().filter(|handle| handle.is_before_soft_deadline(now)).count() {
            0 => format!("standing by in {} elections", entries.len()),
            led => format!("leading {led} of {} elections", entries.len()),
        },
    };
    let role = match handles.clone().filter(|handle| handle.is_reserved(now)).count() {
        reserved @ 1.. if entries.len() > 1 => format!("{role}; {reserved} {HELD_ON_FORMER_SERVER}"),
        _ => role,
    };
    // All elections have the same voters, so any one of them can describe the quorum.
    match endpoints.voter_monitor().or_else(|| handles.next()) {
        Some(handle) => format!("{role}; {}", describe_quorum(handle)),
        None => role,
    }
}

fn describe_role(handle: &ElectionHandle, now: Moment) -> String {
    if let Some(claim) = handle.claim().filter(|claim| claim.holds(now)) {
        let doing = if claim.is_before_soft_deadline(now) { "leading" } else { "stepping down from" };
        return format!("{doing} term {}", claim.term);
    }
    match handle.leader(now) {
        Some(leader) => {
            let name = leader.identity.as_deref().unwrap_or("another candidate");
            format!("standing by; {name} leads term {}", leader.term)
        }
        None => format!("standing by; {}", handle.describe_missing_leader(now)),
    }
}

fn describe_quorum(handle: &ElectionHandle) -> String {
    let (responding, all) = handle.voters_responding();
    if handle.has_quorum() {
        format!("quorum: {responding} of {all} voters respond")
    } else {
        format!("no quorum: {responding} of {all} voters respond")
    }
}
