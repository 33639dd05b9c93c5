//! The flags for trials of a new revision, and for work that stays unready.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use quorate_steering::MAX_TRIALS;

use crate::cli::flags::{parse_duration, parse_positive_duration};

#[derive(Debug, Args)]
#[command(
    next_help_heading = "Rollouts (a new revision is Ready only after its work has been ready; docs/kubernetes/rollouts.md)"
)]
pub(super) struct RolloutFlags {
    /// The revision of this pod, such as its label pod-template-hash. Empty: there are no trials
    #[arg(long, requires = "workload", value_name = "NAME")]
    pub(super) revision: Option<String>,
    /// The workload that this pod belongs to; the same for all revisions
    #[arg(long, value_name = "NAMESPACE/KIND/NAME")]
    pub(super) workload: Option<String>,
    /// How long work must be ready to prove its revision. Without a readiness probe, its liveness probe must
    /// also pass once, for which a trial waits up to 2m
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", default_value = "5s", value_parser = parse_duration)]
    pub(super) min_ready: Duration,
    /// How many trials a new revision gets, from 1 to 3. Each stops the old work, which has to start again if
    /// the trial fails
    #[arg(long, allow_hyphen_values = true, value_name = "N", default_value = "1", value_parser = parse_trials)]
    pub(super) trials: u32,
    /// Hand back to a proven revision if work on trial is not ready after this time [default: what the probes
    /// allow, plus 2m, or twice the time that the proven work took if that is longer; each
    /// `quorate switchover --to` doubles it]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = parse_positive_duration)]
    pub(super) trial_timeout: Option<Duration>,
    /// Hand over to a standby if the work fails its readiness probe for this time. Not with --on-exit exit,
    /// because a job would begin again
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", default_value = "5m", value_parser = parse_positive_duration)]
    pub(super) unready_timeout: Duration,
    /// On exit, append the reason why the revision has failed to this existing file
    /// [default: the container's terminationMessagePath]
    #[arg(long, value_name = "FILE")]
    pub(super) termination_log: Option<PathBuf>,
}

fn parse_trials(text: &str) -> Result<u32, String> {
    text.parse().ok().filter(|count| (1..=MAX_TRIALS).contains(count)).ok_or_else(|| {
        format!("give a number from 1 to {MAX_TRIALS}; `quorate inject --no-trials` turns trials off")
    })
}
