//! The role, the term and the quorum of a candidate in one line, for `/readyz`.

use std::sync::Arc;

use quorate_proto::Moment;
use quorate_runtime::ElectionHandle;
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
    match (handle.leader(now), handle.pause()) {
        (Some(leader), _) => {
            let name = leader.identity.as_deref().unwrap_or("another candidate");
            format!("standing by; {name} leads term {}", leader.term)
        }
        (None, Some(pause)) => format!("standing by; {}", pause.sentence()),
        (None, None) => "standing by; no leader is known".to_owned(),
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
