//! The command line: one file per command. This file has what the commands share.
//!
//! clap parses the flags; [`quorate_config`] checks their values together with the configuration file and the
//! environment, so that precedence and error messages have one place. For the exit codes see [`Exit`].

mod agent;
mod change_voters;
mod check;
mod completion;
#[cfg(feature = "demo")]
mod demo;
#[cfg(all(test, feature = "demo", feature = "kubernetes"))]
mod documented;
mod exec;
mod flags;
mod health_flags;
mod help;
mod hidden_passwords;
mod history;
mod inject;
#[cfg(feature = "kubernetes")]
mod injector;
mod install;
mod man;
mod output;
mod pause;
mod registry_flags;
mod reset;
mod resign;
mod run;
mod settings_owner;
mod status;
mod switchover;
mod tips;
mod variables;
mod version;
mod wait;

use std::borrow::Cow;
use std::ffi::OsString;

use anyhow::Context;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, Parser, Subcommand};
use quorate_agent::exec::ChildArguments;
use quorate_agent::{Exit, Supervision};
use quorate_host::{files, style};
use tokio::runtime;

use flags::ConfigFlags;
use quorate_config::masking::masked;
use quorate_config::{Config, Environment, LoadedConfig, NameRequirement, load_with};
use quorate_supervisor::guardian::ProcessRole;
use settings_owner::SettingsOwner;
use variables::{EnvFlagValues, ParseError};

/// Leader election by a majority of independent Redis servers.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, about, long_about = LONG_ABOUT, after_help = AFTER_HELP)]
#[command(arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

const LONG_ABOUT: &str = "\
Leader election by a majority of independent Redis servers.

Quorate elects one leader among many processes, for high availability with automatic failover. \
The lease is granted by a majority of 3, 5, 7 or 9 Redis or Valkey \
servers that are independent of each other (the voters), so elections go on while a minority of them is down. \
One Redis that you already have is enough to start. \
Each leadership has a term, a fencing token that is larger than all before it: let the resource that you \
protect refuse smaller ones.";

const AFTER_HELP: &str = "\
Examples:
  # start this line twice on one host: only one of the workers runs at a time
  quorate exec --voter redis://localhost:6379 --election billing -- ./worker

  # a candidate that starts nothing, and reports over HTTP whether it leads
  quorate run --config quorate.yaml

  # see it work, and break it
  quorate demo

  # would it work on these voters?
  quorate check --config quorate.yaml

  # hold locks and leaderships for programs in any language
  quorate agent --config quorate.yaml --socket /run/quorate/agent.sock

  # who leads?
  quorate status --config quorate.yaml

  # hand over, before the maintenance of this host
  quorate resign

  # let nobody lead while the database is upgraded
  quorate pause --config quorate.yaml --for 2h

Configuration comes from a file (--config, else $QUORATE_CONFIG, else /etc/quorate/quorate.yaml), then QUORATE_* \
variables, then flags; later wins.

The pages that messages name, such as docs/operate/redis.md, are installed in share/doc/quorate.

Exit codes: 0 success, 1 failed, 2 usage, 64 configuration refused, 69 no quorum of voters, 70 a bug, \
75 not elected, or a service lost its lease. exec has more (docs/reference/exec.md).";

#[derive(Debug, Subcommand)]
enum Command {
    Run(Box<run::RunArguments>),
    Exec(Box<exec::ExecArguments>),
    Agent(Box<agent::AgentArguments>),
    Wait(wait::WaitArguments),
    Status(status::StatusArguments),
    Check(check::CheckArguments),
    Resign(resign::ResignArguments),
    Switchover(switchover::SwitchoverArguments),
    Pause(pause::PauseArguments),
    Resume(pause::ResumeArguments),
    History(history::HistoryArguments),
    ChangeVoters(change_voters::ChangeVotersArguments),
    Reset(reset::ResetArguments),
    #[cfg(feature = "demo")]
    Demo(demo::DemoArguments),
    Inject(Box<inject::InjectArguments>),
    #[cfg(feature = "kubernetes")]
    Injector(Box<injector::InjectorArguments>),
    Install(install::InstallArguments),
    Completion(completion::CompletionArguments),
    Man(man::ManArguments),
    Version(version::VersionArguments),
}

/// Parses the command line of this process and runs the command. Must be called before there is a second
/// thread.
#[must_use]
pub fn main() -> Exit {
    let (supervision, line) = match ProcessRole::of(std::env::args_os()) {
        ProcessRole::CommandLine(line) => (Supervision::Unguarded, line),
        ProcessRole::Elector(guarded, line) => (Supervision::Guarded(guarded), line),
        ProcessRole::Launcher(launcher) => return Exit::Command(launcher.run()),
    };

    let line = match hidden_passwords::hide(line) {
        Ok(line) => line,
        Err(error) => {
            let message =
                format!("--voter cannot be hidden from the process list: {error}; give --password-file");
            return output::fail(&message, Exit::Failed);
        }
    };

    let environment = Environment::for_this_process();
    let owner = settings_owner::of(&line, &environment);
    let variables = EnvFlagValues::read(&line, owner, &environment);
    let ended = match ChildArguments::parse(&line) {
        Some(child) => child.execute(supervision),
        None => match variables.parse(&line) {
            Ok(arguments) => execute(arguments.command, owner, &variables, supervision),
            Err(ParseError::Variable(message)) => return output::fail(&message, Exit::Configuration),
            // Laying out the help takes time, so do that only when help or a usage error is printed.
            Err(ParseError::Usage) => {
                let error = help::command().try_get_matches_from(&line).err();
                return error.map_or(Exit::Bug, |error| print_clap_error(error, &line));
            }
        },
    };

    match ended {
        Ok(exit) => exit,
        Err(error) => {
            output::print_error(&format!("{error:#}"));
            Exit::Failed
        }
    }
}

/// Prints clap's text. Help and version are successes, everything else is a usage error.
fn print_clap_error(mut error: clap::Error, line: &[OsString]) -> Exit {
    mask_secrets(&mut error);
    let root = Arguments::command();
    tips::add(&mut error, line.get(1).and_then(|name| root.find_subcommand(name)));
    add_dash_value_tip(&mut error, line);
    let printed = error.print();
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion if printed.is_ok() => Exit::Success,
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => Exit::Failed,
        _ => Exit::Usage,
    }
}

/// The message of a clap error without usage and tips, for flags that did not come from the command line.
fn clap_error_message(mut error: clap::Error) -> String {
    mask_secrets(&mut error);
    error.to_string().split("\n\n").next().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

/// Masks passwords in the error, because the refused argument may be a URL with a password, a command line,
/// or a probe with a header.
fn mask_secrets(error: &mut clap::Error) {
    let may_be_secret = |flag: &str| ["<JSON>", "<LINE>", "<URL>"].iter().any(|kind| flag.ends_with(kind));
    if error.kind() == ErrorKind::ValueValidation
        && matches!(error.get(ContextKind::InvalidArg), Some(ContextValue::String(flag)) if may_be_secret(flag))
    {
        error.insert(ContextKind::InvalidValue, ContextValue::String("…".to_owned()));
    }
    for kind in [ContextKind::InvalidArg, ContextKind::InvalidSubcommand, ContextKind::InvalidValue] {
        let Some(ContextValue::String(text)) = error.get(kind) else { continue };
        if let Cow::Owned(masked) = masked(text) {
            error.insert(kind, ContextValue::String(masked));
            // Drop clap's suggestion, which would repeat the refused argument unmasked.
            error.insert(ContextKind::Suggested, ContextValue::None);
        }
    }
}

/// clap takes a value that begins with a dash for a flag, and suggests writing it after `--`, where `exec`
/// has its command. This suggests `--flag=value` instead.
fn add_dash_value_tip(error: &mut clap::Error, line: &[OsString]) {
    let Some(ContextValue::String(refused)) = error.get(ContextKind::InvalidArg) else { return };
    if error.kind() != ErrorKind::UnknownArgument {
        return;
    }
    let words = line.iter().map_while(|word| word.to_str()).take_while(|word| *word != "--");
    let words: Vec<&str> = words.collect();
    // Match a short flag by prefix: for a word such as `-abc`, clap's error names only `-a`.
    let is_refused = |word: &str| word == refused || !refused.starts_with("--") && word.starts_with(refused);
    let Some([flag, value]) = words.array_windows().find(|[_, value]| is_refused(value)) else { return };
    if takes_value(words.get(1), flag) {
        let value = masked(value);
        let tip = format!("to pass '{value}' as the value of '{flag}', write '{flag}={value}'");
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
    }
}

fn takes_value(subcommand: Option<&&str>, flag: &str) -> bool {
    let root = Arguments::command();
    let command = subcommand.and_then(|name| root.find_subcommand(name));
    let name = flag.strip_prefix("--");
    command
        .into_iter()
        .flat_map(clap::Command::get_arguments)
        .any(|argument| name.is_some() && argument.get_long() == name && argument.get_action().takes_values())
}

fn execute(
    command: Command,
    owner: SettingsOwner,
    variables: &EnvFlagValues,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    match command {
        Command::Run(arguments) => with_candidate_config(&arguments.config, supervision, |loaded| {
            run::execute(loaded, &arguments, variables, supervision)
        }),
        Command::Exec(mut arguments) => exec::execute(&mut arguments, owner, variables, supervision),
        Command::Agent(arguments) => with_config_for(&arguments.config, NameRequirement::Ignored, |loaded| {
            agent::execute(loaded, &arguments, supervision)
        }),
        Command::Wait(arguments) => {
            let name =
                if arguments.voters_back { NameRequirement::Optional } else { NameRequirement::Required };
            with_config_for(&arguments.config, name, |loaded| wait::execute(loaded, &arguments))
        }
        Command::Status(arguments) => {
            with_config_for(&arguments.config, arguments.election_name(), |loaded| {
                status::execute(loaded, &arguments)
            })
        }
        Command::Check(arguments) => {
            with_config_for(&arguments.config, NameRequirement::Optional, |loaded| {
                check::execute(&loaded, &arguments)
            })
        }
        Command::Resign(arguments) => resign::execute(&arguments),
        Command::Switchover(arguments) => with_config(
            &arguments.config,
            require_single_election(|loaded| switchover::execute(loaded, &arguments)),
        ),
        Command::Pause(arguments) => {
            let pause = |loaded| pause::execute(loaded, &arguments);
            with_one_or_all_elections(&arguments.common.config, arguments.common.all, pause)
        }
        Command::Resume(arguments) => {
            let resume = |loaded| pause::resume(loaded, &arguments);
            with_one_or_all_elections(&arguments.common.config, arguments.common.all, resume)
        }
        Command::History(arguments) => {
            with_config_for(&arguments.config, arguments.config.name_requirement(arguments.all), |loaded| {
                history::execute(loaded, &arguments)
            })
        }
        Command::ChangeVoters(arguments) => {
            with_config_for(&arguments.config, NameRequirement::Optional, |loaded| {
                change_voters::execute(loaded, &arguments)
            })
        }
        Command::Reset(arguments) => {
            with_config_for(&arguments.config, NameRequirement::Optional, |loaded| {
                reset::execute(loaded, &arguments)
            })
        }
        #[cfg(feature = "demo")]
        Command::Demo(arguments) => demo::execute(&arguments),
        Command::Inject(arguments) => inject::execute(&arguments),
        #[cfg(feature = "kubernetes")]
        Command::Injector(arguments) => injector::execute(*arguments),
        Command::Install(arguments) => install::execute(&arguments),
        Command::Completion(arguments) => completion::execute(&arguments, Arguments::command()),
        Command::Man(arguments) => {
            man::execute(&arguments, Arguments::command().disable_help_subcommand(true))
        }
        Command::Version(arguments) => version::execute(&arguments),
    }
}

/// Refuses a configuration of several elections, for commands that handle a single election.
fn require_single_election(
    command: impl FnOnce(LoadedConfig) -> anyhow::Result<Exit>,
) -> impl FnOnce(LoadedConfig) -> anyhow::Result<Exit> {
    move |loaded: LoadedConfig| {
        if loaded.config.election_set.is_none() {
            return command(loaded);
        }
        output::print_error(
            "election must be one name here: name one by --election; `pause` and `resume` take --all, too",
        );
        Ok(Exit::Configuration)
    }
}

/// Loads the configuration for a command that is about one election, or about all elections of a key prefix.
fn with_one_or_all_elections(
    flags: &ConfigFlags,
    targets_all: bool,
    command: impl FnOnce(LoadedConfig) -> anyhow::Result<Exit>,
) -> anyhow::Result<Exit> {
    if targets_all {
        with_config_for(flags, NameRequirement::Optional, command)
    } else {
        with_config(flags, require_single_election(command))
    }
}

/// Loads the configuration for a command that may lead.
fn with_candidate_config(
    flags: &ConfigFlags,
    supervision: Supervision,
    command: impl FnOnce(LoadedConfig) -> anyhow::Result<Exit>,
) -> anyhow::Result<Exit> {
    // If the configuration comes from a pipe, refill the pipe after reading it. A child process runs the same
    // command line again, and must read the same text.
    let pipe = if supervision.is_unguarded() { flags.config_pipe_path() } else { None };
    let text = pipe.as_deref().map(files::read_once).transpose()?;
    let refill_pipe = || match (&pipe, &text) {
        (Some(pipe), Some(text)) => files::refill_pipe(pipe, text).with_context(|| {
            format!(
                "the configuration {}: this pipe cannot be read twice; write it to a file",
                pipe.display()
            )
        }),
        _ => Ok(()),
    };
    refill_pipe()?;

    with_config(flags, |loaded| {
        match loaded.config.check_publisher_environment(&Environment::for_this_process()) {
            Ok(()) => {
                refill_pipe()?;
                command(loaded)
            }
            Err(refused) => {
                output::print_error(&refused.to_string());
                Ok(Exit::Configuration)
            }
        }
    })
}

/// Loads the configuration for a command that needs one.
fn with_config(
    flags: &ConfigFlags,
    command: impl FnOnce(LoadedConfig) -> anyhow::Result<Exit>,
) -> anyhow::Result<Exit> {
    with_config_for(flags, NameRequirement::Required, command)
}

/// As [`with_config`], for a command that may not need the name of an election.
fn with_config_for(
    flags: &ConfigFlags,
    name: NameRequirement,
    command: impl FnOnce(LoadedConfig) -> anyhow::Result<Exit>,
) -> anyhow::Result<Exit> {
    match load_with(&flags.0, &Environment::for_this_process(), name) {
        Ok(loaded) => command(loaded),
        Err(refused) => {
            output::print_error(&refused.to_string());
            Ok(Exit::Configuration)
        }
    }
}

/// Prints the warnings and returns the configuration, for commands without a log.
fn print_warnings(loaded: LoadedConfig) -> Config {
    let LoadedConfig { config, file: _, warnings } = loaded;
    for warning in &warnings {
        output::print_error(warning);
    }
    config
}

fn block_on<F: Future>(task: F) -> anyhow::Result<F::Output> {
    let runtime = runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?;
    let output = runtime.block_on(task);
    // A look-up of a host name that hangs must not delay the exit.
    runtime.shutdown_background();
    Ok(output)
}

#[cfg(test)]
mod examples;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clap_definition_is_valid() {
        Arguments::command().debug_assert();
    }
}
