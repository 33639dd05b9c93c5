//! The names of elections: one name, a range in a name, a list, or a file.
//!
//! A legal name is never reinterpreted. If a name looks like a mistake, there is a warning. Limits are
//! checked before ranges are expanded, so that a small file cannot take much memory or time.

mod pattern;
#[cfg(test)]
mod tests;
mod typos;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_host::files;
use quorate_redis::{InvalidText, check_election};
use quorate_validation::WEIGHT;

use self::pattern::Pattern;
use super::problem::{Origin, sanitize_value};
use super::validator::Validator;
use super::values::{LIST_SEPARATOR, SourcedValue};

/// The most elections in a set. A larger number is probably a typo in a range.
const MAX_ELECTIONS: usize = 10_000;
/// The most names that all ranges together may expand to, which bounds the parsing time. Overlapping ranges
/// can produce more names than there are elections.
const MAX_EXPANDED_NAMES: usize = 10 * MAX_ELECTIONS;
/// The size limit of a file of names: enough for the maximum number of names of the maximum length, in UTF-16
/// with `\r\n`.
const MAX_FILE_BYTES: u64 = 4 * 1024 * 1024;

/// The configuration of a set of elections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionSet {
    /// The names of the elections. Empty if the file of names has only comments.
    pub names: BTreeSet<String>,
    /// The file from which the names were read, if any. The file is read again when it changes.
    pub file: Option<PathBuf>,
    /// Whether each candidate leads its share. If not, the first candidate that wins an election keeps it.
    pub is_balanced: bool,
    /// This candidate's relative share of the elections. A weight of 2 leads twice as many elections as a
    /// weight of 1.
    pub weight: u16,
}

/// The parsed content of a file of election names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionNames {
    /// The names of the elections. Empty if the file has only comments.
    pub names: BTreeSet<String>,
    /// Messages about lines that look like a mistake, with the path and the line's number.
    pub warnings: Vec<String>,
}

/// Whether a command needs the name of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameRequirement {
    /// The command acts on the configured elections.
    Required,
    /// The command acts on all elections of the key prefix, or only on the voters.
    Optional,
    /// The command is `quorate agent`, whose clients name their own elections. A configured name is allowed,
    /// because other commands may share the configuration file.
    Ignored,
}

/// Returns the election's name, and the set if several elections are configured. For a set, the name is the
/// set's first name. The name is empty if no election is configured.
pub(super) fn elections(
    validator: &mut Validator<'_>,
    name: NameRequirement,
    warnings: &mut Vec<String>,
) -> Option<(String, Option<ElectionSet>)> {
    let is_balanced = validator.one_of("balance", true, &[("share", true), ("none", false)]);
    let weight = validator.number("weight", 1, WEIGHT);
    let set = |names: BTreeSet<String>, file| {
        let is_balanced = is_balanced?;
        let weight = weight?;
        let first = names.first().cloned().unwrap_or_default();
        Some((first, Some(ElectionSet { names, file, is_balanced, weight })))
    };

    // If both keys are set, the source with the higher precedence wins.
    let raw = match (validator.text("election"), validator.text("electionFile")) {
        (Some(election), Some(file)) if file.origin.overrides(&election.origin) => (None, Some(file)),
        (Some(election), Some(file)) if election.origin.overrides(&file.origin) => (Some(election), None),
        raw => raw,
    };

    let is_for_this_process = |given: &SourcedValue| !matches!(given.origin, Origin::File { .. });
    if name == NameRequirement::Ignored && raw.0.or(raw.1).is_some_and(is_for_this_process) {
        warnings.push("election is ignored: the clients of an agent name theirs".to_owned());
    }

    match raw {
        (None, None) if name != NameRequirement::Required => Some((String::new(), None)),
        (None, None) => {
            validator.refuse(
                "election",
                "must be given",
                "name the election, by the key election, QUORATE_ELECTION or --election",
            );
            None
        }
        (Some(_), Some(_)) => {
            validator.refuse("electionFile", "cannot be given next to election", "remove one of the two");
            None
        }
        (None, Some(file)) => {
            let path = PathBuf::from(&file.value);
            let read = read(&path)
                .map_err(|InvalidText { rule, remedy }| validator.refuse("electionFile", rule, remedy))
                .ok()?;
            warnings.extend(read.warnings);
            set(read.names, Some(path))
        }
        (Some(election), None) => {
            let refuse = |InvalidText { rule, remedy }| validator.refuse("election", rule, remedy);
            let texts = election.value.split(LIST_SEPARATOR);
            warnings.extend(typos::warnings(texts.clone().map(|text| (&election.origin, text))));
            if !election.value.contains(LIST_SEPARATOR) && !Pattern::parse(&election.value).has_range() {
                return check_election(&election.value).map_err(refuse).ok().map(|name| (name, None));
            }
            set(names(texts).map_err(refuse).ok()?, None)
        }
    }
}

/// Reads election names from a file, with one name or range per line. Lines that begin with `#` are comments.
/// Uses blocking I/O.
///
/// # Errors
///
/// The file cannot be read, or its names are invalid. Also if it has neither a name nor a comment: a file is
/// empty while it is written, and after a failure of the program that writes it.
pub fn read(path: &Path) -> Result<ElectionNames, InvalidText> {
    let unreadable = |why: String| InvalidText {
        rule: format!("names a file that {why}"),
        remedy: "give a file that this process may read, with one name a line",
    };
    let bytes = files::read_at_most(path, MAX_FILE_BYTES)
        .map_err(|error| unreadable(format!("cannot be read, {error}")))?;
    let text = files::text(&bytes).ok_or_else(|| InvalidText {
        remedy: "save it as UTF-8",
        ..unreadable("is not text in UTF-8, or in UTF-16 with a byte-order mark".to_owned())
    })?;
    parse_file(path, &text)
}

fn parse_file(path: &Path, text: &str) -> Result<ElectionNames, InvalidText> {
    if text.trim().is_empty() {
        return Err(InvalidText {
            rule: "names a file that is empty".to_owned(),
            remedy: "write one name a line, or only a comment (`# none`) to take part in no election",
        });
    }
    // A carriage return alone ends a line, too: otherwise a first comment would hide all names.
    let lines = text.lines().flat_map(|line| line.split('\r')).map(str::trim).zip(1_usize..);
    let lines = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let names = names(lines.clone().map(|(line, _)| line))?;
    let located = lines.map(|(line, number)| (format!("{}:{number}", path.display()), line));
    Ok(ElectionNames { names, warnings: typos::warnings(located) })
}

/// Expands ranges, and checks the names.
///
/// # Errors
///
/// A name is invalid, or there are too many.
pub fn names<'a>(raw: impl Iterator<Item = &'a str>) -> Result<BTreeSet<String>, InvalidText> {
    let mut names = BTreeSet::new();
    for pattern in patterns(raw)? {
        for name in pattern.names() {
            let invalid_name = |InvalidText { rule, remedy }| InvalidText {
                rule: format!("has the name \"{}\", which {rule}", sanitize_value(&name)),
                remedy,
            };
            names.insert(check_election(&name).map_err(invalid_name)?);
            if names.len() > MAX_ELECTIONS {
                return Err(too_many_elections_error());
            }
        }
    }
    Ok(names)
}

/// Parses each distinct text as a pattern. Fails if the patterns would expand to far too many names.
fn patterns<'a>(raw: impl Iterator<Item = &'a str>) -> Result<Vec<Pattern<'a>>, InvalidText> {
    let mut patterns = Vec::new();
    let mut known = BTreeSet::new();
    let mut total = 0_usize;
    for text in raw.filter(|text| known.insert(*text)) {
        let pattern = Pattern::parse(text);
        let count = pattern.count()?;
        total = total.saturating_add(count);
        if count > MAX_ELECTIONS || total > MAX_EXPANDED_NAMES {
            return Err(too_many_elections_error());
        }
        patterns.push(pattern);
    }
    Ok(patterns)
}

fn too_many_elections_error() -> InvalidText {
    InvalidText {
        rule: format!("must be at most {MAX_ELECTIONS} elections"),
        remedy: "divide them between several sets of candidates",
    }
}
