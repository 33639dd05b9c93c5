//! Reads and writes lists of notes at all voters. Callers choose the keys, and interpret the notes.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_proto::{VoterIndex, VoterList, VoterSet};
use quorate_redis::{Note, NotesKey, Notification, Scope, VoterError, VoterLists};
use quorate_runtime::{ScopedVoter, ask_all, until_quorum};
use tokio::sync::mpsc;

/// The voters of a key prefix, as a store for notes (short texts with a TTL). Clones share the connections.
#[derive(Clone)]
pub struct NoteStore {
    voters: Arc<[ScopedVoter]>,
    timeout: Duration,
}

/// The notes that each voter has returned for one request, and the errors of the other voters.
#[derive(Clone, Debug, Default)]
pub(crate) struct Responses {
    /// The voter of each element of `lists`.
    voters: Vec<VoterIndex>,
    lists: Vec<Vec<Note>>,
    pub(crate) errors: Vec<(VoterIndex, VoterError)>,
}

/// One voter's notes, or its error.
pub(crate) type VoterNotes = Result<Vec<Note>, VoterError>;

impl NoteStore {
    /// A store whose requests to a voter fail after `timeout`.
    #[must_use]
    pub fn new(voters: Vec<ScopedVoter>, timeout: Duration) -> Self {
        Self { voters: voters.into(), timeout }
    }

    pub(crate) fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    pub(crate) fn voter_name(&self, voter: VoterIndex) -> String {
        self.voters[voter].voter.name().to_owned()
    }

    /// The names of keys and channels, which are the same at every voter. `None` without voters.
    pub(crate) fn scope(&self) -> Option<&Scope> {
        self.voters.first().map(|scoped_voter| &scoped_voter.scope)
    }

    /// The current list of voters, which defines a quorum.
    pub(crate) fn list(&self) -> VoterList {
        self.scope().map_or_else(|| VoterLists::for_names([]).list(), |scope| scope.lists().list())
    }

    /// The voters that have not been retired.
    pub(crate) fn active_voters(&self) -> impl Iterator<Item = (VoterIndex, &ScopedVoter)> {
        self.list().active_voters().iter().filter_map(|voter| Some((voter, self.voters.get(voter)?)))
    }

    pub(crate) fn is_quorum(&self, responses: &Responses) -> bool {
        self.list().is_quorum(responses.voters.iter().copied().collect())
    }

    /// Whether a write has reached a quorum, given the voters at which it has `failed`.
    #[must_use]
    pub fn is_written(&self, failed: &[(String, VoterError)]) -> bool {
        let stored =
            self.active_voters().filter(|(_, at)| failed.iter().all(|(name, _)| name != at.voter.name()));
        self.list().is_quorum(stored.map(|(voter, _)| voter).collect())
    }

    /// Subscribes `listener` to the key prefix's Pub/Sub notifications about changed notes. Notifications are
    /// dropped while its channel is full.
    pub(crate) fn listen(&self, listener: &mpsc::Sender<Box<Notification>>) {
        for (_, scoped_voter) in self.active_voters() {
            scoped_voter.voter.listen(&scoped_voter.scope.for_prefix(), listener.clone());
        }
    }

    pub(crate) fn stop_listening(&self, listener: &mpsc::Sender<Box<Notification>>) {
        for scoped_voter in self.voters.iter() {
            scoped_voter.voter.stop_listening(&scoped_voter.scope.for_prefix(), listener);
        }
    }

    /// Sends `request` to all voters at once, and collects the result of each.
    pub(crate) async fn request_all<'a, T, F, C>(&'a self, request: impl Fn(&'a ScopedVoter) -> F) -> C
    where
        F: Future<Output = Result<T, VoterError>>,
        C: FromIterator<(VoterIndex, Result<T, VoterError>)>,
    {
        let requests =
            self.active_voters().map(|(_, scoped_voter)| (scoped_voter, request(scoped_voter))).collect();
        // Retired voters come last, so leaving them out changes no index.
        ask_all(requests, Result::is_ok).await.into_iter().map(Result::flatten).enumerate().collect()
    }

    /// Reads several lists of notes with one request to each voter, and concatenates them.
    pub(crate) async fn read(&self, keys: impl Fn(&Scope) -> Vec<NotesKey>) -> Responses {
        self.request_all(|scoped_voter| self.send(scoped_voter, keys(&scoped_voter.scope), &[])).await
    }

    /// Writes `notes` to a list at all voters, and reads the list.
    pub(crate) async fn exchange(&self, key: impl Fn(&Scope) -> NotesKey, notes: &[Note]) -> Responses {
        self.request_all(|scoped_voter| self.send(scoped_voter, vec![key(&scoped_voter.scope)], notes)).await
    }

    /// Writes `notes` to a list at one voter, and reads the list.
    pub(crate) async fn exchange_at(
        &self,
        voter: VoterIndex,
        key: impl Fn(&Scope) -> NotesKey,
        notes: &[Note],
    ) -> VoterNotes {
        self.send(&self.voters[voter], vec![key(&self.voters[voter].scope)], notes).await
    }

    /// Reads a list at the server to which one voter's address has moved, if this process knows of a move. Waits
    /// for half the timeout, so that a silent server leaves time for the request that this read accompanies.
    pub(crate) async fn read_on_new_server(
        &self,
        voter: VoterIndex,
        key: impl Fn(&Scope) -> NotesKey,
    ) -> Vec<Note> {
        let ScopedVoter { voter, scope } = &self.voters[voter];
        voter.notes_on_new_server(scope, &key(scope), self.timeout / 2).await
    }

    /// Like [`Self::exchange`], but waits at most `grace` for the other voters once a quorum has responded.
    pub(crate) async fn exchange_within(
        &self,
        key: impl Fn(&Scope) -> NotesKey,
        notes: &[Note],
        grace: Duration,
    ) -> Responses {
        let key = &key;
        let exchange = |voter| async move { (voter, self.exchange_at(voter, key, notes).await) };
        let pending: FuturesUnordered<_> = self.active_voters().map(|(voter, _)| exchange(voter)).collect();
        let mut responses = Responses::default();
        let mut responding = pending.map(|(voter, response)| {
            let responded = response.is_ok().then_some(voter);
            responses.add(voter, response);
            responded
        });
        until_quorum(&mut responding, |voters| self.list().is_quorum(voters)).await;
        let _ = tokio::time::timeout(grace, responding.count()).await;
        responses
    }

    /// Writes to each responding voter the notes that `missing_notes` returns for its list. Ignores errors,
    /// because the next read finds the same notes missing.
    pub(crate) async fn repair(
        &self,
        key: impl Fn(&Scope) -> NotesKey,
        responses: &Responses,
        missing_notes: impl Fn(&[Note]) -> Vec<Note>,
    ) {
        let mut repairs: Vec<_> =
            responses.iter().map(|(voter, notes)| (voter, missing_notes(notes))).collect();
        repairs.retain(|(_, notes)| !notes.is_empty());
        join_all(repairs.iter().map(|(voter, notes)| self.exchange_at(*voter, &key, notes))).await;
    }

    /// Reads one list per item from `voters`, `per_request` lists at a time. A voter that fails is removed
    /// from `voters`, so a stopped server costs one timeout however many lists there are.
    pub(crate) async fn read_many<T>(
        &self,
        voters: &mut VoterSet,
        items: &[T],
        key: impl Fn(&Scope, &T) -> NotesKey,
        per_request: usize,
    ) -> Vec<Responses> {
        let at_voter = async |(voter, scoped_voter): (VoterIndex, &ScopedVoter)| {
            let mut lists = Vec::with_capacity(items.len());
            for batch in items.chunks(per_request) {
                let keys: Vec<_> = batch.iter().map(|item| key(&scoped_voter.scope, item)).collect();
                let Ok(more) = scoped_voter.voter.notes(&keys, &[], self.timeout).await else { break };
                lists.extend(more);
            }
            (voter, lists)
        };
        let reads = join_all(self.active_voters().filter(|(voter, _)| voters.contains(*voter)).map(at_voter));

        let mut by_item = vec![Responses::default(); items.len()];
        for (voter, lists) in reads.await {
            if lists.len() < items.len() {
                voters.remove(voter);
            }
            for (responses, list) in by_item.iter_mut().zip(lists) {
                responses.add(voter, Ok(list));
            }
        }

        by_item
    }

    async fn send(&self, to: &ScopedVoter, keys: Vec<NotesKey>, notes: &[Note]) -> VoterNotes {
        Ok(to.voter.notes(&keys, notes, self.timeout).await?.into_iter().flatten().collect())
    }
}

impl Responses {
    pub(crate) fn add(&mut self, voter: VoterIndex, response: VoterNotes) {
        match response {
            Ok(notes) => {
                self.voters.push(voter);
                self.lists.push(notes);
            }
            Err(error) => self.errors.push((voter, error)),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (VoterIndex, &Vec<Note>)> {
        self.voters.iter().copied().zip(&self.lists)
    }

    /// One list of notes for each voter that has responded.
    pub(crate) fn lists(&self) -> &[Vec<Note>] {
        &self.lists
    }

    /// The notes of all voters, including duplicates.
    pub(crate) fn notes(&self) -> impl Iterator<Item = &Note> {
        self.lists.iter().flatten()
    }
}

impl FromIterator<(VoterIndex, VoterNotes)> for Responses {
    fn from_iter<I: IntoIterator<Item = (VoterIndex, VoterNotes)>>(results: I) -> Self {
        let mut responses = Self::default();
        results.into_iter().for_each(|(voter, response)| responses.add(voter, response));
        responses
    }
}
