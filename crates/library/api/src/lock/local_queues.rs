//! A local queue for the tasks and threads of one program that wait for the same lock, in the
//! order of their arrival. Only the first waiter runs a candidate, and has a place in the queue at the
//! voters. The next waiter moves up as soon as the first has the lock, so work that hangs does not block the
//! local queue.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::{Moment, Timing};

use super::slots::remaining_wait;
use crate::election::{Election, SharedElection};
use crate::error::{Error, NotAcquired};
use crate::leadership::Leadership;

/// The local queues of all locks that have a waiter in this program.
#[derive(Default)]
pub(crate) struct LocalQueues(Mutex<HashMap<LocalQueueKey, LocalQueue>>);

/// Identifies a local queue by key prefix, lock name and TTL. The TTL is included so that a waiter with an
/// incompatible TTL does not block other waiters.
pub(super) type LocalQueueKey = (String, String, Duration);

#[derive(Default)]
struct LocalQueue {
    waiters: usize,
    /// A fair mutex, held by the waiter at the head of the queue.
    head_lock: Arc<tokio::sync::Mutex<()>>,
    /// The candidate of the first waiter, and when that candidate started.
    first: (Weak<SharedElection>, Moment),
    /// Why the lock was unavailable, as last seen by the previous waiter's candidate.
    last_refusal: Option<Box<NotAcquired>>,
}

/// A guard that counts one waiter in a local queue until it is dropped.
struct Waiter<'a> {
    local_queues: &'a LocalQueues,
    key: LocalQueueKey,
}

impl LocalQueues {
    pub(super) fn has_waiters(&self, key: &LocalQueueKey) -> bool {
        self.0.lock().contains_key(key)
    }

    /// Waits for the earlier waiters of this program, and then campaigns with the candidate that `start`
    /// makes. `wait` must not be zero.
    pub(super) async fn take<F: Future<Output = Result<Election, NotAcquired>>>(
        &self,
        key: LocalQueueKey,
        wait: Option<Duration>,
        start: impl FnOnce() -> F,
    ) -> Result<Leadership, NotAcquired> {
        let started_at = clock::now().at;
        let (waiter, head_lock) = self.enter(key);
        let _first = match (head_lock.try_lock(), wait) {
            (Ok(first), _) => first,
            (Err(_), None) => head_lock.lock().await,
            (Err(_), Some(limit)) => {
                tokio::time::timeout(limit, head_lock.lock()).await.map_err(|_| waiter.refusal(limit))?
            }
        };

        let mut starting = pin!(start());
        let mut election = if let Some(started) = starting.as_mut().now_or_never() {
            started?
        } else {
            // Forget what the earlier waiters saw: it will be outdated by the time this waiter is admitted.
            waiter.with_queue(|queue| (queue.first, queue.last_refusal) = Default::default());
            starting.await?
        };
        waiter.with_queue(|queue| queue.first = (election.downgrade(), clock::now().at));

        // Boxed, so that the futures of queued waiters stay small.
        let taken = match remaining_wait(wait, started_at) {
            Some(left) => Box::pin(election.campaign_explained(left)).await,
            None => Box::pin(election.campaign_with_warning()).await.map_err(NotAcquired::from),
        };
        let taken = taken.map_err(|refused| match refused.error {
            Error::Undecided { holder: None, .. } | Error::VotersMissing { .. } => {
                waiter.refusal(wait.unwrap_or_default())
            }
            _ => with_waited(refused, wait.unwrap_or_default()),
        });

        if waiter.with_queue(|queue| queue.waiters > 1) {
            let refusal = taken
                .as_ref()
                .map_or_else(Clone::clone, |_| waiter.refusal(clock::now().at.observer_elapsed(started_at)));
            waiter.with_queue(|queue| queue.last_refusal = Some(Box::new(refusal)));
        }

        taken
    }

    fn enter(&self, key: LocalQueueKey) -> (Waiter<'_>, Arc<tokio::sync::Mutex<()>>) {
        let mut all = self.0.lock();
        let queue = all.entry(key.clone()).or_default();
        queue.waiters += 1;
        (Waiter { local_queues: self, key }, Arc::clone(&queue.head_lock))
    }
}

impl Waiter<'_> {
    fn with_queue<T: Default>(&self, action: impl FnOnce(&mut LocalQueue) -> T) -> T {
        self.local_queues.0.lock().get_mut(&self.key).map_or_default(action)
    }

    /// Why this waiter has not got the lock, according to the first waiter's candidate. A candidate that has
    /// just started may lack responses, so the previous candidate's reason is the fallback.
    fn refusal(&self, waited: Duration) -> NotAcquired {
        let ((first, started), last) =
            self.with_queue(|queue| (queue.first.clone(), queue.last_refusal.clone()));
        let age = clock::now().at.observer_elapsed(started);
        let is_new = age < Timing::from_ttl(self.key.2).voter_timeout && last.is_some();
        let head_refusal = first.upgrade().map(|first| first.explain_not_acquired(age));
        let head_refusal =
            head_refusal.filter(|refused| !(is_new && matches!(refused.error, Error::VotersMissing { .. })));
        let mut known = head_refusal.into_iter().chain(last.map(|last| *last));
        let decided = known.find(|refused| !matches!(refused.error, Error::Undecided { holder: None, .. }));
        let undecided = || Error::Undecided { lock: self.key.1.clone(), waited, holder: None }.into();
        decided.map_or_else(undecided, |refused| with_waited(refused, waited))
    }
}

/// Puts a waiter's own time into an error that has the time of a candidate, which starts only at the head of the queue.
fn with_waited(mut refused: NotAcquired, own: Duration) -> NotAcquired {
    if let Error::Undecided { waited, .. } = &mut refused.error {
        *waited = own;
    }
    refused
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut all = self.local_queues.0.lock();
        let is_empty = all.get_mut(&self.key).is_some_and(|queue| {
            queue.waiters -= 1;
            queue.waiters == 0
        });
        if is_empty {
            all.remove(&self.key);
        }
    }
}
