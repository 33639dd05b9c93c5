//! Adapts `quorate exec --once`, whose defaults are for cron, to the pods of a Job.
//!
//! The options depend only on the Job and the pod, because the injector may not read a `CronJob`. The default
//! `--hold-at-least` fits any schedule.

use std::time::Duration;

use quorate_config::duration;
use quorate_config::once::{JOB_SEPARATOR, default_hold};

use super::parts::PodParts;
use super::schedule;
use crate::Report;
use crate::fields::{self, items};
use crate::handlers::Options;

/// The options that `quorate exec --once` needs in a Job. The listen address is not among them, because a variable sets it.
pub(super) fn options(parts: &PodParts, report: &mut Report) -> Result<Options, String> {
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
    if !items(&parts.work["env"]).iter().any(|own| fields::name(own) == "QUORATE_LOG_LEVEL") {
        options.push(("--log-level", "info".into()));
    }
    Ok(options)
}

fn validate(parts: &PodParts, identity: &str) -> Result<(), String> {
    let job = parts.job_spec();
    let refusal = if !parts.workload.is_job() {
        "--once is for Jobs and CronJobs: leave it out, or choose those with --only"
    } else if ["completions", "parallelism"].iter().any(|key| job[key].as_u64() > Some(1)) {
        "--once is for a Job with one pod, because a pod that skips the run counts as completed: remove completions and \
         parallelism"
    } else if job["manualSelector"] == true {
        "--once recognises a retry by the labels that Kubernetes generates: remove manualSelector"
    } else if parts.settings.option_values("--identity").any(|given| given != identity) {
        "--once recognises a retry by its identity: remove --identity"
    } else {
        return Ok(());
    };
    Err(refusal.into())
}

/// The value for `--hold-at-least`. A Job fails if its deadline passes while the lease is being held, so half of
/// the deadline is reserved for the pod's start and for retries.
fn min_hold_time(parts: &PodParts) -> Result<Duration, String> {
    let given = |flag| parts.settings.option_values(flag).find_map(duration::parse);
    let deadlines = [parts.job_spec(), parts.pod].map(|spec| spec["activeDeadlineSeconds"].as_u64());
    let limit = deadlines.into_iter().flatten().min().map_or(Duration::MAX, Duration::from_secs) / 2;
    let interval = parts.spec["schedule"].as_str().and_then(schedule::min_interval).unwrap_or(Duration::MAX);
    match given("--hold-at-least") {
        Some(hold) if hold >= interval => Err(format!(
            "--hold-at-least {} would skip runs, because the schedule has only {} between two runs: give \
             about half of that interval",
            duration::format(hold),
            duration::format(interval)
        )),
        Some(hold) if hold > limit => Err(format!(
            "--hold-at-least {} is more than half of activeDeadlineSeconds, so a Job that has succeeded could fail: give \
             at most {}, or raise the deadline",
            duration::format(hold),
            duration::format(limit)
        )),
        Some(hold) => Ok(hold),
        None => Ok(default_hold(given("--hold-at-most")).min(limit)),
    }
}
