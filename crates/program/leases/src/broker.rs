//! All leases of the agent: takes them within the limits, finds them by their ids, and releases them when they end.
//!
//! Promise: two clients of this agent never hold the same lock or election at the same time, whatever the voters
//! grant. A request that is dropped before its response, or whose id is deleted, leaves nothing behind.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_api::hosting::{self, Host, LeadershipView};
use quorate_api::{Error, Leadership};
use quorate_host::{clock, task};
use quorate_proto::lease::{Lease, Promise, StopReason};
use quorate_proto::{EndReason, Moment, Mutation};
use quorate_runtime::Leader;
use quorate_runtime::admission::{Full, Places};
use quorate_runtime::metrics::{LeaseFailure, LeaseKind, LeaseMetrics, LockSink};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::campaigns::{Campaigns, Turn};
use super::chosen_ids::ChosenIds;
use super::held::{Held, LeaseId};
use super::min_hold::MinHold;
use super::other_namespaces::OtherNamespaces;
use super::refusal::Refusal;
use super::request::{Named, Wanted};
use super::{LeaseContext, LeaseLimits};

/// How long shutdown waits for a cancelled lock request to leave its queue at the voters. A fixed time,
/// because there is no task to await.
const LEAVING_TIME: Duration = Duration::from_millis(50);
/// The maximum number of lock slots whose holders are polled at once. More would delay renewals. Must be at least
/// `MAX_SLOTS`.
const MAX_POLLED_SLOTS: usize = 256;

/// All leases of the agent. Clones share the same state.
#[derive(Clone)]
pub(super) struct Leases(Arc<Shared>);

struct Shared {
    host: Host,
    campaigns: Arc<Campaigns>,
    other_namespaces: Option<OtherNamespaces>,
    table: Mutex<Table>,
    chosen_ids: ChosenIds,
    limits: LeaseLimits,
    lease_places: Arc<Semaphore>,
    waiting_places: Places,
    polling_places: Semaphore,
    ttl: Duration,
    drain_timeout: Duration,
    planted: Mutation,
    metrics: LeaseMetrics,
    shutdown: CancellationToken,
    /// The runtime of the elections and of `tasks`.
    runtime: Handle,
    tasks: TaskTracker,
}

/// The leases that the agent still holds, by ID and by name.
#[derive(Default)]
struct Table {
    by_id: HashMap<LeaseId, Arc<Held>>,
    by_name: HashMap<String, Arc<Held>>,
}

/// A leadership that has been won, but not yet granted to a client.
struct Won {
    leadership: Leadership,
    slot: usize,
    turn: Option<Turn>,
}

/// A lease on its way to the client. Dropping it deletes the lease: without the response no work has begun.
pub(super) struct Grant {
    held: Arc<Held>,
    promise: Promise,
    is_delivered: bool,
}

/// A guard that counts a waiting request in the metrics, and records the request's failure on drop.
struct Waiting<'a> {
    metrics: &'a LeaseMetrics,
    kind: LeaseKind,
    failure: Option<LeaseFailure>,
}

impl Leases {
    /// Must be called within the runtime of the elections.
    pub(super) fn new(context: LeaseContext) -> Self {
        let LeaseContext {
            node,
            voters,
            key_prefix,
            settings,
            preference,
            directory,
            metrics,
            limits,
            shutdown,
            planted,
        } = context;
        let lock_sink = Arc::new(LockSink(directory.metrics_sink()));
        let tasks = TaskTracker::new();
        let lease_places = Arc::new(Semaphore::new(limits.leases.into()));
        Self(Arc::new(Shared {
            ttl: settings.timing.ttl,
            drain_timeout: settings.drain_timeout,
            planted,
            other_namespaces: OtherNamespaces::new(&settings.candidate_info),
            host: Host::new(node, &voters, &key_prefix, settings, preference, lock_sink),
            campaigns: Campaigns::new(directory, tasks.clone(), Arc::clone(&lease_places), shutdown.clone()),
            table: Mutex::default(),
            chosen_ids: ChosenIds::default(),
            limits,
            lease_places,
            waiting_places: Places::new(limits.waiting.into(), limits.waiting_for_name().into()),
            polling_places: Semaphore::new(MAX_POLLED_SLOTS),
            metrics,
            shutdown,
            runtime: Handle::current(),
            tasks,
        }))
    }

    pub(super) fn find(&self, id: LeaseId) -> Option<Arc<Held>> {
        self.0.table().by_id.get(&id).cloned()
    }

    /// Waits for a lease. `received` is the arrival time of the request. Dropping the future cancels the
    /// request.
    pub(super) async fn take(
        &self,
        wanted: Wanted,
        chosen: Option<LeaseId>,
        received: Moment,
    ) -> Result<Grant, Refusal> {
        let Some(id) = chosen else {
            return self.take_counted(LeaseId::new().map_err(Refusal::internal)?, wanted, received).await;
        };
        let open = match self.0.chosen_ids.open(id) {
            Some(open) if self.find(id).is_none() => open,
            _ => {
                return Err(Refusal::bad_request(
                    "this Quorate-Lease-Id has been used: send a new random one with each request",
                ));
            }
        };
        let taken = open.unless_deleted(self.take_counted(id, wanted, received)).await;
        taken.ok_or_else(|| Refusal::over("this lease was deleted before it was granted"))?
    }

    /// Ends the lease with this ID, or cancels the pending request for it. Waits until the name is released,
    /// unless `holdAtLeastMs` still keeps the name.
    pub(super) async fn delete(&self, id: LeaseId, ends_hold: bool) {
        // Mark the ID as deleted before the lookup. A concurrent request registers its lease first and then checks
        // for a deletion, so one side sees the other.
        self.0.chosen_ids.delete(id);
        let Some(held) = self.find(id) else { return };
        if ends_hold {
            held.min_hold.end();
        }
        held.delete();
        if !held.min_hold.lasts() {
            held.released().await;
        }
    }

    /// Asks the voters who holds each slot of a name.
    pub(super) async fn holders(&self, named: &Named) -> Result<Vec<Option<Leader>>, Refusal> {
        let Shared { host, ttl, polling_places, runtime, .. } = &*self.0;
        let _places = polling_places.acquire_many(named.slots.into()).await.map_err(Refusal::internal)?;
        let lock = host.lock(&named.name, *ttl).limit(named.slots.into());
        let polling = AbortOnDropHandle::new(runtime.spawn(task::own(async move { lock.holders().await })));
        Ok(polling.await.map_err(Refusal::internal)??)
    }

    /// Returns after the shutdown, when nothing is held or waited for any more.
    pub(super) async fn all_released(&self) {
        self.0.tasks.close();
        self.0.tasks.wait().await;
    }

    async fn take_counted(&self, id: LeaseId, wanted: Wanted, received: Moment) -> Result<Grant, Refusal> {
        let mut waiting = Waiting::begin(&self.0.metrics, wanted.kind);
        let taken = self.take_within_limits(id, wanted, received).await;
        waiting.failure = taken.as_ref().err().and_then(|refusal| refusal.failure);
        taken
    }

    async fn take_within_limits(
        &self,
        id: LeaseId,
        wanted: Wanted,
        received: Moment,
    ) -> Result<Grant, Refusal> {
        let Shared { limits, lease_places, waiting_places, runtime, tasks, .. } = &*self.0;
        let place = Arc::clone(lease_places).try_acquire_owned().map_err(|_| {
            let message = format!(
                "this agent holds or waits for {} leases: release some, or raise --max-leases and the limits of memory and open files",
                limits.leases
            );
            Refusal::failed(LeaseFailure::TooManyLeases, message)
        })?;
        // A request counts as one waiter per slot.
        let _waiting = waiting_places.take(&wanted.name, wanted.slots().into()).map_err(|full| {
            let is_of_name = matches!(full, Full::Name(_));
            let which = if is_of_name { " for this name" } else { "" };
            let flag =
                if is_of_name && limits.leases < limits.waiting { "--max-leases" } else { "--max-waiting" };
            let message =
                format!("too many requests{which} wait at this agent: try again later, or raise {flag}");
            Refusal::failed(LeaseFailure::TooManyWaiting, message)
        })?;
        let shared = Arc::clone(&self.0);
        let taking = async move {
            if let Some(taken) =
                shared.shutdown.run_until_cancelled(shared.take(id, &wanted, received, place)).await
            {
                return taken;
            }
            shared.tasks.spawn(task::own(tokio::time::sleep(LEAVING_TIME)));
            Err(Refusal::failed(
                LeaseFailure::ShuttingDown,
                "this agent is shutting down: try again when it has restarted",
            ))
        };
        AbortOnDropHandle::new(tasks.spawn_on(task::own(taking), runtime)).await.map_err(Refusal::internal)?
    }
}

impl Shared {
    async fn take(
        self: &Arc<Self>,
        id: LeaseId,
        wanted: &Wanted,
        received: Moment,
        place: OwnedSemaphorePermit,
    ) -> Result<Grant, Refusal> {
        let ttl = self.ttl_of(wanted);
        let elapsed = || clock::now().at.observer_elapsed(received);
        let mut wait = wanted.wait;
        loop {
            let won = self.win_or_warn(wanted, ttl, wait).await?;
            // Do not grant the lease while another client of this agent has it. The voters may have lost that
            // client's lease, but the client may still work until its promised deadline.
            let earlier = self.table().by_name.get(won.leadership.election()).cloned();
            if let Some((held, promise)) = self.begin(id, &won, wanted, received)
                && earlier.is_none()
            {
                self.metrics.granted(wanted.kind, elapsed());
                self.hold(&held, won, wanted.kind, place);
                return Ok(Grant { held, promise, is_delivered: false });
            }
            won.leadership.resign().await;
            let left = || wanted.wait.map(|limit| limit.saturating_sub(elapsed()));
            let timeout = left().unwrap_or(if wanted.only_if_free { Duration::ZERO } else { Duration::MAX });
            let lock = wanted.name.clone();
            match earlier {
                Some(earlier) => tokio::time::timeout(timeout, earlier.released())
                    .await
                    .map_err(|_| Error::Locked { lock, holder: None })?,
                None if timeout.is_zero() => return Err(Error::Undecided { lock, waited: elapsed() }.into()),
                None => {}
            }
            wait = left();
        }
    }

    fn ttl_of(&self, wanted: &Wanted) -> Duration {
        wanted.ttl.unwrap_or(self.ttl)
    }

    /// Waits as [`Self::win`] does, and warns if a pod of another Kubernetes namespace holds the lease.
    async fn win_or_warn(
        &self,
        wanted: &Wanted,
        ttl: Duration,
        wait: Option<Duration>,
    ) -> Result<Won, Refusal> {
        let Some(others) = &self.other_namespaces else { return self.win(wanted, ttl, wait).await };
        let lock = || self.host.lock(&wanted.name, ttl).limit(wanted.slots().into());
        let won = tokio::select! {
            biased;
            won = self.win(wanted, ttl, wait) => won,
            never = others.watch(&wanted.name, lock) => never,
        };
        won.inspect_err(|refusal| others.check(&wanted.name, &refusal.holders))
    }

    async fn win(&self, wanted: &Wanted, ttl: Duration, wait: Option<Duration>) -> Result<Won, Refusal> {
        if wanted.kind == LeaseKind::Campaign {
            let (leadership, turn) = self.campaigns.campaign(&self.host, &wanted.name, ttl, wait).await?;
            return Ok(Won { leadership, slot: 0, turn: Some(turn) });
        }
        let mut lock = self.host.lock(&wanted.name, ttl).limit(wanted.slots().into());
        if let Some(wait) = wait {
            lock = lock.wait(wait);
        }
        let lock = if wanted.only_if_free {
            lock.try_take_explained().await?
        } else {
            lock.take_explained().await?
        };
        Ok(Won { slot: lock.slot(), leadership: hosting::into_leadership(lock), turn: None })
    }

    /// Creates the lease and the first deadlines that its client is promised; `None` if the leadership is
    /// already ending.
    fn begin(
        &self,
        id: LeaseId,
        won: &Won,
        wanted: &Wanted,
        received: Moment,
    ) -> Option<(Arc<Held>, Promise)> {
        let lease =
            Lease::new(LeadershipView::of(&won.leadership).deadlines()?, self.drain_timeout, self.planted);
        let min_hold = MinHold::begin(wanted.hold_at_least, &self.shutdown);
        let held = Arc::new(Held::new(id, &won.leadership, won.slot, self.ttl_of(wanted), lease, min_hold));
        let promise = held.promise(received).filter(|promise| promise.reason.is_none())?;
        Some((held, promise))
    }

    /// Registers the lease, and spawns the task that releases it. The elections run on one thread, so no
    /// other request has registered the name since the caller checked.
    fn hold(self: &Arc<Self>, held: &Arc<Held>, won: Won, kind: LeaseKind, place: OwnedSemaphorePermit) {
        let mut table = self.table();
        table.by_id.insert(held.id, Arc::clone(held));
        table.by_name.insert(held.name.clone(), Arc::clone(held));
        let shared = Arc::clone(self);
        let held = Arc::clone(held);
        let begun = clock::now().at;
        self.tasks.spawn(task::own(async move {
            let Won { leadership, slot: _, turn } = won;
            let lease = held.hold(&leadership, &shared.shutdown).await;
            shared.forget(&held);
            drop(place);
            shared.metrics.released(kind, clock::now().at.observer_elapsed(begun));
            shared.report(&held, &lease, kind);
            if let Some(Some(candidate)) = turn.as_deref()
                && lease.stop_reason() == Some(StopReason::Silent)
            {
                candidate.entry.record_lapse(held.term);
            }
            held.release(leadership).await;
            drop(turn);
            // Wait until the release has finished, so that a stopping agent outlasts a short outage of the voters.
            // Otherwise the lock would stay blocked for a TTL.
            if kind == LeaseKind::Lock {
                held.ended().await;
            }
        }));
    }

    fn forget(&self, held: &Held) {
        let mut table = self.table();
        table.by_id.remove(&held.id);
        table.by_name.remove(&held.name);
    }

    /// Logs and counts a lease that was lost, or that expired without a release by its client.
    fn report(&self, held: &Held, lease: &Lease, kind: LeaseKind) {
        let election = &held.name;
        let term = held.term;
        let reason = lease.stop_reason().map(StopReason::word);
        if matches!(lease.stop_reason(), Some(StopReason::Ended(reason)) if reason != EndReason::Resigned) {
            self.metrics.failed(kind, LeaseFailure::Lost);
            tracing::warn!(%election, term, reason, "a lease was lost, and its client had to stop");
        } else if !lease.is_deleted() {
            self.metrics.failed(kind, LeaseFailure::Expired);
            tracing::warn!(%election, term, reason, "a client did not release its lease before the promised end");
        }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Grant {
    /// Marks the lease as sent to the client, so that dropping the grant no longer deletes the lease.
    pub(super) fn deliver(mut self) -> (Arc<Held>, Promise) {
        self.is_delivered = true;
        (Arc::clone(&self.held), self.promise)
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        if !self.is_delivered {
            self.held.min_hold.end();
            self.held.delete();
        }
    }
}

impl<'a> Waiting<'a> {
    fn begin(metrics: &'a LeaseMetrics, kind: LeaseKind) -> Self {
        metrics.add_waiting(kind, 1);
        Self { metrics, kind, failure: Some(LeaseFailure::Abandoned) }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.metrics.add_waiting(self.kind, -1);
        if let Some(failure) = self.failure {
            self.metrics.failed(self.kind, failure);
        }
    }
}
