//! Collects the election and lock names of a key prefix, with their candidates and pauses.
//!
//! A held name has a record at a quorum of voters, so any quorum shows it. A released name has no record, and
//! is found by the key that lists its candidates if the Redis user may `SCAN`, and by the history and the
//! pauses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_host::clock;
use quorate_proto::VoterSet;
use quorate_redis::{ScannedElections, SurveyedRecord, VoterErrorKind};
use quorate_runtime::{Cause, HistoryEntry, HolderInfo};
use quorate_steering::{BulkReader, CandidateStatus, ListedSet, OperatorRequests};

use crate::client::AdminClient;
use crate::status::Report;

/// The time limit for scanning a server's keys. Each page of 1000 keys takes a round trip, and a shared
/// server may have millions of keys.
pub(super) const SCAN_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum number of locks to poll. Polling more would delay the list of elections by seconds.
const MAX_LOCKS: usize = 10_000;

/// The elections and locks found at the voters, with their candidates, pauses and histories.
pub(super) struct Inventory {
    stored: StoredNames,
    /// The candidates of single elections (not of sets), by election.
    pub(super) candidates: BTreeMap<String, Vec<CandidateStatus>>,
    pub(super) sets: Vec<ListedSet>,
    pub(super) requests: OperatorRequests,
    /// The leaderships of each election, sorted by term.
    pub(super) histories: BTreeMap<String, Vec<HistoryEntry>>,
    /// The elections that have a pause of their own.
    pub(super) paused: BTreeSet<String>,
    /// Whether the candidates, pauses and history could be read from a quorum of voters.
    has_read_notes: bool,
}

/// The election and lock names found in the voters' main hashes and by scanning their keys.
#[derive(Default)]
struct StoredNames {
    /// Each election or lock with a stored record, and whether its holder campaigns for a set of elections.
    records: BTreeMap<String, bool>,
    scanned_names: BTreeSet<String>,
    /// Whether a quorum of voters could list the stored elections and locks.
    has_records: bool,
    /// Whether the key scan finished at a quorum of voters.
    has_keys: bool,
    /// A line for each voter whose records could not be read.
    failures: Vec<String>,
}

impl Inventory {
    /// Asks the voters that have responded to the poll `voters`, and scans their keys for at most
    /// `scan_timeout`.
    pub(super) async fn read(client: &AdminClient, voters: &Report, scan_timeout: Duration) -> Self {
        let mut reader = BulkReader::new(&client.note_store, voters.answering);
        let of_prefix = async { (reader.requests().await, reader.histories().await, reader.sets().await) };
        let (stored, (requests, histories, sets)) =
            tokio::join!(StoredNames::read(client, voters, scan_timeout), of_prefix);
        let paused: BTreeSet<_> = requests.paused_elections(clock::now().at).into_iter().collect();
        let names = stored.records.keys().chain(&stored.scanned_names).chain(histories.keys()).chain(&paused);
        let names: BTreeSet<&str> = names.map(String::as_str).collect();
        let candidates = reader.candidates(&Vec::from_iter(names)).await;
        Self { stored, candidates, sets, requests, histories, paused, has_read_notes: reader.has_quorum() }
    }

    /// Adds names of which the voters may store no record.
    pub(super) fn add_names(&mut self, names: Vec<String>) {
        for name in names {
            self.stored.records.entry(name).or_default();
        }
    }

    /// The elections that may have a leader or candidates, in the order of their names.
    pub(super) fn elections(&self) -> Vec<&str> {
        let recorded = self.stored.records.keys().filter(|name| !self.is_lock(name));
        let waiting = self
            .histories
            .keys()
            .filter(|name| self.probable_set_index(name).is_some() || self.ended_by_pause(name));
        let names = recorded.chain(waiting).chain(&self.stored.scanned_names).chain(self.candidates.keys());
        let names: BTreeSet<&str> = names.chain(&self.paused).map(String::as_str).collect();
        names.into_iter().collect()
    }

    /// The first [`MAX_LOCKS`] locks that have a record.
    pub(super) fn locks(&self) -> Vec<&str> {
        self.all_locks().take(MAX_LOCKS).collect()
    }

    /// How many stored locks [`Self::locks`] leaves out.
    pub(super) fn more_locks(&self) -> usize {
        self.all_locks().skip(MAX_LOCKS).count()
    }

    fn all_locks(&self) -> impl Iterator<Item = &str> {
        self.stored.records.keys().map(String::as_str).filter(|name| self.is_lock(name))
    }

    /// Whether `name` is a lock. Locks and elections have the same records, but only elections have listed
    /// candidates, a history or pauses.
    fn is_lock(&self, name: &str) -> bool {
        let is_election = self.stored.records.get(name) == Some(&true)
            || self.stored.scanned_names.contains(name)
            || self.candidates.contains_key(name)
            || self.histories.contains_key(name)
            || self.paused.contains(name);
        self.has_read_notes && !is_election
    }

    /// The index of the set that this election probably belongs to, because a candidate of that set led it
    /// last. Voters do not store which elections a set has.
    pub(super) fn probable_set_index(&self, election: &str) -> Option<usize> {
        if self.candidates.contains_key(election) {
            return None;
        }
        let tenure = self.histories.get(election)?.last()?;
        self.sets.iter().position(|set| set.candidates.iter().any(|one| one.identity == tenure.identity))
    }

    /// Whether a pause has ended the last leadership, and is still in force.
    pub(super) fn ended_by_pause(&self, election: &str) -> bool {
        self.histories
            .get(election)
            .and_then(|all| all.last())
            .is_some_and(|tenure| tenure.cause() == Some(Cause::Pause))
            && self.requests.pause(election, clock::now().at).is_some()
    }

    /// Whether enough voters could be read to find every held election and lock.
    pub(super) fn has_quorum(&self) -> bool {
        self.stored.has_records
    }

    /// Messages about data that could not be read, and what the listing may therefore lack.
    pub(super) fn remarks(&self) -> Vec<String> {
        let mut remarks = self.stored.failures.clone();
        if self.has_quorum() && !self.has_read_notes {
            remarks.push(
                "too few voters return their records of candidates and pauses, so these may be missing, and locks are listed as \
                 elections; run `quorate check`"
                    .to_owned(),
            );
        }
        if self.has_quorum() && !self.stored.has_keys {
            remarks.push(format!(
                "an election may be missing if nobody leads it, or if a program of record format 1 does: the user \
                 lacks +scan, or the voters have too many keys to go through in {} s",
                SCAN_TIMEOUT.as_secs()
            ));
        }
        remarks
    }
}

impl StoredNames {
    async fn read(client: &AdminClient, voters: &Report, scan_timeout: Duration) -> Self {
        let timeout = client.voters.timeout;
        let asked = client.voters.all().iter().enumerate();
        let asked = asked.filter(|(number, _)| voters.answering.contains(*number));
        let responses = join_all(asked.map(async |(number, one)| {
            let records = one.voter.admin(&one.scope, timeout).records();
            let scanned_names = one.voter.admin(&one.scope, timeout).scan_election_names(scan_timeout);
            (number, one.voter.name(), tokio::join!(records, scanned_names))
        }));

        let mut stored = Self::default();
        let mut with_records = VoterSet::EMPTY;
        let mut with_keys = VoterSet::EMPTY;
        for (number, voter, (records, ScannedElections { elections, is_complete })) in responses.await {
            stored.scanned_names.extend(elections);
            if is_complete {
                with_keys.insert(number);
            }
            match records {
                Ok(records) => {
                    stored.add(records);
                    with_records.insert(number);
                }
                Err(error) if error.kind == VoterErrorKind::NoPerm => {
                    stored.failures.push(format!("{voter}: cannot list the elections; give the user +hscan"));
                }
                Err(error) => stored.failures.push(format!("{voter}: cannot list the elections: {error}")),
            }
        }

        stored.has_records = voters.list.is_quorum(with_records);
        stored.has_keys = voters.list.is_quorum(with_keys);
        stored
    }

    fn add(&mut self, records: Vec<(String, SurveyedRecord)>) {
        for (name, record) in records {
            let is_of_set = self.records.entry(name).or_default();
            *is_of_set = *is_of_set || HolderInfo::parse(&record.who).member.is_some();
        }
    }
}
