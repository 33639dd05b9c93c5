//! The elections for which clients campaign. All clients of one name are one candidate, and take turns in the order of
//! their arrival. The candidate ends with the last of them: no client, no candidate.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_library::hosting::Host;
use quorate_library::{Election, Error, Leadership};
use quorate_proto::Moment;
use quorate_runtime::{Directory, ElectionEntry};
use tokio::runtime::Handle;
use tokio::sync::OwnedMutexGuard;
use tokio_util::task::TaskTracker;

pub(super) struct Campaigns {
    directory: Directory,
    tasks: TaskTracker,
    runtime: Handle,
    rooms: Mutex<HashMap<String, Weak<Room>>>,
    /// Until when `resign` keeps this agent from campaigning for a name. That outlasts the client that was told to stop.
    away: Mutex<HashMap<String, Moment>>,
}

/// The candidate of a name, which the client whose turn it is has locked. The lock is fair.
type Room = tokio::sync::Mutex<Option<Candidate>>;

/// Keeps the other clients of the name waiting, until it is dropped.
pub(super) type Turn = OwnedMutexGuard<Option<Candidate>>;

pub(super) struct Candidate {
    /// `None` only while this is dropped.
    election: Option<Election>,
    entry: Arc<ElectionEntry>,
    campaigns: Arc<Campaigns>,
}

impl Campaigns {
    /// Must be called within the runtime of the elections. `tasks` gets the ends of candidates.
    pub(super) fn new(directory: Directory, tasks: TaskTracker) -> Arc<Self> {
        let rooms = Mutex::default();
        let away = Mutex::default();
        Arc::new(Self { directory, tasks, runtime: Handle::current(), rooms, away })
    }

    /// Waits for the earlier clients of this name, and then until the agent is elected.
    pub(super) async fn campaign(
        self: &Arc<Self>,
        host: &Host,
        name: &str,
        ttl: Duration,
    ) -> Result<(Leadership, Turn), Error> {
        let mut turn = self.room(name).lock_owned().await;
        turn.take_if(|candidate| candidate.entry.handle.candidate_info().ttl != ttl);
        let candidate = match &mut *turn {
            Some(candidate) => candidate,
            none => none.insert(self.start(host, name, ttl)?),
        };
        // A request to resign all elections is also about those that no client had named yet.
        while let Some(left) =
            self.away_for(&candidate.entry).or_else(|| self.directory.away_for(clock::now().at))
        {
            tokio::time::sleep(left).await;
        }
        let election = candidate.election.as_mut().ok_or(Error::NoRuntime)?;
        Ok((election.campaign().await?, turn))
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
        Ok(Candidate { election: Some(election), entry, campaigns: Arc::clone(self) })
    }

    /// How long the agent must not campaign for this election, by a request to this candidate or an earlier one.
    fn away_for(&self, entry: &ElectionEntry) -> Option<Duration> {
        let name = &entry.handle.candidate_info().election;
        let now = clock::now().at;
        let mut away = locked(&self.away);
        away.retain(|_, until| now.is_before(*until));
        let requested = entry.away_until().filter(|until| now.is_before(*until));
        let until = requested.into_iter().chain(away.get(name).copied()).reduce(Moment::latest)?;
        away.insert(name.clone(), until);
        Some(until.observer_elapsed(now))
    }
}

impl Drop for Candidate {
    fn drop(&mut self) {
        let Campaigns { directory, tasks, runtime, .. } = &*self.campaigns;
        directory.leave(&self.entry);
        self.campaigns.away_for(&self.entry);
        if let Some(election) = self.election.take() {
            tasks.spawn_on(task::own(election.end()), runtime);
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
