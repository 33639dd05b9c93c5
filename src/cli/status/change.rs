//! How `status` and `check` show a change of voters.

use quorate_admin::status::{Part, Report, from_to};
use quorate_proto::quorum_of;
use quorate_runtime::{VoterChangeStage, VoterChangeStatus};

use crate::cli::style::Mark;

/// A voter's name for a table, marked if the voter is new or retiring. The STANDING column shows a retired
/// voter.
pub(in crate::cli) fn marked(name: &str, part: Part) -> String {
    match part {
        Part::New => format!("{name} (new)"),
        Part::Retiring => format!("{name} (retiring)"),
        Part::Stays | Part::Retired => name.to_owned(),
    }
}

/// Passes a line about the change of voters to `fact`, if a change is configured.
pub(in crate::cli) fn line(report: &Report, fact: &mut impl FnMut(&str, &str, Mark)) {
    let Some(change) = &report.voter_change else { return };
    let answering = report.voter.iter().filter(|voter| voter.reachable && change.to.contains(&voter.name));
    let (stage, mark) = match change.stage {
        VoterChangeStage::Prepared if answering.count() < quorum_of(change.to.len()) => (
            "prepared; no majority of the new list answers, so candidates with both lists cannot lead",
            Mark::Warn,
        ),
        VoterChangeStage::Prepared => (
            "prepared; candidates with only the former list can still lead until `quorate change-voters`",
            Mark::None,
        ),
        VoterChangeStage::Joint => {
            ("under way; both lists decide until `quorate change-voters` ends", Mark::Warn)
        }
        VoterChangeStage::Finished => {
            ("finished; `quorate check` says when to remove formerVoters", Mark::None)
        }
    };
    fact("change", &format!("{}: {stage}", from_to(change)), mark);
}

/// Summarizes the change of voters for a line of `--watch`.
pub(super) fn summary(report: &Report) -> String {
    let summary =
        |change: &VoterChangeStatus| format!("; change {}: {}", from_to(change), change.stage.word());
    report.voter_change.as_ref().map(summary).unwrap_or_default()
}
