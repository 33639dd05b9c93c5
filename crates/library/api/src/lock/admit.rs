//! Limits how many lock requests of the process run at once. A request starts its candidate only when
//! admission control has given it a permit.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_runtime::admission::{Caller, LimitExceeded, Permit, RequestReservation};
use quorate_runtime::{ElectionSettings, LockLog, MetricsSink, TRY_LOCK_ROUND_TRIPS};
use quorate_steering::Node;
use tokio_util::task::AbortOnDropHandle;
use tracing::instrument::WithSubscriber;

use super::LockBuilder;
use crate::builder::DISCARD_LOGS;
use crate::election::Election;
use crate::error::{Error, NotAcquired};
use crate::overload::admission_timeout_error;

/// Everything that is needed to start the candidate of a lock.
pub(crate) struct LockRequest {
    pub(crate) node: Node,
    pub(crate) settings: ElectionSettings,
    pub(crate) lock_log: LockLog,
    pub(crate) uses_lock_queue: bool,
    pub(crate) metrics_sink: Option<Arc<dyn MetricsSink>>,
}

impl LockBuilder {
    /// Counts a lock request as open until the returned guard is dropped. Fails if too many requests are
    /// open.
    pub(super) fn reserve_request(&self, name: &str) -> Result<RequestReservation, Error> {
        self.voters.admission.request_limiter().take(name, 1).map_err(|full| {
            let lock = name.to_owned();
            let waited = Duration::ZERO;
            match full {
                LimitExceeded::All(requests) => {
                    Error::Overloaded { lock, requests, are_for_name: false, waited }
                }
                LimitExceeded::Name(requests) => {
                    Error::Overloaded { lock, requests, are_for_name: true, waited }
                }
            }
        })
    }

    /// Waits at most `wait` for a permit from admission control, and then starts the lock's candidate.
    pub(super) async fn start_admitted(
        &self,
        request: Box<LockRequest>,
        wait: Option<Duration>,
    ) -> Result<Election, NotAcquired> {
        let caller =
            if self.voters.held.is_any_held_by_caller() { Caller::Holder } else { self.caller.clone() };
        if let Some(permit) = self.voters.admission.try_permit_to_start(&caller) {
            return Ok(request.start(permit));
        }
        // Wait in a separate task: the caller may stop polling this future, which would then hold a permit
        // that other requests need.
        let starting = task::spawn(async move {
            let permit = request.permit(&caller, wait).await?;
            Ok(request.start(permit))
        });
        let ended = |_| Err(Error::Ended { cause: "because its runtime is shutting down".to_owned() }.into());
        AbortOnDropHandle::new(starting).await.unwrap_or_else(ended)
    }
}

impl LockRequest {
    /// Waits for a permit from admission control. A single try waits for as long as the voters respond: its
    /// result must not depend on the load.
    async fn permit(&self, caller: &Caller, wait: Option<Duration>) -> Result<Permit, NotAcquired> {
        let name = &self.settings.candidate_info.election;
        let started_at = clock::now().at;
        tracing::dispatcher::with_default(&self.lock_log.dispatch, || {
            tracing::debug!(election = %name, queued = self.node.admission().load().queued,
                "waiting for admission: too many candidates of this process have open requests");
        });

        let given_up = async {
            if !self.lock_log.is_try_lock {
                return tokio::time::sleep(wait.unwrap_or(Duration::MAX)).await;
            }
            loop {
                tokio::time::sleep(self.settings.timing.voter_timeout * TRY_LOCK_ROUND_TRIPS).await;
                if self.node.missing_voters().is_some() {
                    return;
                }
            }
        };

        tokio::select! {
            biased;
            permit = self.node.admission().permit_to_start(name, caller) => Ok(permit),
            () = given_up => {
                let waited = wait.unwrap_or_else(|| clock::now().at.observer_elapsed(started_at));
                Err(admission_timeout_error(&self.node, name.clone(), waited))
            }
        }
    }

    /// Starts the lock's candidate. The candidate subscribes to release notifications only if it has to wait.
    /// It logs only long waits and settings that do not fit, because there may be thousands of locks a
    /// second, and the caller gets every error.
    fn start(self, permit: Permit) -> Election {
        let Self { node, settings, lock_log, uses_lock_queue, metrics_sink } = self;
        let voter_timeout = settings.timing.voter_timeout;
        let mut joined = node.lock(settings, lock_log, uses_lock_queue, permit);
        if let Some(metrics_sink) = metrics_sink {
            joined.metrics_sink = metrics_sink;
        }
        let control = joined.task.control.clone();
        let (election, run) = Election::new(joined, voter_timeout);
        // Campaign at once, so that the admission permit is not held idle until the caller's future is polled
        // again.
        control.campaign();
        task::spawn(run.with_subscriber(DISCARD_LOGS.clone()));
        election
    }
}
