//! The elections for which clients campaign. All clients of one name are one candidate, and take turns in the
//! order of their arrival. The candidate campaigns only while a client waits, and ends when the last client
//! leaves.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use quorate_api::hosting::Host;
use quorate_api::{Election, Error, Leadership};
use quorate_host::{clock, task};
use quorate_runtime::metrics::LeaseFailure;
use quorate_steering::{Directory, ElectionEntry};
use tokio::runtime::Handle;
use tokio::sync::{OwnedMutexGuard, Semaphore};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::refusal::Refusal;

/// How long a candidate stays alive after a request timed out, so that its client can retry. A new candidate
/// would restart the wait for a crashed leader's lease.
const TIME_TO_ASK_AGAIN: Duration = Duration::from_secs(2);

pub(super) struct Campaigns {
    directory: Directory,
    tasks: TaskTracker,
    runtime: Handle,
    lease_places: Arc<Semaphore>,
    shutdown: CancellationToken,
    rooms: Mutex<HashMap<String, Weak<Room>>>,
}

/// The candidate for one election, behind a fair mutex by which the election's clients take turns.
type Room = tokio::sync::Mutex<Option<Candidate>>;

/// A guard that keeps the other clients of the same election waiting.
pub(super) type Turn = OwnedMutexGuard<Option<Candidate>>;

pub(super) struct Candidate {
    /// The running election; `None` only during `drop`.
    election: Option<Election>,
    pub(super) entry: Arc<ElectionEntry>,
    campaigns: Arc<Campaigns>,
    /// The task that keeps this candidate alive between a timed-out request and its retry.
    keeper: Option<AbortOnDropHandle<()>>,
}

impl Campaigns {
    /// Must be called within the runtime of the elections. `tasks` tracks the shutdown of each candidate.
    pub(super) fn new(
        directory: Directory,
        tasks: TaskTracker,
        lease_places: Arc<Semaphore>,
        shutdown: CancellationToken,
    ) -> Arc<Self> {
        let rooms = Mutex::default();
        Arc::new(Self { directory, tasks, runtime: Handle::current(), lease_places, shutdown, rooms })
    }

    /// Waits for the earlier clients of this election, and then until the agent is elected. `wait` limits both together.
    pub(super) async fn campaign(
        self: &Arc<Self>,
        host: &Host,
        name: &str,
        ttl: Duration,
        wait: Option<Duration>,
    ) -> Result<(Leadership, Turn), Refusal> {
        let began = clock::now().at;
        let left = || wait.map(|limit| limit.saturating_sub(clock::now().at.observer_elapsed(began)));
        let mut turn = within(wait, self.room(name).lock_owned()).await.ok_or_else(|| {
            let message = format!("{name} is held or awaited for another client of this agent: ask again");
            Refusal::failed(LeaseFailure::Locked, message)
        })?;
        turn.take_if(|candidate| candidate.entry.handle.candidate_info().ttl != ttl);
        let room = Arc::clone(OwnedMutexGuard::mutex(&turn));
        let candidate = match &mut *turn {
            Some(candidate) => candidate,
            none => none.insert(self.start(host, name, ttl)?),
        };
        candidate.keeper = None;
        let is_away = within(left(), self.directory.cooldown_over(&candidate.entry)).await.is_none();
        let election = candidate.election.as_mut().ok_or(Error::NoRuntime)?;
        let won = match left() {
            None => {
                candidate.entry.set_repeats_campaigns(false);
                Ok(election.campaign().await?)
            }
            Some(_) if is_away => {
                let message =
                    format!("`quorate resign` keeps this agent from campaigning for {name}: ask again");
                Err(Refusal::failed(LeaseFailure::Paused, message))
            }
            Some(left) => {
                // A client that tries once, without waiting, does not count as a standby.
                candidate.entry.set_repeats_campaigns(!left.is_zero());
                election.campaign_explained(left).await.map_err(Refusal::from)
            }
        };
        if won.is_ok() {
            candidate.entry.set_repeats_campaigns(false);
        } else {
            candidate.keeper = self.keep(room);
        }
        Ok((won?, turn))
    }

    /// Keeps a candidate without a client alive for [`TIME_TO_ASK_AGAIN`]. The candidate needs as much memory
    /// as a lease, so it counts against `--max-leases`.
    fn keep(&self, room: Arc<Room>) -> Option<AbortOnDropHandle<()>> {
        let place = Arc::clone(&self.lease_places).try_acquire_owned().ok()?;
        let shutdown = self.shutdown.clone();
        Some(AbortOnDropHandle::new(self.tasks.spawn(task::own(async move {
            shutdown.run_until_cancelled(tokio::time::sleep(TIME_TO_ASK_AGAIN)).await;
            drop((room, place));
        }))))
    }

    fn room(&self, name: &str) -> Arc<Room> {
        let mut rooms = locked(&self.rooms);
        rooms.retain(|_, room| room.strong_count() > 0);
        let room = rooms.get(name).and_then(Weak::upgrade).unwrap_or_default();
        rooms.insert(name.to_owned(), Arc::downgrade(&room));
        room
    }

    fn start(self: &Arc<Self>, host: &Host, name: &str, ttl: Duration) -> Result<Candidate, Error> {
        let (election, entry) = host.election(name, ttl, self.directory.metrics_sink())?;
        self.directory.list(Arc::clone(&entry));
        Ok(Candidate { election: Some(election), entry, campaigns: Arc::clone(self), keeper: None })
    }
}

impl Drop for Candidate {
    fn drop(&mut self) {
        let Campaigns { directory, tasks, runtime, .. } = &*self.campaigns;
        directory.leave(&self.entry);
        if let Some(election) = self.election.take() {
            tasks.spawn_on(task::own(election.end()), runtime);
        }
    }
}

/// Awaits `future` with an optional timeout. Returns `None` on timeout.
async fn within<T>(limit: Option<Duration>, future: impl Future<Output = T>) -> Option<T> {
    match limit {
        Some(limit) => timeout(limit, future).await.ok(),
        None => Some(future.await),
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
