//! Finds the names of a key prefix at one voter, page by page. Changes nothing.

use std::collections::BTreeSet;

use crate::{format_1, naming};

/// The elections that have keys of their own at a voter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyedNames {
    /// Those with notes, or with a record of format 1.
    pub elections: BTreeSet<String>,
    /// Whether all keys of the server were gone through.
    pub is_complete: bool,
}

/// The election that has this key for its notes or its old record. The key is without the key prefix.
pub(super) fn election_of(key: &str) -> Option<String> {
    let (name, what) = key.strip_prefix('{')?.split_once("}:")?;
    (what.starts_with("notes:") || what == format_1::KEY_SUFFIX).then(|| naming::from_key(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_name_of_special_characters_is_read_back_from_its_keys() {
        let parts = ["", "%", "{", "}", ":", "25", "7B", "%7D", "é *"];
        let mut names = vec![String::new()];
        for _ in 0..4 {
            names = names.iter().flat_map(|name| parts.map(|part| format!("{name}{part}"))).collect();
        }
        for name in names {
            let key = |what| format!("{{{}}}:{what}", naming::in_key(&name));
            assert_eq!(election_of(&key("notes:candidates")).as_ref(), Some(&name));
            assert_eq!(election_of(&key("record")).as_ref(), Some(&name));
            assert_eq!(election_of(&key("lease")), None);
        }
    }
}
