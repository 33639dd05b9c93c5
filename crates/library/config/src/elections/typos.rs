//! Finds names that are legal and probably mistakes. A candidate with such a name would lead an election of
//! its own, next to the leader of the intended election.

use std::fmt::Display;

use super::pattern::Pattern;
use crate::problem::sanitize_value;

/// The most warnings to show. Further warnings are only counted, because every line of a generated file may
/// have the same mistake.
const MAX_WARNINGS: usize = 5;

const QUOTES: [char; 10] = ['"', '\'', '`', '“', '”', '„', '‘', '’', '«', '»'];
/// The markers that begin a comment in other formats.
const COMMENT_PREFIXES: [&str; 4] = ["#", "//", ";", "-- "];
/// The separators that other tools write between the bounds of a bracketed range.
const RANGE_SEPARATORS: [char; 6] = ['-', '–', ':', '.', '…', '~'];

/// A kind of mistake.
struct Typo {
    matches: fn(&str) -> bool,
    /// The warning's text, worded to follow the election's name.
    warning: &'static str,
}

/// The known kinds of mistake. Only the first match is reported for a name.
const TYPOS: [Typo; 6] = [
    Typo {
        matches: has_comment,
        warning: "has a remark, which is part of the name: write it on a line of its own that begins with #",
    },
    Typo { matches: is_quoted, warning: "has quotes, which are part of the name: remove them" },
    Typo {
        matches: has_variable,
        warning: "has a variable that nothing has replaced, which is part of the name: write its value, also in a range",
    },
    Typo {
        matches: has_misspelt_range,
        warning: "has something like a range, which is not expanded: write a range as {0..3}, with numbers and two dots",
    },
    Typo {
        matches: is_list,
        warning: "looks like a list, and is not split: repeat --election, write one name a line in electionFile, or a \
                  range such as {0..3}",
    },
    Typo {
        matches: is_list_item,
        warning: "looks like a part of YAML or JSON, and is a name as it stands: write the name alone",
    },
];

/// A message for each text that looks like a mistake. Each text comes with the place where it was written.
pub(super) fn warnings<'a>(raw: impl Iterator<Item = (impl Display, &'a str)>) -> Vec<String> {
    let mut found = raw.filter_map(|(place, text)| Some((place, text, typo(text)?)));
    let message =
        |(place, text, warning)| format!("the election \"{}\" ({place}) {warning}", sanitize_value(text));
    let mut warnings: Vec<String> = found.by_ref().take(MAX_WARNINGS).map(message).collect();
    if let more @ 1.. = found.count() {
        warnings.push(format!("{more} more names of elections look like mistakes"));
    }
    warnings
}

/// Returns the warning for a text that looks like a mistake. Checks the first expanded name, so that correct
/// ranges cause no warning.
pub(super) fn typo(text: &str) -> Option<&'static str> {
    let name = Pattern::parse(text).names().next()?;
    TYPOS.iter().find(|typo| (typo.matches)(&name)).map(|typo| typo.warning)
}

fn has_comment(name: &str) -> bool {
    let mut after_spaces = name.match_indices(' ').map(|(at, _)| &name[at + 1..]).chain([name]);
    after_spaces.any(|rest| COMMENT_PREFIXES.iter().any(|mark| rest.starts_with(mark)))
}

fn is_quoted(name: &str) -> bool {
    name.starts_with(QUOTES) && name.trim_end_matches(',').ends_with(QUOTES)
}

/// Whether the name contains an unexpanded variable of a shell, of Kubernetes or of a template.
fn has_variable(name: &str) -> bool {
    ["${", "$(", "{{", "..$"].iter().any(|beginning| name.contains(beginning))
}

/// Whether the name contains a malformed range, such as `0..3` without braces, `{a..d}`, `{0-3}` or `[0:3]`.
fn has_misspelt_range(name: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_ascii_digit());
    let is_end = |text: &str| is_number(text) || text.len() == 1 && text.chars().all(char::is_alphabetic);
    let is_range = |inside: &str| {
        let ends = inside.split_once(RANGE_SEPARATORS);
        inside.contains("..")
            || ends.is_some_and(|(first, last)| {
                let is_version = inside.contains('.');
                !is_version && is_end(first.trim()) && is_end(last.trim())
            })
    };
    let has_dots = name.match_indices("..").any(|(at, _)| name[..at].ends_with(|c: char| c.is_ascii_digit()));
    let mut bracketed =
        name.split(['{', '[', '(']).skip(1).filter_map(|rest| rest.split_once(['}', ']', ')']));
    has_dots || bracketed.any(|(inside, _)| is_range(inside))
}

fn is_list(name: &str) -> bool {
    name.contains([',', ';'])
}

fn is_list_item(name: &str) -> bool {
    name.starts_with("- ") || ["[", "]", "---", "election:", "elections:"].contains(&name)
}
