//! What a voter stores for a key prefix, as its survey script reports it.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::{ServerRunId, Term};

use super::format_1::OldRecords;
use crate::wire::stored_ttl;

/// What a voter stores for a key prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Survey {
    /// Identifies the server's process and its history of writes, so that a restart or a replacement of its
    /// data shows.
    pub run: ServerRunId,
    /// The server's `TIME`, in microseconds since 1970.
    pub time_us: u64,
    /// The configurations that wrote this voter's data. Each maps to the elections for which it wrote a
    /// record in the old storage format 1.
    pub owners: BTreeMap<Owner, Vec<String>>,
    /// Whether the voter stores a floor, the lower bound for new terms that a voter gets when it joins.
    pub has_floor: bool,
    /// The largest term that the voter has stored for the key prefix; `None` if the stored value is not a
    /// number.
    pub highest: Option<Term>,
    /// The longest lease TTL that the voter has stored for the key prefix; `None` if the stored value is not
    /// a valid TTL.
    pub longest_ttl: Option<Duration>,
    /// Who owns the lease key of the election for which the survey was requested.
    pub key: SurveyedKey,
    /// Whether the user may list all elections (`HSCAN`, `SCAN`). If not, only the election named in the
    /// request is known, and any write to the server counts as a change.
    pub is_complete: bool,
    pub(crate) old: OldRecords,
    pub(super) fingerprint: Fingerprint,
}

/// The configuration that wrote a voter's data, as stored with that data. Missing fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// The version of the storage format.
    pub format: String,
    /// The stored list of voters: its version, and the voters' names.
    pub voters: String,
    /// The name that this voter has in the stored configuration.
    pub voter: String,
}

/// A snapshot for detecting changes at a voter. Two fingerprints are equal if the data did not change between
/// the two surveys and the server did not restart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fingerprint {
    /// A fingerprint of the server's process, and of the voter's stored state apart from the election
    /// records.
    pub(super) memory: String,
    /// Whether any write to the server changes [`Self::memory`].
    pub(super) changes_on_any_write: bool,
    /// The election records in the hash with the voter's state, by field name.
    pub(super) fields: BTreeMap<String, String>,
    /// The fingerprints of records in the old storage format 1, by election. The text is empty for an
    /// election without such a record.
    pub(super) old: BTreeMap<String, String>,
}

/// The fields of an election's record as stored, without validation. Missing fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SurveyedRecord {
    /// The ballot of the present or last holder.
    pub holder: String,
    /// Whether the holder has released the lease.
    pub is_released: bool,
    /// The largest term stored, if it is a number.
    pub term: Option<Term>,
    /// The holder's TTL; `None` if the stored value is invalid.
    pub ttl: Option<Duration>,
    /// JSON that the holder wrote about itself.
    pub who: String,
}

/// The owner of a lease key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SurveyedKey {
    /// There is no lease key.
    Free,
    /// The key contains the ballot of a Quorate candidate.
    Ours,
    /// The key belongs to a client other than Quorate, or is a reservation.
    Foreign,
}

impl Survey {
    /// The fingerprint with which a removal detects changes since this survey.
    #[must_use]
    pub fn fingerprint(&self) -> &Fingerprint {
        &self.fingerprint
    }

    /// Whether the voter stores nothing of Quorate for this key prefix.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.owners.is_empty() && self.fingerprint.fields.is_empty() && self.key != SurveyedKey::Ours
    }

    /// All election records that the survey has found, each with its election's name.
    pub fn records(&self) -> impl Iterator<Item = (&str, SurveyedRecord)> {
        let in_memory = self.fingerprint.fields.iter().filter_map(|(field, text)| {
            let election = field.strip_prefix('=').filter(|election| !self.old.contains(election))?;
            Some((election, SurveyedRecord::from_field(text)))
        });
        in_memory.chain(self.old.iter())
    }

    /// Finds an election whose record has changed since the survey `before`.
    #[must_use]
    pub fn changed_since(&self, before: &Self) -> Option<(&str, SurveyedRecord)> {
        self.records().find(|(election, _)| {
            let field = format!("={election}");
            self.fingerprint.fields.get(&field) != before.fingerprint.fields.get(&field)
                || self.fingerprint.old.get(*election) != before.fingerprint.old.get(*election)
        })
    }

    /// Adds what the survey script reports about one election.
    pub(super) fn add(&mut self, election: &str, fields: &[String], is_own: bool) {
        let [fingerprint, key, old_record @ ..] = fields else { return };
        let key = match key.as_str() {
            "free" => SurveyedKey::Free,
            "ours" => SurveyedKey::Ours,
            _ => SurveyedKey::Foreign,
        };
        if is_own {
            self.key = key;
        }
        self.fingerprint.old.insert(election.to_owned(), fingerprint.clone());
        if !fingerprint.is_empty()
            && let Some(owner) = self.old.add(election, old_record, key)
        {
            self.owners.entry(owner).or_default().push(election.to_owned());
        }
    }
}

impl SurveyedRecord {
    /// Parses an election's record from the space-separated text that the voter stores. Invalid parts are
    /// left empty.
    pub(super) fn from_field(text: &str) -> Self {
        let mut parts = text.splitn(6, ' ').skip(1);
        let mut next = || parts.next().unwrap_or_default();
        let released = next();
        let term = next();
        let ttl = next();
        let holder = Some(next()).filter(|holder| *holder != "-").unwrap_or_default();
        Self::new(holder, released, term, ttl, next())
    }

    pub(crate) fn new(holder: &str, released: &str, term: &str, ttl: &str, who: &str) -> Self {
        Self {
            holder: holder.to_owned(),
            is_released: released == "1",
            term: term.parse().ok(),
            ttl: stored_ttl(ttl),
            who: who.to_owned(),
        }
    }
}

/// Parses the first part of the survey script's response, which describes the voter as a whole.
pub(super) fn parse_survey_header(fields: &[String], is_complete: bool) -> Option<Survey> {
    let [kind, fingerprint, exists, run, time_us, format, voters, voter, floor, highest, stored_max_ttl] =
        fields
    else {
        return None;
    };
    (kind == "surveyed").then_some(())?;

    let owner = Owner { format: format.clone(), voters: voters.clone(), voter: voter.clone() };
    Some(Survey {
        run: run.parse().ok()?,
        time_us: time_us.parse().ok()?,
        owners: (exists == "1").then(|| (owner, Vec::new())).into_iter().collect(),
        has_floor: !floor.is_empty(),
        highest: highest.parse().ok(),
        longest_ttl: stored_ttl(stored_max_ttl),
        key: SurveyedKey::Free,
        is_complete,
        old: OldRecords::default(),
        fingerprint: Fingerprint {
            memory: fingerprint.clone(),
            changes_on_any_write: !is_complete,
            ..Fingerprint::default()
        },
    })
}
