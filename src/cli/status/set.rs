//! Formats the status of a set of elections as text.

use std::fmt::Write as _;

use quorate_admin::status::{Report, SetReport};
use quorate_admin::wording::some_of;
use quorate_runtime::Pause;

use super::{candidates, change, table, trust};
use crate::cli::style::{Mark, Paint};

/// How many elections without a leader the table lists.
const LISTED: usize = 20;

pub(super) fn table(set: &SetReport, paint: Paint) -> String {
    let mut text = String::new();
    let mut fact = |name: &str, value: &str, mark: Mark| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<10}{}", paint.on(value, mark));
    };
    let all = set.elections.len();
    let without = set.without_leader.len();
    let worst = set.elections.iter().find(|report| report.leader.is_none());
    let mark = worst.map_or(Mark::Good, table::leader_mark);
    let state = if set.has_quorum {
        format!("{all}, {without} without a leader")
    } else {
        format!("{all}; too few voters answer to say who leads {without} of them")
    };
    fact("elections", &state, mark);
    if let Some(unready) = unready_work(set) {
        fact("work", &unready, Mark::Bad);
    }
    if let Some(first) = set.elections.first() {
        fact("voters", &table::voters(first), table::voters_mark(first));
        change::line(first, &mut fact);
    }
    if !set.candidates.is_empty() {
        fact("processes", &candidates::names(&set.candidates), Mark::None);
    }
    if let Some(warning) = candidates::undeclared_sharing(&set.candidates) {
        fact("shared", &warning, Mark::Warn);
    }
    candidates::revision_lines(&set.candidates, &set.absent_revisions, &mut fact);
    trust::line(set.trust_servers, set.elections.first().map_or(0, |first| first.voters), &mut fact);
    let rows = set.leaders.iter().map(|share| {
        let names: Vec<_> = share.elections.iter().map(String::as_str).collect();
        (Mark::None, [share.named.clone(), names.len().to_string(), some_of(&names)])
    });
    if !set.leaders.is_empty() {
        text.push('\n');
        text.push_str(&paint.table(["LEADER", "LEADS", "ELECTIONS"], rows));
    }
    let without = || set.elections.iter().filter(|report| report.leader.is_none());
    if without().next().is_some() {
        let why =
            |report: &Report| report.pause.as_ref().map_or_else(|| table::verdict(report), Pause::sentence);
        let rows = without()
            .take(LISTED)
            .map(|report| (table::leader_mark(report), [report.election.clone(), why(report)]));
        text.push('\n');
        text.push_str(&paint.table(["WITHOUT A LEADER", ""], rows));
        if let Some(more @ 1..) = without().count().checked_sub(LISTED) {
            let _ = writeln!(text, "and {more} more; -o json names all");
        }
    }
    let notes = set.elections.first().map(|first| first.notes_for_people.as_slice()).unwrap_or_default();
    if !notes.is_empty() {
        text.push('\n');
        for note in notes {
            let _ = writeln!(text, "{note}");
        }
    }
    text
}

/// Names the elections whose work is known not to be ready, if there are any.
fn unready_work(set: &SetReport) -> Option<String> {
    let describe = |report: &Report| Some(format!("{} ({})", report.election, report.unready_work()?));
    let unready: Vec<_> = set.elections.iter().filter_map(describe).collect();
    let names: Vec<_> = unready.iter().map(String::as_str).collect();
    (!names.is_empty()).then(|| format!("not ready: {}", some_of(&names)))
}

/// Summarizes the set's leaders for a line of `--watch`.
pub(super) fn summary(set: &SetReport) -> String {
    let shares = set.leaders.iter().map(|share| format!("{} {}", share.named, share.elections.len()));
    let without: Vec<_> = set.without_leader.iter().map(String::as_str).collect();
    let without = if without.is_empty() {
        String::new()
    } else {
        let state = if set.has_quorum { "without a leader" } else { "unknown" };
        format!("; {} {state}: {}", without.len(), some_of(&without))
    };
    let change = set.elections.first().map(change::summary).unwrap_or_default();
    let work = unready_work(set).map_or_else(String::new, |unready| format!("; work {unready}"));
    format!(
        "{} elections: {}{without}{work}{change}",
        set.elections.len(),
        shares.collect::<Vec<_>>().join(", ")
    )
}
