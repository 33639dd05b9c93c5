//! Notes at the voters: each voter has a copy of every note, and the newest counts.

mod bucket;
mod bulk_read;
mod quorum_read;

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_host::clock;
use quorate_proto::VoterList;
use quorate_redis::{
    Audience, Note, NotesAbout, NotesKey, Notification, Retention, Selection, VoterError, VoterErrorKind,
    VoterLists,
};
use quorate_runtime::{Leader, ScopedVoter, ask_all};
use ring::digest::{Context, SHA256};
use tokio::sync::mpsc;

pub(crate) use self::bucket::Bucket;
pub use self::bulk_read::{BulkReader, ListedSet};
pub(crate) use self::quorum_read::{Announcement, NotesRead, Reading};
use super::election_of;
use crate::operator_requests::{OperatorRequests, Storage};
use crate::roster::{CandidateStatus, note_name, ranked};

/// What notes are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NoteKind {
    /// Operator requests, for all elections of a key prefix.
    Requests,
    /// The candidates of this election, or of this set.
    Candidates,
    /// The sets of a key prefix that have candidates.
    Sets,
    /// Who led.
    History(Bucket),
}

/// The kind of the notes about the candidates of a single election.
const CANDIDATES: &str = "candidates";

/// The notes of one election or of a set, at all voters. Clones share the voters.
#[derive(Clone)]
pub struct NoteStore {
    places: Arc<[ScopedVoter]>,
    /// The number of the set of names, in hexadecimal digits.
    set: String,
    /// Whether the candidates are listed under that number. Those of a set of one are listed under its election.
    is_several: bool,
    /// The election of a set of one. `None`: that of the voters' scopes.
    only: Option<String>,
    /// Whose history is read.
    selection: Selection,
    timeout: Duration,
}

/// Where a pause is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoredPause {
    /// Every attempt that begins from now on reads it.
    AtQuorum,
    /// Voters are silent, or have lost it.
    AtFewer,
    /// Its time is up, or an operator has ended it.
    Ended,
}

/// The result of [`NoteStore::replace`].
#[derive(Debug, Default)]
pub struct Replaced {
    /// The notes of the same name that the voters had.
    pub before: Vec<Note>,
    /// The voters that have not stored the note, and why.
    pub failed: Vec<(String, VoterError)>,
}

/// One voter's notes, kind by kind.
type Kinds = Result<Vec<Vec<Note>>, VoterError>;

impl NoteStore {
    /// The notes of one election at these voters. `timeout` is the limit for each request.
    #[must_use]
    pub fn new(voters: Vec<ScopedVoter>, timeout: Duration) -> Self {
        Self {
            places: voters.into(),
            set: String::new(),
            is_several: false,
            only: None,
            selection: Selection::All,
            timeout,
        }
    }

    pub(crate) fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The same, but of the history it reads only these elections, and may stop after the `latest` notes of each.
    pub(crate) fn selecting(&self, elections: impl IntoIterator<Item = String>, latest: usize) -> Self {
        let selection = Selection::Elections { names: elections.into_iter().collect(), latest };
        Self { selection, ..self.clone() }
    }

    /// The notes of the candidates that name these elections.
    #[must_use]
    pub fn for_names(mut self, names: &BTreeSet<String>) -> Self {
        self.set = set_id(names);
        self.is_several = names.len() != 1;
        self.only = names.first().filter(|_| !self.is_several).cloned();
        self
    }

    /// The notes of the set whose member leads this election, or else these. Such a leader and its rivals are listed
    /// there.
    pub async fn for_leader(&self, leader: Option<&Leader>) -> Self {
        let Some(id) = leader.and_then(Leader::member).map(note_name) else {
            return self.clone();
        };
        let listed = self.exchange(&[NoteKind::Sets], &[]).await;
        let sets: BTreeSet<String> =
            listed.into_iter().flatten().flatten().flatten().map(|note| note.name).collect();
        if sets.is_empty() {
            return self.clone();
        }
        let of_sets = sets.into_iter().map(|set| Self { set, is_several: true, ..self.clone() });
        let holding = [self.clone()].into_iter().chain(of_sets).map(async |note_store| {
            let listed = note_store.candidates().await.into_iter().find(|one| one.id == id)?;
            Some((listed.heartbeat, note_store))
        });
        // A voter that has missed a change of names still lists the leader under the former ones, with an older note.
        let latest = join_all(holding).await.into_iter().flatten().max_by_key(|(heartbeat, _)| *heartbeat);
        latest.map_or_else(|| self.clone(), |(_, note_store)| note_store)
    }

    /// Whether any set of the key prefix has candidates.
    pub async fn has_sets(&self) -> bool {
        first_kinds(self.exchange(&[NoteKind::Sets], &[]).await).iter().any(|(_, sets)| !sets.is_empty())
    }

    /// The limit for each request.
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    fn lists(&self) -> Arc<VoterLists> {
        self.places.first().map_or_else(|| VoterLists::for_names([]), |place| Arc::clone(place.scope.lists()))
    }

    /// The voters, and which of them decide.
    pub(crate) fn list(&self) -> VoterList {
        self.lists().list()
    }

    /// The voters that have not been retired, by their numbers.
    fn asked(&self) -> impl Iterator<Item = (usize, &ScopedVoter)> {
        self.list().asked().iter().filter_map(|number| Some((number, self.places.get(number)?)))
    }

    /// Whether the voters that have responded with these notes are a quorum.
    pub(crate) fn is_quorum(&self, responses: &[(usize, Vec<Note>)]) -> bool {
        self.list().is_quorum(responses.iter().map(|(number, _)| *number).collect())
    }

    /// Whether a quorum is left without the voters that [`Self::publish`] has returned.
    #[must_use]
    pub fn is_written(&self, failed: &[(String, VoterError)]) -> bool {
        let has_taken =
            |(_, place): &(usize, &ScopedVoter)| failed.iter().all(|(name, _)| name != place.voter.name());
        self.list().is_quorum(self.asked().filter(has_taken).map(|(number, _)| number).collect())
    }

    /// Subscribes to hints. Those for a full listener are dropped.
    pub(crate) fn listen(&self, listener: &mpsc::Sender<Box<Notification>>) {
        for (_, place) in self.asked() {
            place.voter.listen(&place.scope.for_prefix(), listener.clone());
        }
    }

    /// Ends the subscriptions.
    pub(crate) fn stop_listening(&self, listener: &mpsc::Sender<Box<Notification>>) {
        for place in self.places.iter() {
            place.voter.stop_listening(&place.scope.for_prefix(), listener);
        }
    }

    /// How hints name this list of candidates.
    pub(crate) fn topic(&self) -> &str {
        match (&self.only, self.places.first()) {
            (Some(only), _) if !self.is_several => only,
            (_, Some(place)) if !self.is_several => place.scope.election(),
            _ => &self.set,
        }
    }

    /// Reads the candidates and the operator requests, by one request to each voter. If it `calls`, these candidates are
    /// notified to write their notes and do the same.
    pub(crate) fn read_all(&self, calls: bool) -> Reading {
        self.announce(self.announcement(None, calls.then_some(Audience::Prefix)).into_iter().collect())
    }

    /// What writes this note to the list of candidates, reads that list, and may send a hint. `None` without voters.
    pub(crate) fn announcement(&self, note: Option<Note>, calls: Option<Audience>) -> Option<Announcement> {
        let place = self.places.first()?;
        let hint = calls.map(|audience| place.scope.hint(Some(self.topic()), audience));
        Some(Announcement {
            list: self.key(place, NoteKind::Candidates).with_hint(hint),
            note,
            switchover_key: (!self.is_several).then(|| switchover_key(place, self.topic())),
            switchover: None,
            withdrawn: None,
        })
    }

    /// As [`Self::read_all`], for any lists of candidates of the key prefix.
    pub(crate) fn announce(&self, announcements: Vec<Announcement>) -> Reading {
        Reading::start(self, announcements)
    }

    /// Reads the operator requests alone, and writes nothing. Returns whether a quorum of voters could be read.
    pub async fn read(&self, requests: &mut OperatorRequests) -> bool {
        let responses = self.exchange(&[NoteKind::Requests], &[]).await;
        let now = clock::now().at;
        let read = first_kinds(responses);
        for (_, notes) in &read {
            requests.learn(now, notes);
        }
        self.is_quorum(&read)
    }

    /// Writes operator requests to one voter, and returns all that it has. A user without the right to notes gets none.
    pub(crate) async fn exchange_requests(
        &self,
        voter: usize,
        notes: &[Note],
    ) -> Result<Vec<Note>, VoterError> {
        match self.exchange_at(&self.places[voter], &[NoteKind::Requests], notes).await {
            Err(error) if error.kind == VoterErrorKind::NoPerm => Ok(Vec::new()),
            kinds => Ok(kinds?.pop().unwrap_or_default()),
        }
    }

    /// The candidates that have responded lately, the highest priority first.
    pub async fn candidates(&self) -> Vec<CandidateStatus> {
        let responses = self.exchange(&[NoteKind::Candidates], &[]).await;
        ranked(&responses.into_iter().flatten().filter_map(|mut kinds| kinds.pop()).collect::<Vec<_>>())
    }

    /// The voters whose notes cannot be read, and why.
    pub async fn unreadable(&self) -> Vec<(String, VoterError)> {
        let read = self
            .exchange(&[NoteKind::Requests, NoteKind::Candidates, NoteKind::History(Bucket::Earlier)], &[])
            .await;
        let names = self.places.iter().map(|place| place.voter.name().to_owned());
        names.zip(read).filter_map(|(name, read)| Some((name, read.err()?))).collect()
    }

    /// Writes the operator requests that a voter lacks, because it has lost its data or was away.
    pub(crate) async fn replicate(&self, requests: &OperatorRequests, responses: &[(usize, Vec<Note>)]) {
        let now = clock::now().at;
        self.replicate_lacking(NoteKind::Requests, responses, |notes| requests.lacking(now, notes)).await;
    }

    /// Reads the operator requests, and writes them to the voters that lack them, as a running candidate would.
    pub async fn replicate_requests(&self) {
        self.restore(&mut OperatorRequests::default()).await;
    }

    /// Writes the pause of `note` again where a voter lacks it, and returns how it was found. `requests` collects what is read.
    pub async fn keep_pause(&self, note: &Note, requests: &mut OperatorRequests) -> StoredPause {
        requests.learn(clock::now().at, slice::from_ref(note));
        let mut responses = self.restore(requests).await;
        let now = clock::now().at;
        if !requests.is_in_force(&note.name, now) {
            return StoredPause::Ended;
        }
        responses.retain(|(_, notes)| requests.is_latest_among(&note.name, notes));
        if self.is_quorum(&responses) { StoredPause::AtQuorum } else { StoredPause::AtFewer }
    }

    /// Returns what each voter had before.
    async fn restore(&self, requests: &mut OperatorRequests) -> Vec<(usize, Vec<Note>)> {
        let responses = first_kinds(self.exchange(&[NoteKind::Requests], &[]).await);
        let now = clock::now().at;
        for (_, notes) in &responses {
            requests.learn(now, notes);
        }
        self.replicate(requests, &responses).await;
        responses
    }

    /// The same for the history. `lacking` returns what is missing in the notes of a voter.
    pub(crate) async fn replicate_history(
        &self,
        bucket: Bucket,
        responses: &[(usize, Vec<Note>)],
        lacking: impl Fn(&[Note]) -> Vec<Note>,
    ) {
        self.replicate_lacking(NoteKind::History(bucket), responses, lacking).await;
    }

    async fn replicate_lacking(
        &self,
        kind: NoteKind,
        responses: &[(usize, Vec<Note>)],
        lacking: impl Fn(&[Note]) -> Vec<Note>,
    ) {
        let lacking = responses.iter().filter_map(|(place, notes)| {
            let lacks = lacking(notes);
            Some((self.places.get(*place)?, lacks)).filter(|(_, lacks)| !lacks.is_empty())
        });
        // If that fails, the next read tries again.
        join_all(lacking.map(|(place, notes)| self.give(place, kind, notes))).await;
    }

    async fn give(&self, place: &ScopedVoter, kind: NoteKind, notes: Vec<Note>) {
        let _ = self.exchange_at(place, &[kind], &notes).await;
    }

    /// Writes an operator request to all voters, and notifies the candidates. Returns the voters that failed, and why.
    pub async fn publish(&self, note: &Note) -> Vec<(String, VoterError)> {
        self.publish_to(note, Audience::Prefix).await
    }

    /// The same with a hint for this audience.
    pub(crate) async fn publish_to(&self, note: &Note, audience: Audience) -> Vec<(String, VoterError)> {
        self.replace(note, audience).await.failed
    }

    /// As [`Self::publish`]. Each voter also returns the request that it had, in the same atomic step. So of two writers
    /// that reach a quorum, at least one sees the other's request.
    pub async fn replace(&self, note: &Note, audience: Audience) -> Replaced {
        let write = async |place: &ScopedVoter| {
            let hint = place.scope.hint(election_of(note), audience);
            let key = match (Storage::of(&note.text), election_of(note)) {
                (Storage::Apart, Some(election)) => switchover_key(place, election),
                _ => self.key(place, NoteKind::Requests),
            };
            let hinting = key.clone().with_hint(Some(hint));
            place.voter.exchange_notes(&[(&key, &[]), (&hinting, slice::from_ref(note))], self.timeout).await
        };
        let requests = self.asked().map(|(_, place)| (place, write(place))).collect();
        let written = ask_all(requests, Result::is_ok).await.into_iter().map(Result::flatten);
        let names = self.places.iter().map(|place| place.voter.name().to_owned());
        let mut replaced = Replaced::default();
        for (name, written) in names.zip(written) {
            match written {
                Ok(mut kinds) => {
                    if OperatorRequests::is_overruled(note, &kinds.pop().unwrap_or_default()) {
                        let problem = "somebody has made a new request meanwhile, which stays in force";
                        replaced
                            .failed
                            .push((name, VoterError::new(VoterErrorKind::Other).with_problem(problem)));
                    }
                    replaced
                        .before
                        .extend(kinds.into_iter().flatten().filter(|other| other.name == note.name));
                }
                Err(error) => replaced.failed.push((name, error)),
            }
        }
        replaced
    }

    /// Names this set in the list of sets, where commands look for the candidates of one of its elections.
    pub(crate) async fn list_set(&self, lasts: Duration) {
        if self.is_several {
            self.exchange(
                &[NoteKind::Sets],
                &[Note { name: self.set.clone(), text: "1".to_owned(), left: lasts }],
            )
            .await;
        }
    }

    /// Writes the note of a member of this set. Returns those of all members at each voter, or the voter's error.
    pub(crate) async fn members(&self, note: &Note) -> Vec<Result<Vec<Note>, VoterError>> {
        let at = async |place: &ScopedVoter| {
            place.voter.members(&place.scope, &self.set, Some(note), self.timeout).await
        };
        join_all(self.asked().map(|(_, place)| at(place))).await
    }

    /// Writes these notes, and returns the bucket of each voter that responds, by the number of the voter.
    pub(crate) async fn history(&self, bucket: Bucket, notes: &[Note]) -> Vec<(usize, Vec<Note>)> {
        first_kinds(self.exchange(&[NoteKind::History(bucket)], notes).await)
    }

    /// The notes of these buckets at all voters, by one request to each. `None` if no quorum responds.
    pub(crate) async fn read_buckets(&self, buckets: &[Bucket]) -> Option<Vec<Note>> {
        let kinds: Vec<_> = buckets.iter().copied().map(NoteKind::History).collect();
        let responses = self.exchange(&kinds, &[]).await.into_iter().enumerate();
        let read: Vec<_> =
            responses.filter_map(|(number, kinds)| Some((number, kinds.ok()?.concat()))).collect();
        self.is_quorum(&read).then(|| read.into_iter().flat_map(|(_, notes)| notes).collect())
    }

    /// As [`Self::history`], but once a quorum has responded, it waits no longer than `grace` for the other voters.
    pub(crate) async fn history_within(
        &self,
        bucket: Bucket,
        notes: &[Note],
        grace: Duration,
    ) -> Vec<(usize, Vec<Note>)> {
        let kinds = [NoteKind::History(bucket)];
        let mut pending = FuturesUnordered::new();
        for (number, place) in self.asked() {
            let exchange = self.exchange_at(place, &kinds, notes);
            pending.push(async move { Some((number, exchange.await.ok()?.pop()?)) });
        }
        let mut responses = Vec::new();
        while !self.is_quorum(&responses)
            && let Some(response) = pending.next().await
        {
            responses.extend(response);
        }
        let others = async {
            while let Some(response) = pending.next().await {
                responses.extend(response);
            }
        };
        let _ = tokio::time::timeout(grace, others).await;
        responses
    }

    /// Writes notes of the first kind, and returns all notes of each kind, voter by voter. Retired voters come
    /// last, so to leave them out changes no number.
    async fn exchange(&self, kinds: &[NoteKind], notes: &[Note]) -> Vec<Kinds> {
        let requests =
            self.asked().map(|(_, place)| (place, self.exchange_at(place, kinds, notes))).collect();
        ask_all(requests, Result::is_ok).await.into_iter().map(Result::flatten).collect()
    }

    /// The same at one voter.
    async fn exchange_at(&self, place: &ScopedVoter, kinds: &[NoteKind], notes: &[Note]) -> Kinds {
        let kinds: Vec<NotesKey> = kinds.iter().map(|kind| self.key(place, *kind)).collect();
        place.voter.notes(&kinds, notes, self.timeout).await
    }

    fn key(&self, place: &ScopedVoter, kind: NoteKind) -> NotesKey {
        let of_prefix = |kind: &str| place.scope.notes(NotesAbout::Prefix, kind);
        match (kind, &self.only) {
            (NoteKind::Requests, _) => of_prefix("wishes").with_retention(Retention::Requests),
            (NoteKind::Candidates, _) if self.is_several => of_prefix(&format!("candidates:{}", self.set)),
            (NoteKind::Candidates, Some(only)) => place.scope.notes_of(only, CANDIDATES),
            (NoteKind::Candidates, None) => place.scope.notes(NotesAbout::Election, CANDIDATES),
            (NoteKind::Sets, _) => of_prefix("sets"),
            (NoteKind::History(bucket), _) => bucket.key(&place.scope, &self.selection),
        }
    }
}

/// Where the switchover of a single election is [stored apart](Storage::Apart).
fn switchover_key(place: &ScopedVoter, election: &str) -> NotesKey {
    place.scope.notes_of(election, "switchover").with_retention(Retention::Requests)
}

/// The number of a set of names, in hexadecimal digits.
fn set_id(names: &BTreeSet<String>) -> String {
    let mut all = Context::new(&SHA256);
    for name in names {
        all.update(name.as_bytes());
        all.update(b"\n");
    }
    // 64 bits are enough: two sets with the same number would only be spread less evenly.
    let digits = all.finish().as_ref()[..8].iter().fold(0, |digits, &byte| (digits << 8) | u64::from(byte));
    format!("{digits:016x}")
}

/// The notes of the first kind from each voter that has responded, by its number.
fn first_kinds(responses: Vec<Kinds>) -> Vec<(usize, Vec<Note>)> {
    let first = |(place, response): (usize, Kinds)| Some((place, response.ok()?.into_iter().next()?));
    responses.into_iter().enumerate().filter_map(first).collect()
}
