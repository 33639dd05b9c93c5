//! The last old pod of a Deployment whose only Ready pod is the leader.
//!
//! Kubernetes deletes the old standbys at once, and keeps the old leader until a new pod leads. A revision
//! that is proven already, as after a quick rollback, would ask for no trial, and the rollout would never
//! end. No pod is told which revision is wanted. But a standby that is not deleted while another revision is
//! Ready must be of the wanted one.

use std::time::Duration;

use quorate_proto::Moment;

use crate::revision::MAX_TRIALS;

/// The time that the kubelet's probe and the controllers need until an old pod is told to stop.
const DELETION_MARGIN: Duration = Duration::from_secs(30);

/// The time from ready work of a new revision until Kubernetes has deleted the last old pod. `min_ready`
/// passes once until the revision is proven, and once more until the pod counts as available.
pub(super) fn deletion_time(min_ready: Duration) -> Duration {
    min_ready.saturating_mul(2).saturating_add(DELETION_MARGIN)
}

/// Detects a stalled rollout, in which a proven standby waits for an old leader that Kubernetes keeps.
#[derive(Debug, Default)]
pub(super) struct StallDetector {
    since: Option<Moment>,
    /// How many trials stalled rollouts have caused. Limited, because a paused Deployment keeps both
    /// revisions.
    count: u32,
}

impl StallDetector {
    /// Whether the revision needs a new trial. `min_ready` is the setting of the last pod of another
    /// revision, while that pod does all the work.
    pub(super) fn is_due(&mut self, min_ready: Option<Duration>, now: Moment) -> bool {
        self.since = min_ready.and(self.since.or(Some(now)));
        let Some((since, min_ready)) = self.since.zip(min_ready) else { return false };
        let is_due = self.count < MAX_TRIALS && now.observer_elapsed(since) >= deletion_time(min_ready);
        self.count += u32::from(is_due);
        is_due
    }
}
