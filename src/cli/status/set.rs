//! Formats the status of a set of elections as text.

use std::fmt::Write as _;

use quorate_admin::status::{Report, SetReport};
use quorate_admin::wording::abbreviate_names;
use quorate_runtime::Pause;

use super::{candidates, change, findings, table, trust};
use crate::cli::style::{ColourMode, TextStyle};

const MAX_LISTED_LEADERLESS: usize = 20;

pub(super) fn table(set: &SetReport, colour_mode: ColourMode) -> String {
    let mut text = String::new();
    let mut write_field = |name: &str, value: &str, mark: TextStyle| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<10}{}", colour_mode.on(value, mark));
    };

    let all = set.elections.len();
    let without = set.without_leader.len();
    let (vacancies, mark) = findings::vacancies(&set.findings);
    let state = if set.has_quorum {
        format!("{all}, {vacancies}")
    } else {
        format!("{all}; too few voters answer to say who leads {without} of them")
    };
    let are_voters_new = set.elections.first().is_some_and(|first| first.are_voters_new);
    write_field("elections", &state, if are_voters_new { TextStyle::None } else { mark });
    findings::lines(&set.findings, &mut write_field);
    if let Some(problem) = candidates::standby_problem(&set.candidates) {
        write_field("problem", &problem, TextStyle::Bad);
    }

    if let Some(first) = set.elections.first() {
        write_field("voters", &table::voter_summary(first), table::voter_summary_style(first));
        change::line(first, &mut write_field);
    }
    if !set.candidates.is_empty() {
        write_field("processes", &candidates::names(&set.candidates), TextStyle::None);
    }
    if let Some(warning) = candidates::undeclared_sharing_warning(&set.candidates) {
        write_field("shared", &warning, TextStyle::Warn);
    }
    candidates::revision_lines(&set.candidates, &set.absent_revisions, &mut write_field);
    if let Some(first) = set.elections.first() {
        trust::line(first, &mut write_field);
    }

    let rows = set.leaders.iter().map(|share| {
        let names = &share.elections;
        (TextStyle::None, [share.named.clone(), names.len().to_string(), abbreviate_names(names)])
    });
    if !set.leaders.is_empty() {
        text.push('\n');
        text.push_str(&colour_mode.table(["LEADER", "LEADS", "ELECTIONS"], rows));
    }

    let without = || set.elections.iter().filter(|report| report.leader.is_none());
    if without().next().is_some() {
        let why = |report: &Report| {
            report.pause.as_ref().map_or_else(|| table::leader_summary(report), Pause::sentence)
        };
        let rows = without()
            .take(MAX_LISTED_LEADERLESS)
            .map(|report| (table::leader_style(report), [report.election.clone(), why(report)]));
        text.push('\n');
        text.push_str(&colour_mode.table(["WITHOUT A LEADER", ""], rows));
        if let Some(more @ 1..) = without().count().checked_sub(MAX_LISTED_LEADERLESS) {
            let _ = writeln!(text, "and {more} more; -o json names all");
        }
    }

    let Some(first) = set.elections.first() else { return text };
    text.push('\n');
    text.push_str(&table::voters_table(first, colour_mode));
    if !first.remarks_for_people.is_empty() {
        text.push('\n');
        for remark in &first.remarks_for_people {
            let _ = writeln!(text, "{remark}");
        }
    }

    text
}

/// Summarizes the set's leaders for a line of `--watch`.
pub(super) fn summary(set: &SetReport) -> String {
    let shares = set.leaders.iter().map(|share| format!("{} {}", share.named, share.elections.len()));
    let without = &set.without_leader;
    let without = if without.is_empty() {
        String::new()
    } else {
        let state = if set.has_quorum { "without a leader" } else { "unknown" };
        format!("; {} {state}: {}", without.len(), abbreviate_names(without))
    };
    let change = set.elections.first().map_or_default(change::summary);
    let work = findings::summary(&set.findings);
    format!(
        "{} elections: {}{without}{work}{change}",
        set.elections.len(),
        shares.collect::<Vec<_>>().join(", ")
    )
}
