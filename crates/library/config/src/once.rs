//! What `quorate exec --once` and the manifests of `quorate inject --once` must agree on.

use std::time::Duration;

use quorate_proto::Timing;

/// Half the shortest period of cron, so it fits every schedule. The other half is left for a late start.
pub const DEFAULT_HOLD: Duration = Duration::from_secs(30);

/// In the identity of a Job's pod, between the name of the pod and the UID of the Job. The name of a Job would not
/// do, because it is the same in every cluster.
pub const JOB_SEPARATOR: &str = "@job-";

/// The default of `--hold-at-least`, which never contradicts `--hold-at-most`.
#[must_use]
pub fn default_hold(hold_at_most: Option<Duration>) -> Duration {
    hold_at_most.map_or(DEFAULT_HOLD, |limit| limit.min(DEFAULT_HOLD))
}

/// Nobody repeats a job that was cut off, so a job renews at every poll. That lets it outlast longer stalls of the voters.
#[must_use]
pub fn renew_interval(timing: &Timing) -> Duration {
    timing.observe_interval.max(timing.ttl / 20).min(timing.renew_interval)
}

/// Whether two identities belong to attempts of one Job. A pod without a Job has no UID, and matches only itself.
#[must_use]
pub fn is_same_job(identity: &str, other: &str) -> bool {
    match (identity.rsplit_once(JOB_SEPARATOR), other.rsplit_once(JOB_SEPARATOR)) {
        (Some((_, "")), _) => identity == other,
        (Some((_, job)), Some((_, other_job))) => job == other_job,
        _ => false,
    }
}
