//! Definitions that `quorate exec --once` shares with the manifests of `quorate inject --once`.

use std::time::Duration;

use quorate_proto::Timing;

/// The default minimum time for which a job holds its lease, so that a host that starts late does not repeat
/// the job. It is half of cron's shortest period, so the lease is free again before the next run of any
/// schedule.
pub const DEFAULT_HOLD_AT_LEAST: Duration = Duration::from_secs(30);

/// Separates the pod's name from the Job's UID in the identity of a Job's pod. The Job's name cannot replace
/// the UID, because the name is the same in every cluster.
pub const JOB_SEPARATOR: &str = "@job-";

/// The variable with the name of a pod's Job. It is the same in every cluster.
pub const JOB_NAME_VARIABLE: &str = "QUORATE_JOB_NAME";

/// How long ago a Job may have been due, to count as scheduled. A date such as 20270104 is a minute of 2008.
const MAX_SCHEDULE_AGE_MINUTES: u64 = 30 * 24 * 60;
/// How far the clock of a node may be behind the clock that started the Job.
const MAX_CLOCK_LAG_MINUTES: u64 = 60;

/// When a Job was due, in minutes since 1970, if a `CronJob` has named it by appending that number. People give
/// other numbers to Jobs, and may use those again.
#[must_use]
pub fn due_minute(job: &str, now_wall_us: u64) -> Option<u64> {
    let now = Duration::from_micros(now_wall_us).as_secs() / 60;
    let recent = now.saturating_sub(MAX_SCHEDULE_AGE_MINUTES)..=now + MAX_CLOCK_LAG_MINUTES;
    job.rsplit_once('-')?.1.parse().ok().filter(|due| recent.contains(due))
}

/// The default of `--hold-at-least`, capped at `--hold-at-most`.
#[must_use]
pub fn default_hold(hold_at_most: Option<Duration>) -> Duration {
    hold_at_most.map_or(DEFAULT_HOLD_AT_LEAST, |limit| limit.min(DEFAULT_HOLD_AT_LEAST))
}

/// The renewal interval of a job. An interrupted job is not repeated, so a job renews at every poll to
/// survive longer stalls of the voters.
#[must_use]
pub fn renew_interval(timing: &Timing) -> Duration {
    timing.observe_interval.max(timing.ttl / 20).min(timing.renew_interval)
}

/// Whether two identities belong to attempts of one Job. A pod without a Job has no UID, and matches only
/// itself.
#[must_use]
pub fn is_same_job(identity: &str, other: &str) -> bool {
    match (identity.rsplit_once(JOB_SEPARATOR), other.rsplit_once(JOB_SEPARATOR)) {
        (Some((_, "")), _) => identity == other,
        (Some((_, job)), Some((_, other_job))) => job == other_job,
        _ => false,
    }
}
