//! Notes at the voters: each voter has a copy of every note, and the newest counts.

use std::future::ready;
use std::slice;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, Stream, StreamExt};
use tokio::sync::mpsc;

use super::roster::{CandidateStatus, Roster};
use super::wishes::OperatorRequests;
use crate::clock;
use crate::election::port::ScopedVoter;
use crate::voter::{Note, NotesAbout, NotesKey, Notification, Scope, VoterError, VoterErrorKind};

const WISHES: &str = "wishes";

/// What notes are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NoteKind {
    /// Operator requests, for all elections of a key prefix.
    Wishes,
    /// The candidates of this election.
    Candidates,
    /// Who led, in all elections of a key prefix.
    History,
}

/// The notes of one election, at all of its voters.
#[derive(Clone)]
pub struct NoteStore {
    places: Vec<ScopedVoter>,
    timeout: Duration,
}

/// Requests to all voters for their notes about candidates and operator requests.
pub(super) struct Looking<A> {
    responses: A,
    looked: Looked,
}

/// The notes of each voter that responded.
#[derive(Debug, Default)]
pub(super) struct Looked {
    pub(super) candidates: Vec<Vec<Note>>,
    /// By the number of the voter.
    pub(super) wishes: Vec<(usize, Vec<Note>)>,
    /// The errors of the other voters.
    pub(super) troubles: Vec<VoterError>,
}

/// One voter's notes, kind by kind.
type Kinds = Result<Vec<Vec<Note>>, VoterError>;

impl NoteStore {
    /// The notes of one election at these voters. `timeout` is the limit for each request.
    #[must_use]
    pub fn new(voters: Vec<ScopedVoter>, timeout: Duration) -> Self {
        Self { places: voters, timeout }
    }

    /// The limit for each request.
    pub(super) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// How many voters there are (N).
    #[must_use]
    pub fn voters(&self) -> usize {
        self.places.len()
    }

    /// q = ⌊N/2⌋ + 1.
    #[must_use]
    pub fn quorum(&self) -> usize {
        self.places.len() / 2 + 1
    }

    /// Subscribes to notifications of operator requests. If the listener is full, it is about to read the notes anyway.
    pub(super) fn listen(&self, listener: &mpsc::Sender<Box<Notification>>) {
        for place in &self.places {
            place.voter.listen(&place.changes(), listener.clone());
        }
    }

    /// Ends the subscriptions.
    pub(super) fn stop_listening(&self, listener: &mpsc::Sender<Box<Notification>>) {
        for place in &self.places {
            place.voter.stop_listening(&place.changes(), listener);
        }
    }

    /// Writes `own` notes about this candidate, if any, and reads all about candidates and operator requests, by one
    /// request to each voter. If it `calls`, all other candidates are notified to do the same.
    pub(super) fn look(
        &self,
        own: &[Note],
        calls: bool,
    ) -> Looking<impl Stream<Item = (usize, Kinds)> + Unpin> {
        let asked = self.places.iter().enumerate().map(move |(number, place)| async move {
            (
                number,
                place.exchange(&[NoteKind::Candidates, NoteKind::Wishes], own, calls, self.timeout).await,
            )
        });
        Looking { responses: asked.collect::<FuturesUnordered<_>>(), looked: Looked::default() }
    }

    /// Reads the operator requests alone, and writes nothing. Returns whether a quorum of voters could be read.
    pub async fn read(&self, wishes: &mut OperatorRequests) -> bool {
        let responses = self.exchange(&[NoteKind::Wishes], &[]).await;
        let now = clock::now().at;
        let read = responses.iter().flatten().filter_map(|kinds| kinds.first());
        read.inspect(|notes| wishes.learn(now, notes)).count() >= self.quorum()
    }

    /// The candidates of this election that have responded lately, the highest priority first.
    pub async fn candidates(&self) -> Vec<CandidateStatus> {
        let responses = self.exchange(&[NoteKind::Candidates], &[]).await;
        let (mut roster, now) = (Roster::default(), clock::now().at);
        roster.learn(
            now,
            &responses.into_iter().flatten().filter_map(|mut kinds| kinds.pop()).collect::<Vec<_>>(),
        );
        let mut candidates: Vec<_> = roster.present(now).cloned().collect();
        candidates.sort_by(|a, b| (b.priority, &a.identity).cmp(&(a.priority, &b.identity)));
        candidates
    }

    /// As [`Self::read`], but takes what another election of this process has read within `age`, and does not wait for more than
    /// a quorum of voters.
    pub(super) async fn read_shared(&self, wishes: &mut OperatorRequests, age: Duration) -> bool {
        let reading = self.places.iter().map(|place| {
            let key = place.scope.notes(NotesAbout::Prefix, WISHES);
            let (voter, timeout) = (place.voter.clone(), self.timeout);
            // A task of its own: late responses are still there for the other elections.
            tokio::spawn(async move { voter.recent_notes(&key, age, timeout).await.ok() })
        });
        let read = reading.collect::<FuturesUnordered<_>>().filter_map(|read| ready(read.ok().flatten()));
        let read: Vec<_> = read.take(self.quorum()).collect().await;
        let now = clock::now().at;
        for notes in &read {
            wishes.learn(now, notes);
        }
        read.len() >= self.quorum()
    }

    /// The voters whose notes cannot be read, and why.
    pub async fn unreadable(&self) -> Vec<(String, VoterError)> {
        let read = self.exchange(&[NoteKind::Wishes, NoteKind::Candidates, NoteKind::History], &[]).await;
        let names = self.places.iter().map(|place| place.voter.name().to_owned());
        names.zip(read).filter_map(|(name, read)| Some((name, read.err()?))).collect()
    }

    /// Writes the operator requests that a voter lacks, because it has lost its data or was away.
    pub(super) async fn spread(&self, wishes: &OperatorRequests, responses: &[(usize, Vec<Note>)]) {
        let now = clock::now().at;
        self.spread_lacking(NoteKind::Wishes, responses, |notes| wishes.lacking(now, notes)).await;
    }

    /// The same for the history. `lacking` returns what is missing in the notes of a voter.
    pub(super) async fn spread_history(
        &self,
        responses: &[(usize, Vec<Note>)],
        lacking: impl Fn(&[Note]) -> Vec<Note>,
    ) {
        self.spread_lacking(NoteKind::History, responses, lacking).await;
    }

    async fn spread_lacking(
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
        let _ = place.exchange(&[kind], &notes, false, self.timeout).await;
    }

    /// Writes an operator request to all voters, and notifies the candidates. Returns the voters that failed, and why.
    pub async fn wish(&self, note: &Note) -> Vec<(String, VoterError)> {
        let notes = slice::from_ref(note);
        let writing =
            self.places.iter().map(|place| place.exchange(&[NoteKind::Wishes], notes, true, self.timeout));
        let names = self.places.iter().map(|place| place.voter.name().to_owned());
        let written = names.zip(join_all(writing).await);
        written.filter_map(|(name, written)| Some((name, written.err()?))).collect()
    }

    pub(super) async fn tell_of_candidates(&self, notes: &[Note]) {
        self.exchange(&[NoteKind::Candidates], notes).await;
    }

    /// Writes these notes, and returns the history of each voter that responds, by the number of the voter.
    pub(super) async fn history(&self, notes: &[Note]) -> Vec<(usize, Vec<Note>)> {
        let responses = self.exchange(&[NoteKind::History], notes).await.into_iter().enumerate();
        responses.filter_map(|(place, response)| Some((place, response.ok()?.pop()?))).collect()
    }

    /// Writes notes of the first kind, and returns all notes of each kind, voter by voter.
    async fn exchange(&self, kinds: &[NoteKind], notes: &[Note]) -> Vec<Kinds> {
        join_all(self.places.iter().map(|place| place.exchange(kinds, notes, false, self.timeout))).await
    }
}

impl<A: Stream<Item = (usize, Kinds)> + Unpin> Looking<A> {
    /// Waits until `enough` voters have responded, or all others have timed out. Returns all notes so far.
    pub(super) async fn until(&mut self, enough: usize) -> &Looked {
        while self.looked.responses() < enough
            && let Some((place, response)) = self.responses.next().await
        {
            match response.map(<[Vec<Note>; 2]>::try_from) {
                Ok(Ok([candidates, wishes])) => {
                    self.looked.candidates.push(candidates);
                    self.looked.wishes.push((place, wishes));
                }
                Ok(Err(_)) => {}
                Err(error) => self.looked.troubles.push(error),
            }
        }
        &self.looked
    }
}

impl Looked {
    /// How many voters have responded, if only to refuse.
    pub(super) fn responses(&self) -> usize {
        self.wishes.len() + self.refusals().count()
    }

    /// The errors of voters that responded, but refused the request.
    pub(super) fn refusals(&self) -> impl Iterator<Item = &VoterError> {
        let is_refusal = |error: &&VoterError| {
            !matches!(
                error.kind,
                VoterErrorKind::Timeout
                    | VoterErrorKind::Refused
                    | VoterErrorKind::Unreachable
                    | VoterErrorKind::Dns
                    | VoterErrorKind::Loading
            )
        };
        self.troubles.iter().filter(is_refusal)
    }
}

impl ScopedVoter {
    /// The channel for notifications of operator requests. Made when it is needed: there may be thousands of elections.
    fn changes(&self) -> Scope {
        self.scope.of_prefix()
    }

    async fn exchange(&self, kinds: &[NoteKind], notes: &[Note], calls: bool, timeout: Duration) -> Kinds {
        let key = |kind: &NoteKind| match kind {
            NoteKind::Wishes => self.scope.notes(NotesAbout::Prefix, WISHES),
            NoteKind::Candidates => self.scope.notes(NotesAbout::Election, "candidates"),
            NoteKind::History => self.scope.notes(NotesAbout::Prefix, "history"),
        };
        let kinds: Vec<NotesKey> = kinds.iter().map(key).collect();
        let changes = calls.then(|| self.changes());
        self.voter.notes(&kinds, notes, changes.as_ref(), timeout).await
    }
}
