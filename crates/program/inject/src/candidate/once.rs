//! Adapts `quorate exec --once`, whose defaults are for cron, to the pods of a Job.
//!
//! The options depend only on the Job and the pod, because the injector may not read a `CronJob`. The default
//! `--hold-at-least` fits any schedule.

use std::time::Duration;

use quorate_config::duration;
use quorate_config::once::{JOB_SEPARATOR, default_hold};
use serde_json::Number;

use super::parts::PodParts;
use super::schedule;
use crate::handlers::Options;
use crate::{Report, fields};

/// Why `--once` does not fit a workload.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum OnceError {
    #[error("--once is for Jobs and CronJobs: leave it out, or choose those with --only")]
    NotJob,
    #[error(
        "--once is for a Job with one pod, because a pod that skips the run counts as completed: remove completions \
         and parallelism"
    )]
    SeveralPods,
    #[error("--once recognises a retry by the labels that Kubernetes generates: remove manualSelector")]
    ManualSelector,
    #[error("--once recognises a retry by its identity: remove --identity")]
    OwnIdentity,
    #[error(
        "--hold-at-least {} would skip runs, because the schedule has only {} between two runs: give about half of \
         that interval",
        duration::format(*hold),
        duration::format(*interval)
    )]
    HoldExceedsInterval { hold: Duration, interval: Duration },
    #[error(
        "--hold-at-least {} is more than half of activeDeadlineSeconds, so a Job that has succeeded could fail: give \
         at most {}, or raise the deadline",
        duration::format(*hold),
        duration::format(*limit)
    )]
    HoldExceedsDeadline { hold: Duration, limit: Duration },
}

/// The options that `quorate exec --once` needs in a Job. The listen address is not among them, because a
/// variable sets it.
pub(super) fn options(parts: &PodParts, report: &mut Report) -> Result<Options, OnceError> {
    let identity = format!("$(POD_NAME){JOB_SEPARATOR}$({})", fields::name(&parts.job_variable()));
    validate(parts, &identity)?;
    let hold = duration::format(min_hold_time(parts)?);
    report.change(format!(
        "of the Jobs that start within {hold}, one runs the command, and the others exit with 0"
    ));
    let mut options = vec![
        ("--hold-at-least", hold),
        ("--on-failure", "exit".into()),
        ("--identity", identity),
        ("--pid-namespace", "auto".into()),
    ];
    // `--once` is quiet by default because cron mails all output. A pod's log has to say why the command did
    // not run.
    if !parts.work.env().has("QUORATE_LOG_LEVEL") {
        options.push(("--log-level", "info".into()));
    }
    Ok(options)
}

fn validate(parts: &PodParts, identity: &str) -> Result<(), OnceError> {
    let job = parts.original.spec().job();
    if !parts.original.is_job() {
        Err(OnceError::NotJob)
    } else if job.completions() > Some(1) || job.parallelism() > Some(1) {
        Err(OnceError::SeveralPods)
    } else if job.has_manual_selector() {
        Err(OnceError::ManualSelector)
    } else if parts.settings.options.value("--identity").is_some_and(|given| given != identity) {
        Err(OnceError::OwnIdentity)
    } else {
        Ok(())
    }
}

/// The value for `--hold-at-least`. A Job fails if its deadline passes while the lease is being held, so half
/// of the deadline is reserved for the pod's start and for retries.
fn min_hold_time(parts: &PodParts) -> Result<Duration, OnceError> {
    let spec = parts.original.spec();
    let deadlines = [spec.job().active_deadline_seconds(), parts.pod.active_deadline_seconds()];
    let deadline = deadlines.into_iter().flatten().filter_map(Number::as_u64).min();
    let limit = deadline.map_or(Duration::MAX, Duration::from_secs) / 2;
    let interval = spec.schedule().and_then(schedule::min_interval).unwrap_or(Duration::MAX);

    let given = |flag| parts.settings.options.duration(flag);
    match given("--hold-at-least") {
        Some(hold) if hold >= interval => Err(OnceError::HoldExceedsInterval { hold, interval }),
        Some(hold) if hold > limit => Err(OnceError::HoldExceedsDeadline { hold, limit }),
        Some(hold) => Ok(hold),
        None => Ok(default_hold(given("--hold-at-most")).min(limit)),
    }
}
