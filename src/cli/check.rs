//! `quorate check`: would an election work on these voters, with this configuration, from here?

mod table;

use clap::Args;
use quorate_admin::check::{CheckReport, check};
use quorate_config::LoadedConfig;

use super::flags::{ConfigFlags, election_name, hide_candidate_flags};
use super::output::TableFormat;
use super::style::ColourMode;
use super::{Exit, block_on, output};

/// Test whether these voters can hold an election, before anything depends on them
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = hide_candidate_flags)]
#[command(arg = election_name())]
pub(super) struct CheckArguments {
    /// A table for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = TableFormat::Table)]
    output: TableFormat,
    /// Fail on warnings, too
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # before the first start, and from where the candidates will run
  quorate check --config quorate.yaml

  # in a pipeline: warnings count as failures
  quorate check --config quorate.yaml --strict

  # what is wrong with which voter?
  quorate check -o json |
    jq -r '.findings[] | [.severity, .voter, .topic, .what] | @tsv'

A running election is not disturbed. Like `quorate status`, it only removes a stale lease key that would outlast any lease.

Exits with 0 if there is no failure, with 1 if there is one (with --strict: or a warning), and with 69 if fewer than a \
quorum of voters respond.";

pub(super) fn execute(loaded: &LoadedConfig, arguments: &CheckArguments) -> anyhow::Result<Exit> {
    let CheckArguments { output, strict, config: _ } = arguments;
    let verdict = block_on(check(loaded))?;
    output::print(&match output {
        TableFormat::Table => table::table(&verdict, ColourMode::for_stdout()),
        TableFormat::Json => serde_json::to_string_pretty(&verdict)? + "\n",
    })?;
    Ok(exit_code(&verdict, *strict))
}

fn exit_code(verdict: &CheckReport, is_strict: bool) -> Exit {
    if !verdict.report.has_quorum() {
        Exit::NoQuorum
    } else if verdict.failures > 0 || (is_strict && verdict.warnings > 0) {
        Exit::Failed
    } else {
        Exit::Success
    }
}
