//! Reads the candidates, operator requests and history of all elections of a key prefix, for a command that
//! lists them. Writes nothing.
//!
//! A voter that fails once is not asked again, so a stopped server costs one timeout however many elections
//! there are.

use std::collections::{BTreeMap, BTreeSet};

use quorate_host::clock;
use quorate_proto::VoterSet;
use quorate_redis::{NotesKey, Scope, Selection, VoterError};
use quorate_runtime::{HistoryEntry, Leader};

use crate::history::bucket::Bucket;
use crate::history::query::{by_election, read_all};
use crate::notes::store::{NoteStore, Responses};
use crate::operator_requests::OperatorRequests;
use crate::operator_requests::store::requests_key;
use crate::roster::store::{election_key, set_id, set_key, set_list_key};
use crate::roster::{CandidateStatus, candidates_by_priority, note_name};

/// How many candidate lists of single elections one request reads: a few milliseconds of a voter's time.
const ELECTION_ROSTERS_PER_REQUEST: usize = 200;
/// How many candidate lists of sets one request reads. Each may have a hundred entries.
const SET_ROSTERS_PER_REQUEST: usize = 8;

/// Reads the candidates, operator requests and history of many elections from the same voters.
pub struct BulkReader<'a> {
    store: &'a NoteStore,
    /// The voters that have responded to every request so far.
    voters: VoterSet,
}

/// The processes that are configured with the same set of election names.
#[derive(Clone, Debug)]
pub struct ListedSet {
    /// A hash of the set's election names.
    pub id: String,
    /// The set's candidates, the highest priority first. There is at least one.
    pub candidates: Vec<CandidateStatus>,
}

impl<'a> BulkReader<'a> {
    /// A reader that sends requests only to `voters`.
    #[must_use]
    pub fn new(store: &'a NoteStore, voters: VoterSet) -> Self {
        Self { store, voters }
    }

    /// Whether a quorum of voters has responded to every request so far.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.store.list().is_quorum(self.voters)
    }

    /// Reads the pauses and switchovers of the key prefix.
    pub async fn requests(&mut self) -> OperatorRequests {
        let mut requests = OperatorRequests::default();
        let read = self.read(requests_key).await;
        requests.learn(clock::now().at, read.notes());
        requests
    }

    /// The leaderships of each election that has a history, sorted by term.
    pub async fn histories(&mut self) -> BTreeMap<String, Vec<HistoryEntry>> {
        by_election(read_all(self.store, &mut self.voters).await)
    }

    /// The sets that have candidates.
    pub async fn sets(&mut self) -> Vec<ListedSet> {
        let listed = self.read(set_list_key).await;
        let ids = Vec::from_iter(listed.notes().map(|note| note.name.as_str()).collect::<BTreeSet<_>>());
        let key = |scope: &Scope, id: &&str| set_key(scope, id);
        let lists = self.store.read_many(&mut self.voters, &ids, key, SET_ROSTERS_PER_REQUEST).await;
        let sets = ids.into_iter().zip(lists);
        sets.map(|(id, read)| ListedSet {
            id: id.to_owned(),
            candidates: candidates_by_priority(read.lists()),
        })
        .filter(|set| !set.candidates.is_empty())
        .collect()
    }

    /// Reads the candidates that run one of `elections` outside a set. Omits elections without candidates.
    pub async fn candidates(&mut self, elections: &[&str]) -> BTreeMap<String, Vec<CandidateStatus>> {
        let key = |scope: &Scope, election: &&str| election_key(scope, election);
        let lists =
            self.store.read_many(&mut self.voters, elections, key, ELECTION_ROSTERS_PER_REQUEST).await;
        let named = elections
            .iter()
            .zip(lists)
            .map(|(election, notes)| (*election, candidates_by_priority(notes.lists())));
        named.filter(|(_, list)| !list.is_empty()).map(|(name, list)| (name.to_owned(), list)).collect()
    }

    async fn read(&mut self, key: fn(&Scope) -> NotesKey) -> Responses {
        let mut lists = self.store.read_many(&mut self.voters, &[key], |scope, key| key(scope), 1).await;
        lists.pop().unwrap_or_default()
    }
}

impl ListedSet {
    /// Whether this leader is one of the set's candidates.
    #[must_use]
    pub fn has(&self, leader: &Leader) -> bool {
        let id = leader.member().map(note_name);
        self.candidates.iter().any(|candidate| Some(&candidate.id) == id.as_ref())
    }

    /// Whether the set has exactly these election names.
    #[must_use]
    pub fn consists_of(&self, names: &BTreeSet<String>) -> bool {
        self.id == set_id(names)
    }
}

/// The name and error of each voter at which the operator requests, the candidates or the history cannot be
/// read.
pub async fn unreadable_voters(store: &NoteStore) -> Vec<(String, VoterError)> {
    let read = store.read(|scope| {
        let history = Bucket::Legacy.key(scope, &Selection::All);
        vec![requests_key(scope), election_key(scope, scope.election()), history]
    });
    read.await.errors.into_iter().map(|(voter, error)| (store.voter_name(voter), error)).collect()
}
