//! How `status` shows the findings about several elections. The status page shows the same texts.

use quorate_steering::health::{Finding, FindingKind};

use crate::cli::style::TextStyle;

/// How many of the elections lack a leader, and how many need none.
pub(super) fn vacancies(findings: &[Finding]) -> (String, TextStyle) {
    let count =
        |kind| findings.iter().find(|finding| finding.kind == kind).map_or(0, |finding| finding.count);
    let without = count(FindingKind::Vacant) + count(FindingKind::Unknown);
    let others = [(count(FindingKind::Paused), "paused"), (count(FindingKind::Free), "free")];
    let others =
        others.map(|(count, word)| if count == 0 { String::new() } else { format!(", {count} {word}") });
    (
        format!("{without} without a leader{}", others.concat()),
        if without == 0 { TextStyle::Good } else { TextStyle::Bad },
    )
}

/// Shows the findings about leases and work, each with its elections and reasons.
pub(super) fn lines(findings: &[Finding], write_field: &mut impl FnMut(&str, &str, TextStyle)) {
    for finding in findings.iter().filter(|finding| !finding.details.is_empty()) {
        let (name, style) =
            if finding.is_fault { ("problem", TextStyle::Bad) } else { ("note", TextStyle::Warn) };
        write_field(name, &finding.title, style);
        for detail in &finding.details {
            write_field("", detail, TextStyle::None);
        }
    }
}

/// The faults of the work, for the end of a line of `--watch`.
pub(super) fn summary(findings: &[Finding]) -> String {
    let faults = findings.iter().filter(|finding| finding.is_fault && finding.kind != FindingKind::InDoubt);
    let described =
        faults.filter_map(|finding| Some(format!("; {} ({})", finding.title, finding.details.first()?)));
    described.collect()
}
