//! The raw configuration before validation: a text for each key, and its origin.
//!
//! Sources are read in the order file, environment, flags. A later source replaces single keys, but replaces
//! a list of voters as a whole.

use std::collections::BTreeMap;

use quorate_redis::{check_voter, has_password_option};
use quorate_validation::SINGLE_VOTER_NAME;

use super::masking::has_blanks;
use super::problem::Origin;

/// Separates the items of a list that is kept as one text. No name, path or word may have this character.
pub const LIST_SEPARATOR: &str = "\u{1e}";

/// The raw value of a key, and the source that set it.
#[derive(Clone, Debug)]
pub(crate) struct SourcedValue {
    pub(crate) value: String,
    pub(crate) origin: Origin,
}

/// The raw values of one mapping, by the path of their keys.
pub(crate) type SourcedValues = BTreeMap<&'static str, SourcedValue>;

/// The raw keys of one voter, before validation.
#[derive(Clone, Debug)]
pub(crate) struct RawVoter {
    /// The origin of the whole entry.
    pub(crate) origin: Origin,
    pub(crate) entries: SourcedValues,
}

/// A raw list of voters, before validation.
#[derive(Clone, Debug)]
pub(crate) struct RawVoters {
    pub(crate) origin: Origin,
    pub(crate) voters: Vec<RawVoter>,
    /// Where an overridden list of several voters was set, if there was one. Used to refuse a single voter
    /// that replaces it.
    pub(crate) overridden_list_origin: Option<Origin>,
}

/// The raw values from all sources, before validation.
#[derive(Clone, Debug, Default)]
pub(crate) struct Values {
    pub(crate) entries: SourcedValues,
    /// The lists of voters, by their key: `voters` or `formerVoters`.
    pub(crate) lists: BTreeMap<&'static str, RawVoters>,
}

impl Values {
    pub(crate) fn set(&mut self, path: &'static str, value: impl Into<String>, origin: Origin) {
        self.entries.insert(path, SourcedValue { value: value.into(), origin });
    }

    pub(crate) fn get(&self, path: &str) -> Option<&SourcedValue> {
        self.entries.get(path)
    }

    /// Replaces a list of voters by `name=url` pairs. A text without `=` becomes a voter without a name.
    pub(crate) fn set_voters<'a>(
        &mut self,
        key: &'static str,
        pairs: impl IntoIterator<Item = &'a str>,
        origin: &Origin,
    ) {
        let voters = pairs.into_iter().map(|pair| RawVoter::from_pair(pair, origin)).collect();
        self.set_list(key, voters, origin.clone());
    }

    /// Replaces a list of voters, and names a lone voter that has no name.
    pub(crate) fn set_list(&mut self, key: &'static str, mut voters: Vec<RawVoter>, origin: Origin) {
        if let [lone] = voters.as_mut_slice() {
            let name = SourcedValue { value: SINGLE_VOTER_NAME.to_owned(), origin: lone.origin.clone() };
            lone.entries.entry("name").or_insert(name);
        }
        let overridden_list_origin = self.lists.remove(key).and_then(|replaced| {
            if replaced.voters.len() > 1 { Some(replaced.origin) } else { replaced.overridden_list_origin }
        });
        self.lists.insert(key, RawVoters { origin, voters, overridden_list_origin });
    }
}

impl RawVoter {
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.entries.get(key).map(|entry| entry.value.as_str())
    }

    /// Parses a voter from `name=url`, or from a URL alone.
    pub(crate) fn from_pair(pair: &str, origin: &Origin) -> Self {
        let entry = |value: &str| SourcedValue { value: value.trim().to_owned(), origin: origin.clone() };
        // Any other `=` may be part of an address in another client's syntax, as in `host?auth=…`. Messages
        // would show the two halves of that.
        let is_name = |name: &str, url: &str| {
            if url.contains("://") || url.starts_with("unix:/") {
                !name.contains([':', ',', '?', '@']) && !has_blanks(name)
            } else {
                check_voter(name.trim()).is_ok() && !has_password_option(&format!("{name}="))
            }
        };
        let entries = match pair.split_once('=') {
            Some((name, url)) if is_name(name, url) => {
                SourcedValues::from([("name", entry(name)), ("url", entry(url))])
            }
            _ => SourcedValues::from([("url", entry(pair))]),
        };
        Self { origin: origin.clone(), entries }
    }
}
