//! The role, the term and the quorum of a candidate in one line, for `/readyz`.

use std::sync::Arc;

use quorate_proto::Moment;
use quorate_runtime::{ElectionView, HELD_ON_FORMER_SERVER};

/// Summarizes the role in `elections`, and the quorum as `voters` shows it.
pub(super) fn summary(elections: &[Arc<ElectionView>], voters: Option<&ElectionView>, now: Moment) -> String {
    let role = match elections {
        [] => "there are no elections to take part in".to_owned(),
        [only] => describe_role(only, now),
        _ => match elections.iter().filter(|view| view.is_before_soft_deadline(now)).count() {
            0 => format!("standing by in {} elections", elections.len()),
            led => format!("leading {led} of {} elections", elections.len()),
        },
    };
    let role = match elections.iter().filter(|view| view.is_reserved(now)).count() {
        reserved @ 1.. if elections.len() > 1 => format!("{role}; {reserved} {HELD_ON_FORMER_SERVER}"),
        _ => role,
    };
    match voters {
        Some(view) => format!("{role}; {}", describe_quorum(view)),
        None => role,
    }
}

fn describe_role(view: &ElectionView, now: Moment) -> String {
    if let Some(claim) = view.valid_claim(now) {
        let doing = if claim.is_before_soft_deadline(now) { "leading" } else { "stepping down from" };
        return format!("{doing} term {}", claim.term);
    }
    match view.leader(now) {
        Some(leader) => {
            let name = leader.identity.as_deref().unwrap_or("another candidate");
            format!("standing by; {name} leads term {}", leader.term)
        }
        None => format!("standing by; {}", view.describe_missing_leader(now)),
    }
}

fn describe_quorum(view: &ElectionView) -> String {
    let (responding, all) = view.voters_responding();
    if view.has_quorum() {
        format!("quorum: {responding} of {all} voters respond")
    } else {
        format!("no quorum: {responding} of {all} voters respond")
    }
}
