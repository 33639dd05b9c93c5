//! Reads the pauses at each voter that is asked to confirm an attempt (protocol.md §8).
//!
//! Promise: a confirmation counts only with a read that was sent after the grants, and shows no pause. The
//! core sees any other confirmation as lost, so the attempt fails. Concurrent attempts share a read.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::{VoterIndex, VoterResponse};
use quorate_redis::{Reply, without_slot};
use quorate_runtime::BoxFuture;
use tokio::sync::{Notify, OnceCell};

use crate::notes::store::{NoteStore, Responses, VoterNotes};
use crate::operator_requests::OperatorRequests;
use crate::operator_requests::store::{RequestStore, requests_key};

/// How long a read of the pauses waits for the previous read. Limits the reads at a slow voter to 200 a
/// second.
const MAX_QUEUE_TIME: Duration = Duration::from_millis(5);

/// Fails attempts to lead a paused election. Shared by the elections of one scheduler.
pub(crate) struct PauseCheck {
    note_store: NoteStore,
    voters: Vec<VoterReads>,
    /// The operator requests that the scheduler has read. They overrule a voter that has missed the end of a
    /// pause.
    known: Mutex<OperatorRequests>,
    /// Tells the scheduler that a pause has stopped an attempt.
    pause_found: Notify,
}

#[derive(Default)]
struct VoterReads {
    /// The next read of the pauses, which attempts to be elected can share until it is sent.
    next: Mutex<Arc<SharedRead>>,
    /// Held while a read is under way.
    read_lock: tokio::sync::Mutex<()>,
}

type SharedRead = OnceCell<VoterNotes>;

impl PauseCheck {
    pub(crate) fn new(note_store: NoteStore) -> Arc<Self> {
        let voters = note_store.list().all().iter().map(|_| VoterReads::default()).collect();
        Arc::new(Self { note_store, voters, known: Mutex::default(), pause_found: Notify::new() })
    }

    pub(crate) fn learn(&self, responses: &Responses) {
        self.known.lock().learn(clock::now().at, responses.notes());
    }

    /// Returns when a pause has stopped an attempt.
    pub(crate) async fn pause_found(&self) {
        self.pause_found.notified().await;
    }

    /// The reply to `confirm`, unless the election may be paused.
    pub(crate) async fn guard(
        self: Arc<Self>,
        voter: VoterIndex,
        election: String,
        timeout: Duration,
        confirm: BoxFuture<Reply>,
    ) -> Reply {
        let shared = Arc::clone(&self.voters[voter].next.lock());
        let (read, reply) = tokio::join!(shared.get_or_init(|| self.read(voter, timeout)), confirm);
        match read {
            _ if !matches!(reply.response, VoterResponse::Confirmed { .. }) => reply,
            Ok(notes)
                if self.known.lock().is_paused_with(notes, without_slot(&election), clock::now().at) =>
            {
                tracing::debug!(%election, "the attempt has met a pause");
                self.pause_found.notify_one();
                Reply::unsent()
            }
            Ok(_) => reply,
            Err(error) => Reply { error: Some(error.clone()), ..Reply::unsent() },
        }
    }

    async fn read(&self, voter: VoterIndex, timeout: Duration) -> VoterNotes {
        let VoterReads { next, read_lock } = &self.voters[voter];
        let _turn = tokio::time::timeout(MAX_QUEUE_TIME, read_lock.lock()).await;
        *next.lock() = Arc::default();
        let store = self.note_store.clone().with_timeout(timeout);
        // After a move, operators reach the new server. Its pauses are not kept, because `resume` goes there, too.
        let (notes, on_new_server) = tokio::join!(
            RequestStore(&store).exchange_at(voter, &[]),
            store.read_on_new_server(voter, requests_key),
        );
        Ok(notes?.into_iter().chain(on_new_server).collect())
    }
}
