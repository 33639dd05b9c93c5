//! Findings about records of format 1. This version converts them, and cannot run next to the program that made them
//! (protocol.md §7).

use super::examine::Examined;
use super::finding::{Findings, Topic};
use crate::cli::style::some_of;

/// Records with another list of voters have findings of their own.
pub(super) fn judge(voter: &Examined, electorate: &str, findings: &mut Findings<'_>) {
    let Some(survey) = voter.survey.as_ref().ok().or(voter.narrow_survey.as_ref()) else { return };
    let ours =
        survey.owners.iter().filter(|(owner, _)| owner.voters.is_empty() || owner.voters == electorate);
    let elections = ours.flat_map(|(_, elections)| elections).map(String::as_str);
    let (led, others): (Vec<&str>, Vec<&str>) =
        elections.partition(|election| survey.is_held_by_format_1(election));
    if !led.is_empty() {
        findings.failure(
            Topic::Format,
            format!("a program of record format 1 (commit 1723ee8) holds {}", some_of(&led)),
            "this version converts the records, and that program cannot read them afterwards: next to it two may lead",
            "stop all such programs before a candidate of this version starts, or upgrade them to commit 8712a15 first \
             (docs/upgrading.md)",
        );
    }
    if !others.is_empty() {
        findings.note(
            Topic::Format,
            format!("records of format 1 are left of {}", some_of(&others)),
            "a candidate of this version converts them, and programs of commit 1723ee8 cannot read them afterwards",
            "nothing, if no program of commit 1723ee8 runs any more; else stop those first (docs/upgrading.md)",
        );
    }
}
