//! Findings about a change of voters. Two situations can produce two leaders (docs/reference/guarantees.md):
//! former voters that have lost the stored fact that they were replaced, and candidates that have only one of
//! the lists.

use std::collections::BTreeSet;

use quorate_config::Config;
use quorate_proto::{LeaseKey, ListStage, ListVersion, VoterResponse, VoterSet, quorum_of};
use quorate_runtime::{HolderInfo, VoterChangeStage, printable};
use quorate_steering::{CandidateStatus, NoteStore, RosterStore};

use super::examine::ExaminedVoter;
use super::finding::{Findings, Topic};
use crate::status::change::format_voter_change;
use crate::status::report::Report;
use crate::status::voter::VoterCondition;
use crate::wording::{REVOKE_ACCESS_REMEDY, abbreviate_names};

/// The candidates of the configured elections that have responded recently.
pub(crate) async fn candidates(config: &Config, notes: NoteStore) -> Vec<CandidateStatus> {
    match &config.election_set {
        Some(set) => RosterStore::for_names(&notes, &set.names).candidates().await,
        None => RosterStore::new(&notes).candidates().await,
    }
}

/// Whether a retired voter still responds, so that outdated candidates could use it.
fn is_reachable(voter: &ExaminedVoter) -> bool {
    voter.poll.round_trip.is_some()
}

/// The stage of the change that this voter stores; `None` if it did not respond, or stores other lists of
/// voters.
fn stored_list_version(voter: &ExaminedVoter) -> Option<ListVersion> {
    let VoterResponse::Observed(_) = voter.poll.response else { return None };
    ListVersion::parse(voter.poll.details.as_ref()?.electorate.as_ref()?, voter.poll.lists.text())
}

/// Reports a retired voter that still runs. No other check applies to retired voters.
pub(super) fn check_retired(voter: &ExaminedVoter, findings: &mut Findings<'_>) {
    if stored_list_version(voter).is_some_and(|version| version.stage == ListStage::Former) {
        findings.failure(
            Topic::VoterChange,
            "is retired, but still runs and stores the former list",
            "it has no record of the change, so candidates with only the former list can use it. With a majority of that \
             list they can elect a second leader",
            &format!("{REVOKE_ACCESS_REMEDY}; give all candidates the new list"),
        );
    } else if is_reachable(voter) {
        findings.warning(
            Topic::VoterChange,
            "is retired, but still runs",
            "once a majority of the former voters have lost their data, a candidate with only the former list can become \
             a second leader",
            REVOKE_ACCESS_REMEDY,
        );
    }
}

/// Findings about the change as a whole.
pub(super) fn check_voter_change(
    voters: &[ExaminedVoter],
    candidates: &[CandidateStatus],
    report: &Report,
    findings: &mut Findings<'_>,
) {
    let Some(change) = &report.voter_change else { return };
    let what = |stage: &str| format!("the change {} {stage}", format_voter_change(change));
    if change.stage == VoterChangeStage::Prepared {
        check_new_majority(report, findings);
    }

    match change.stage {
        VoterChangeStage::Prepared => findings.remark(
            Topic::VoterChange,
            what("is prepared"),
            "the former voters still decide, and a candidate with both lists needs a majority of each",
            "give all candidates both lists, then run `quorate change-voters`, with --gone for a former voter that is dead. \
             If the former voters were retired before, and the new ones have lost their data, remove `formerVoters`",
        ),
        VoterChangeStage::Joint => findings.warning(
            Topic::VoterChange,
            what("is under way"),
            "a leader needs a majority of each list, so fewer failures are tolerated",
            "wait for `quorate change-voters`; if it has ended, run it again",
        ),
        VoterChangeStage::Finished => return check_finished_change(voters, report, &what("has finished"), findings),
    }

    warn_of_outdated_processes(voters, candidates, findings);
}

/// Reports a failure if no majority of the new voters responds. The general quorum check counts only the
/// former voters, but candidates that are configured with both lists need both majorities.
fn check_new_majority(report: &Report, findings: &mut Findings<'_>) {
    let present = report.list.present();
    let answering: VoterSet =
        present.iter().filter(|&voter| report.voter[voter].state.is_responding()).collect();
    if !report.list.is_present_majority(answering) {
        let count = answering.len();
        let all = present.len();
        findings.failure(
            Topic::VoterChange,
            format!("{count} of {all} voters of the new list answer, and {} are needed", quorum_of(all)),
            "a candidate with both lists cannot lead, and does not become ready",
            "fix the problems that are reported for each voter, and keep the candidates with only the former list running until then",
        );
    }
}

/// Reports whether `formerVoters` can be removed after a finished change.
fn check_finished_change(voters: &[ExaminedVoter], report: &Report, what: &str, findings: &mut Findings<'_>) {
    let list = report.list;
    let names = |predicate: &dyn Fn(&ExaminedVoter, VoterCondition) -> bool| -> Vec<&str> {
        let all = voters.iter().zip(&report.voter);
        all.filter(|(voter, polled)| predicate(voter, polled.state))
            .map(|(voter, _)| voter.name.as_str())
            .collect()
    };

    // A voter without data accepts any list of voters, so it does not count as outdated.
    let behind = names(&|voter, state| {
        !matches!(state, VoterCondition::Retired | VoterCondition::Amnesia)
            && stored_list_version(voter) != Some(list.version())
    });
    let running = names(&|voter, state| state == VoterCondition::Retired && is_reachable(voter));
    let staying = list.former().intersection(list.present());

    if !behind.is_empty() {
        findings.warning(
            Topic::VoterChange,
            format!("{what}, but that cannot be seen at {}", behind.join(", ")),
            "a voter that has missed the end of the change does not vote for candidates without `formerVoters`",
            "keep `formerVoters`, and run `quorate change-voters` again when all voters answer",
        );
    } else if !running.is_empty() {
        findings.remark(
            Topic::VoterChange,
            what,
            "without `formerVoters` this check no longer sees the retired voters",
            &format!("take away Quorate's access to {}, then remove `formerVoters`", running.join(", ")),
        );
    } else if list.at(ListVersion::first(true)).is_quorum(staying) {
        findings.remark(
            Topic::VoterChange,
            format!("{what}: `formerVoters` can be removed"),
            "the voters that stay are a majority of the former list. If they lose their data, a candidate with only that \
             list can become a second leader",
            "make sure that the login of former configurations cannot use Quorate's keys at the voters that stay \
             (docs/operate/redis.md#lock-out-old-candidates); then remove `formerVoters` at all candidates",
        );
    } else {
        findings.remark(
            Topic::VoterChange,
            format!("{what}: `formerVoters` can be removed"),
            "all voters store the new list, and no retired voter answers",
            "remove it at all candidates, one by one, and keep candidates locked out of the retired voters",
        );
    }
}

fn warn_of_outdated_processes(
    voters: &[ExaminedVoter],
    candidates: &[CandidateStatus],
    findings: &mut Findings<'_>,
) {
    let mut warn = |what: &str, names: BTreeSet<String>| {
        if !names.is_empty() {
            findings.warning(
                Topic::VoterChange,
                format!("{what}: {}", abbreviate_names(&Vec::from_iter(names))),
                "with only the former list a process is inert (cannot be elected) once the change begins, and \
                 may become a second leader if former voters lose their data later. With only the new list it \
                 may do so now",
                "restart them with `voters` and `formerVoters` as here. A process that has ended is listed for a few TTLs",
            );
        }
    };
    warn("holders without both lists", voters.iter().flat_map(holders_without_both_lists).collect());
    let without = candidates.iter().filter(|candidate| !candidate.has_former_voters);
    warn("candidates without both lists", without.map(|candidate| printable(&candidate.identity)).collect());
}

/// The identities of holders that lack one of the two voter lists. Covers all elections and locks of the key
/// prefix that the Redis user may list.
fn holders_without_both_lists(voter: &ExaminedVoter) -> impl Iterator<Item = String> {
    let survey = voter.survey.as_ref().ok().or(voter.election_only_survey.as_ref());
    let records = survey.into_iter().flat_map(|survey| survey.records().map(|(_, record)| record));
    let held =
        records.filter(|record| !record.is_released && !record.holder.is_empty()).map(|record| record.who);
    let is_held = matches!(voter.poll.response, VoterResponse::Observed(seen) if matches!(seen.key, LeaseKey::Holders { .. }));
    let polled = if is_held { voter.poll.details.as_ref().map(|details| details.who.clone()) } else { None };
    let holders = held.chain(polled).map(|who| HolderInfo::parse(&who));
    holders
        .filter(|holder| holder.lists.as_deref() != Some(voter.poll.lists.text()))
        .map(|holder| holder.identity.unwrap_or_else(|| "(without a name)".to_owned()))
}
