//! The reconcile loop of one publisher: updates a Kubernetes object until it matches the desired state.

use std::sync::Arc;
use std::time::Duration;

use quorate_http::api_server::REQUEST_LIMIT;
use quorate_proto::Term;
use quorate_runtime::{GateErrorKind, GateName, MetricEvent, MetricsSink};
use tokio::sync::watch;

use super::pace::Pace;
use super::server::RequestError;

/// The delay before a withdrawn object is checked again. By then, requests sent before the withdrawal have
/// arrived or never will.
const LATE_LIMIT: Duration = REQUEST_LIMIT.saturating_mul(2);
/// How soon after the election work without a probe is expected to be ready.
const QUICK_START: Duration = Duration::from_millis(200);

/// The desired state of a published object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DesiredObject {
    /// This candidate leads with this term.
    Leader(Term),
    /// This candidate does not lead. Holds its latest term, if it has ever led.
    NotLeader(Option<Term>),
}

/// The result of a publisher's latest attempt to reconcile its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tried {
    goal: DesiredObject,
    /// Whether the object matches `goal`.
    is_settled: bool,
}

/// Receives the result of each attempt of one publisher.
pub(super) type Tries = watch::Receiver<Option<Tried>>;

/// Maintains one Kubernetes object that shows the leader.
pub(super) trait Publisher {
    fn gate(&self) -> GateName;

    /// Updates the object until it matches `wanted`, or at least shows nothing misleading. Cancel-safe.
    async fn reconcile(&mut self, wanted: DesiredObject) -> Result<(), RequestError>;

    /// Drops the cached copy of the object, which may have changed.
    fn forget(&mut self);

    /// The interval between checks of an object that already matches the desired state.
    fn resync_interval(&self) -> Duration;

    /// Called before each resync or retry. Drops the cached object by default.
    fn begin_resync(&mut self) {
        self.forget();
    }
}

/// Reconciles the publisher's object, with retries, until the sender of `wanted` is dropped.
pub(super) async fn follow<M: Publisher>(
    mut publisher: M,
    election: String,
    metrics_sink: Arc<dyn MetricsSink>,
    mut wanted: watch::Receiver<DesiredObject>,
    tries: watch::Sender<Option<Tried>>,
) {
    let mut health = Health::new(publisher.gate(), election, metrics_sink);
    let mut pace = Pace::default();
    let mut has_turned = false;
    loop {
        let goal = *wanted.borrow_and_update();
        if tries.borrow().is_some_and(|tried| tried.goal != goal) {
            // Invalidate the previous result before sending a request for a different goal.
            tries.send_replace(None);
        }
        let made = tokio::select! {
            biased;
            changed = wanted.changed() => Err(changed),
            made = publisher.reconcile(goal) => Ok(made),
        };
        let rest = match made {
            Err(Err(_)) => return,
            Err(Ok(())) => {
                publisher.forget();
                has_turned = true;
                continue;
            }
            Ok(Ok(())) => {
                health.succeeded();
                pace = Pace::default();
                tries.send_replace(Some(Tried { goal, is_settled: true }));
                match goal {
                    DesiredObject::Leader(_) => Some(publisher.resync_interval()),
                    DesiredObject::NotLeader(_) if std::mem::take(&mut has_turned) => Some(LATE_LIMIT),
                    DesiredObject::NotLeader(_) => None,
                }
            }
            Ok(Err(error)) => {
                health.failed(&error);
                publisher.forget();
                tries.send_replace(Some(Tried { goal, is_settled: false }));
                Some(pace.next(error.wait))
            }
        };
        let changed = tokio::select! {
            biased;
            changed = wanted.changed() => changed.map(|()| has_turned = true),
            () = until(rest) => {
                publisher.begin_resync();
                Ok(())
            }
        };
        if changed.is_err() {
            return;
        }
    }
}

/// Returns when the object of this publisher matches `wanted`, or when the publisher has ended.
pub(super) async fn until_settled(tries: &mut Tries, wanted: DesiredObject) {
    let settled = Some(Tried { goal: wanted, is_settled: true });
    // An error means that the process is shutting down.
    let _ = tries.wait_for(|tried| *tried == settled).await;
}

/// Returns when this publisher has tried to reach `goal`, with or without success, or when it has ended.
pub(super) async fn until_attempted(tries: &mut Tries, goal: DesiredObject) {
    let _ = tries.wait_for(|tried| tried.is_some_and(|tried| tried.goal == goal)).await;
}

/// Forwards `wanted` to the informational publishers (`later`) once each routing publisher (`first`) has tried to
/// publish it. Routing is more urgent, and two concurrent writes to one pod would conflict. A withdrawal is
/// forwarded at once, because a resigning leader waits only briefly for it. The routing publishers follow `routed`,
/// and are not awaited while the work is not ready.
pub(super) async fn hold_back(
    mut first: Vec<Tries>,
    mut routed: watch::Receiver<DesiredObject>,
    mut wanted: watch::Receiver<DesiredObject>,
    later: watch::Sender<DesiredObject>,
) {
    loop {
        let goal = *wanted.borrow_and_update();
        let tried = async {
            if matches!(goal, DesiredObject::NotLeader(_)) {
                return;
            }
            let _ = tokio::time::timeout(QUICK_START, routed.wait_for(|routed| *routed == goal)).await;
            let first_has_tried = async {
                for tries in &mut first {
                    until_attempted(tries, goal).await;
                }
            };
            tokio::select! {
                () = first_has_tried => {}
                _ = routed.wait_for(|routed| *routed != goal) => {}
            }
        };
        let changed = tokio::select! {
            biased;
            changed = wanted.changed() => changed,
            () = tried => {
                later.send_if_modified(|now| std::mem::replace(now, goal) != goal);
                wanted.changed().await
            }
        };
        if changed.is_err() {
            return;
        }
    }
}

async fn until(rest: Option<Duration>) {
    match rest {
        Some(rest) => tokio::time::sleep(rest).await,
        None => std::future::pending().await,
    }
}

/// Tracks a publisher's errors: counts every failure, and logs only a new kind of error or a recovery.
pub(super) struct Health {
    gate: GateName,
    election: String,
    metrics_sink: Arc<dyn MetricsSink>,
    /// The kind of the failure that was logged last, until a request succeeds.
    logged: Option<GateErrorKind>,
}

impl Health {
    pub(super) fn new(gate: GateName, election: String, metrics_sink: Arc<dyn MetricsSink>) -> Self {
        Self { gate, election, metrics_sink, logged: None }
    }

    pub(super) fn succeeded(&mut self) {
        if self.logged.take().is_none() {
            return;
        }
        self.metrics_sink.record(MetricEvent::GateFailing { gate: self.gate, is_failing: false });
        tracing::info!(election = %self.election, gate = self.gate.word(),
            "the Kubernetes object is up to date again");
    }

    pub(super) fn failed(&mut self, error: &RequestError) {
        self.metrics_sink.record(MetricEvent::GateFailed { gate: self.gate, kind: error.kind });
        if self.logged.replace(error.kind) == Some(error.kind) {
            return;
        }
        self.metrics_sink.record(MetricEvent::GateFailing { gate: self.gate, is_failing: true });
        tracing::warn!(election = %self.election, gate = self.gate.word(), kind = error.kind.word(),
            error = %error.text, "cannot update the Kubernetes object; trying again. Leadership does not \
            depend on it");
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, clippy::panic, reason = "a test may fail by panicking")]
    use super::*;

    struct Deaf;

    impl MetricsSink for Deaf {
        fn record(&self, _: MetricEvent) {}
    }

    /// An object that never gets to show a leader.
    struct Unanswered;

    impl Publisher for Unanswered {
        fn gate(&self) -> GateName {
            GateName::PodLabel
        }

        async fn reconcile(&mut self, wanted: DesiredObject) -> Result<(), RequestError> {
            if matches!(wanted, DesiredObject::Leader(_)) {
                std::future::pending::<()>().await;
            }
            Ok(())
        }

        fn forget(&mut self) {}

        fn resync_interval(&self) -> Duration {
            Duration::MAX
        }
    }

    #[tokio::test]
    async fn the_second_rank_waits_to_show_and_never_to_take_away() {
        let (sender, tries) = watch::channel(None);
        let (want, wanted) = watch::channel(DesiredObject::NotLeader(None));
        let (later, mut passed_on) = watch::channel(DesiredObject::NotLeader(None));
        let test = async {
            want.send_replace(DesiredObject::Leader(5));
            tokio::task::yield_now().await;
            assert_eq!(*passed_on.borrow(), DesiredObject::NotLeader(None), "nobody has tried");
            sender.send_replace(Some(Tried { goal: DesiredObject::Leader(5), is_settled: false }));
            passed_on.wait_for(|it| *it == DesiredObject::Leader(5)).await.unwrap();
            want.send_replace(DesiredObject::NotLeader(Some(5)));
            passed_on.wait_for(|it| *it == DesiredObject::NotLeader(Some(5))).await.unwrap();
        };
        tokio::select! {
            () = hold_back(vec![tries], wanted.clone(), wanted, later) => {}
            () = test => return,
        }
        panic!("it ends only with anyone who wants something");
    }

    /// Withdrawn, shown again, and withdrawn: the result of the first withdrawal does not count for the last.
    #[tokio::test]
    async fn what_was_settled_is_not_any_more_once_something_else_is_sent() {
        let (want, wanted) = watch::channel(DesiredObject::NotLeader(Some(5)));
        let (sender, mut tries) = watch::channel(None);
        let test = async {
            until_settled(&mut tries, DesiredObject::NotLeader(Some(5))).await;
            want.send_replace(DesiredObject::Leader(5));
            tries.wait_for(Option::is_none).await.unwrap();
            want.send_replace(DesiredObject::NotLeader(Some(5)));
            until_settled(&mut tries, DesiredObject::NotLeader(Some(5))).await;
        };
        tokio::select! {
            () = follow(Unanswered, "orders".to_owned(), Arc::new(Deaf), wanted, sender) => {}
            () = test => return,
        }
        panic!("it ends only with anyone who wants something");
    }
}
