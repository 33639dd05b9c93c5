//! The report of a check as text.

use std::fmt::Write as _;

use quorate_admin::check::{CheckReport, Finding, RecordedHolder, Severity, VoterFacts};
use quorate_admin::status::{Condition, needed};
use quorate_admin::wording::holder_name;
use quorate_runtime::printable;

use crate::cli::status::table::verdict;
use crate::cli::status::{change, groups};
use crate::cli::style::{Mark, Paint};

const HEADINGS: [&str; 9] =
    ["VOTER", "STANDING", "ROLE", "ROUND TRIP", "CONNECT", "CLOCK", "EVICTION", "SUBSCRIBERS", "SERVER"];
/// The indentation of a finding's continuation lines.
const INDENT: &str = "         ";

pub(super) fn table(check: &CheckReport, paint: Paint) -> String {
    let mut text = String::new();
    let mut fact = |name: &str, value: &str, mark: Mark| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<10}{}", paint.on(value, mark));
    };
    let CheckReport { voters, voters_answering: answering, report, .. } = check;
    if let Some(election) = &check.election {
        fact("election", election, Mark::Bold);
    }
    let mark = if report.has_quorum() { Mark::None } else { Mark::Bad };
    fact("voters", &format!("{answering} of {voters} answer, quorum {}", needed(report)), mark);
    change::line(report, &mut fact);
    let term =
        check.leader.as_ref().map_or_else(String::new, |leader| format!(", term {}", leader.leader.term));
    if check.election.is_some() {
        fact("leader", &(verdict(&check.report) + &term), Mark::None);
    }
    if !check.seen.is_empty() {
        fact("seen", &check.seen.iter().map(seen).collect::<Vec<_>>().join("; "), Mark::None);
    }
    crate::cli::status::trust::line(report.trust_servers, *voters, &mut fact);
    text.push('\n');
    let rows = check.voter.iter().map(|voter| (mark_of(voter, &check.findings), row(voter)));
    text.push_str(&paint.table(HEADINGS, rows));
    text.push_str(&groups::table(&check.groups, paint));
    text.push('\n');
    let merged = alike(&check.findings);
    for (finding, voters) in &merged {
        text.push_str(&one(finding, voters, paint));
    }
    text.push_str(&conclusion(&merged, paint));
    text
}

/// A holder, and the voters whose records name it.
fn seen(seen: &RecordedHolder) -> String {
    let name = holder_name(seen.identity.as_deref(), [seen.cluster.as_deref(), seen.address.as_deref()]);
    format!("{name} at {}", seen.voters.join(", "))
}

/// Merges equal findings about several voters.
fn alike(findings: &[Finding]) -> Vec<(&Finding, Vec<&str>)> {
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

fn one(finding: &Finding, voters: &[&str], paint: Paint) -> String {
    let Finding { severity, voter: _, topic: _, what, why, remedy } = finding;
    let names = if voters.is_empty() { String::new() } else { format!("{}: ", voters.join(", ")) };
    let word = format!("{:<8}", severity.word());
    // Escape the finding, which may contain text from servers and records.
    let what = printable_whole(what);
    format!("{} {names}{what}\n{INDENT}why: {why}\n{INDENT}do:  {remedy}\n", paint.on(&word, mark(*severity)))
}

/// Like [`printable`], without truncating long text.
fn printable_whole(text: &str) -> String {
    let characters: Vec<char> = text.chars().collect();
    characters.chunks(128).map(|part| printable(&part.iter().collect::<String>())).collect()
}

/// The numbers of failures and warnings.
fn conclusion(merged: &[(&Finding, Vec<&str>)], paint: Paint) -> String {
    let count = |severity| merged.iter().filter(|(finding, _)| finding.severity == severity).count();
    let failures = count(Severity::Failure);
    let warnings = count(Severity::Warning);
    let plural = |count: usize, word: &str| match count {
        0 => format!("no {word}"),
        1 => format!("1 {word}"),
        more => format!("{more} {word}s"),
    };
    let mark = match (failures, warnings) {
        (0, 0) => Mark::Good,
        (0, _) => Mark::Warn,
        _ => Mark::Bad,
    };
    let said = format!("{}, {}", plural(failures, "failure"), plural(warnings, "warning"));
    let gap = if merged.is_empty() { "" } else { "\n" };
    format!("{gap}{}\n", paint.on(&said, mark))
}

fn mark(severity: Severity) -> Mark {
    match severity {
        Severity::Note => Mark::None,
        Severity::Warning => Mark::Warn,
        Severity::Failure => Mark::Bad,
    }
}

fn mark_of(voter: &VoterFacts, findings: &[Finding]) -> Mark {
    let worst = findings
        .iter()
        .filter(|finding| finding.voter.as_ref() == Some(&voter.name))
        .map(|finding| finding.severity)
        .max();
    match (worst, voter.state) {
        (Some(severity @ (Severity::Warning | Severity::Failure)), _) => mark(severity),
        (_, Condition::Member) => Mark::Good,
        _ => Mark::None,
    }
}

fn row(voter: &VoterFacts) -> [String; 9] {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let ms = |ms: Option<f64>| or_dash(ms.map(|ms| format!("{ms:.2} ms")));
    [
        change::marked(&voter.name, voter.part),
        voter.state.word().to_owned(),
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
