//! `quorate change-voters`: moves all elections and locks of a key prefix from `formerVoters` to `voters`.
//!
//! Promise: nothing is written before the user has agreed, and the change does not begin while it is known to cost a
//! holder its lease. Safety rests on the core's [`VoterChange`](quorate_proto::VoterChange) alone. All state is at the
//! voters, so the command may be killed anywhere.

#[path = "../../crates/admin/src/change_voters/client.rs"]
mod client;
#[path = "../../crates/admin/src/change_voters/companion.rs"]
mod companion;
#[path = "../../crates/admin/src/change_voters/holders.rs"]
mod holders;
#[path = "../../crates/admin/src/change_voters/progress.rs"]
mod progress;
#[path = "../../crates/admin/src/change_voters/refusal.rs"]
mod refusal;
#[path = "../../crates/admin/src/change_voters/text.rs"]
mod text;

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use quorate_config::{Config, Loaded};
use quorate_proto::{ChangeStep, ListStage};

use self::client::ChangeClient;
use self::holders::Holders;
use self::progress::{Progress, say};
use self::refusal::ChangeError;
use super::flags::{ConfigFlags, of_asking, positive};
use super::{Exit, block_on, output, warned};

/// Move all elections and locks of a key prefix from formerVoters to voters, while candidates run
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = of_asking)]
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
    /// The longest ttl of any election or lock of the key prefix; replaces the 10m that a voter assumes after losing its data
    #[arg(long, value_name = "DURATION", value_parser = positive)]
    max_ttl: Option<Duration>,
    /// How long to wait for voters and holders in all; waits for a ttl to pass do not count
    #[arg(long, value_name = "DURATION", value_parser = positive, default_value = "10m")]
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

  # the same if a or b has restarted since c died, and no ttl is above 30s
  quorate change-voters --config quorate.yaml --yes --gone c --max-ttl 30s

First start the new voters empty. Then give every candidate the new list as voters and the old one as formerVoters, and \
restart them one by one. A name in both lists is one server. From then on they need a majority of each list.

The command waits until the new voters have joined, and every holder of an election or a lock has both lists. Then a \
majority of each list decides for a little more than the longest ttl, and after that the new list. Leaders keep their \
terms. Candidates that have only the old list become inert.

A voter that lost its data while too few others could be read assumes a ttl of 10m, and the change waits that long. \
--max-ttl shortens this wait. If an election or a lock has a longer ttl than you state, it may get two holders.

If the command is interrupted, elections go on: run it again. There is no undo: finish, then change back. At the end it \
says what to do next. Do that soon, because old voters that lose their data can elect a second leader among candidates \
with the old configuration.

Ends with 0 when the new list decides, also if it did before; with 1 if it refused or the timeout passed; with 64 \
without formerVoters; and with 69 if it gave up while no quorum of voters answered.";

pub(super) fn execute(loaded: Loaded, arguments: &ChangeVotersArguments) -> anyhow::Result<Exit> {
    let Err(error) = block_on(change(&warned(loaded), arguments))? else { return Ok(Exit::Success) };
    output::print_error(&error.to_string());
    Ok(error.exit())
}

async fn change(config: &Config, arguments: &ChangeVotersArguments) -> Result<(), ChangeError> {
    let mut client = ChangeClient::new(config, &arguments.gone, arguments.max_ttl)?;
    let is_asked = !arguments.yes && !arguments.dry_run;
    if is_asked && !std::io::stdin().is_terminal() {
        return Err(ChangeError::NoTerminal);
    }
    let mut progress = Progress::new(if arguments.dry_run { Duration::ZERO } else { arguments.timeout });
    say(&text::heading(config, &client))?;
    client.look_up().await;
    reach_all(&mut client, &mut progress).await?;
    if client.is_done() {
        return say(&text::done(&client, "done before"));
    }
    text::unchecked(config, &client).iter().try_for_each(|line| say(line))?;
    let candidates = super::check::candidates(config, client.note_store()).await;
    text::outdated_candidates(&candidates).iter().try_for_each(|line| say(line))?;
    if arguments.dry_run {
        return dry_run(config, &client, &mut progress).await;
    }
    say(&text::plan(&client))?;
    progress.explain_assumed_ttl(&client)?;
    if is_asked
        && !progress.is_confirmed("Do all candidates have both lists, and shall the voters be changed?")?
    {
        return Err(ChangeError::Declined);
    }
    let companion = companion::run(config, client.voters().to_vec());
    let changing = async {
        until_ready(config, &mut client, &mut progress).await?;
        carry_out(&mut client, &mut progress).await
    };
    tokio::select! {
        changed = changing => changed?,
        error = companion => return Err(error),
    }
    say(&text::done(&client, "done"))
}

/// Reads until every voter that is needed has answered, and none gives a reason to refuse.
async fn reach_all(client: &mut ChangeClient, progress: &mut Progress) -> Result<(), ChangeError> {
    loop {
        client.look().await?;
        let silent = text::silent_voters(client);
        if silent.is_empty() {
            return Ok(());
        }
        progress.wait_for(&silent, client).await?;
    }
}

async fn dry_run(config: &Config, client: &ChangeClient, progress: &mut Progress) -> Result<(), ChangeError> {
    if client.stage() == ListStage::Former {
        let holders = Holders::new(config).waits(client).await;
        for wait in text::obstacles(client).iter().chain(&holders) {
            say(&format!("would wait for {wait}"))?;
        }
    }
    say(&text::plan(client))?;
    progress.explain_assumed_ttl(client)?;
    say(&text::dry_run(client))
}

/// Waits until the change would cost no holder its lease. One that has begun goes on at once.
async fn until_ready(
    config: &Config,
    client: &mut ChangeClient,
    progress: &mut Progress,
) -> Result<(), ChangeError> {
    let mut holders = Holders::new(config);
    while client.stage() == ListStage::Former {
        let waits = [text::obstacles(client), holders.waits(client).await].concat();
        // What was read before the question to the user may be old.
        if waits.is_empty() && holders.has_looked_twice() {
            return say(&text::ready(client, holders.count()));
        }
        progress.wait_for(&waits, client).await?;
        client.look().await?;
        progress.explain_assumed_ttl(client)?;
    }
    Ok(())
}

async fn carry_out(client: &mut ChangeClient, progress: &mut Progress) -> Result<(), ChangeError> {
    client.begin();
    loop {
        let before = client.step();
        client.round().await;
        refusal::of_round(client)?;
        match client.step() {
            ChangeStep::Done => return Ok(()),
            ChangeStep::Looking => return Err(ChangeError::ChangedBack),
            ChangeStep::Waiting { wait, .. } if before == ChangeStep::Raising => {
                say("both lists decide now")?;
                progress.explain_assumed_ttl(client)?;
                progress.wait_for_leases(wait).await?;
                client.spread_requests().await;
            }
            step if step == before => progress.wait_for(&text::obstacles(client), client).await?,
            _ => {}
        }
    }
}
