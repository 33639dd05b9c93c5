//! How `status` and `check` show a change of voters.

use quorate_admin::status::{ChangeRole, Report, format_voter_change};
use quorate_proto::quorum_of;
use quorate_runtime::{VoterChangeStage, VoterChangeStatus};

use crate::cli::style::TextStyle;

/// A voter's name for a table, marked if the voter is new or retiring. Another column shows a retired voter.
pub(in crate::cli) fn name_with_change_remark(name: &str, part: ChangeRole) -> String {
    match part {
        ChangeRole::New => format!("{name} (new)"),
        ChangeRole::Retiring => format!("{name} (retiring)"),
        ChangeRole::Stays | ChangeRole::Retired => name.to_owned(),
    }
}

/// Passes a line about the change of voters to `write_field`, if a change is configured.
pub(in crate::cli) fn line(report: &Report, write_field: &mut impl FnMut(&str, &str, TextStyle)) {
    let Some(change) = &report.voter_change else { return };
    let answering = report.voter.iter().filter(|voter| voter.reachable && change.to.contains(&voter.name));
    let (stage, mark) = match change.stage {
        VoterChangeStage::Prepared if answering.count() < quorum_of(change.to.len()) => (
            "prepared; no majority of the new list answers, so candidates with both lists cannot lead",
            TextStyle::Warn,
        ),
        VoterChangeStage::Prepared => (
            "prepared; candidates with only the former list can still lead until `quorate change-voters`",
            TextStyle::None,
        ),
        VoterChangeStage::Joint => (
            "under way; a leader needs a majority of both lists until `quorate change-voters` ends",
            TextStyle::Warn,
        ),
        VoterChangeStage::Finished => {
            ("finished; `quorate check` says when to remove formerVoters", TextStyle::None)
        }
    };
    write_field("change", &format!("{}: {stage}", format_voter_change(change)), mark);
}

/// Summarizes the change of voters for a line of `--watch`.
pub(super) fn summary(report: &Report) -> String {
    let summary = |change: &VoterChangeStatus| {
        format!("; change {}: {}", format_voter_change(change), change.stage.word())
    };
    report.voter_change.as_ref().map_or_default(summary)
}
