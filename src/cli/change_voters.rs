//! `quorate change-voters`: moves all elections and locks of a key prefix from `formerVoters` to `voters`.

mod text;

use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::Args;
use quorate_admin::change_voters::{Change, ChangeError, ChangeEvent, ChangeMode, Operator};
use quorate_config::{Config, LoadedConfig};

use super::flags::{ConfigFlags, hide_candidate_flags, parse_positive_duration};
use super::{Exit, block_on, output, print_warnings};

/// Move all elections and locks of a key prefix from formerVoters to voters, while candidates run
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = hide_candidate_flags)]
pub(super) struct ChangeVotersArguments {
    /// Check and say what would happen; write nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation; needed without a terminal
    #[arg(short, long)]
    yes: bool,
    /// Former voters that are off for good; a minority of formerVoters
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    gone: Vec<String>,
    /// The longest TTL of any election or lock of the key prefix; replaces the 10m that a voter assumes after
    /// losing its data
    #[arg(long, value_name = "DURATION", value_parser = parse_positive_duration)]
    max_ttl: Option<Duration>,
    /// The total time to wait for voters and lease holders; waits for a TTL to pass do not count
    #[arg(long, value_name = "DURATION", value_parser = parse_positive_duration, default_value = "10m")]
    timeout: Duration,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # what would happen?
  quorate change-voters --config quorate.yaml --dry-run

  # when all candidates run with voters and formerVoters
  quorate change-voters --config quorate.yaml

  # in a script; from a, b, c to a, b, d, and the server of c is dead
  quorate change-voters --config quorate.yaml --yes --gone c

  # the same if a or b has restarted since c died, and no TTL is above 30s
  quorate change-voters --config quorate.yaml --yes --gone c --max-ttl 30s

First start the new voters empty. Give every candidate the new list as voters, and the old one as formerVoters. The change \
waits for that, and then for a little more than the longest TTL. Leaders keep their terms. Candidates that have only the old \
list become inert.

If the command is interrupted, run it again. There is no undo: finish, then change back. Take the steps that it prints at \
the end soon, because old voters that lose their data can elect a second leader.

Exits with 0 when the new list decides, also if it did before; with 1 if it refused or the timeout passed; with 64 \
without formerVoters; and with 69 if it gave up while no quorum of voters responded.";

/// The [`Operator`] that prints progress and asks for confirmation at the terminal.
struct TerminalOperator {
    /// The configuration names an election, whose holders are always checked.
    has_named_election: bool,
}

impl Operator for TerminalOperator {
    fn notify(&mut self, event: ChangeEvent<'_>) -> io::Result<()> {
        output::print_line(&text::event(event, self.has_named_election))
    }

    fn confirm(&mut self) -> io::Result<bool> {
        output::is_confirmed("All candidates must have both lists. Change the voters now?")
    }
}

pub(super) fn execute(loaded: LoadedConfig, arguments: &ChangeVotersArguments) -> anyhow::Result<Exit> {
    Ok(block_on(change(&print_warnings(loaded), arguments))?
        .unwrap_or_else(|error| output::fail(&error, exit_code(&error))))
}

async fn change(config: &Config, arguments: &ChangeVotersArguments) -> Result<Exit, ChangeError> {
    let ChangeVotersArguments { dry_run, yes, gone, max_ttl, timeout, config: _ } = arguments;
    let change = Change::new(config, gone, *max_ttl)?;
    let mode = if *dry_run {
        ChangeMode::DryRun
    } else if *yes {
        ChangeMode::Confirmed
    } else if io::stdin().is_terminal() {
        ChangeMode::Confirm
    } else {
        output::print_error("change-voters needs confirmation, and there is no terminal; give --yes");
        return Ok(Exit::Usage);
    };
    let summary = change.summary();
    output::print_line(&text::heading(&summary, &config.key_prefix))?;
    let mut terminal = TerminalOperator { has_named_election: config.named_election().is_some() };
    let outcome = change.run(mode, *timeout, &mut terminal).await?;
    output::print_line(&text::conclusion(&summary, outcome))?;
    Ok(Exit::Success)
}

fn exit_code(error: &ChangeError) -> Exit {
    match error {
        ChangeError::NoFormerVoters => Exit::Configuration,
        ChangeError::TimedOut { has_quorum: false, .. } => Exit::NoQuorum,
        _ => Exit::Failed,
    }
}
