//! `quorate switchover`: hand over to a chosen candidate.

use std::time::Duration;

use clap::Args;
use quorate_admin::switchover::{SwitchoverEvent, SwitchoverFailure, SwitchoverOptions, switch_over};
use quorate_config::LoadedConfig;
use quorate_steering::SwitchoverError;

use super::flags::{ConfigFlags, election_name, hide_candidate_flags, parse_positive_duration};
use super::output::OutputFormat;
use super::{Exit, block_on, output, print_warnings};

/// Hand leadership over to a candidate that you choose
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = hide_candidate_flags)]
#[command(arg = election_name())]
pub(super) struct SwitchoverArguments {
    /// The identity of the candidate that leads next
    #[arg(long, value_name = "IDENTITY", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    to: String,
    /// Report whether that candidate could lead, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// How long to wait until the leader's work has stopped (at least about 30 s), and then until the work of the
    /// new leader is ready
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", default_value = "10m", value_parser = parse_positive_duration)]
    ready_timeout: Duration,
    /// Messages for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    output: OutputFormat,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # could it lead?
  quorate switchover --config quorate.yaml --to orders-2 --dry-run

  # go to another site before the maintenance of this one
  quorate switchover --config quorate.yaml --to orders-2

  # the same over HTTP, at any candidate
  curl -X POST 'http://localhost:9797/switchover?election=orders&to=orders-2'

Refuses unless the candidate is able to lead. The leader stops its work, and for half a TTL only that candidate may take the \
lease. It then stays the leader, whatever its priority.

Exits with 0 if that candidate leads and its work is ready, 1 if it is refused, 69 if fewer than a quorum of voters respond or they store another list of voters, and \
75 if the candidate did not take over in time, did not stay the leader, or its work is not ready after --ready-timeout. \
If the leader's work has not stopped after --ready-timeout, it also exits with 75, and the request still stands.";

pub(super) fn execute(loaded: LoadedConfig, arguments: &SwitchoverArguments) -> anyhow::Result<Exit> {
    let SwitchoverArguments { to, dry_run, ready_timeout, output: format, config: _ } = arguments;
    let options = SwitchoverOptions { to, is_dry_run: *dry_run, ready_timeout: *ready_timeout };
    let report = match block_on(switch_over(&print_warnings(loaded), options, print_event))? {
        Ok(report) => report,
        Err(failure) => return Ok(output::fail(&failure, exit_code(&failure))),
    };
    match format {
        OutputFormat::Text => output::print(&format!("election {}: {}\n", report.election, report.message))?,
        OutputFormat::Json => output::print_json(&report)?,
    }
    Ok(if report.is_done { Exit::Success } else { Exit::NotElected })
}

fn print_event(event: SwitchoverEvent<'_>) {
    match event {
        SwitchoverEvent::LeaderIsStopping => output::print_error(
            "the leader is stopping its work, or has crashed; its lease is kept until the work has stopped or the lease expires, \
             and for any time that it has promised to a worker",
        ),
        SwitchoverEvent::StopIsSlow(stop) => output::print_error(&stop.to_string()),
        SwitchoverEvent::WaitingForWork { leader } => {
            output::print_error(&format!("{leader} leads; waiting until its work is ready"));
        }
    }
}

fn exit_code(failure: &SwitchoverFailure) -> Exit {
    match failure {
        SwitchoverFailure::NoQuorum(_) | SwitchoverFailure::Refused(SwitchoverError::Withdrawn(_)) => {
            Exit::NoQuorum
        }
        SwitchoverFailure::Refused(_) => Exit::Failed,
        SwitchoverFailure::StillStopping(_) | SwitchoverFailure::NotTakenOver { .. } => Exit::NotElected,
    }
}
