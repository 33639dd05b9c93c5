//! The responses of a voter's Sentinels or cluster nodes, for `quorate status` and `quorate check`.

use quorate_redis::{GroupSurvey, MemberInfo};
use quorate_runtime::printable;
use serde::Serialize;

/// A voter that is under Sentinel, or is a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupReport {
    /// The voter's name.
    pub voter: String,
    /// The kind of group: `sentinel` or `cluster`.
    pub kind: &'static str,
    /// Whether the primary counts only if a majority of the members names it.
    pub has_witnesses: bool,
    /// The primary's `HOST:PORT`; null if no majority agrees on a primary.
    pub primary: Option<String>,
    /// The voter's Sentinels or nodes.
    pub members: Vec<MemberReport>,
}

/// A configured Sentinel or node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MemberReport {
    /// The member's `HOST:PORT`.
    pub address: String,
    /// The primary that this member reports.
    pub primary: Option<String>,
    /// The configuration epoch of the reported primary.
    pub epoch: Option<u64>,
    /// Whether this member reports the primary that Quorate accepts.
    pub agrees: bool,
    /// Why this member reported no primary.
    pub error: Option<String>,
}

/// Whether this response names the primary that Quorate accepts.
pub(crate) fn agrees(survey: &GroupSurvey, answer: &MemberInfo) -> bool {
    survey
        .verdict
        .as_ref()
        .is_ok_and(|verdict| verdict.witness_report.primary == answer.witness_report.primary)
}

impl GroupReport {
    pub(crate) fn new(voter: &str, survey: &GroupSurvey) -> Self {
        let members = survey.answers.iter().map(|(address, answer)| MemberReport {
            address: address.server(),
            primary: answer.as_ref().ok().map(|answer| answer.address.server()),
            epoch: answer.as_ref().ok().map(|answer| answer.witness_report.primary.epoch),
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
}
