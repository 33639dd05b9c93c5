//! The report of a check as text.

use std::fmt::Write as _;

use quorate_admin::check::{CheckReport, Finding, RecordedHolder, Severity, VoterFacts};
use quorate_admin::status::{VoterCondition, format_quorum};
use quorate_admin::wording::holder_name;
use quorate_runtime::printable;

use crate::cli::status::table::leader_summary;
use crate::cli::status::{change, groups};
use crate::cli::style::{ColourMode, TextStyle};

const HEADINGS: [&str; 9] =
    ["VOTER", "STANDING", "ROLE", "ROUND TRIP", "CONNECT", "CLOCK", "EVICTION", "SUBSCRIBERS", "SERVER"];
/// The indentation of a finding's continuation lines.
const INDENT: &str = "         ";

pub(super) fn table(check: &CheckReport, colour_mode: ColourMode) -> String {
    let mut text = String::new();
    let mut write_field = |name: &str, value: &str, mark: TextStyle| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<10}{}", colour_mode.on(value, mark));
    };

    let CheckReport { voters, voters_answering: answering, report, .. } = check;
    if let Some(election) = &check.election {
        write_field("election", election, TextStyle::Bold);
    }
    let mark = if report.has_quorum() { TextStyle::None } else { TextStyle::Bad };
    write_field("voters", &format!("{answering} of {voters} answer, quorum {}", format_quorum(report)), mark);
    change::line(report, &mut write_field);
    let term =
        check.leader.as_ref().map_or_else(String::new, |leader| format!(", term {}", leader.leader.term));
    if check.election.is_some() {
        write_field("leader", &(leader_summary(&check.report) + &term), TextStyle::None);
    }
    if !check.seen.is_empty() {
        write_field("seen", &check.seen.iter().map(seen).collect::<Vec<_>>().join("; "), TextStyle::None);
    }
    crate::cli::status::trust::line(report, &mut write_field);

    text.push('\n');
    let rows = check.voter.iter().map(|voter| (voter_style(voter, &check.findings), row(voter)));
    text.push_str(&colour_mode.table(HEADINGS, rows));
    text.push_str(&groups::table(&check.groups, colour_mode));

    text.push('\n');
    let merged = merge_equal_findings(&check.findings);
    for (finding, voters) in &merged {
        text.push_str(&format_finding(finding, voters, colour_mode));
    }
    text.push_str(&conclusion(&merged, colour_mode));
    text
}

/// A holder, and the voters whose records name it.
fn seen(seen: &RecordedHolder) -> String {
    let name = holder_name(seen.identity.as_deref(), [seen.cluster.as_deref(), seen.address.as_deref()]);
    format!("{name} at {}", seen.voters.join(", "))
}

fn merge_equal_findings(findings: &[Finding]) -> Vec<(&Finding, Vec<&str>)> {
    let mut merged: Vec<(&Finding, Vec<&str>)> = Vec::new();
    for finding in findings {
        let what = |finding: &Finding| (finding.voter.is_some(), Finding { voter: None, ..finding.clone() });
        let is_same = |(first, _): &&mut (&Finding, Vec<&str>)| what(first) == what(finding);
        match merged.iter_mut().find(is_same) {
            Some((_, voters)) => voters.extend(finding.voter.as_deref()),
            None => merged.push((finding, finding.voter.as_deref().into_iter().collect())),
        }
    }
    merged
}

fn format_finding(finding: &Finding, voters: &[&str], colour_mode: ColourMode) -> String {
    let Finding { severity, voter: _, topic: _, what, why, remedy } = finding;
    let names = if voters.is_empty() { String::new() } else { format!("{}: ", voters.join(", ")) };
    let word = format!("{:<8}", severity.word());
    // Escape the finding, which may contain text from servers and records.
    let what = printable_untruncated(what);
    format!(
        "{} {names}{what}\n{INDENT}why: {why}\n{INDENT}do:  {remedy}\n",
        colour_mode.on(&word, severity_style(*severity))
    )
}

/// Like [`printable`], without truncating long text.
fn printable_untruncated(text: &str) -> String {
    let characters: Vec<char> = text.chars().collect();
    characters.chunks(128).map(|part| printable(&part.iter().collect::<String>())).collect()
}

/// The numbers of failures and warnings.
fn conclusion(merged: &[(&Finding, Vec<&str>)], colour_mode: ColourMode) -> String {
    let count = |severity| merged.iter().filter(|(finding, _)| finding.severity == severity).count();
    let failures = count(Severity::Failure);
    let warnings = count(Severity::Warning);
    let plural = |count: usize, word: &str| match count {
        0 => format!("no {word}"),
        1 => format!("1 {word}"),
        more => format!("{more} {word}s"),
    };
    let mark = match (failures, warnings) {
        (0, 0) => TextStyle::Good,
        (0, _) => TextStyle::Warn,
        _ => TextStyle::Bad,
    };
    let summary = format!("{}, {}", plural(failures, "failure"), plural(warnings, "warning"));
    let gap = if merged.is_empty() { "" } else { "\n" };
    format!("{gap}{}\n", colour_mode.on(&summary, mark))
}

fn severity_style(severity: Severity) -> TextStyle {
    match severity {
        Severity::Remark => TextStyle::None,
        Severity::Warning => TextStyle::Warn,
        Severity::Failure => TextStyle::Bad,
    }
}

fn voter_style(voter: &VoterFacts, findings: &[Finding]) -> TextStyle {
    let worst = findings
        .iter()
        .filter(|finding| finding.voter.as_ref() == Some(&voter.name))
        .map(|finding| finding.severity)
        .max();
    match (worst, voter.state) {
        (Some(severity @ (Severity::Warning | Severity::Failure)), _) => severity_style(severity),
        (_, VoterCondition::Member) => TextStyle::Good,
        _ => TextStyle::None,
    }
}

fn row(voter: &VoterFacts) -> [String; 9] {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let ms = |ms: Option<f64>| or_dash(ms.map(|ms| format!("{ms:.2} ms")));
    [
        change::name_with_change_remark(&voter.name, voter.part),
        voter.state.as_str().to_owned(),
        or_dash(
            voter
                .role
                .clone()
                .map(|role| if role == "master" { "primary".to_owned() } else { "replica".to_owned() }),
        ),
        ms(voter.round_trip_ms),
        ms(voter.connect_ms),
        or_dash(voter.clock_offset_ms.map(|ms| format!("{ms:+.2} ms"))),
        or_dash(voter.eviction_policy.clone()),
        or_dash(voter.listening.map(|count| count.to_string())),
        or_dash(voter.server.clone()),
    ]
}
