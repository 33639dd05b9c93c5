//! All leases of the agent: takes them within the limits, finds them by their ids, and releases them when
//! they end.
//!
//! Promise: two clients of this agent never hold the same lock or election at the same time, whatever the
//! voters grant. A request that is dropped before its response, or whose id is deleted, leaves nothing
//! behind.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_api::hosting::{self, Host, LeadershipView};
use quorate_api::{Error, Leadership};
use quorate_host::sync::Mutex;
use quorate_host::{clock, task};
use quorate_proto::lease::{Lease, Promise, StopReason};
use quorate_proto::{EndReason, Moment, Mutation};
use quorate_runtime::Cause;
use quorate_runtime::Leader;
use quorate_runtime::admission::{LimitExceeded, RequestLimiter};
use quorate_runtime::metrics::{LeaseFailure, LeaseKind, LeaseMetrics, LockMetricsSink};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::campaigns::{Campaigns, CandidateGuard};
use super::chosen_ids::ClientChosenIds;
use super::held::{HeldLease, LeaseId};
use super::min_hold::MinHold;
use super::other_namespaces::NamespaceConflictMonitor;
use super::refusal::Refusal;
use super::request::{HolderQuery, LeaseRequest};
use super::{LeaseContext, LeaseLimits};

/// How long shutdown waits for a cancelled lock request to leave its queue at the voters. A fixed time,
/// because there is no task to await.
const DEQUEUE_TIMEOUT: Duration = Duration::from_millis(50);
/// The maximum number of lock slots whose holders are polled at once. More would delay renewals. Must be at
/// least `MAX_SLOTS`.
const MAX_POLLED_SLOTS: usize = 256;

/// All leases of the agent. Clones share the same state.
#[derive(Clone)]
pub(super) struct Leases(Arc<Shared>);

struct Shared {
    host: Host,
    campaigns: Arc<Campaigns>,
    namespace_monitor: Option<NamespaceConflictMonitor>,
    table: Mutex<HeldLeaseTable>,
    chosen_ids: ClientChosenIds,
    limits: LeaseLimits,
    lease_permits: Arc<Semaphore>,
    waiting_limiter: RequestLimiter,
    polling_permits: Semaphore,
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
struct HeldLeaseTable {
    by_id: HashMap<LeaseId, Arc<HeldLease>>,
    by_name: HashMap<String, Arc<HeldLease>>,
}

/// A leadership that has been won, but not yet granted to a client.
struct WonLeadership {
    leadership: Leadership,
    slot: usize,
    candidate_guard: Option<CandidateGuard>,
}

/// A lease on its way to the client. Dropping it deletes the lease: without the response no work has begun.
pub(super) struct Grant {
    held: Arc<HeldLease>,
    promise: Promise,
    is_delivered: bool,
}

/// A guard that counts a waiting request in the metrics, and records the request's failure on drop.
struct WaitingGuard<'a> {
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
        let lock_sink = Arc::new(LockMetricsSink(directory.metrics_sink()));
        let tasks = TaskTracker::new();
        let lease_permits = Arc::new(Semaphore::new(limits.leases.into()));

        Self(Arc::new(Shared {
            ttl: settings.timing.ttl,
            drain_timeout: settings.drain_timeout,
            planted,
            namespace_monitor: NamespaceConflictMonitor::new(&settings.candidate_info),
            host: Host::new(node, &voters, &key_prefix, settings, preference, lock_sink),
            campaigns: Campaigns::new(directory, tasks.clone(), Arc::clone(&lease_permits), shutdown.clone()),
            table: Mutex::default(),
            chosen_ids: ClientChosenIds::default(),
            limits,
            lease_permits,
            waiting_limiter: RequestLimiter::new(limits.waiting.into(), limits.max_waiting_per_name().into()),
            polling_permits: Semaphore::new(MAX_POLLED_SLOTS),
            metrics,
            shutdown,
            runtime: Handle::current(),
            tasks,
        }))
    }

    pub(super) fn find(&self, id: LeaseId) -> Option<Arc<HeldLease>> {
        self.0.table.lock().by_id.get(&id).cloned()
    }

    /// Waits for a lease. `received_at` is the arrival time of the request. Dropping the future cancels the
    /// request.
    pub(super) async fn acquire(
        &self,
        lease_request: LeaseRequest,
        chosen: Option<LeaseId>,
        received_at: Moment,
    ) -> Result<Grant, Refusal> {
        let Some(id) = chosen else {
            return self
                .acquire_with_metrics(LeaseId::new().map_err(Refusal::internal)?, lease_request, received_at)
                .await;
        };
        let open = match self.0.chosen_ids.open(id) {
            Some(open) if self.find(id).is_none() => open,
            _ => {
                return Err(Refusal::bad_request(
                    "this Quorate-Lease-Id has been used: send a new random one with each request",
                ));
            }
        };
        let taken = open.unless_deleted(self.acquire_with_metrics(id, lease_request, received_at)).await;
        taken.ok_or_else(|| Refusal::gone("this lease was deleted before it was granted"))?
    }

    /// Ends the lease with this ID, or cancels the pending request for it. Waits until the name is released,
    /// unless `holdAtLeastMs` still keeps the name.
    pub(super) async fn delete(&self, id: LeaseId, ends_min_hold: bool, cause: Cause) {
        // Mark the ID as deleted before the lookup. A concurrent request registers its lease first and then
        // checks for a deletion, so one side sees the other.
        self.0.chosen_ids.delete(id);
        let Some(held) = self.find(id) else { return };
        if ends_min_hold {
            held.min_hold.end();
        }
        held.delete(cause);
        if !held.min_hold.is_active() {
            held.wait_until_released().await;
        }
    }

    /// Asks the voters who holds each slot of a name.
    pub(super) async fn holders(&self, holder_query: &HolderQuery) -> Result<Vec<Option<Leader>>, Refusal> {
        let Shared { host, ttl, polling_permits, runtime, .. } = &*self.0;
        let _permits =
            polling_permits.acquire_many(holder_query.slots.into()).await.map_err(Refusal::internal)?;
        let lock = host.lock(&holder_query.name, *ttl).limit(holder_query.slots.into());
        let polling =
            AbortOnDropHandle::new(runtime.spawn(task::bind_to_process(async move { lock.holders().await })));
        Ok(polling.await.map_err(Refusal::internal)??)
    }

    /// Returns after the shutdown, when nothing is held or waited for any more.
    pub(super) async fn all_released(&self) {
        self.0.tasks.close();
        self.0.tasks.wait().await;
    }

    async fn acquire_with_metrics(
        &self,
        id: LeaseId,
        lease_request: LeaseRequest,
        received_at: Moment,
    ) -> Result<Grant, Refusal> {
        let mut waiting = WaitingGuard::begin(&self.0.metrics, lease_request.kind);
        let taken = self.acquire_within_limits(id, lease_request, received_at).await;
        waiting.failure = taken.as_ref().err().and_then(|refusal| refusal.failure);
        taken
    }

    async fn acquire_within_limits(
        &self,
        id: LeaseId,
        lease_request: LeaseRequest,
        received_at: Moment,
    ) -> Result<Grant, Refusal> {
        let Shared { limits, lease_permits, waiting_limiter, runtime, tasks, .. } = &*self.0;
        let permit = Arc::clone(lease_permits).try_acquire_owned().map_err(|_| {
            let message = format!(
                "this agent holds or waits for {} leases: release some, or raise --max-leases and the limits of memory and open files",
                limits.leases
            );
            Refusal::failed(LeaseFailure::TooManyLeases, message)
        })?;

        // A request counts as one waiter per slot.
        let _waiting =
            waiting_limiter.take(&lease_request.name, lease_request.slots().into()).map_err(|full| {
                let is_name_limit = matches!(full, LimitExceeded::Name(_));
                let which = if is_name_limit { " for this name" } else { "" };
                let flag = if is_name_limit && limits.leases < limits.waiting {
                    "--max-leases"
                } else {
                    "--max-waiting"
                };
                let message =
                    format!("too many requests{which} wait at this agent: try again later, or raise {flag}");
                Refusal::failed(LeaseFailure::TooManyWaiting, message)
            })?;

        let shared = Arc::clone(&self.0);
        let taking = async move {
            if let Some(taken) = shared
                .shutdown
                .run_until_cancelled(shared.acquire(id, &lease_request, received_at, permit))
                .await
            {
                return taken;
            }
            shared.tasks.spawn(task::bind_to_process(tokio::time::sleep(DEQUEUE_TIMEOUT)));
            Err(Refusal::failed(
                LeaseFailure::ShuttingDown,
                "this agent is shutting down: try again when it has restarted",
            ))
        };
        AbortOnDropHandle::new(tasks.spawn_on(task::bind_to_process(taking), runtime))
            .await
            .map_err(Refusal::internal)?
    }
}

impl Shared {
    async fn acquire(
        self: &Arc<Self>,
        id: LeaseId,
        lease_request: &LeaseRequest,
        received_at: Moment,
        permit: OwnedSemaphorePermit,
    ) -> Result<Grant, Refusal> {
        let ttl = self.ttl_of(lease_request);
        let elapsed = || clock::now().at.observer_elapsed(received_at);
        let mut wait = lease_request.wait;

        loop {
            let won = self.win_and_warn_of_conflicts(lease_request, ttl, wait).await?;
            // Do not grant the lease while another client of this agent has it. The voters may have lost that
            // client's lease, but the client may still work until its promised deadline.
            let earlier = self.table.lock().by_name.get(won.leadership.election()).cloned();
            if let Some((held, promise)) = self.create_lease(id, &won, lease_request, received_at)
                && earlier.is_none()
            {
                self.metrics.granted(lease_request.kind, elapsed());
                self.spawn_hold_task(&held, won, lease_request.kind, permit);
                return Ok(Grant { held, promise, is_delivered: false });
            }

            won.leadership.resign().await;
            let left = || lease_request.wait.map(|limit| limit.saturating_sub(elapsed()));
            let timeout =
                left().unwrap_or(if lease_request.only_if_free { Duration::ZERO } else { Duration::MAX });
            let lock = lease_request.name.clone();
            match earlier {
                Some(earlier) => tokio::time::timeout(timeout, earlier.wait_until_released())
                    .await
                    .map_err(|_| Error::Locked { lock, holder: None })?,
                None if timeout.is_zero() => {
                    return Err(Error::Undecided { lock, waited: elapsed(), holder: None }.into());
                }
                None => {}
            }
            wait = left();
        }
    }

    fn ttl_of(&self, lease_request: &LeaseRequest) -> Duration {
        lease_request.ttl.unwrap_or(self.ttl)
    }

    /// Waits as [`Self::win_leadership`] does, and warns if a pod of another Kubernetes namespace holds the
    /// lease.
    async fn win_and_warn_of_conflicts(
        &self,
        lease_request: &LeaseRequest,
        ttl: Duration,
        wait: Option<Duration>,
    ) -> Result<WonLeadership, Refusal> {
        let Some(others) = &self.namespace_monitor else {
            return self.win_leadership(lease_request, ttl, wait).await;
        };
        let lock = || self.host.lock(&lease_request.name, ttl).limit(lease_request.slots().into());
        let won = tokio::select! {
            biased;
            won = self.win_leadership(lease_request, ttl, wait) => won,
            never = others.watch(&lease_request.name, lock) => never,
        };
        won.inspect_err(|refusal| others.check(&lease_request.name, &refusal.holders))
    }

    async fn win_leadership(
        &self,
        lease_request: &LeaseRequest,
        ttl: Duration,
        wait: Option<Duration>,
    ) -> Result<WonLeadership, Refusal> {
        if lease_request.kind == LeaseKind::Campaign {
            let (leadership, candidate_guard) =
                self.campaigns.campaign(&self.host, &lease_request.name, ttl, wait).await?;
            return Ok(WonLeadership { leadership, slot: 0, candidate_guard: Some(candidate_guard) });
        }

        let mut lock = self.host.lock(&lease_request.name, ttl).limit(lease_request.slots().into());
        if let Some(wait) = wait {
            lock = lock.wait(wait);
        }
        let lock = if lease_request.only_if_free {
            lock.try_take_explained().await?
        } else {
            lock.take_explained().await?
        };

        Ok(WonLeadership {
            slot: lock.slot(),
            leadership: hosting::into_leadership(lock),
            candidate_guard: None,
        })
    }

    /// Creates the lease and the first deadlines that its client is promised; `None` if the leadership is
    /// already ending.
    fn create_lease(
        &self,
        id: LeaseId,
        won: &WonLeadership,
        lease_request: &LeaseRequest,
        received_at: Moment,
    ) -> Option<(Arc<HeldLease>, Promise)> {
        let lease =
            Lease::new(LeadershipView::of(&won.leadership).deadlines()?, self.drain_timeout, self.planted);
        let min_hold = MinHold::begin(lease_request.hold_at_least, &self.shutdown);
        let held = Arc::new(HeldLease::new(
            id,
            &won.leadership,
            won.slot,
            self.ttl_of(lease_request),
            lease,
            min_hold,
        ));
        let promise = held.promise(received_at).filter(|promise| promise.reason.is_none())?;
        Some((held, promise))
    }

    /// Registers the lease, and spawns the task that releases it. The elections run on one thread, so no
    /// other request has registered the name since the caller checked.
    fn spawn_hold_task(
        self: &Arc<Self>,
        held: &Arc<HeldLease>,
        won: WonLeadership,
        kind: LeaseKind,
        permit: OwnedSemaphorePermit,
    ) {
        let mut table = self.table.lock();
        table.by_id.insert(held.id, Arc::clone(held));
        table.by_name.insert(held.name.clone(), Arc::clone(held));

        let shared = Arc::clone(self);
        let held = Arc::clone(held);
        let started_at = clock::now().at;
        self.tasks.spawn(task::bind_to_process(async move {
            let WonLeadership { leadership, slot: _, candidate_guard } = won;
            let lease = held.hold_until_safe_to_release(&leadership, &shared.shutdown).await;

            shared.unregister(&held);
            drop(permit);
            shared.metrics.released(kind, clock::now().at.observer_elapsed(started_at));
            shared.report_lost_or_expired_lease(&held, &lease, kind);

            held.release(leadership).await;
            drop(candidate_guard);
            // Wait until the release has finished, so that a stopping agent outlasts a short outage of the
            // voters. Otherwise the lock would stay blocked for a TTL.
            if kind == LeaseKind::Lock {
                held.wait_until_candidate_ended().await;
            }
        }));
    }

    fn unregister(&self, held: &HeldLease) {
        let mut table = self.table.lock();
        table.by_id.remove(&held.id);
        table.by_name.remove(&held.name);
    }

    /// Logs and counts a lease that was lost, or that expired without a release by its client.
    fn report_lost_or_expired_lease(&self, held: &HeldLease, lease: &Lease, kind: LeaseKind) {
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
}

impl Grant {
    /// Marks the lease as sent to the client, so that dropping the grant no longer deletes the lease.
    pub(super) fn deliver(mut self) -> (Arc<HeldLease>, Promise) {
        self.is_delivered = true;
        (Arc::clone(&self.held), self.promise)
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        if !self.is_delivered {
            self.held.min_hold.end();
            self.held.delete(Cause::Resigned);
        }
    }
}

impl<'a> WaitingGuard<'a> {
    fn begin(metrics: &'a LeaseMetrics, kind: LeaseKind) -> Self {
        metrics.add_waiting(kind, 1);
        Self { metrics, kind, failure: Some(LeaseFailure::Abandoned) }
    }
}

impl Drop for WaitingGuard<'_> {
    fn drop(&mut self) {
        self.metrics.add_waiting(self.kind, -1);
        if let Some(failure) = self.failure {
            self.metrics.failed(self.kind, failure);
        }
    }
}
