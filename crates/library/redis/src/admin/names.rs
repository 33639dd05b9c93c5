//! Finds the names of a key prefix at one voter, page by page. Changes nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use super::SurveyedRecord;
use crate::{Scope, Voter, VoterError, format_1, naming};

/// The elections that have keys of their own at a voter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyedNames {
    /// Those with notes, or with a record of format 1.
    pub elections: BTreeSet<String>,
    /// Whether all keys of the server were gone through.
    pub is_complete: bool,
}

impl Voter {
    /// The records in the memory, of elections and of locks, by name. `timeout` is for one page.
    ///
    /// # Errors
    ///
    /// Why there is no response; [`NoPerm`](crate::VoterErrorKind::NoPerm) without the right to `HSCAN`.
    pub async fn records(
        &self,
        scope: &Scope,
        timeout: Duration,
    ) -> Result<Vec<(String, SurveyedRecord)>, VoterError> {
        let memory = scope.memory_key();
        let fields =
            self.pages(timeout, async |connection, cursor| connection.fields(memory, cursor).await).await?;
        let record = |pair: &[String]| {
            let [field, text] = pair else { return None };
            Some((field.strip_prefix('=')?.to_owned(), SurveyedRecord::from_field(text)))
        };
        Ok(fields.chunks_exact(2).filter_map(record).collect())
    }

    /// Goes through the server's keys until `limit` has passed, or a page fails, as it does without the right to `SCAN`.
    /// `timeout` is for one page.
    pub async fn keyed_names(&self, scope: &Scope, timeout: Duration, limit: Duration) -> KeyedNames {
        let mut elections = BTreeSet::new();
        let scanning = async {
            let mut cursor = "0".to_owned();
            loop {
                // `[nr]` is for `notes` and `record`. It leaves out the lease keys, of which there may be many more.
                let page = self.with_connection(timeout, async |connection| {
                    connection.keys_below(scope.prefix(), "{*}:[nr]*", &cursor).await
                });
                let Ok((next, keys)) = page.await else { return false };
                elections.extend(keys.iter().filter_map(|key| election_of(key)));
                if next == "0" {
                    return true;
                }
                cursor = next;
            }
        };
        let is_complete = tokio::time::timeout(limit, scanning).await.unwrap_or(false);
        KeyedNames { elections, is_complete }
    }
}

/// The election that has this key for its notes or its old record. The key is without the key prefix.
fn election_of(key: &str) -> Option<String> {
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
