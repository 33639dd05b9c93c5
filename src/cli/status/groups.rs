//! How `status` and `check` show the responses of a voter's Sentinels or cluster nodes.

use quorate_admin::status::{GroupReport, MemberReport};

use crate::cli::style::{ColourMode, TextStyle};

const HEADINGS: [&str; 5] = ["VOTER", "PRIMARY", "ASKED", "EPOCH", "ANSWER"];

/// Formats a blank line and a table of all Sentinels and cluster nodes. Empty if no voter has any.
pub(in crate::cli) fn table(groups: &[GroupReport], colour_mode: ColourMode) -> String {
    if groups.is_empty() {
        return String::new();
    }
    let rows = groups.iter().flat_map(|group| group.members.iter().map(|member| row(group, member)));
    format!("\n{}", colour_mode.table(HEADINGS, rows))
}

/// Summarizes which primary a voter's Sentinels or nodes report, for a line of `--watch`.
pub(super) fn summary(group: &GroupReport) -> String {
    let agreeing = group.members.iter().filter(|member| member.agrees).count();
    let primary = group.primary.as_deref().unwrap_or("unknown");
    format!("; primary of {}: {primary}, named by {agreeing} of {}", group.voter, group.members.len())
}

fn row(group: &GroupReport, member: &MemberReport) -> (TextStyle, [String; 5]) {
    let (mark, response) = match (&member.primary, member.agrees) {
        (Some(_), true) if group.has_witnesses => (TextStyle::None, "agrees".to_owned()),
        (Some(_), true) => (TextStyle::None, "agrees; no witness".to_owned()),
        (Some(primary), false) => (TextStyle::Warn, format!("names {primary}")),
        (None, _) => (TextStyle::Bad, member.error.clone().unwrap_or_default()),
    };
    let member_kind = if group.kind == "sentinel" { "Sentinel" } else { "node" };
    let cells = [
        group.voter.clone(),
        group.primary.clone().unwrap_or_else(|| "unknown".to_owned()),
        format!("{member_kind} {}", member.address),
        member.epoch.map_or_else(|| "-".to_owned(), |epoch| epoch.to_string()),
        response,
    ];
    (mark, cells)
}
