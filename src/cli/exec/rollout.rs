//! The flags for trials of a new revision, and for work that stays unready.

use std::time::Duration;

use clap::Args;
use quorate_config::{Config, Readiness};
use quorate_runtime::steering::{Revision, WorkPolicy};

use super::{ExecArguments, WhenExited};
use crate::cli::flags::{positive, time};

/// Work without a startup probe may take a while, too.
const TRIAL_MARGIN: Duration = Duration::from_mins(2);
/// In `--state-dir`.
const LEDGER_FILE: &str = "revisions.json";

#[derive(Debug, Args)]
#[command(
    next_help_heading = "Rollouts (a new revision is Ready only after its work has been; docs/rollouts.md)"
)]
pub(super) struct RolloutFlags {
    /// The revision of this pod, such as its label pod-template-hash. Empty: there are no trials
    #[arg(long, requires = "workload", value_name = "NAME")]
    revision: Option<String>,
    /// What all its revisions have in common
    #[arg(long, value_name = "NAMESPACE/KIND/NAME")]
    workload: Option<String>,
    /// How long work must be ready to prove its revision
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", default_value = "5s", value_parser = time)]
    min_ready: Duration,
    /// Hand back to a proven revision if work on trial is not ready after this time [default: what the probes allow, plus 2m;
    /// without a startup probe it doubles for the second and for the third trial]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = positive)]
    trial_timeout: Option<Duration>,
    /// Hand over to a standby if the work fails its readiness probe for this time. Not with --on-exit exit, because a job would begin again
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", default_value = "5m", value_parser = positive)]
    unready_timeout: Duration,
}

pub(super) fn policy(arguments: &ExecArguments, config: &Config) -> WorkPolicy {
    let (flags, lifecycle) = (&arguments.rollout, arguments.lifecycle.lifecycle());
    // A command with roles runs in every pod, and a job is no rollout.
    let has_trials = arguments.roles.roles().is_none() && arguments.acquire_timeout.is_none();
    let name = flags.revision.clone().filter(|name| has_trials && !name.is_empty());
    let revision = name.zip(flags.workload.clone()).map(|(name, workload)| Revision {
        workload,
        name,
        min_ready: flags.min_ready,
        needs_trial: config.readiness == Readiness::Leader,
        ledger_file: arguments.state_dir.as_ref().map(|directory| directory.join(LEDGER_FILE)),
    });
    WorkPolicy {
        revision,
        has_readiness: lifecycle.has_readiness(),
        trial_timeout: flags.trial_timeout.unwrap_or(lifecycle.start_allowance() + TRIAL_MARGIN),
        doubles_trial_timeout: flags.trial_timeout.is_none() && lifecycle.startup.is_none(),
        unready_timeout: (arguments.on_exit != WhenExited::Exit).then_some(flags.unready_timeout),
        has_slots: arguments.limit > 1,
    }
}
