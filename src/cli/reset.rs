//! `quorate reset`: remove what the voters store for a key prefix, so that its elections can begin anew, also
//! with other voters.

mod countdown;
mod text;

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use quorate_admin::reset::{IncompleteReset, Reset, ResetError, ResetEvent, ResetRefusal};
use quorate_config::{Config, LoadedConfig};

use self::countdown::Countdown;
use super::flags::{ConfigFlags, hide_candidate_flags, parse_positive_duration};
use super::{Exit, block_on, output, print_warnings};

/// Remove what the voters store for all elections of a key prefix, when nobody leads
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = hide_candidate_flags)]
pub(super) struct ResetArguments {
    /// Do not ask for confirmation; needed without a terminal
    #[arg(short, long)]
    yes: bool,
    /// A voter of the old list that is gone for good, so that nobody can lead with it; repeat it for each
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    gone: Vec<String>,
    /// The longest TTL of any election or lock of the key prefix; replaces the 10m that a voter assumes after
    /// losing its data
    #[arg(long, value_name = "DURATION", value_parser = parse_positive_duration)]
    max_ttl: Option<Duration>,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # stop all candidates, then
  quorate reset --config quorate.yaml

  # in a script
  quorate reset --config quorate.yaml --yes

  # from a, b, c to a, d, e; the servers of b and c are gone for good
  quorate reset --config new.yaml --gone b --gone c

Stop all candidates first. Use it to uninstall, to end a halt (onEpochReset: halt), to change the voters, or with formerVoters \
to undo an unfinished change. If all voters are empty, any candidate that starts also ends a halt.

It watches the voters for a little more than the longest TTL, and refuses if anybody may still lead. Later terms start from \
the current time, so they keep growing.

Exits with 0 if nothing is left, with 1 if it refused or could not finish, and with 69 if fewer than a quorum of the \
configured voters respond.";

pub(super) fn execute(loaded: LoadedConfig, arguments: &ResetArguments) -> anyhow::Result<Exit> {
    let config = print_warnings(loaded);
    let needs_confirmation = !arguments.yes;
    if needs_confirmation && !std::io::stdin().is_terminal() {
        output::print_error("reset needs confirmation, and there is no terminal; give --yes");
        return Ok(Exit::Usage);
    }
    Ok(block_on(reset(&config, arguments, needs_confirmation))?
        .unwrap_or_else(|error| output::fail(&error, exit_code(&error))))
}

async fn reset(
    config: &Config,
    arguments: &ResetArguments,
    needs_confirmation: bool,
) -> Result<Exit, ResetError> {
    let reset = Reset::prepare(config, &arguments.gone, arguments.max_ttl).await?;
    if reset.plan().voters_to_reset.is_empty() {
        output::print(&text::nothing_to_remove(&config.key_prefix))?;
        return Ok(print_leftovers(reset.unread().as_slice()));
    }

    output::print(&text::describe_plan(config, &reset))?;
    if needs_confirmation && !output::is_confirmed("All candidates must be stopped. Remove this data now?")? {
        output::print("nothing was removed\n")?;
        return Ok(Exit::Failed);
    }

    let mut countdown = Countdown::new();
    let removing = reset.execute(|event| {
        match event {
            ResetEvent::Watching(left) => countdown.show(left),
            ResetEvent::WatchEnded => countdown.end(),
            ResetEvent::Removed(voters) => {
                output::print(&text::describe_removal(&config.key_prefix, voters))?;
            }
        }
        Ok(())
    });

    Ok(print_leftovers(&removing.await?))
}

fn print_leftovers(leftovers: &[IncompleteReset]) -> Exit {
    for leftover in leftovers {
        output::print_error(&leftover.to_string());
    }
    if leftovers.is_empty() { Exit::Success } else { Exit::Failed }
}

fn exit_code(error: &ResetError) -> Exit {
    match error {
        ResetError::Refused(ResetRefusal::NoQuorum { .. } | ResetRefusal::NoFormerQuorum { .. }) => {
            Exit::NoQuorum
        }
        ResetError::Refused(_) | ResetError::Progress(_) => Exit::Failed,
    }
}
