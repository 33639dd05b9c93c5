//! Derives the names of elections from the keys that a scan of one voter finds.

use std::collections::BTreeSet;

use crate::scope::OLD_RECORD_SUFFIX;
use crate::settings::naming;

/// The elections that have keys of their own at a voter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScannedElections {
    /// The elections that have a key for notes (auxiliary texts), or for a record in the old storage
    /// format 1.
    pub elections: BTreeSet<String>,
    /// Whether the scan has covered all keys of the server.
    pub is_complete: bool,
}

/// Extracts the election's name from a key of the form `{NAME}:notes:KIND` or `{NAME}:record`. `key` comes
/// without the key prefix.
pub(super) fn election_of(key: &str) -> Option<String> {
    let (name, what) = key.strip_prefix('{')?.split_once("}:")?;
    (what.starts_with("notes:") || what == OLD_RECORD_SUFFIX).then(|| naming::unescape_from_key(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_special_characters_round_trip_through_keys() {
        let parts = ["", "%", "{", "}", ":", "25", "7B", "%7D", "é *"];
        let mut names = vec![String::new()];
        for _ in 0..4 {
            names = names.iter().flat_map(|name| parts.map(|part| format!("{name}{part}"))).collect();
        }
        for name in names {
            let key = |what| format!("{{{}}}:{what}", naming::escape_for_key(&name));
            assert_eq!(election_of(&key("notes:candidates")).as_ref(), Some(&name));
            assert_eq!(election_of(&key("record")).as_ref(), Some(&name));
            assert_eq!(election_of(&key("lease")), None);
        }
    }
}
