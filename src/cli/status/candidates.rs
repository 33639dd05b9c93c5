//! How `status` shows the candidates.

use std::collections::BTreeSet;

use quorate_admin::status::CandidateReport;
use quorate_admin::wording::abbreviate_names;
use quorate_steering::health::standby_failures;
use quorate_steering::{RevisionStanding, RevisionStatus};

use crate::cli::style::TextStyle;

/// The candidates in one line.
pub(super) fn names(candidates: &[CandidateReport]) -> String {
    candidates.iter().map(describe_candidate).collect::<Vec<_>>().join(", ")
}

fn describe_candidate(
    CandidateReport { identity, priority, unable, silent_ms, .. }: &CandidateReport,
) -> String {
    let priority = (*priority > 0).then(|| format!("priority {priority}"));
    let unable = unable.as_ref().map(|why| format!("cannot lead: {why}"));
    let silent = silent_ms.map(|ms| format!("silent; its last status is {} s old", ms / 1000));
    let more: Vec<_> = priority.into_iter().chain(unable).chain(silent).collect();
    if more.is_empty() { identity.clone() } else { format!("{identity} ({})", more.join("; ")) }
}

/// The candidates whose command has failed while they stood by, if any.
pub(super) fn standby_problem(candidates: &[CandidateReport]) -> Option<String> {
    standby_failures(candidates.iter().map(|one| (one.identity.as_str(), one.standby_exit_code)))
}

/// A warning if the candidates belong to several workloads or namespaces without declaring a shared election,
/// or to clusters that rollouts cannot tell apart.
pub(super) fn undeclared_sharing_warning(candidates: &[CandidateReport]) -> Option<String> {
    let owners = CandidateReport::undeclared_owners(candidates);
    if owners.is_empty() {
        return CandidateReport::cluster_warning(candidates).map(str::to_owned);
    }
    Some(format!(
        "{} compete for the same lease. Give each an election of its own, or declare that they share one \
             (docs/reference/inject.md#share-an-election)",
        abbreviate_names(&owners)
    ))
}

/// Shows each revision that has candidates, once, and then the revisions whose pods are down after a trial.
pub(super) fn revision_lines(
    candidates: &[CandidateReport],
    absent: &[RevisionStatus],
    write_field: &mut impl FnMut(&str, &str, TextStyle),
) {
    let mut shown = BTreeSet::new();
    for candidate in candidates {
        let Some(revision) = candidate.revision.as_ref().filter(|revision| shown.insert(&revision.name))
        else {
            continue;
        };
        let mark = match revision.standing {
            RevisionStanding::Proven => TextStyle::None,
            RevisionStanding::Failed => TextStyle::Bad,
            RevisionStanding::Pending | RevisionStanding::Trial | RevisionStanding::Untried => {
                TextStyle::Warn
            }
        };
        write_field("rollout", &revision.message(), mark);
    }

    // A failed revision without pods is only a warning, because it may have been rolled back.
    for revision in absent {
        write_field("rollout", &revision.absent_message(), TextStyle::Warn);
    }
}
