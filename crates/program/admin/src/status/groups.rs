//! The responses of a voter's Sentinels or cluster nodes, for `quorate status` and `quorate check`.

use quorate_redis::{GroupSurvey, MemberInfo};
use quorate_runtime::printable;
use serde::Serialize;

/// The Sentinels or Redis Cluster nodes of one voter, and the primary that they report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupReport {
    /// The voter's name.
    pub voter: String,
    /// The kind of group: `sentinel` or `cluster`.
    pub kind: &'static str,
    /// Whether the primary counts only if a majority of the Sentinels or nodes reports it as the primary.
    pub has_witnesses: bool,
    /// The primary's `HOST:PORT`; null if no majority agrees on a primary.
    pub primary: Option<String>,
    /// The voter's Sentinels or nodes.
    pub members: Vec<MemberReport>,
}

/// A configured Sentinel or node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MemberReport {
    /// The `HOST:PORT` of the Sentinel or node.
    pub address: String,
    /// The primary that this Sentinel or node reports.
    pub primary: Option<String>,
    /// The configuration epoch of the reported primary: a number that Redis raises at each failover.
    pub epoch: Option<u64>,
    /// Whether this Sentinel or node reports the primary that Quorate accepts.
    pub agrees: bool,
    /// Why this Sentinel or node reported no primary.
    pub error: Option<String>,
}

/// Whether this response names the primary that Quorate accepts.
pub(crate) fn agrees_on_primary(survey: &GroupSurvey, answer: &MemberInfo) -> bool {
    survey
        .verdict
        .as_ref()
        .is_ok_and(|verdict| verdict.witness_report.primary == answer.witness_report.primary)
}

/// Whether witnesses confirm the primary of this voter.
pub(crate) fn has_witnesses(groups: &[GroupReport], voter: &str) -> bool {
    groups.iter().any(|group| group.voter == voter && group.has_witnesses)
}

impl GroupReport {
    pub(crate) fn new(voter: &str, survey: &GroupSurvey) -> Self {
        let members = survey.responses.iter().map(|(address, answer)| MemberReport {
            address: address.server(),
            primary: answer.as_ref().ok().map(|answer| answer.address.server()),
            epoch: answer.as_ref().ok().map(|answer| answer.witness_report.primary.epoch),
            agrees: answer.as_ref().is_ok_and(|answer| agrees_on_primary(survey, answer)),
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
