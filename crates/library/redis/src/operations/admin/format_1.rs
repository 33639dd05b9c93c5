//! Records of format 1, which version 0.1.0-pre1 stored: a hash for each election (protocol.md §7). The other
//! modules call them *old records*. This module represents them in surveys; `format_1.lua` reads and converts
//! them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Owner, Survey, SurveyedKey, SurveyedRecord};

/// The election records in the old storage format 1 that were found at a voter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OldRecords {
    by_election: BTreeMap<String, SurveyedRecord>,
    /// The elections whose format 1 record has a holder: the record is not released, and the lease key
    /// exists.
    held: BTreeSet<String>,
}

impl OldRecords {
    /// Adds a record from its fields in the order of `format_1.lua`, and returns the configuration that wrote
    /// the record.
    pub(crate) fn add(&mut self, election: &str, fields: &[String], key: SurveyedKey) -> Option<Owner> {
        let [format, voters, voter, holder, released, term, ttl, who] = fields else { return None };
        let record = SurveyedRecord::new(holder, released, term, ttl, who);
        if key == SurveyedKey::Ours && !record.is_released {
            self.held.insert(election.to_owned());
        }
        self.by_election.insert(election.to_owned(), record);
        Some(Owner { format: format.clone(), voters: voters.clone(), voter: voter.clone() })
    }

    pub(crate) fn contains(&self, election: &str) -> bool {
        self.by_election.contains_key(election)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, SurveyedRecord)> {
        self.by_election.iter().map(|(election, record)| (election.as_str(), record.clone()))
    }
}

/// Lists the elections that may have a record in the old storage format 1, given the fields of the hash with
/// the voter's state. While a format 1 record is in use, the hash has a record without a holder for that
/// election.
pub(crate) fn candidate_elections_in_hash(fields: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    let without_holder = fields.iter().filter(|(_, text)| text.split(' ').nth(4) == Some("-"));
    without_holder.filter_map(|(field, _)| field.strip_prefix('='))
}

impl Survey {
    /// Whether this election has a holder in a record of format 1.
    #[must_use]
    pub fn has_holder_in_format_1_record(&self, election: &str) -> bool {
        self.old.held.contains(election)
    }
}
