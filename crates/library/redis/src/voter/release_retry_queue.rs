//! Retries releases that a voter has not acknowledged. The retries belong to the process, because they may
//! outlive their lock.
//!
//! A voter that has missed a release keeps the former holder's ballot, however old. The next candidate must
//! then watch that ballot for a whole TTL before the voter grants the lease again. A late or repeated release
//! does no harm.
//!
//! A voter may refuse one name for ever, such as a name that the user has no right to. Such a release is dropped
//! after its TTL.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_host::{clock, task};
use quorate_proto::{Ballot, Moment, Operation, VoterResponse};
use tokio::sync::oneshot;

use super::Voter;
use crate::error::VoterError;
use crate::scope::Scope;

/// The maximum number of pending releases per voter. Beyond it, the oldest release is dropped, because its
/// lease expires soonest.
const MAX_PENDING_RELEASES: usize = 10_000;
/// How many releases are sent together once the voter responds. A silent voter gets one release at a time.
const MAX_RETRY_BATCH: usize = 100;
/// The delay between retries at a voter that does not respond: a fifth of the shortest TTL.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The delay between retries once all pending releases are older than their TTL. The voter may be gone
/// permanently.
const EXPIRED_RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct ReleaseRetryQueue {
    queue: VecDeque<PendingRelease>,
    /// Shows whether the retry task is alive: the task holds the only strong reference. This also works if
    /// the task is dropped with its tokio runtime.
    task: Weak<()>,
}

pub(super) struct PendingRelease {
    /// The key prefix of the release, which selects the connection in a cluster.
    key_prefix: Arc<str>,
    scope: Scope,
    ballot: Ballot,
    timeout: Duration,
    expires: Moment,
    acknowledged: oneshot::Sender<()>,
}

impl ReleaseRetryQueue {
    /// Queues a release, and starts the task that sends the queue to `voter` unless that task is running.
    pub(super) fn add(&mut self, release: PendingRelease, voter: &Voter) {
        self.push(release);
        if self.task.strong_count() == 0 {
            let running = Arc::new(());
            self.task = Arc::downgrade(&running);
            task::spawn(retry_releases(voter.clone(), running));
        }
    }

    fn push(&mut self, release: PendingRelease) {
        if self.queue.len() == MAX_PENDING_RELEASES {
            self.queue.pop_front();
        }
        self.queue.push_back(release);
    }

    fn are_all_expired(&self) -> bool {
        let now = clock::now().at;
        !self.queue.iter().any(|release| now.is_before(release.expires))
    }

    /// Takes the next releases to send. Returns `None` if the retry task should exit.
    fn take_batch(&mut self, size: usize, is_voter_used: bool) -> Option<Vec<PendingRelease>> {
        if self.queue.is_empty() || !is_voter_used && self.are_all_expired() {
            *self = Self::default();
            return None;
        }
        Some(self.queue.drain(..size.min(self.queue.len())).collect())
    }
}

impl PendingRelease {
    /// Creates a lease release that is to be retried, and a receiver for the voter's acknowledgement.
    pub(super) fn new(
        key_prefix: Arc<str>,
        scope: Scope,
        ballot: Ballot,
        timeout: Duration,
        ttl: Duration,
    ) -> (Self, oneshot::Receiver<()>) {
        let (acknowledged, acknowledgement) = oneshot::channel();
        let expires = clock::now().at.plus(ttl);
        (Self { key_prefix, scope, ballot, timeout, expires, acknowledged }, acknowledgement)
    }

    /// Sends the release, and returns whether it needs no further retry. Otherwise queues it again.
    async fn send(self, voter: &Voter) -> bool {
        if self.scope.lists().is_retired(voter.name()) {
            return true;
        }
        let request = Operation::Release { ballot: self.ballot }.into();
        let reply =
            voter.for_prefix(&self.key_prefix).send_request(&self.scope, &request, "", self.timeout).await;
        let is_missed = matches!(reply.response, VoterResponse::Silent | VoterResponse::Replica);
        let is_refused = reply.error.as_ref().is_some_and(VoterError::may_affect_only_one_election);
        if is_missed && is_refused && self.expires.is_at_or_before(reply.received) {
            return true;
        }
        if is_missed {
            voter.release_retries.lock().push(self);
        } else {
            // The receiver is often gone, because only an exiting process waits for the acknowledgement.
            let _ = self.acknowledged.send(());
        }
        !is_missed
    }
}

async fn retry_releases(voter: Voter, _running: Arc<()>) {
    let mut responds = false;
    loop {
        if !responds {
            let are_all_expired = voter.release_retries.lock().are_all_expired();
            tokio::time::sleep(if are_all_expired { EXPIRED_RETRY_DELAY } else { RETRY_DELAY }).await;
        }
        let size = if responds { MAX_RETRY_BATCH } else { 1 };
        let is_voter_used = Arc::strong_count(&voter.link.root) > 1 + voter.link.root.attempts();
        let Some(round) = voter.release_retries.lock().take_batch(size, is_voter_used) else { return };
        responds = join_all(round.into_iter().map(|release| release.send(&voter))).await.contains(&true);
    }
}
