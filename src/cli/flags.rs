//! The flags that set keys of the configuration, made from the table of keys. All values are texts, which
//! [`quorate_config`] checks.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};
use quorate_config::keys::{
    CONFIG_FILE_VARIABLE, ELECTION, FORMER_VOTERS, KEYS, Key, SOCKET, SOCKET_MODE, VOTER_LISTS, VOTERS,
    environment_name, find,
};
use quorate_config::masking::masked;
use quorate_config::{Flags, LIST_SEPARATOR, NameRequirement, duration};
use quorate_host::files;

use super::variables::with_variable;

/// The ID of the positional argument that names the election.
pub(super) const NAME: &str = "name";

/// Flags of all commands that need a configuration.
#[derive(Debug)]
pub(super) struct ConfigFlags(pub(super) Flags);

impl ConfigFlags {
    /// Whether a command that shows all elections by default needs a name. An empty name on the command line
    /// is a mistake, and not a request for all elections.
    pub(super) fn name_requirement(&self, all: bool) -> NameRequirement {
        let is_named = self.0.values.iter().any(|(key, _)| key.path == ELECTION);
        if is_named && !all { NameRequirement::Required } else { NameRequirement::Optional }
    }

    /// The configuration file, named by flag or environment, if it is a pipe and so can be read only once.
    pub(super) fn config_pipe_path(&self) -> Option<PathBuf> {
        let from_environment = || std::env::var_os(CONFIG_FILE_VARIABLE).map(PathBuf::from);
        self.0.file.clone().or_else(from_environment).filter(|file| files::is_pipe(file))
    }
}

impl Args for ConfigFlags {
    fn augment_args(command: Command) -> Command {
        let file = Arg::new("config")
            .short('c')
            .long("config")
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf));
        let default = "$QUORATE_CONFIG, else /etc/quorate/quorate.yaml if it is there";
        command
            .next_help_heading("Configuration (overrides QUORATE_* and the file)")
            .arg(file.help(format!("The YAML file [default: {default}]")))
            .args(KEYS.iter().filter_map(argument_for_key))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ConfigFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let flags = KEYS.iter().filter(|key| key.flag.is_some() && !VOTER_LISTS.contains(&key.path));
        let given = |key: &'static Key| {
            let by_position =
                || if key.path == ELECTION { matches.try_get_many(NAME).ok().flatten() } else { None };
            let texts: Vec<_> = matches.get_many::<String>(key.path).or_else(by_position)?.cloned().collect();
            Some((key, texts.join(LIST_SEPARATOR)))
        };
        Ok(Self(Flags {
            file: matches.get_one("config").cloned(),
            values: flags.filter_map(given).collect(),
            voters: matches.get_many(VOTERS).into_iter().flatten().cloned().collect(),
            former_voters: matches.get_many(FORMER_VOTERS).into_iter().flatten().cloned().collect(),
            may_belong_to_service: false,
        }))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn argument_for_key(key: &Key) -> Option<Arg> {
    let argument = Arg::new(key.path).long(key.flag?.trim_start_matches('-')).value_name(key.value);
    let words = key.possible_values().unwrap_or_default();
    let default = if key.default.starts_with("none") { String::new() } else { markdown_to_text(key.default) };
    let in_brackets = |what: &str, text: String| match text.as_str() {
        "" => text,
        _ => format!(" [{what}: {text}]"),
    };
    let help = markdown_to_text(key.meaning)
        + &in_brackets("default", default)
        + &in_brackets("possible values", words.join(", "));
    let argument = match key.path {
        ELECTION | VOTERS | FORMER_VOTERS => argument.action(ArgAction::Append),
        _ if words == ["true", "false"] => argument.num_args(0..=1).default_missing_value("true"),
        // Accept a negative duration here, so that the configuration loader reports the error.
        _ => argument.allow_hyphen_values(key.value == "DURATION"),
    };
    let argument = argument.help(help).hide([SOCKET, SOCKET_MODE].contains(&key.path));
    Some(with_variable(argument, &environment_name(key.path)))
}

/// The positional `ELECTION` argument, for commands that act on an election.
pub(super) fn election_name() -> Arg {
    let argument = Arg::new(NAME).value_name("ELECTION").value_parser(parse_positional_name);
    argument.conflicts_with(ELECTION).help("The same as --election")
}

/// Refuses a voter that lacks its flag, as in `--voter a=URL b=URL`. As an election's name it would be printed with
/// its password.
pub(super) fn parse_positional_name(text: &str) -> Result<String, &'static str> {
    // An `@` alone is common in names, such as `mail@eu`.
    let has_secret = text.contains([':', '=', ' ']) && masked(text) != text;
    if has_secret || text.contains("://") {
        return Err(
            "it looks like the address of a voter: put --voter before each, or --election before such a name",
        );
    }
    Ok(text.to_owned())
}

/// Hides the flags that only candidates need from the help of a command that only polls voters. The flags are
/// still accepted.
pub(super) fn hide_candidate_flags(argument: Arg) -> Arg {
    let is_for_candidates = find(argument.get_id().as_str()).is_some_and(|key| key.is_for_candidates);
    if is_for_candidates { argument.hide(true) } else { argument }
}

/// Markdown as plain text for help: a link becomes its words, and a link in parentheses is left out.
fn markdown_to_text(markdown: &str) -> String {
    let mut parts = markdown.split('[');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let link = part.split_once("](").and_then(|(words, rest)| Some((words, rest.split_once(')')?.1)));
        match (link, text.strip_suffix(" (")) {
            (Some((_, rest)), Some(before)) => text = before.to_owned() + rest.trim_start_matches(')'),
            (Some((words, rest)), None) => text.extend([words, rest]),
            (None, _) => text.extend(["[", part]),
        }
    }
    text.replace('`', "")
}

pub(super) fn parse_duration(text: &str) -> Result<Duration, String> {
    duration::parse(text)
        .ok_or_else(|| "must be a duration with its unit, such as 500ms, 10s or 1m30s".to_owned())
}

pub(super) fn parse_positive_duration(text: &str) -> Result<Duration, String> {
    parse_duration(text)?.checked_sub(Duration::from_nanos(1)).ok_or("must be more than 0".to_owned())?;
    parse_duration(text)
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_strips_markdown_links() {
        assert_eq!(
            markdown_to_text("The [status `file`](a.md#b), for `x` ([why](c.md))"),
            "The status file, for x"
        );
        assert_eq!(markdown_to_text("`[::]:9797`"), "[::]:9797");
    }
}
