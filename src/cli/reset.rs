//! `quorate reset`: remove what the voters store for a key prefix, so that its elections can begin anew, also with
//! other voters.
//!
//! Promise: nothing is removed while a candidate leads or may still believe that it leads, as far as the readable
//! voters show; and only data is removed that stayed unchanged for long enough. Only the operator knows whether all
//! candidates have been stopped, so the command looks for running ones before and after.

#[path = "../../crates/admin/src/reset/lists.rs"]
mod lists;
#[path = "../../crates/admin/src/reset/plan.rs"]
mod plan;
#[path = "../../crates/admin/src/reset/survey.rs"]
mod survey;
mod text;
#[path = "../../crates/admin/src/reset/watch.rs"]
mod watch;

use std::io::IsTerminal;

use clap::Args;
use quorate_config::{Config, Loaded};
use quorate_redis::{Removal, VoterLists};

use self::plan::{Plan, ResetRefusal};
use self::survey::{ResetClient, Surveyed};
use self::text::names;
use super::flags::{ConfigFlags, of_asking};
use super::voters::Response;
use super::{Exit, block_on, output, warned};

/// Remove what the voters store for all elections of a key prefix, when nobody leads
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = of_asking)]
pub(super) struct ResetArguments {
    /// Do not ask for confirmation; needed without a terminal
    #[arg(short, long)]
    yes: bool,
    /// A voter of the old list that is gone for good, so that nobody can lead with it; repeat it for each
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    gone: Vec<String>,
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

Voters keep one memory for all elections of a key prefix (keyPrefix), so a reset concerns every one of them: it lists \
those that are held.

`quorate change-voters` changes the voters while candidates run. Or stop all candidates, reset with the new list, start \
them with it. With formerVoters, a reset undoes an unfinished change. After a halt \
(onEpochReset: halt): stop all candidates, reset, start them; if all voters are empty, any candidate that starts \
ends the halt. To uninstall: stop all candidates, reset; the memory \
has no ttl and stays for ever otherwise.

It watches the voters for a little more than the longest ttl known there. It refuses if anything changes meanwhile, \
or if a leader may live on voters that cannot be read. The next start is an epoch reset, whose terms are larger than \
all before because they begin at the clock.

Ends with 0 if nothing is left, with 1 if it refused or could not finish, and with 69 if fewer than a quorum of the \
configured voters answer.";

pub(super) fn execute(loaded: Loaded, arguments: &ResetArguments) -> anyhow::Result<Exit> {
    let config = warned(loaded);
    let is_asked = !arguments.yes;
    if is_asked && !std::io::stdin().is_terminal() {
        output::print_error(
            "reset asks before it removes anything, and there is no terminal to ask at; give --yes",
        );
        return Ok(Exit::Usage);
    }
    block_on(reset(&config, &arguments.gone, is_asked))?
}

async fn reset(config: &Config, gone: &[String], is_asked: bool) -> anyhow::Result<Exit> {
    let client = ResetClient::new(config).await;
    let first = client.survey().await;
    let lists = VoterLists::of_settings(&config.voters);
    let plan = match plan::judge(&lists, gone, config.timing.core.ttl, &first) {
        Ok(plan) if plan.removable.is_empty() => return nothing_to_do(config, &plan),
        Ok(plan) => plan,
        Err(refusal) => return Ok(refuse(&refusal)),
    };
    let listening = client.listeners(&first).await;
    if let Some(sentence) = text::still_listening(&listening) {
        output::print_error(&sentence);
        return Ok(Exit::Failed);
    }
    output::print(&text::plan(config, &plan, &first, &listening))?;
    if is_asked && !output::is_confirmed("Have all candidates been stopped, and shall this be removed?")? {
        output::print("nothing was removed\n")?;
        return Ok(Exit::Failed);
    }
    if let Err(refusal) = watch::stays_unchanged(&client, &plan, &first).await {
        return Ok(refuse(&refusal));
    }
    remove(config, &client, &plan, &first).await
}

fn nothing_to_do(config: &Config, plan: &Plan) -> anyhow::Result<Exit> {
    output::print(&text::nothing_there(&config.key_prefix))?;
    match text::left_behind(&plan.unread) {
        None => Ok(Exit::Success),
        Some(sentence) => {
            output::print_error(&sentence);
            Ok(Exit::Failed)
        }
    }
}

fn refuse(refusal: &ResetRefusal) -> Exit {
    output::print_error(&refusal.to_string());
    match refusal {
        ResetRefusal::NoQuorum(_) => Exit::NoQuorum,
        ResetRefusal::Unsafe(_) => Exit::Failed,
    }
}

async fn remove(
    config: &Config,
    client: &ResetClient,
    plan: &Plan,
    surveyed: &[Surveyed],
) -> anyhow::Result<Exit> {
    let outcomes = client.remove(&plan.removable, surveyed).await;
    let of = |wanted: Option<Removal>| -> Vec<&str> {
        let is_it = |outcome: &Response<Removal>| outcome.result.as_ref().ok().copied() == wanted;
        outcomes.iter().filter(|outcome| is_it(outcome)).map(|outcome| outcome.name.as_str()).collect()
    };
    let (removed, changed, unknown) = (of(Some(Removal::Removed)), of(Some(Removal::Changed)), of(None));
    if !removed.is_empty() {
        output::print(&text::removed(&config.key_prefix, &removed))?;
    }
    let mut is_whole = true;
    let mut complain = |sentence: String| {
        is_whole = false;
        output::print_error(&sentence);
    };
    if !changed.is_empty() {
        complain(format!(
            "something changed at {} in the last moment, so the memory is still there: a candidate still runs; stop \
             all of them and reset again",
            names(&changed)
        ));
    }
    for outcome in &outcomes {
        if let Err(error) = &outcome.result {
            complain(format!("{}: {error}; reset again when it answers", outcome.name));
        }
    }
    if let Some(sentence) = text::left_behind(&plan.unread) {
        complain(sentence);
    }
    if let Some(name) = client.first_to_begin_anew(&removed).await {
        complain(text::begun_anew(&name));
    }
    if unknown.is_empty() && is_whole { Ok(Exit::Success) } else { Ok(Exit::Failed) }
}
