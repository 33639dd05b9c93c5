//! Names of elections: which are valid, and how they are written in keys and in Kubernetes.
//!
//! Names that look the same are the same text ([`check_election`]), two elections never share a key on a
//! voter ([`escape_for_key`]), and every name maps to a valid Kubernetes name ([`object_name`]). Names that
//! are DNS labels are the same everywhere.

use std::borrow::Cow;
use std::fmt::Write as _;

use icu_normalizer::ComposingNormalizerBorrowed;
use icu_properties::props::{DefaultIgnorableCodePoint, GeneralCategory};
use icu_properties::{CodePointMapData, CodePointSetData};
use ring::digest::{SHA256, digest};

use super::InvalidText;

/// The maximum length of an election's name, in bytes. A Kubernetes Event has at most 1024 bytes, and needs
/// room for the message around the name.
const MAX_ELECTION_NAME_BYTES: usize = 200;
/// The longest DNS label, and the longest value of a label in Kubernetes.
const MAX_LABEL_LENGTH: usize = 63;
/// How many hexadecimal digits of a hash end the name of a Kubernetes object. With these 40 bits, the chance
/// of a collision among 1000 elections whose names begin alike is one in two million.
const HASH_DIGITS: usize = 10;
const URL_PREFIXES: [&str; 3] = ["redis://", "rediss://", "unix://"];
/// The readable part of the object name for an election whose name has no ASCII letter or digit.
const FALLBACK_SLUG: &str = "election";

/// The maximum number of slots (concurrent holders) of one lock. A process that waits for a slot polls all of
/// them.
pub const MAX_SLOTS: usize = 64;

/// The name of a slot of a lock with several holders. Slot 0 is the lock itself, and no name depends on the
/// number of slots. Other slots are named like `exports #1`, with a no-break space, which [`check_election`]
/// refuses in user-chosen names.
#[must_use]
pub fn slot_name(checked_name: &str, slot: usize) -> String {
    if slot == 0 { checked_name.to_owned() } else { format!("{checked_name}\u{a0}#{slot}") }
}

/// The name that the user gave: the inverse of [`slot_name`].
#[must_use]
pub fn without_slot(election: &str) -> &str {
    election.split_once('\u{a0}').map_or(election, |(name, _)| name)
}

/// Checks an election's name and returns it in composed characters (NFC): some programs write `é` as `e` and
/// an accent, which looks the same.
///
/// # Errors
///
/// The text is empty, too long, a voter's URL, or has characters that people do not see.
pub fn check_election(name: &str) -> Result<String, InvalidText> {
    let name = ComposingNormalizerBorrowed::new_nfc().normalize(name);
    let refuse = |rule: String, remedy| Err(InvalidText { rule, remedy });
    if let Some((rule, remedy)) =
        name.chars().filter(|character| !character.is_ascii_graphic()).find_map(character_problem)
    {
        return refuse(rule, remedy);
    }
    if URL_PREFIXES.iter().any(|beginning| name.starts_with(beginning)) {
        // Refuse a URL as a name: it may contain a password, and the names of elections are displayed.
        return refuse("must be a name, and is the URL of a voter".to_owned(), "give that as a voter");
    }
    if name.starts_with(' ') || name.ends_with(' ') {
        return refuse("must not begin or end with a space".to_owned(), "remove the space");
    }
    match name.len() {
        0 => refuse("must not be empty".to_owned(), "choose a name such as orders-writer"),
        1..=MAX_ELECTION_NAME_BYTES => Ok(name.into_owned()),
        length => refuse(
            format!("must be at most {MAX_ELECTION_NAME_BYTES} bytes long, and has {length}"),
            "choose a shorter name; a letter outside of ASCII takes two to four bytes",
        ),
    }
}

/// The problem with a character in a name, and the remedy.
fn character_problem(character: char) -> Option<(String, &'static str)> {
    let number = || format!("U+{:04X}", u32::from(character));
    let is_ignorable = || CodePointSetData::new::<DefaultIgnorableCodePoint>().contains(character);

    match CodePointMapData::<GeneralCategory>::new().get(character) {
        GeneralCategory::SpaceSeparator if character == ' ' => None,
        GeneralCategory::SpaceSeparator => Some((
            format!("must be printable text, and has the unusual space {}", number()),
            "write an ordinary space",
        )),
        GeneralCategory::Control | GeneralCategory::LineSeparator | GeneralCategory::ParagraphSeparator => {
            Some((
                format!("must be one line of printable text, and has the control character {}", number()),
                "remove it",
            ))
        }
        // Refuse these code points: a later version of Unicode may define them, and change their
        // normalization.
        GeneralCategory::Unassigned | GeneralCategory::PrivateUse | GeneralCategory::Surrogate => Some((
            format!("must be printable text, and has {}, which is not a character of Unicode", number()),
            "remove it, or choose another character",
        )),
        category if category == GeneralCategory::Format || is_ignorable() => Some((
            format!("must be printable text, and has the invisible character {}", number()),
            "remove it: two names that look the same would be two elections",
        )),
        _ => None,
    }
}

/// The name as it is written between the braces of a key. Its own braces are percent-encoded, because they
/// would end the hash tag early; so is `%`, so that no other name gives the same key.
pub(crate) fn escape_for_key(election: &str) -> Cow<'_, str> {
    if election.contains(['%', '{', '}']) {
        election.replace('%', "%25").replace('{', "%7B").replace('}', "%7D").into()
    } else {
        election.into()
    }
}

/// The inverse of [`escape_for_key`].
pub(crate) fn unescape_from_key(tag: &str) -> String {
    tag.replace("%7D", "}").replace("%7B", "{").replace("%25", "%")
}

/// The name of an election for an object or a label's value in Kubernetes: a DNS label stays as it is, other
/// names become their ASCII letters and digits and a hash of the whole. The chart computes the same
/// (`quorate.objectName`).
#[must_use]
pub fn object_name(election: &str) -> Cow<'_, str> {
    if is_dns_label(election) {
        return election.into();
    }
    let words = election.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    name.truncate(MAX_LABEL_LENGTH - HASH_DIGITS - 1);
    name.truncate(name.trim_end_matches('-').len());
    if name.is_empty() {
        name.push_str(FALLBACK_SLUG);
    }
    name.push('-');
    for byte in &digest(&SHA256, election.as_bytes()).as_ref()[..HASH_DIGITS / 2] {
        // Writing to a string cannot fail.
        let _ = write!(name, "{byte:02x}");
    }
    name.into()
}

/// Whether `text` is a DNS label, as the name of a Kubernetes Service must be.
#[must_use]
pub fn is_dns_label(text: &str) -> bool {
    let is_edge = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    text.len() <= MAX_LABEL_LENGTH
        && text.starts_with(is_edge)
        && text.ends_with(is_edge)
        && text.chars().all(|c| is_edge(c) || c == '-')
}

#[cfg(test)]
mod tests;
