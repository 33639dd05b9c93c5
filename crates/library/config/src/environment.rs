//! The environment as a source of configuration.
//!
//! An empty variable counts as not set. A line end after a value is removed, as in files: many Secrets end
//! with a newline.
//!
//! Unknown names that begin with `QUORATE_` cause a warning, because they may belong to another version of
//! Quorate. Variables that Kubernetes injects for a Service called quorate, or `quorate exec` passes to its
//! command, cause no warning.
//!
//! Inside a command of `quorate exec`, three of these variables describe the outer election and are not
//! settings: the file overrides the election and the identity, and the status file is ignored (ADR 0009).

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;

use quorate_redis::{has_password_option, has_pool_size};

use super::keys::{self, CONFIG_FILE_VARIABLE, KEYS, VOTER_LISTS};
use super::masking::{has_blanks, is_connection_string};
use super::once::JOB_NAME_VARIABLE;
use super::problem::{Origin, Problem, Problems};
use super::service_flags;
use super::values::Values;

const PREFIX: &str = "QUORATE_";

/// Variables that `quorate exec` passes to its command and that belong to no configuration key. At least one
/// of them is always set, so they show that this process runs under `exec`.
const EXEC_MARKER_VARIABLES: [&str; 2] = ["QUORATE_TERM", "QUORATE_ADDRESS"];
/// Further variables that `quorate exec` passes to its command, and that belong to no configuration key.
const OTHER_EXEC_VARIABLES: [&str; 2] = ["QUORATE_SLOT", "QUORATE_HELD"];
/// Keys whose variables `quorate exec` sets for its command to describe the outer election. Inside that
/// command, the configuration file overrides these variables.
const FALLBACK_KEYS_INSIDE_EXEC: [&str; 2] = ["election", "identity"];
const IGNORED_KEY_INSIDE_EXEC: &str = "statusFile";

/// The environment of a process: its variables, and the name of its host.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    variables: BTreeMap<OsString, OsString>,
    host_name: Option<String>,
}

impl Environment {
    /// The environment of this process.
    #[must_use]
    pub fn for_this_process() -> Self {
        let host_name = nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok());
        Self { variables: std::env::vars_os().collect(), host_name }
    }

    /// An environment with these variables.
    #[must_use]
    pub fn new<N: Into<OsString>, V: Into<OsString>>(
        variables: impl IntoIterator<Item = (N, V)>,
        host_name: Option<&str>,
    ) -> Self {
        let variables = variables.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        Self { variables, host_name: host_name.map(str::to_owned) }
    }

    /// The value of a variable, if the value is non-empty UTF-8.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        self.raw(name)?.to_str()
    }

    /// The raw value of a variable without a trailing newline, if the value is not empty.
    #[must_use]
    pub fn raw(&self, name: &str) -> Option<&OsStr> {
        let value = self.variables.get(OsStr::new(name))?.as_bytes();
        let value = value.trim_suffix(b"\n").trim_suffix(b"\r");
        Some(OsStr::from_bytes(value)).filter(|value| !value.is_empty())
    }

    /// Whether the variable exists, even if it is empty.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.variables.contains_key(OsStr::new(name))
    }

    /// The name of the host, if it could be read.
    pub(crate) fn host_name(&self) -> Option<&str> {
        self.host_name.as_deref()
    }
}

/// Reads the environment into `values`, where it replaces what earlier sources have set. Returns warnings.
pub(crate) fn read(environment: &Environment, values: &mut Values, problems: &mut Problems) -> Vec<String> {
    let is_inside_exec = EXEC_MARKER_VARIABLES.iter().any(|name| environment.raw(name).is_some());
    for key in KEYS {
        let name = keys::environment_name(key.path);
        let Some(raw) = environment.raw(&name) else { continue };
        let is_already_set = FALLBACK_KEYS_INSIDE_EXEC.contains(&key.path) && values.get(key.path).is_some();
        if is_inside_exec && (is_already_set || key.path == IGNORED_KEY_INSIDE_EXEC) {
            continue;
        }

        let origin = Origin::Environment { name };
        let is_list = VOTER_LISTS.contains(&key.path);
        match raw.to_str() {
            Some(text) if is_list && may_split_password(&join_lines(text)) => {
                let rule = "has a comma that may be part of a password, because no URL follows it";
                let remedy = "write a comma in a password as %2C, and each voter as name=redis://host:port";
                problems.push(Problem::new(key.path, rule, remedy).at(&origin));
            }
            Some(text) if is_list => {
                values.set_voters(
                    key.path,
                    split_voters(&join_lines(text)).iter().map(String::as_str),
                    &origin,
                );
            }
            Some(text) => values.set(key.path, text, origin),
            None => {
                problems.push(Problem::new(key.path, "must be UTF-8", "write it in plain text").at(&origin));
            }
        }
    }

    environment
        .variables
        .keys()
        .filter_map(|name| unknown_variable_warning(&name.to_string_lossy()))
        .collect()
}

/// Splits a comma-separated list into voters. Commas between the hosts of a Sentinel or cluster URL do not
/// split.
#[must_use]
pub fn split_voters(list: &str) -> Vec<String> {
    let is_among_hosts = |entry: &str| {
        entry.split_once("://").is_some_and(|(start, rest)| {
            let start = start.to_ascii_lowercase();
            (start.ends_with("sentinel") || start.ends_with("cluster")) && !rest.contains(['/', '?'])
        })
    };

    let mut entries = Vec::<String>::new();
    let mut is_in_host_list = false;
    for piece in list.split(',') {
        match entries.last_mut() {
            // A connection string (`host:6380,password=…`) stays whole, so that its password is not taken for
            // a voter and shown.
            Some(entry)
                if !piece.contains("://") && (is_connection_string(piece) || is_connection_string(entry)) =>
            {
                entry.extend([",", piece]);
            }
            Some(entry) if is_in_host_list && !piece.trim().is_empty() && !piece.contains("://") => {
                entry.extend([",", piece.trim_start()]);
                is_in_host_list = !piece.contains(['/', '?']);
            }
            _ => {
                is_in_host_list = is_among_hosts(piece);
                entries.push(piece.to_owned());
            }
        }
    }

    entries
}

/// Whether a comma may have split a password in a list of voters. The error about the next entry would then
/// reveal part of the password.
fn may_split_password(list: &str) -> bool {
    let has_password =
        |entry: &str| entry.split_once('?').is_some_and(|(_, query)| has_password_option(query));
    // The URL of a socket may lack the two slashes.
    let is_url = |entry: &str| entry.contains("://") || entry.to_ascii_lowercase().contains("unix:/");
    let entries = split_voters(list);
    let mut pieces =
        entries.iter().enumerate().skip(1).filter(|(_, entry)| !entry.trim().is_empty() && !is_url(entry));
    pieces.any(|(index, _)| {
        let (before, rest) = entries.split_at(index);
        has_pool_size(list)
            || before.iter().any(|entry| has_password(entry) || has_blanks(entry))
            || rest.iter().any(|entry| entry.contains('@'))
    })
}

/// The warning for a variable of this name, if it is unknown and begins with `QUORATE_`.
fn unknown_variable_warning(name: &str) -> Option<String> {
    if !name.starts_with(PREFIX)
        || [CONFIG_FILE_VARIABLE, JOB_NAME_VARIABLE].contains(&name)
        || is_set_by_exec_or_kubernetes(name)
    {
        return None;
    }
    let of_keys = KEYS.iter().map(|key| keys::environment_name(key.path));
    let known: Vec<String> = of_keys.chain(service_flags::variables()).collect();
    if known.iter().any(|known| known == name) {
        return None;
    }

    // Compare without the common prefix, which would make all names similar.
    let own = |name: &'_ str| name.strip_prefix(PREFIX).unwrap_or_default().to_owned();
    let candidates: Vec<String> =
        known.iter().map(String::as_str).chain([CONFIG_FILE_VARIABLE]).map(own).collect();
    // If the variable is named after a flag, as `QUORATE_TTL` after `--ttl`, suggest the variable of that
    // flag's key.
    let by_flag =
        KEYS.iter().position(|key| key.flag.is_some_and(|flag| service_flags::variable(flag) == name));
    let most_similar_name = by_flag.and_then(|index| candidates.get(index)).map(String::as_str);
    let most_similar_name = most_similar_name
        .or_else(|| keys::most_similar_name(&own(name), candidates.iter().map(String::as_str)));
    let most_similar_name = most_similar_name.map_or_else(String::new, |most_similar_name| {
        format!("; the nearest known one is {PREFIX}{most_similar_name}")
    });
    Some(format!("the environment variable {name} is unknown and ignored{most_similar_name}"))
}

fn is_set_by_exec_or_kubernetes(name: &str) -> bool {
    let is_key = || KEYS.iter().any(|key| keys::environment_name(key.path) == name);
    EXEC_MARKER_VARIABLES.contains(&name)
        || OTHER_EXEC_VARIABLES.contains(&name)
        || ((name.contains("_SERVICE_") || name.contains("_PORT")) && !is_key())
}

/// Converts a list with one voter per line into a comma-separated list. Also removes the newline that a
/// Kubernetes Secret may leave after a username or password.
fn join_lines(text: &str) -> String {
    if !text.trim().contains('\n') {
        return text.to_owned();
    }
    let text = text.replace("\r\n", "\n").replace("\n:", ":").replace("\n@", "@");
    let voters = text.lines().map(|line| line.trim().trim_end_matches(','));
    voters.filter(|voter| !voter.is_empty()).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voter_list_keeps_sentinel_and_cluster_hosts_together() {
        let voters = [
            "a=redis+sentinel://s1,s2:1,s3/main?sentinel_password=p",
            "b=redis+cluster://n1,n2",
            "c=redis://c",
            "d",
        ];
        assert_eq!(split_voters(&voters.join(",")), voters);
        assert!(!may_split_password(&[voters[0], voters[1]].join(",")));
        assert!(may_split_password("a=redis+sentinel://s1,s2/main?sentinel_password=p,q"));
    }

    #[test]
    fn socket_paths_and_encoded_commas_are_not_mistaken_for_split_passwords() {
        assert!(!may_split_password("a=redis://:p@a,b=unix:/run/redis@b.sock,c=redis://:p%2Cq@c"));
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            failure_persistence: None,
            ..proptest::test_runner::Config::default()
        })]

        #[test]
        fn comma_in_password_is_detected(password in "[a1=@?#/,]{0,6},[a1=@?#:,]{0,6}", separator in "[,\n]") {
            let list = ["a=redis://a", &format!("b=redis://user:{password}@b"), "c=redis://c"].join(&separator);
            proptest::prop_assert!(may_split_password(&join_lines(&list)));
        }
    }

    #[test]
    fn variables_from_kubernetes_and_exec_do_not_warn() {
        for name in [
            "QUORATE_PORT",
            "QUORATE_SERVICE_HOST",
            "QUORATE_SERVICE_PORT_HTTP",
            "QUORATE_PORT_9797_TCP_ADDR",
            "QUORATE_VOTER_0_SERVICE_HOST",
            "QUORATE_TERM",
            "QUORATE_ADDRESS",
            "QUORATE_SLOT",
            "QUORATE_HELD",
            "QUORATE_IDENTITY",
            "QUORATE_CONFIG",
            "PATH",
        ] {
            assert_eq!(unknown_variable_warning(name), None, "{name}");
        }
    }

    #[test]
    fn variables_inherited_from_parent_exec_do_not_override_config_file() {
        let inherited = [
            ("QUORATE_TERM", "7"),
            ("QUORATE_ELECTION", "outer"),
            ("QUORATE_IDENTITY", "outer-1"),
            ("QUORATE_STATUS_FILE", "/run/outer"),
        ];

        let election = |variables: &[(&str, &str)], from_file: Option<&str>| {
            let mut values = Values::default();
            let mut problems = Problems::default();
            let origin = Origin::File { path: "quorate.yaml".into(), line: 1, column: 1 };
            if let Some(name) = from_file {
                values.set("election", name, origin);
            }
            assert_eq!(
                read(&Environment::new(variables.iter().copied(), None), &mut values, &mut problems),
                [""; 0]
            );
            let value_of = |key| values.get(key).map(|entry| entry.value.clone());
            (value_of("election"), value_of("identity"), value_of("statusFile"))
        };

        let own = |name: &str| Some(name.to_owned());
        assert_eq!(election(&inherited, Some("inner")), (own("inner"), own("outer-1"), None));
        assert_eq!(election(&inherited, None), (own("outer"), own("outer-1"), None));

        let standby = [&[("QUORATE_ADDRESS", "127.0.0.1:9797")], &inherited[1..]].concat();
        assert_eq!(election(&standby, Some("inner")), (own("inner"), own("outer-1"), None));
        assert_eq!(
            election(&inherited[1..], Some("inner")),
            (own("outer"), own("outer-1"), own("/run/outer"))
        );
    }

    #[test]
    fn unknown_variable_warning_suggests_nearest_name() {
        let text = unknown_variable_warning("QUORATE_TIMING_TLL").unwrap_or_default();
        assert!(text.contains("QUORATE_TIMING_TLL") && text.contains("QUORATE_TIMING_TTL"), "{text}");
        assert!(unknown_variable_warning("QUORATE_TTL").unwrap_or_default().ends_with("QUORATE_TIMING_TTL"));
    }

    #[test]
    fn config_variables_are_not_mistaken_for_automatically_set_variables() {
        for key in KEYS {
            assert!(!is_set_by_exec_or_kubernetes(&keys::environment_name(key.path)), "{key:?}");
        }
    }
}
