//! Reads and writes the list of candidates of one election or set.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_proto::Term;
use quorate_redis::{Audience, MAX_SLOTS, Note, NotesKey, NotesScope, Scope, slot_name};
use quorate_runtime::{Leader, ScopedVoter};
use ring::digest::{Context, SHA256};

use super::reading::{Announcement, ReadInFlight};
use super::stops::SlowStop;
use super::{CandidateStatus, candidates_by_priority, note_name};
use crate::notes::store::{NoteStore, Responses};
use crate::operator_requests::store::switchover_key;

/// The candidates of one election or set in a [`NoteStore`].
#[derive(Clone)]
pub struct RosterStore {
    pub(crate) notes: NoteStore,
    /// The [`set_id`] of the election names.
    election_set_id: String,
    /// The only election, under which the candidates are listed. `None`: they are listed under
    /// `election_set_id`.
    election: Option<String>,
}

impl RosterStore {
    /// The candidates of the election that the voters of `notes` are scoped to.
    #[must_use]
    pub fn new(notes: &NoteStore) -> Self {
        Self::for_names(notes, &notes.scope().iter().map(|scope| scope.election().to_owned()).collect())
    }

    /// The candidates that are configured with exactly these election names.
    #[must_use]
    pub fn for_names(notes: &NoteStore, names: &BTreeSet<String>) -> Self {
        let election = if names.len() == 1 { names.first().cloned() } else { None };
        Self { notes: notes.clone(), election_set_id: set_id(names), election }
    }

    /// The candidates of the set that `leader` is a member of. Without such a set, equals [`Self::new`].
    pub async fn for_leader(notes: &NoteStore, leader: Option<&Leader>) -> Self {
        let single = Self::new(notes);
        let Some(id) = leader.and_then(Leader::member).map(note_name) else { return single };
        let sets = Self::set_ids(notes).await;
        if sets.is_empty() {
            return single;
        }
        let of_sets = sets.into_iter().map(|election_set_id| Self {
            notes: notes.clone(),
            election_set_id,
            election: None,
        });
        let holding = [single.clone()].into_iter().chain(of_sets).map(async |store| {
            let listed = store.candidates().await.into_iter().find(|one| one.id == id)?;
            Some((listed.heartbeat, store))
        });
        // A voter that has missed a change of election names still lists the leader in its old set, with an
        // older status.
        let latest = join_all(holding).await.into_iter().flatten().max_by_key(|(heartbeat, _)| *heartbeat);
        latest.map_or(single, |(_, store)| store)
    }

    /// The candidates of `exec --limit` under this name, for each limit that some process has, in ascending order.
    pub async fn for_limits(notes: &NoteStore, name: &str) -> Vec<(usize, Self)> {
        let sets = Self::set_ids(notes).await;
        let of_limit =
            |limit| (limit, Self::for_names(notes, &(0..limit).map(|slot| slot_name(name, slot)).collect()));
        let all = (2..=MAX_SLOTS).take_while(|_| !sets.is_empty()).map(of_limit);
        all.filter(|(_, store)| sets.contains(&store.election_set_id)).collect()
    }

    /// The IDs of the key prefix's sets that have candidates.
    pub async fn set_ids(notes: &NoteStore) -> BTreeSet<String> {
        notes.exchange(set_list_key, &[]).await.notes().map(|note| note.name.clone()).collect()
    }

    /// The candidates whose status has not expired, the highest priority first.
    pub async fn candidates(&self) -> Vec<CandidateStatus> {
        candidates_by_priority(self.notes.exchange(|scope| self.key(scope), &[]).await.lists())
    }

    /// The slow stop that the leader of this term has published, if any.
    pub async fn slow_stop(&self, election: &str, term: Term) -> Option<SlowStop> {
        SlowStop::published(self.candidates().await.iter(), election, term)
    }

    /// The name of this list of candidates in Pub/Sub notifications: the election, or the ID of the set.
    pub(crate) fn topic(&self) -> &str {
        self.election.as_ref().unwrap_or(&self.election_set_id)
    }

    /// Sends a single [announcement](Self::announcement), which also reads the operator requests.
    pub(crate) fn announce(&self, note: Option<Note>, notify: Option<Audience>) -> ReadInFlight {
        ReadInFlight::start(&self.notes, self.announcement(note, notify).into_iter().collect())
    }

    /// The part of a request that writes `note`, reads the candidates, and sends a Pub/Sub notification to
    /// `notify`.
    pub(crate) fn announcement(&self, note: Option<Note>, notify: Option<Audience>) -> Option<Announcement> {
        let scope = self.notes.scope()?;
        Some(Announcement {
            list: self.key(scope).with_notification(
                notify.map(|audience| scope.change_notification(Some(self.topic()), audience)),
            ),
            note,
            switchover_key: self.election.as_ref().map(|election| switchover_key(scope, election)),
            switchover: None,
            withdrawn: None,
        })
    }

    /// Adds this set to the list of sets, through which commands find the candidates of its elections.
    pub(crate) async fn register_set(&self, ttl: Duration) {
        if self.election.is_none() {
            let note = Note { name: self.election_set_id.clone(), text: "1".to_owned(), left: ttl };
            self.notes.exchange(set_list_key, &[note]).await;
        }
    }

    /// Writes the weight of one member of this set, and reads the weights of all members.
    pub(crate) async fn members(&self, note: &Note) -> Responses {
        let at = async |scoped_voter: &ScopedVoter| {
            scoped_voter
                .voter
                .members(&scoped_voter.scope, &self.election_set_id, Some(note), self.notes.timeout())
                .await
        };
        join_all(self.notes.active_voters().map(|(_, scoped_voter)| at(scoped_voter)))
            .await
            .into_iter()
            .enumerate()
            .collect()
    }

    fn key(&self, scope: &Scope) -> NotesKey {
        self.election
            .as_ref()
            .map_or_else(|| set_key(scope, &self.election_set_id), |name| election_key(scope, name))
    }
}

pub(crate) fn election_key(scope: &Scope, election: &str) -> NotesKey {
    scope.notes_of(election, "candidates")
}

pub(crate) fn set_key(scope: &Scope, election_set_id: &str) -> NotesKey {
    scope.notes(NotesScope::Prefix, &format!("candidates:{election_set_id}"))
}

pub(crate) fn set_list_key(scope: &Scope) -> NotesKey {
    scope.notes(NotesScope::Prefix, "sets")
}

/// The ID of a set: a hash of its election names, in hexadecimal.
pub(crate) fn set_id(names: &BTreeSet<String>) -> String {
    let mut all = Context::new(&SHA256);
    for name in names {
        all.update(name.as_bytes());
        all.update(b"\n");
    }
    // 64 bits are enough: two sets with the same ID would only be spread less evenly.
    let digits = all.finish().as_ref()[..8].iter().fold(0, |digits, &byte| (digits << 8) | u64::from(byte));
    format!("{digits:016x}")
}
