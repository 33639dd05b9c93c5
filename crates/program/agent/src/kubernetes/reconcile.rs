//! The reconcile loop of one publisher: updates a Kubernetes object until it matches the desired state.

use std::sync::Arc;
use std::time::Duration;

use quorate_http::api_server::REQUEST_TIMEOUT;
use quorate_proto::Term;
use quorate_runtime::{MetricEvent, MetricsSink, PublisherErrorKind, PublisherName};
use tokio::sync::watch;

use super::api_client::RequestError;
use super::backoff::JitteredBackoff;

/// The delay before a withdrawn object is checked again. By then, requests sent before the withdrawal have
/// arrived or never will.
const WITHDRAWAL_RECHECK_DELAY: Duration = REQUEST_TIMEOUT.saturating_mul(2);
/// How soon after the election work without a probe is expected to be ready.
const READINESS_WAIT_TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DesiredState {
    /// This candidate leads with this term.
    Leader(Term),
    /// This candidate does not lead. Holds its latest term, if it has ever led.
    NotLeader(Option<Term>),
}

/// The result of a publisher's latest attempt to reconcile its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReconcileResult {
    goal: DesiredState,
    /// Whether the object matches `goal`.
    is_in_sync: bool,
}

/// Receives the result of each attempt of one publisher.
pub(super) type ReconcileResults = watch::Receiver<Option<ReconcileResult>>;

/// Maintains one Kubernetes object that shows the leader.
pub(super) trait Publisher {
    fn publisher_name(&self) -> PublisherName;

    /// Updates the object until it matches `desired`, or at least shows nothing misleading. Cancel-safe.
    async fn reconcile(&mut self, desired: DesiredState) -> Result<(), RequestError>;

    /// Drops the cached copy of the object, which may have changed.
    fn clear_cache(&mut self);

    /// The interval between checks of an object that already matches the desired state.
    fn resync_interval(&self) -> Duration;

    /// Called before each resync or retry. Drops the cached object by default.
    fn begin_resync(&mut self) {
        self.clear_cache();
    }
}

/// Reconciles the publisher's object, with retries, until the sender of `desired` is dropped.
pub(super) async fn run_publisher<M: Publisher>(
    mut publisher: M,
    election: String,
    metrics_sink: Arc<dyn MetricsSink>,
    mut desired: watch::Receiver<DesiredState>,
    results: watch::Sender<Option<ReconcileResult>>,
) {
    let mut error_tracker = ErrorTracker::new(publisher.publisher_name(), election, metrics_sink);
    let mut backoff = JitteredBackoff::default();
    let mut has_goal_changed = false;

    loop {
        let goal = *desired.borrow_and_update();
        if results.borrow().is_some_and(|tried| tried.goal != goal) {
            // Invalidate the previous result before sending a request for a different goal.
            results.send_replace(None);
        }

        let reconciled = tokio::select! {
            biased;
            changed = desired.changed() => Err(changed),
            reconciled = publisher.reconcile(goal) => Ok(reconciled),
        };
        let delay = match reconciled {
            Err(Err(_)) => return,
            Err(Ok(())) => {
                publisher.clear_cache();
                has_goal_changed = true;
                continue;
            }
            Ok(Ok(())) => {
                error_tracker.succeeded();
                backoff = JitteredBackoff::default();
                results.send_replace(Some(ReconcileResult { goal, is_in_sync: true }));
                match goal {
                    DesiredState::Leader(_) => Some(publisher.resync_interval()),
                    DesiredState::NotLeader(_) if std::mem::take(&mut has_goal_changed) => {
                        Some(WITHDRAWAL_RECHECK_DELAY)
                    }
                    DesiredState::NotLeader(_) => None,
                }
            }
            Ok(Err(error)) => {
                error_tracker.failed(&error);
                publisher.clear_cache();
                results.send_replace(Some(ReconcileResult { goal, is_in_sync: false }));
                Some(backoff.next(error.wait))
            }
        };

        let changed = tokio::select! {
            biased;
            changed = desired.changed() => changed.map(|()| has_goal_changed = true),
            () = sleep_or_pending(delay) => {
                publisher.begin_resync();
                Ok(())
            }
        };
        if changed.is_err() {
            return;
        }
    }
}

/// Returns when the object of this publisher matches `desired`, or when the publisher has ended.
pub(super) async fn wait_until_in_sync(results: &mut ReconcileResults, desired: DesiredState) {
    let settled = Some(ReconcileResult { goal: desired, is_in_sync: true });
    // An error means that the process is shutting down.
    let _ = results.wait_for(|tried| *tried == settled).await;
}

/// Returns when this publisher has tried to reach `goal`, with or without success, or when it has ended.
pub(super) async fn wait_until_attempted(results: &mut ReconcileResults, goal: DesiredState) {
    let _ = results.wait_for(|tried| tried.is_some_and(|tried| tried.goal == goal)).await;
}

/// Forwards `desired` to the informational publishers (`informational`) once each routing publisher
/// (`routing_results`) has tried to publish it. Routing is more urgent, and two concurrent writes to one pod
/// would conflict. A withdrawal is forwarded at once, because a resigning leader waits only briefly for it.
/// The routing publishers follow `desired_routing`, and are not awaited while the work is not ready.
pub(super) async fn forward_state_after_routing_publishers(
    mut routing_results: Vec<ReconcileResults>,
    mut desired_routing: watch::Receiver<DesiredState>,
    mut desired: watch::Receiver<DesiredState>,
    informational: watch::Sender<DesiredState>,
) {
    loop {
        let goal = *desired.borrow_and_update();
        let tried = async {
            if matches!(goal, DesiredState::NotLeader(_)) {
                return;
            }
            let _ = tokio::time::timeout(
                READINESS_WAIT_TIMEOUT,
                desired_routing.wait_for(|desired_routing| *desired_routing == goal),
            )
            .await;
            let first_has_tried = async {
                for results in &mut routing_results {
                    wait_until_attempted(results, goal).await;
                }
            };
            tokio::select! {
                () = first_has_tried => {}
                _ = desired_routing.wait_for(|desired_routing| *desired_routing != goal) => {}
            }
        };

        let changed = tokio::select! {
            biased;
            changed = desired.changed() => changed,
            () = tried => {
                informational.send_if_modified(|now| std::mem::replace(now, goal) != goal);
                desired.changed().await
            }
        };
        if changed.is_err() {
            return;
        }
    }
}

async fn sleep_or_pending(delay: Option<Duration>) {
    match delay {
        Some(delay) => tokio::time::sleep(delay).await,
        None => std::future::pending().await,
    }
}

/// Tracks a publisher's errors: counts every failure, and logs only a new kind of error or a recovery.
pub(super) struct ErrorTracker {
    publisher: PublisherName,
    election: String,
    metrics_sink: Arc<dyn MetricsSink>,
    /// The kind of the failure that was logged last, until a request succeeds.
    last_logged_kind: Option<PublisherErrorKind>,
}

impl ErrorTracker {
    pub(super) fn new(
        publisher: PublisherName,
        election: String,
        metrics_sink: Arc<dyn MetricsSink>,
    ) -> Self {
        Self { publisher, election, metrics_sink, last_logged_kind: None }
    }

    pub(super) fn succeeded(&mut self) {
        if self.last_logged_kind.take().is_none() {
            return;
        }
        self.metrics_sink
            .record(MetricEvent::PublisherFailing { publisher: self.publisher, is_failing: false });
        tracing::info!(election = %self.election, gate = self.publisher.word(),
            "the Kubernetes object is up to date again");
    }

    pub(super) fn failed(&mut self, error: &RequestError) {
        self.metrics_sink
            .record(MetricEvent::PublisherFailed { publisher: self.publisher, kind: error.kind });
        if self.last_logged_kind.replace(error.kind) == Some(error.kind) {
            return;
        }
        self.metrics_sink
            .record(MetricEvent::PublisherFailing { publisher: self.publisher, is_failing: true });
        tracing::warn!(election = %self.election, gate = self.publisher.word(),
            kind = error.kind.word(), error = %error.text,
            "cannot update the Kubernetes object; trying again. Leadership does not depend on it");
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, clippy::panic, reason = "a test may fail by panicking")]
    use super::*;

    struct NoopSink;

    impl MetricsSink for NoopSink {
        fn record(&self, _: MetricEvent) {}
    }

    /// An object that never gets to show a leader.
    struct HangingPublisher;

    impl Publisher for HangingPublisher {
        fn publisher_name(&self) -> PublisherName {
            PublisherName::PodLabel
        }

        async fn reconcile(&mut self, desired: DesiredState) -> Result<(), RequestError> {
            if matches!(desired, DesiredState::Leader(_)) {
                std::future::pending::<()>().await;
            }
            Ok(())
        }

        fn clear_cache(&mut self) {}

        fn resync_interval(&self) -> Duration {
            Duration::MAX
        }
    }

    #[tokio::test]
    async fn informational_publishers_delay_publication_but_not_withdrawal() {
        let (sender, results) = watch::channel(None);
        let (desired_sender, desired) = watch::channel(DesiredState::NotLeader(None));
        let (informational, mut forwarded) = watch::channel(DesiredState::NotLeader(None));
        let test = async {
            desired_sender.send_replace(DesiredState::Leader(5));
            tokio::task::yield_now().await;
            assert_eq!(*forwarded.borrow(), DesiredState::NotLeader(None), "nobody has tried");
            sender.send_replace(Some(ReconcileResult { goal: DesiredState::Leader(5), is_in_sync: false }));
            forwarded.wait_for(|state| *state == DesiredState::Leader(5)).await.unwrap();
            desired_sender.send_replace(DesiredState::NotLeader(Some(5)));
            forwarded.wait_for(|state| *state == DesiredState::NotLeader(Some(5))).await.unwrap();
        };
        tokio::select! {
            () = forward_state_after_routing_publishers(vec![results], desired.clone(), desired, informational) => {}
            () = test => return,
        }
        panic!("it ends only with anyone who wants something");
    }

    /// Withdrawn, shown again, and withdrawn: the result of the first withdrawal does not count for the last.
    #[tokio::test]
    async fn new_desired_state_clears_last_reconcile_result() {
        let (desired_sender, desired) = watch::channel(DesiredState::NotLeader(Some(5)));
        let (sender, mut results) = watch::channel(None);
        let test = async {
            wait_until_in_sync(&mut results, DesiredState::NotLeader(Some(5))).await;
            desired_sender.send_replace(DesiredState::Leader(5));
            results.wait_for(Option::is_none).await.unwrap();
            desired_sender.send_replace(DesiredState::NotLeader(Some(5)));
            wait_until_in_sync(&mut results, DesiredState::NotLeader(Some(5))).await;
        };
        tokio::select! {
            () = run_publisher(HangingPublisher, "orders".to_owned(), Arc::new(NoopSink), desired, sender) => {}
            () = test => return,
        }
        panic!("it ends only with anyone who wants something");
    }
}
