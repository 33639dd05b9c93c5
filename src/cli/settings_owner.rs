//! Decides whom the settings around a line of `exec` are meant for. Its variables, port and publishers follow
//! from that.
//!
//! The line is read before clap parses it, because the result selects the variables that are parsed with it.

use std::borrow::Cow;
use std::ffi::OsString;

use quorate_config::{Environment, election_names, keys};

/// Whom the variables, the port and the publishers in the environment and the configuration file are meant for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SettingsOwner {
    /// The settings are all meant for this command.
    Command,
    /// The settings may belong to a service, inside which this line runs. The line leaves them alone.
    OuterService,
    /// The line is what a pod exists for, so the port and the publishers are its own. It ignores the variables.
    Pod,
}

pub(super) fn of(line: &[OsString], environment: &Environment) -> SettingsOwner {
    let is_given = |flag| !flag_values(line, flag).is_empty();
    // With `--on-exit exit` alone, the environment is the command's own, unless it is that of another election.
    let exits = flag_values(line, "--on-exit") == ["exit"] && !is_given("--promote");
    let inherited = environment.text(&keys::environment_name(keys::ELECTION));
    let names_other_election = match (inherited, flag_values(line, "--election").as_slice()) {
        (Some(inherited), [named]) => {
            named != inherited
                && election_names(std::iter::once(named.as_str())).is_ok_and(|names| names.len() == 1)
        }
        _ => false,
    };
    if !(is_given("--once") || is_given("--acquire-timeout") || exits && names_other_election) {
        SettingsOwner::Command
    } else if is_given("--state-dir") && !["--election", "--config", "-c"].into_iter().any(is_given) {
        // As `inject` and the chart write the command that the pod exists for.
        SettingsOwner::Pod
    } else {
        SettingsOwner::OuterService
    }
}

/// For each use of `flag` before `--`, the text after its `=`, or else the next word.
pub(super) fn flag_values(line: &[OsString], flag: &str) -> Vec<String> {
    let words: Vec<Cow<str>> =
        line.iter().take_while(|word| *word != "--").map(|word| word.to_string_lossy()).collect();
    let value = |index: usize| match words[index].strip_prefix(flag)? {
        "" => Some(words.get(index + 1).map_or_default(ToString::to_string)),
        rest => rest.strip_prefix('=').map(str::to_owned),
    };
    (0..words.len()).filter_map(value).collect()
}

#[cfg(test)]
mod tests {
    use super::SettingsOwner::{Command, OuterService, Pod};
    use super::*;

    #[test]
    fn on_exit_flag_leaves_settings_to_service_only_when_nested_in_other_election() {
        for (inherited, line, owner) in [
            ("", "--once", OuterService),
            ("", "--acquire-timeout=1s", OuterService),
            ("", "--election migrate --on-exit exit", Command),
            ("orders", "--election migrate --on-exit exit", OuterService),
            ("orders", "--on-exit=exit --election=migrate", OuterService),
            ("orders\r\n", "--election orders --on-exit exit", Command),
            ("orders", "--on-exit exit", Command),
            ("orders", "--election shard-{0..3} --on-exit exit", Command),
            ("orders", "--election server --on-exit exit --promote up", Command),
            ("orders", "--election-file=names --on-exit exit", Command),
            ("orders", "--election migrate --on-exit hold", Command),
            ("orders", "--election migrate -- work --once --on-exit exit", Command),
            ("orders", "--once --state-dir=/state", Pod),
            ("orders", "--once --state-dir=/state -c migrate.yaml", OuterService),
            ("orders", "--once --state-dir=/state --election migrate", OuterService),
            ("orders", "--on-exit exit --state-dir=/state --election migrate", OuterService),
        ] {
            let words: Vec<_> = line.split(' ').map(OsString::from).collect();
            assert_eq!(
                of(&words, &Environment::new([("QUORATE_ELECTION", inherited)], None)),
                owner,
                "{line}"
            );
        }
    }
}
