//! Turns the variables of [`SERVICE_FLAGS`] into flags of `exec` and `run`, so that clap checks both by the
//! same rules.
//!
//! A flag declares its variable by clap's `env`, but clap does not read it. It would take an empty variable
//! for a value, name the flag in errors, and refuse `--health-tcp` next to `QUORATE_HEALTH_HTTP`, where the
//! flag has to win.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;

use clap::error::ErrorKind;
use clap::{Arg, Parser};
use quorate_config::Environment;
use quorate_config::service_flags::{SERVICE_FLAGS, variable};

use super::settings_owner::{SettingsOwner, flag_values};
use super::{Arguments, clap_error_message};

/// A command has one health check, so any of these flags overrides the variables of all four.
const HEALTH_CHECK_FLAGS: [&str; 4] = ["--health-http", "--health-tcp", "--health-cmd", "--health-probe"];

/// The flags that the environment adds to a command line, with their values.
pub(super) struct EnvFlagValues(Vec<(&'static str, OsString)>);

/// Why a command line is not run.
pub(super) enum ParseError {
    /// The command line itself is wrong, or asks for help.
    Usage,
    /// A variable is wrong, as this message says.
    Variable(String),
}

impl EnvFlagValues {
    /// Reads the variables that apply to the command of `line`, and that no flag overrides.
    pub(super) fn read(line: &[OsString], owner: SettingsOwner, environment: &Environment) -> Self {
        let is_given = |flag: &str| !flag_values(line, flag).is_empty();
        let exits_with_command = flag_values(line, "--on-exit") == ["exit"];
        let may_begin_twice =
            environment.text(&variable("--on-lost")).is_some_and(|value| value.trim() == "restandby");
        let applies = |flag: &str| match line.get(1).and_then(|command| command.to_str()) {
            // The variable may be meant for a service, and would let the job on this line begin twice.
            Some("exec") if flag == "--on-lost" && exits_with_command && may_begin_twice => false,
            // A job ignores the variables: it may start in a service's container, whose `QUORATE_LIMIT` or
            // `QUORATE_ON_EXIT` would run the job more than once.
            Some("exec") => owner == SettingsOwner::Command,
            Some("run") => flag.starts_with("--health-"),
            _ => false,
        };
        let has_check = HEALTH_CHECK_FLAGS.into_iter().any(is_given);
        let is_overridden = |flag: &str| is_given(flag) || has_check && HEALTH_CHECK_FLAGS.contains(&flag);
        let open = SERVICE_FLAGS.iter().copied().filter(|flag| applies(flag) && !is_overridden(flag));
        Self(open.filter_map(|flag| Some((flag, environment.raw(&variable(flag))?.to_owned()))).collect())
    }

    /// Parses `line` together with the variables.
    pub(super) fn parse(&self, line: &[OsString]) -> Result<Arguments, ParseError> {
        let added = self.0.iter().map(|(flag, value)| {
            let mut word = OsString::from(format!("{flag}="));
            word.push(OsStr::from_bytes(value.as_bytes().trim_ascii()));
            word
        });

        let (command, flags) = line.split_at(line.len().min(2));
        let whole = command.iter().cloned().chain(added).chain(flags.iter().cloned());
        let (is_incomplete, cause) = match Arguments::try_parse_from(whole) {
            Ok(arguments) => return Ok(arguments),
            Err(error) => (error.kind() == ErrorKind::MissingRequiredArgument, clap_error_message(error)),
        };

        if let Err(alone) = Arguments::try_parse_from(line)
            && (!alone.use_stderr() || clap_error_message(alone) == cause)
        {
            return Err(ParseError::Usage);
        }

        // If a variable requires another flag, name that flag by its variable too.
        let cause = if is_incomplete {
            replace_flags_with_variables(&cause, SERVICE_FLAGS)
        } else {
            self.replace_flags_with_variables(&cause)
        };
        let set: Vec<String> = self.0.iter().map(|(flag, _)| variable(flag)).collect();
        Err(ParseError::Variable(format!("{cause}\nthe environment sets {}", set.join(", "))))
    }

    /// Replaces each flag in `message` that was given as a variable with the name of that variable.
    pub(super) fn replace_flags_with_variables(&self, message: &str) -> String {
        replace_flags_with_variables(message, &self.0.iter().map(|(flag, _)| *flag).collect::<Vec<_>>())
    }
}

fn replace_flags_with_variables(message: &str, flags: &[&str]) -> String {
    let ends_word = |letter: char| letter != '-' && !letter.is_ascii_lowercase();
    let pieces = message.split_inclusive(ends_word).map(|piece| {
        let word = piece.trim_end_matches(ends_word);
        if flags.contains(&word) { piece.replace(word, &variable(word)) } else { piece.to_owned() }
    });
    pieces.collect()
}

/// Moves a flag's `env` into its help, so that [`EnvFlagValues`] reads the variable, and clap does not.
pub(super) fn move_env_to_help(argument: Arg) -> Arg {
    match argument.get_env().map(|name| name.display().to_string()) {
        Some(name) => with_variable(argument.env(None), &name),
        None => argument,
    }
}

/// Names the variable in the long help of a flag.
pub(super) fn with_variable(argument: Arg, variable: &str) -> Arg {
    let help = argument.get_help().map_or_default(ToString::to_string);
    argument.long_help(format!("{help} [env: {variable}]"))
}
