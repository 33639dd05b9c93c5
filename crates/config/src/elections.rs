//! The names of several elections: by a range in a name, a list, or a file.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::judge::Judge;
use super::values::LIST;
use quorate_host::files;
use quorate_redis::{InvalidText, check_election};

/// More elections are a typing error in a range.
const MOST_ELECTIONS: usize = 10_000;
/// The most digits that a number in a range may have.
const MOST_DIGITS: usize = 9;

/// Several elections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionSet {
    /// Their names.
    pub names: BTreeSet<String>,
    /// The file that has the names, if one does. It is read again when it changes.
    pub file: Option<PathBuf>,
    /// Whether each candidate leads its share. If not, the first one that asks for an election keeps it.
    pub is_balanced: bool,
    /// How many this candidate leads, compared to others: with 2 twice as many as with 1.
    pub weight: u16,
}

const LARGEST_WEIGHT: u16 = 1000;

/// The election; of several elections the first one, and all of them.
pub(super) fn elections(judge: &mut Judge<'_>) -> Option<(String, Option<ElectionSet>)> {
    let is_balanced = judge.one_of("balance", true, &[("share", true), ("none", false)]);
    let weight = judge.number("weight", 1, 1..=LARGEST_WEIGHT);
    let several = |names: BTreeSet<String>, file| {
        let (is_balanced, weight) = (is_balanced?, weight?);
        Some((names.first()?.clone(), Some(ElectionSet { names, file, is_balanced, weight })))
    };
    // The later source wins.
    let written = match (judge.text("election"), judge.text("electionFile")) {
        (Some(election), Some(file)) if file.origin.is_stronger_than(&election.origin) => (None, Some(file)),
        (Some(election), Some(file)) if election.origin.is_stronger_than(&file.origin) => {
            (Some(election), None)
        }
        written => written,
    };
    match written {
        (None, None) => {
            judge.refuse(
                "election",
                "must be given",
                "name the election, by the key election, QUORATE_ELECTION or --election",
            );
            None
        }
        (Some(_), Some(_)) => {
            judge.refuse("electionFile", "cannot be given next to election", "remove one of the two");
            None
        }
        (None, Some(file)) => {
            let path = PathBuf::from(&file.value);
            let names = read(&path)
                .map_err(|InvalidText { rule, remedy }| judge.refuse("electionFile", rule, remedy))
                .ok()?;
            several(names, Some(path))
        }
        (Some(election), None) => {
            let refuse = |InvalidText { rule, remedy }| judge.refuse("election", rule, remedy);
            if !election.value.contains(LIST) && range(&election.value).is_none() {
                return check_election(&election.value).map_err(refuse).ok().map(|name| (name, None));
            }
            let names = names(election.value.split(LIST)).map_err(refuse).ok()?;
            several(names, None)
        }
    }
}

/// Reads names from a file: one a line, ranges too. Lines that begin with `#` are comments.
///
/// # Errors
///
/// The file cannot be read, or its names are invalid.
pub fn read(path: &Path) -> Result<BTreeSet<String>, InvalidText> {
    let unreadable = |why: String| InvalidText {
        rule: format!("names a file that {why}"),
        remedy: "give a file that this process may read, with one name a line",
    };
    let bytes = files::read(path).map_err(|error| unreadable(format!("cannot be read, {error}")))?;
    let text = files::text(bytes).ok_or_else(|| unreadable("is not text in UTF-8 or UTF-16".to_owned()))?;
    names(text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')))
}

/// Expands ranges, and checks the names.
///
/// # Errors
///
/// A name is invalid, or there are none or too many.
pub fn names<'a>(written: impl Iterator<Item = &'a str>) -> Result<BTreeSet<String>, InvalidText> {
    let mut names = BTreeSet::new();
    for text in written {
        for name in expand(text)? {
            let unfit = |InvalidText { rule, remedy }| InvalidText {
                rule: format!("has the name \"{}\", which {rule}", name.escape_debug()),
                remedy,
            };
            names.insert(check_election(&name).map_err(unfit)?);
        }
    }
    match names.len() {
        0 => Err(InvalidText { rule: "has no name".to_owned(), remedy: "write one name a line" }),
        1..=MOST_ELECTIONS => Ok(names),
        _ => Err(too_many()),
    }
}

fn too_many() -> InvalidText {
    InvalidText {
        rule: format!("must be at most {MOST_ELECTIONS} elections"),
        remedy: "divide them between several sets of candidates",
    }
}

/// `shard-{0..3}` is `shard-0` to `shard-3`, and `{00..15}` has two digits each. Other braces are part of the name.
fn expand(text: &str) -> Result<Vec<String>, InvalidText> {
    let Some((before, (first, last, digits), after)) = range(text) else { return Ok(vec![text.to_owned()]) };
    if first > last {
        return Err(InvalidText {
            rule: format!("has the range {{{first}..{last}}}, which must not go down"),
            remedy: "write the smaller number first",
        });
    }
    let rest = expand(after)?;
    if (last - first + 1).saturating_mul(rest.len()) > MOST_ELECTIONS {
        return Err(too_many());
    }
    let one = |number: usize| rest.iter().map(move |rest| format!("{before}{number:0digits$}{rest}"));
    Ok((first..=last).flat_map(one).collect())
}

type Range = (usize, usize, usize);

/// The first range, and the text before and after it. Numbers are padded only if one of them begins with 0.
fn range(text: &str) -> Option<(&str, Range, &str)> {
    text.match_indices('{').find_map(|(start, _)| {
        let (inside, after) = text[start + 1..].split_once('}')?;
        let (first, last) = inside.split_once("..")?;
        let number = |text: &str| {
            let is_number =
                (1..=MOST_DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
            is_number.then(|| text.parse().ok()).flatten()
        };
        let is_padded = [first, last].iter().any(|text| text.len() > 1 && text.starts_with('0'));
        let digits = if is_padded { first.len().max(last.len()) } else { 0 };
        Some((&text[..start], (number(first)?, number(last)?, digits), after))
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn a_range_stands_for_its_numbers_and_other_braces_for_themselves() {
        for (text, names) in [
            ("orders", vec!["orders"]),
            ("shard-{0..2}", vec!["shard-0", "shard-1", "shard-2"]),
            ("{08..10}", vec!["08", "09", "10"]),
            ("{7..7}x", vec!["7x"]),
            ("{a}-{1..2}-{0..1}", vec!["{a}-1-0", "{a}-1-1", "{a}-2-0", "{a}-2-1"]),
            ("{tenant}", vec!["{tenant}"]),
            ("{1..}{..2}{a..c}{-1..2}", vec!["{1..}{..2}{a..c}{-1..2}"]),
        ] {
            assert_eq!(expand(text).unwrap(), names, "{text}");
        }
    }

    #[test]
    fn ranges_that_cannot_be_meant_are_refused() {
        for (text, told) in [
            ("{3..1}", "must not go down"),
            ("{0..10000}", "at most 10000 elections"),
            ("{0..999}{0..999}", "at most 10000 elections"),
            ("{0..999999999}{0..999999999}{0..999999999}", "at most 10000"),
        ] {
            let refused = names([text].into_iter()).unwrap_err().to_string();
            assert!(refused.contains(told), "{refused}");
        }
        assert!(
            names(["a", "b\u{7}"].into_iter())
                .unwrap_err()
                .rule
                .starts_with("has the name \"b\\u{7}\", which must")
        );
    }
}
