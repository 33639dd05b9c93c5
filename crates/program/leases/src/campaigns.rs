//! The elections for which clients campaign. All clients of one name are one candidate, and take turns in the
//! order of their arrival. The candidate campaigns only while a client waits, and ends when the last client
//! leaves.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_api::hosting::Host;
use quorate_api::{Election, Error, Leadership};
use quorate_host::sync::Mutex;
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
const RETRY_KEEP_ALIVE: Duration = Duration::from_secs(2);

pub(super) struct Campaigns {
    directory: Directory,
    tasks: TaskTracker,
    runtime: Handle,
    lease_permits: Arc<Semaphore>,
    shutdown: CancellationToken,
    candidates: Mutex<HashMap<String, Weak<CandidateMutex>>>,
}

/// The candidate for one election, behind a fair mutex by which the election's clients take turns.
type CandidateMutex = tokio::sync::Mutex<Option<Candidate>>;

/// A guard that keeps the other clients of the same election waiting.
pub(super) type CandidateGuard = OwnedMutexGuard<Option<Candidate>>;

pub(super) struct Candidate {
    /// The running election; `None` only during `drop`.
    election: Option<Election>,
    pub(super) entry: Arc<ElectionEntry>,
    campaigns: Arc<Campaigns>,
    /// The task that keeps this candidate alive between a timed-out request and its retry.
    keep_alive_task: Option<AbortOnDropHandle<()>>,
}

impl Campaigns {
    /// Must be called within the runtime of the elections. `tasks` tracks the shutdown of each candidate.
    pub(super) fn new(
        directory: Directory,
        tasks: TaskTracker,
        lease_permits: Arc<Semaphore>,
        shutdown: CancellationToken,
    ) -> Arc<Self> {
        let candidates = Mutex::default();
        Arc::new(Self { directory, tasks, runtime: Handle::current(), lease_permits, shutdown, candidates })
    }

    /// Waits for the earlier clients of this election, and then until the agent is elected. `wait` limits
    /// both together.
    pub(super) async fn campaign(
        self: &Arc<Self>,
        host: &Host,
        name: &str,
        ttl: Duration,
        wait: Option<Duration>,
    ) -> Result<(Leadership, CandidateGuard), Refusal> {
        let started = clock::now();
        let left = || wait.map(|limit| limit.saturating_sub(clock::now().at.observer_elapsed(started.at)));
        let mut guard =
            with_optional_timeout(wait, self.candidate_mutex(name).lock_owned()).await.ok_or_else(|| {
                let message =
                    format!("{name} is held or awaited for another client of this agent: ask again");
                Refusal::failed(LeaseFailure::Locked, message)
            })?;

        guard.take_if(|candidate| candidate.entry.handle.candidate_info().ttl != ttl);
        let candidate_mutex = Arc::clone(OwnedMutexGuard::mutex(&guard));
        let candidate = match &mut *guard {
            Some(candidate) => candidate,
            none => none.insert(self.start(host, name, ttl)?),
        };
        candidate.keep_alive_task = None;
        candidate.entry.set_client_start(started.wall_us);

        let is_resigned = with_optional_timeout(left(), self.directory.wait_while_resigned(&candidate.entry))
            .await
            .is_none();
        let election = candidate.election.as_mut().ok_or(Error::NoRuntime)?;
        let won = match left() {
            None => {
                candidate.entry.set_repeats_campaigns(false);
                Ok(election.campaign().await?)
            }
            Some(_) if is_resigned => {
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
            candidate.keep_alive_task = self.keep_alive(candidate_mutex);
        }
        Ok((won?, guard))
    }

    /// Keeps a candidate without a client alive for [`RETRY_KEEP_ALIVE`]. The candidate needs as much memory
    /// as a lease, so it counts against `--max-leases`.
    fn keep_alive(&self, candidate_mutex: Arc<CandidateMutex>) -> Option<AbortOnDropHandle<()>> {
        let permit = Arc::clone(&self.lease_permits).try_acquire_owned().ok()?;
        let shutdown = self.shutdown.clone();
        Some(AbortOnDropHandle::new(self.tasks.spawn(task::bind_to_process(async move {
            shutdown.run_until_cancelled(tokio::time::sleep(RETRY_KEEP_ALIVE)).await;
            drop((candidate_mutex, permit));
        }))))
    }

    fn candidate_mutex(&self, name: &str) -> Arc<CandidateMutex> {
        let mut candidates = self.candidates.lock();
        candidates.retain(|_, candidate_mutex| candidate_mutex.strong_count() > 0);
        let candidate_mutex = candidates.get(name).and_then(Weak::upgrade).unwrap_or_default();
        candidates.insert(name.to_owned(), Arc::downgrade(&candidate_mutex));
        candidate_mutex
    }

    fn start(self: &Arc<Self>, host: &Host, name: &str, ttl: Duration) -> Result<Candidate, Error> {
        let (election, entry) = host.election(name, ttl, self.directory.metrics_sink())?;
        self.directory.list(Arc::clone(&entry));
        Ok(Candidate { election: Some(election), entry, campaigns: Arc::clone(self), keep_alive_task: None })
    }
}

impl Drop for Candidate {
    fn drop(&mut self) {
        let Campaigns { directory, tasks, runtime, .. } = &*self.campaigns;
        directory.leave(&self.entry);
        if let Some(election) = self.election.take() {
            tasks.spawn_on(task::bind_to_process(election.end()), runtime);
        }
    }
}

/// Awaits `future` with an optional timeout. Returns `None` on timeout.
async fn with_optional_timeout<T>(limit: Option<Duration>, future: impl Future<Output = T>) -> Option<T> {
    match limit {
        Some(limit) => timeout(limit, future).await.ok(),
        None => Some(future.await),
    }
}
