//! Decides whether a line of `exec` runs a job or a service. Its variables, port and publishers follow from
//! that.
//!
//! The line is read before clap parses it, because the result selects the variables that are parsed with it.

use std::borrow::Cow;
use std::ffi::OsString;

use quorate_config::{Environment, election_names, keys};

/// Whether the command is a service or a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CommandKind {
    /// The environment and the configuration file are meant for this command.
    Service,
    /// A job, which may run inside a service. It leaves the service's variables, port and publishers alone.
    Job,
    /// The job that a pod exists for. The port and the Kubernetes publishers are its own.
    PodJob,
}

pub(super) fn of(line: &[OsString], environment: &Environment) -> CommandKind {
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
        CommandKind::Service
    } else if is_given("--state-dir") && !["--election", "--config", "-c"].into_iter().any(is_given) {
        // As `inject` and the chart write the command that the pod exists for.
        CommandKind::PodJob
    } else {
        CommandKind::Job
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
    use super::CommandKind::{Job, PodJob, Service};
    use super::*;

    #[test]
    fn on_exit_flag_implies_job_only_when_nested_in_other_election() {
        for (inherited, line, kind) in [
            ("", "--once", Job),
            ("", "--acquire-timeout=1s", Job),
            ("", "--election migrate --on-exit exit", Service),
            ("orders", "--election migrate --on-exit exit", Job),
            ("orders", "--on-exit=exit --election=migrate", Job),
            ("orders\r\n", "--election orders --on-exit exit", Service),
            ("orders", "--on-exit exit", Service),
            ("orders", "--election shard-{0..3} --on-exit exit", Service),
            ("orders", "--election server --on-exit exit --promote up", Service),
            ("orders", "--election-file=names --on-exit exit", Service),
            ("orders", "--election migrate --on-exit hold", Service),
            ("orders", "--election migrate -- work --once --on-exit exit", Service),
            ("orders", "--once --state-dir=/state", PodJob),
            ("orders", "--once --state-dir=/state -c migrate.yaml", Job),
            ("orders", "--once --state-dir=/state --election migrate", Job),
            ("orders", "--on-exit exit --state-dir=/state --election migrate", Job),
        ] {
            let words: Vec<_> = line.split(' ').map(OsString::from).collect();
            assert_eq!(
                of(&words, &Environment::new([("QUORATE_ELECTION", inherited)], None)),
                kind,
                "{line}"
            );
        }
    }
}
