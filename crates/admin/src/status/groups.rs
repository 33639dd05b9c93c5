//! What the Sentinels or the nodes of a voter say, for `quorate status` and `quorate check`.

use quorate_redis::{GroupSurvey, MemberAnswer};
use quorate_runtime::printable;
use serde::Serialize;

use crate::cli::style::{Mark, Paint};

const HEADINGS: [&str; 5] = ["VOTER", "PRIMARY", "ASKED", "EPOCH", "ANSWER"];

/// A voter that is under Sentinel, or is a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::cli) struct GroupReport {
    voter: String,
    /// `sentinel` or `cluster`.
    kind: &'static str,
    /// Whether the primary counts only if a majority of the members names it.
    has_witnesses: bool,
    /// `HOST:PORT`; null if no majority names one.
    primary: Option<String>,
    members: Vec<MemberReport>,
}

/// A configured Sentinel or node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct MemberReport {
    address: String,
    /// The primary that it names.
    primary: Option<String>,
    epoch: Option<u64>,
    /// Whether it names the primary that counts.
    agrees: bool,
    error: Option<String>,
}

/// Whether this answer names the primary that counts.
pub(in crate::cli) fn agrees(survey: &GroupSurvey, answer: &MemberAnswer) -> bool {
    survey.verdict.as_ref().is_ok_and(|verdict| verdict.testimony.primary == answer.testimony.primary)
}

impl GroupReport {
    pub(in crate::cli) fn new(voter: &str, survey: &GroupSurvey) -> Self {
        let members = survey.answers.iter().map(|(address, answer)| MemberReport {
            address: address.server(),
            primary: answer.as_ref().ok().map(|answer| answer.address.server()),
            epoch: answer.as_ref().ok().map(|answer| answer.testimony.primary.epoch),
            agrees: answer.as_ref().is_ok_and(|answer| agrees(survey, answer)),
            error: answer.as_ref().err().map(|error| printable(&error.advice().0)),
        });
        Self {
            voter: voter.to_owned(),
            kind: if survey.group.primary_name.is_some() { "sentinel" } else { "cluster" },
            has_witnesses: survey.group.has_witnesses(),
            primary: survey.verdict.as_ref().ok().map(|verdict| verdict.address.server()),
            members: members.collect(),
        }
    }

    /// For a line of `--watch`.
    pub(super) fn summary(&self) -> String {
        let agreeing = self.members.iter().filter(|member| member.agrees).count();
        let primary = self.primary.as_deref().unwrap_or("unknown");
        format!("; primary of {}: {primary}, named by {agreeing} of {}", self.voter, self.members.len())
    }

    fn row(&self, member: &MemberReport) -> (Mark, [String; 5]) {
        let (mark, answer) = match (&member.primary, member.agrees) {
            (Some(_), true) if self.has_witnesses => (Mark::None, "agrees".to_owned()),
            (Some(_), true) => (Mark::None, "agrees; no witness".to_owned()),
            (Some(primary), false) => (Mark::Warn, format!("names {primary}")),
            (None, _) => (Mark::Bad, member.error.clone().unwrap_or_default()),
        };
        let asked = if self.kind == "sentinel" { "Sentinel" } else { "node" };
        let cells = [
            self.voter.clone(),
            self.primary.clone().unwrap_or_else(|| "unknown".to_owned()),
            format!("{asked} {}", member.address),
            member.epoch.map_or_else(|| "-".to_owned(), |epoch| epoch.to_string()),
            answer,
        ];
        (mark, cells)
    }
}

/// An empty line and a row for each member; nothing if there are no groups.
pub(in crate::cli) fn table(groups: &[GroupReport], paint: Paint) -> String {
    if groups.is_empty() {
        return String::new();
    }
    let rows = groups.iter().flat_map(|group| group.members.iter().map(|member| group.row(member)));
    format!("\n{}", paint.table(HEADINGS, rows))
}
