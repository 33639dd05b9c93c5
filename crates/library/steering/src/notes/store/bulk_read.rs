//! Reads the notes of all elections of a key prefix, for a command that lists them. Writes nothing.
//!
//! A voter that fails once is not asked again, so a stopped server costs one timeout however many elections there are.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use quorate_host::clock;
use quorate_proto::VoterSet;
use quorate_redis::{Note, NotesKey};
use quorate_runtime::{Leader, ScopedVoter, Tenure};

use super::{Bucket, NoteKind, NoteStore};
use crate::history::merged;
use crate::operator_requests::OperatorRequests;
use crate::roster::{CandidateStatus, note_name, ranked};

/// Lists of single elections in one request. Each has a few notes, so a voter is busy for a few milliseconds.
const SHORT_LISTS_PER_REQUEST: usize = 200;
/// The same for lists that may have a hundred notes each: the history, and the candidates of sets.
const LONG_LISTS_PER_REQUEST: usize = 8;

/// Reads many lists of notes from the same voters.
pub struct BulkReader<'a> {
    store: &'a NoteStore,
    /// The voters that have responded to every request so far.
    voters: VoterSet,
}

/// The processes that have the same set of names.
#[derive(Clone, Debug)]
pub struct ListedSet {
    /// The number of the set: a hash of its names.
    pub id: String,
    /// Its candidates, the highest priority first. There is at least one.
    pub candidates: Vec<CandidateStatus>,
}

impl<'a> BulkReader<'a> {
    /// Asks only these voters of the store.
    #[must_use]
    pub fn new(store: &'a NoteStore, voters: VoterSet) -> Self {
        Self { store, voters }
    }

    /// Whether a quorum of voters has responded to every request so far.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.store.list().is_quorum(self.voters)
    }

    /// The pauses and switchovers.
    pub async fn requests(&mut self) -> OperatorRequests {
        let mut requests = OperatorRequests::default();
        for notes in self.of_kinds(&[NoteKind::Requests]).await {
            requests.learn(clock::now().at, &notes);
        }
        requests
    }

    /// The notes of all buckets at all voters.
    pub(crate) async fn history(&mut self) -> Vec<Vec<Note>> {
        let buckets: Vec<_> = Bucket::all().map(NoteKind::History).collect();
        self.of_kinds(&buckets).await
    }

    /// The latest leadership of each election that the history still has.
    pub async fn last_tenures(&mut self) -> BTreeMap<String, Tenure> {
        let mut tenures = merged(&self.history().await);
        tenures.sort_by_key(|tenure| tenure.term);
        tenures.into_iter().map(|tenure| (tenure.election.clone(), tenure)).collect()
    }

    /// The sets that have candidates.
    pub async fn sets(&mut self) -> Vec<ListedSet> {
        let listed = self.of_kinds(&[NoteKind::Sets]).await;
        let ids: BTreeSet<String> = listed.into_iter().flatten().map(|note| note.name).collect();
        let store = self.store;
        let of_set = |set| NoteStore { set, is_several: true, ..store.clone() };
        let stores: Vec<_> = ids.into_iter().map(of_set).collect();
        let key = |place: &ScopedVoter, set: &NoteStore| set.key(place, NoteKind::Candidates);
        let lists = self.read(&stores, key, LONG_LISTS_PER_REQUEST).await;
        let sets = stores.into_iter().zip(lists);
        sets.map(|(store, notes)| ListedSet { id: store.set, candidates: ranked(&notes) })
            .filter(|set| !set.candidates.is_empty())
            .collect()
    }

    /// The candidates that name one of these elections alone, by election. Elections without any are left out.
    pub async fn candidates(&mut self, elections: &[&str]) -> BTreeMap<String, Vec<CandidateStatus>> {
        let key = |place: &ScopedVoter, election: &&str| place.scope.notes_of(election, super::CANDIDATES);
        let lists = self.read(elections, key, SHORT_LISTS_PER_REQUEST).await;
        let named = elections.iter().zip(lists).map(|(election, notes)| (*election, ranked(&notes)));
        named.filter(|(_, list)| !list.is_empty()).map(|(name, list)| (name.to_owned(), list)).collect()
    }

    /// The lists of these kinds at all voters, in no order.
    async fn of_kinds(&mut self, kinds: &[NoteKind]) -> Vec<Vec<Note>> {
        let store = self.store;
        let lists = self.read(kinds, |place, kind| store.key(place, *kind), LONG_LISTS_PER_REQUEST).await;
        lists.into_iter().flatten().collect()
    }

    /// For each item, its list at each voter that has responded.
    async fn read<T>(
        &mut self,
        items: &[T],
        key: impl Fn(&ScopedVoter, &T) -> NotesKey,
        per_request: usize,
    ) -> Vec<Vec<Vec<Note>>> {
        let store = self.store;
        let asked = self.voters;
        let at_voter = async |(number, place): (usize, &ScopedVoter)| {
            let mut lists = Vec::with_capacity(items.len());
            for batch in items.chunks(per_request) {
                let keys: Vec<_> = batch.iter().map(|item| key(place, item)).collect();
                let Ok(more) = place.voter.notes(&keys, &[], store.timeout).await else { break };
                lists.extend(more);
            }
            (number, lists)
        };
        let responses = join_all(store.asked().filter(|(number, _)| asked.contains(*number)).map(at_voter));
        let mut by_item = vec![Vec::new(); items.len()];
        for (number, lists) in responses.await {
            if lists.len() < items.len() {
                self.voters.remove(number);
            }
            for (all, list) in by_item.iter_mut().zip(lists) {
                all.push(list);
            }
        }
        by_item
    }
}

impl ListedSet {
    /// Whether this leader is one of its candidates.
    #[must_use]
    pub fn has(&self, leader: &Leader) -> bool {
        let id = leader.member().map(note_name);
        self.candidates.iter().any(|candidate| Some(&candidate.id) == id.as_ref())
    }

    /// Whether these are exactly its names.
    #[must_use]
    pub fn consists_of(&self, names: &BTreeSet<String>) -> bool {
        self.id == super::set_id(names)
    }
}
