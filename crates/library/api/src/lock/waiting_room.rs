//! A local queue, or *room*, for the tasks and threads of one program that wait for the same lock, in the
//! order of their arrival. Only the first waiter runs a candidate, and has a place in the queue at the
//! voters. The next waiter moves up as soon as the first has the lock, so work that hangs does not block the
//! local queue.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use quorate_host::clock;
use quorate_proto::{Moment, Timing};

use super::slots::left_of;
use crate::election::{Election, SharedElection};
use crate::error::{Error, NotAcquired};
use crate::leadership::Leadership;

/// The local queues of all locks that have a waiter in this program.
#[derive(Default)]
pub(crate) struct WaitingRooms(Mutex<HashMap<RoomKey, Room>>);

/// Identifies a local queue by key prefix, lock name and TTL. The TTL is included so that a waiter with an
/// incompatible TTL does not block other waiters.
pub(super) type RoomKey = (String, String, Duration);

#[derive(Default)]
struct Room {
    takers: usize,
    /// A fair mutex, held by the waiter at the head of the queue.
    turn_lock: Arc<tokio::sync::Mutex<()>>,
    /// The candidate of the first waiter, and when that candidate started.
    first: (Weak<SharedElection>, Moment),
    /// Why the lock was unavailable, as last seen by the previous waiter's candidate.
    last_refusal: Option<Box<NotAcquired>>,
}

/// A guard that counts one waiter in a local queue until it is dropped.
struct Waiter<'a> {
    rooms: &'a WaitingRooms,
    key: RoomKey,
}

impl WaitingRooms {
    pub(super) fn is_occupied(&self, key: &RoomKey) -> bool {
        self.all().contains_key(key)
    }

    /// Waits for the earlier waiters of this program, and then campaigns with the candidate that `start`
    /// makes. `wait` must not be zero.
    pub(super) async fn take<F: Future<Output = Result<Election, Error>>>(
        &self,
        key: RoomKey,
        wait: Option<Duration>,
        start: impl FnOnce() -> F,
    ) -> Result<Leadership, NotAcquired> {
        let begun = clock::now().at;
        let (waiter, turn_lock) = self.enter(key);
        let _first = match (turn_lock.try_lock(), wait) {
            (Ok(first), _) => first,
            (Err(_), None) => turn_lock.lock().await,
            (Err(_), Some(limit)) => {
                tokio::time::timeout(limit, turn_lock.lock()).await.map_err(|_| waiter.refusal(limit))?
            }
        };
        let mut starting = pin!(start());
        let mut election = if let Some(started) = starting.as_mut().now_or_never() {
            started?
        } else {
            // Forget what the earlier waiters saw: it will be outdated by the time this waiter is admitted.
            waiter.with_room(|room| (room.first, room.last_refusal) = Default::default());
            starting.await?
        };
        waiter.with_room(|room| room.first = (election.downgrade(), clock::now().at));
        // Boxed, so that the futures of queued waiters stay small.
        let taken = match left_of(wait, begun) {
            Some(left) => Box::pin(election.campaign_explained(left)).await,
            None => Box::pin(election.campaign_with_warning()).await.map_err(NotAcquired::from),
        };
        let taken = taken.map_err(|refused| match refused.error {
            Error::Undecided { .. } | Error::VotersMissing { .. } => waiter.refusal(wait.unwrap_or_default()),
            _ => refused,
        });
        if waiter.with_room(|room| room.takers > 1) {
            let refusal = taken
                .as_ref()
                .map_or_else(Clone::clone, |_| waiter.refusal(clock::now().at.observer_elapsed(begun)));
            waiter.with_room(|room| room.last_refusal = Some(Box::new(refusal)));
        }
        taken
    }

    fn enter(&self, key: RoomKey) -> (Waiter<'_>, Arc<tokio::sync::Mutex<()>>) {
        let mut all = self.all();
        let room = all.entry(key.clone()).or_default();
        room.takers += 1;
        (Waiter { rooms: self, key }, Arc::clone(&room.turn_lock))
    }

    fn all(&self) -> MutexGuard<'_, HashMap<RoomKey, Room>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiter<'_> {
    fn with_room<T: Default>(&self, act: impl FnOnce(&mut Room) -> T) -> T {
        self.rooms.all().get_mut(&self.key).map(act).unwrap_or_default()
    }

    /// Why this waiter has not got the lock, according to the first waiter's candidate. A candidate that has
    /// just started may lack responses, so the previous candidate's reason is the fallback.
    fn refusal(&self, waited: Duration) -> NotAcquired {
        let ((first, started), last) = self.with_room(|room| (room.first.clone(), room.last_refusal.clone()));
        let age = clock::now().at.observer_elapsed(started);
        let is_new = age < Timing::from_ttl(self.key.2).voter_timeout && last.is_some();
        let of_first = first.upgrade().map(|first| first.why_not(age));
        let of_first =
            of_first.filter(|refused| !(is_new && matches!(refused.error, Error::VotersMissing { .. })));
        let mut known = of_first.into_iter().chain(last.map(|last| *last));
        let decided = known.find(|refused| !matches!(refused.error, Error::Undecided { .. }));
        decided.unwrap_or_else(|| Error::Undecided { lock: self.key.1.clone(), waited }.into())
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut all = self.rooms.all();
        let is_empty = all.get_mut(&self.key).is_some_and(|room| {
            room.takers -= 1;
            room.takers == 0
        });
        if is_empty {
            all.remove(&self.key);
        }
    }
}
