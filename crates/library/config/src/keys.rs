//! The table of keys. Flags, variables, `--print-config`, completions and the tables of
//! docs/reference/configuration.md are made from its rows. Values are not validated here (see
//! `validator.rs`).

use std::cmp::Ordering;
use std::time::Duration;

use quorate_redis::Listed;

use super::preference;
use super::print::{PrintedValue, path, text, voters};
use super::{Config, duration, reset_policy};

/// One key of the configuration. Its texts are Markdown.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// The key's path in the file, joined by dots.
    pub path: &'static str,
    /// The key's command-line flag, if any.
    pub flag: Option<&'static str>,
    /// The name of the flag's value in help texts.
    pub value: &'static str,
    /// The description of the key in help texts and documentation.
    pub meaning: &'static str,
    /// The description of the key's default.
    pub default: &'static str,
    /// The description of the key's allowed values.
    pub allowed: &'static str,
    /// Whether only candidates read the key. Commands that only poll the voters leave such a key's flag out
    /// of their help.
    pub is_for_candidates: bool,
    /// Returns the key's value for `--print-config`, or `None` to omit the key.
    pub(super) printed_value: fn(&Config) -> Option<PrintedValue>,
}

const fn key(
    path: &'static str,
    default: &'static str,
    allowed: &'static str,
    printed_value: fn(&Config) -> Option<PrintedValue>,
    meaning: &'static str,
) -> Key {
    Key { path, flag: None, value: "", meaning, default, allowed, is_for_candidates: false, printed_value }
}

impl Key {
    const fn flag(self, flag: &'static str, value: &'static str) -> Self {
        Self { flag: Some(flag), value, ..self }
    }

    const fn for_candidates(self) -> Self {
        Self { is_for_candidates: true, ..self }
    }

    /// The key's allowed values, if they are a fixed list of words.
    #[must_use]
    pub fn possible_values(&self) -> Option<Vec<&'static str>> {
        let word = |text: &'static str| {
            let word = text.strip_prefix('`')?.strip_suffix('`')?;
            (!word.contains('`')).then_some(word)
        };
        self.allowed.split(", ").map(word).collect()
    }
}

/// The key of the list of voters.
pub const VOTERS: &str = "voters";
/// The key of the list of voters that is being replaced.
pub const FORMER_VOTERS: &str = "formerVoters";
/// The keys whose values are lists of voters.
pub const VOTER_LISTS: [&str; 2] = [VOTERS, FORMER_VOTERS];
/// The key that allows or forbids a list of one voter.
pub const ALLOW_SINGLE_VOTER: &str = "allowSingleVoter";
/// The key of the election's name, or of a list of names.
pub const ELECTION: &str = "election";
/// The key that selects what happens if the work has not stopped in time.
pub const WATCHDOG: &str = "watchdog";
/// The key of the agent's Unix socket.
pub const SOCKET: &str = "http.socket";
/// The key of the permissions of the agent's Unix socket.
pub const SOCKET_MODE: &str = "http.socketMode";

/// Every key, in the order of help and documentation: path, default, allowed values, printed value, meaning.
#[rustfmt::skip]
pub const KEYS: &[Key] = &[
    key(ELECTION, "none, must be given", "one line of printable text, 1 to 200 bytes ([names of elections](#names-of-elections))", elections,
        "The name of the election. All its candidates must use the same name").flag("--election", "NAME"),
    key("electionFile", "none", "a readable file, instead of `election`", |c| c.election_set.as_ref()?.file.as_deref().map(path),
        "A file with the names of several elections, one per line; lines that begin with `#` are comments. It is read again when it changes").flag("--election-file", "FILE"),
    key("balance", "`share`", "`share`, `none`", |c| c.election_set.as_ref().map(|set| text(if set.is_balanced { "share" } else { "none" })),
        "How [several elections](../hosts/shards.md) are spread. With `share` each candidate leads its share, and with `none` it keeps what it has won. All candidates need the same value"),
    key("weight", "`1`", "1 to 1000", |c| c.election_set.as_ref().map(|set| text(set.weight.to_string())),
        "This candidate's share of several elections. A weight of 2 leads twice as many as a weight of 1"),
    key("priority", "`0`", "0 to 1000", |c| (c.priority > 0).then(|| text(c.priority.to_string())),
        "A candidate leads only if [no candidate with a higher priority](../operate/pause-and-switchover.md#preferred-candidates) is able to").flag("--priority", "NUMBER").for_candidates(),
    key("failback", "`never`", "`never`, or `after` and a duration from `1s` to `168h`: `after 10m`", |c| c.failback.map(|after| text(preference::format_failback(after))),
        "Whether this candidate takes over from a leader with a lower priority, and how long it must first have been able to lead"),
    key(VOTERS, "none, must be given", "1, 3, 5, 7 or 9", |c| voters(&c.voters, Listed::Present),
        "The servers that vote: `redis://HOST:PORT`, `redis+sentinel://HOSTS/NAME`, `redis+cluster://HOSTS`. One needs no name. For several, repeat the flag with `NAME=URL`; it replaces the whole list").flag("--voter", "[NAME=]URL"),
    key(FORMER_VOTERS, "none", "1, 3, 5, 7 or 9, written like `voters`", |c| voters(&c.voters, Listed::Former),
        "The old list of voters, during a [change of voters](../operate/redis.md#change-the-list-of-voters). Repeat the flag for each").flag("--former-voter", "[NAME=]URL"),
    key(ALLOW_SINGLE_VOTER, "allowed, unless it replaces a longer list", "`true`, `false`", |c| Some(PrintedValue::Switch(c.allow_single_voter)),
        "Whether a single voter is allowed. Nobody leads while it is down, or for one TTL after a failover or a slow restart ([what that costs](../operate/redis.md#start-with-one-existing-server))").flag("--allow-single-voter", "BOOL"),
    key("trustServers", "`none`", "`none`, `data`, `all`", |c| Some(text(c.trust_servers.word())),
        "How far the voters' servers are trusted. `data` does not need `INFO`, and `all` also skips the wait on new voters. Both are less safe, and all clients of a key prefix need the same value ([what each promises](guarantees.md#trusting-the-servers))").flag("--trust-servers", "MODE"),
    key("keyPrefix", "`quorate`", "1 to 64 of `A-Z a-z 0-9 . _ - : /`", |c| Some(text(&c.key_prefix)),
        "What every key on the voters begins with. Election names must be unique per prefix on the same voters, and all elections of a prefix have the same voters").flag("--key-prefix", "PREFIX"),
    key("identity", "`$POD_NAME`, else the host name", "at most 253 bytes, no control characters", |c| Some(text(&c.identity)),
        "The candidate's name. Shown to people; `switchover` finds a candidate by it").flag("--identity", "NAME").for_candidates(),
    key("cluster", "none", "at most 253 bytes, no control characters", |c| c.cluster.as_ref().map(text),
        "The name of the candidate's cluster. Give each cluster its own, so that a rollout leaves a leader in another cluster alone, and alerts know the other clusters").flag("--cluster", "NAME").for_candidates(),
    key("sharedElection", "`false`", "`true`, `false`", |c| c.shared_election.then_some(PrintedValue::Switch(true)),
        "Pods of other workloads or namespaces are meant to [share the election](inject.md#share-an-election), so `quorate status` does not warn of them"),
    key("advertise", "`$POD_IP`, else the host name, with the port of `http.listen`", "at most 253 bytes, no control characters", |c| Some(text(c.advertise.address(c.http.listen.port()))),
        "The address at which others reach the candidate's [HTTP API](http-api.md). Shown to people").flag("--advertise", "ADDRESS").for_candidates(),
    key("auth.username", "the user `default`", "no spaces; needs a password", |_| None,
        "The Redis user for logging in to the voters").flag("--username", "NAME"),
    key("auth.passwordFile", "none", "a readable file, not empty", |_| None,
        "A file with the password. One line end is removed. The file [may change](../operate/redis.md#change-the-password) at any time").flag("--password-file", "FILE"),
    key("auth.passwordEnv", "none", "a variable of `A-Z 0-9 _` that is set", |_| None,
        "The name of a variable with the password, instead of a file. One line end is removed").flag("--password-env", "VARIABLE"),
    key("auth.previousPasswordFile", "none", "a readable file, next to a password", |_| None,
        "The password before the last rotation, tried after the current one. An empty file means none. So does a missing one, if the path names its directory and that exists"),
    key("auth.sentinelUsername", "the user `default`", "no spaces; needs a password", |_| None,
        "The user on the [Sentinels](../operate/redis.md#sentinel)").flag("--sentinel-username", "NAME"),
    key("auth.sentinelPasswordFile", "none", "as `auth.passwordFile`", |_| None,
        "A file with the Sentinels' password").flag("--sentinel-password-file", "FILE"),
    key("auth.sentinelPasswordEnv", "none", "as `auth.passwordEnv`", |_| None,
        "The name of a variable with the Sentinels' password, instead of a file").flag("--sentinel-password-env", "VARIABLE"),
    key("tls.caFile", "the system's authorities", "a readable PEM file", |_| None,
        "The certificate authorities that may have signed the voters' certificates, or these certificates themselves (X.509 version 3)").flag("--ca-file", "FILE"),
    key("tls.certFile", "none", "a readable PEM file, next to `keyFile`", |_| None,
        "The candidate's certificate, if voters ask for one").flag("--cert-file", "FILE"),
    key("tls.keyFile", "none", "a readable PEM file, next to `certFile`", |_| None,
        "The key of the candidate's certificate, without a passphrase").flag("--key-file", "FILE"),
    key("tls.serverName", "the host of the URL", "a DNS name or an IP address", |_| None,
        "The name that the voters' certificates must have"),
    key("timing.preset", "`lan`", "`fast`, `lan`, `regions`", |_| None,
        "A preset for the TTL: `fast` 5s, `lan` 10s, `regions` 30s. A TTL in the same or a later source wins").flag("--preset", "NAME"),
    key("timing.ttl", "`10s`", "`1s` to `10m`, whole milliseconds", |c| Some(duration_value(c.timing.core.ttl)),
        "The TTL: how long a lease lasts without renewal, and so about how long a failover takes. Change it by at most a factor of two at a time while candidates run").flag("--ttl", "DURATION"),
    key("timing.renewInterval", "L/5", "`10ms` to L/2", |c| Some(duration_value(c.timing.core.renew_interval)),
        "Time between two renewals of the leader. It is rounded to a multiple of `observeInterval`, and is at least that long"),
    key("timing.observeInterval", "L/20", "`10ms` to L/4", |c| Some(duration_value(c.timing.core.observe_interval)),
        "Time between two polls of a voter"),
    key("timing.voterTimeout", "L/20, at least `50ms`", "`10ms` to L/4", |c| Some(duration_value(c.timing.core.voter_timeout)),
        "How long one request to a voter may take. While no majority responds in that time, it backs off to L/4, unless it is below its default"),
    key("timing.stopGrace", "3L/10", "`0s` to L/2", |c| Some(duration_value(c.timing.stop_grace)),
        "How long the work may take to stop when leadership is being lost"),
    key("timing.fenceMargin", "L/20", "`10ms` to L/4", |c| Some(duration_value(c.timing.fence_margin)),
        "How long before the end of the lease all work must have stopped"),
    key("timing.drainTimeout", "`30s`", "`0s` to `1h`", |c| Some(duration_value(c.timing.drain_timeout)),
        "How long the work may take to stop after SIGTERM or `quorate resign`"),
    key("readiness", "`candidate`; for `run` outside a pod: `leader`", "`candidate`, `leader`", |c| c.readiness.map(|readiness| text(readiness.word())),
        "When [`/readyz`](http-api.md) returns 200: while the candidate can take part in the election, or only while it leads").flag("--readiness", "WHO").for_candidates(),
    key(WATCHDOG, "`exec`: `kill`, `run`: `none`", "`none`, `exit`, `kill`", |c| c.watchdog.map(|kind| text(kind.word())),
        "What happens if the work has not stopped shortly before the lease ends. With `exit` the process exits. With `kill` the kernel kills it, even while it is suspended or frozen ([details](exec.md#if-quorate-itself-cannot-run))").flag("--watchdog", "WHAT").for_candidates(),
    key("onEpochReset", "`continue`", "`continue`, `halt`", |c| Some(text(reset_policy(c.on_epoch_reset))),
        "What to do when a majority of voters lost its data: begin a new epoch, or wait for [an operator](redis.md#quorate-reset). All elections of a key prefix need the same value. A candidate that starts when all voters are empty never halts"),
    key("statusFile", "none", "the path of a file in an existing directory", |c| c.status_file.as_deref().map(path),
        "The [status file](http-api.md#the-status-file), for workers that read files").flag("--status-file", "FILE").for_candidates(),
    key("http.listen", "`[::]:9797`", "IP address and port, or `:PORT` for all addresses", |c| Some(text(c.http.listen.to_string())),
        "The address of the HTTP API. `[::]` includes IPv4, and port 0 lets the kernel choose. If it is not configured, [`exec` may take another port](../hosts/workers.md#several-on-one-host)").flag("--listen", "IP:PORT").for_candidates(),
    key(SOCKET, "none", "a path of at most 100 bytes in an existing directory", |c| c.http.socket.as_ref().map(|socket| path(&socket.path)),
        "The Unix socket on which `quorate agent` listens, in addition to its port").flag("--socket", "PATH"),
    key(SOCKET_MODE, "`0600`", "an octal mode from `0600` to `0777`", |c| c.http.socket.as_ref().map(|socket| text(format!("{:04o}", socket.mode))),
        "The permissions of the agent's socket. They do not keep other users of this host out, because those can use the port instead").flag("--socket-mode", "MODE"),
    key("http.resignTokenFile", "none: this host alone", "a readable file, not empty", |c| c.http.resign_token_file.as_deref().map(path),
        "A file with the token that lets other hosts [ask for a handover](commands.md#who-may-ask); read again at each request"),
    key("metrics.setName", "`several`", "as the name of an election", |c| c.election_set.as_ref().map(|_| text(&c.metrics.set_name)),
        "The label `election` of the [metrics](metrics.md#several-elections) that several elections share"),
    key("metrics.ownSeries", "`100`", "0 to 10000", |c| c.election_set.as_ref().map(|_| text(c.metrics.own_series.to_string())),
        "In a set of up to this many elections, each also gets a few metrics of its own"),
    key("gates.podLabel.enabled", "`false`", "`true`, `false`", |c| true_if_enabled(c.publishers.pod_label.is_some()),
        "Label the leader's pod ([guide](../kubernetes/readiness-and-traffic.md#show-who-leads))"),
    key("gates.podLabel.key", "`quorate.dev/role`", "the key of a label, with a name of at most 54 characters", |c| c.publishers.pod_label.as_ref().map(text),
        "The key of the label on the leader's pod; its value is `leader`. Each election of a pod needs its own key"),
    key("gates.endpointSlice.enabled", "`false`", "`true`, `false`", |c| true_if_enabled(c.publishers.endpoint_slice.is_some()),
        "Route a Service without a selector to the leader, by writing its EndpointSlice"),
    key("gates.endpointSlice.service", "none, must be given", "the name of a Service", |c| c.publishers.endpoint_slice.as_ref().map(text),
        "The Service that is routed to the leader, in the namespace of the pod"),
    key("gates.podDeletionCost.enabled", "`false`", "`true`, `false`", |c| true_if_enabled(c.publishers.pod_deletion_cost),
        "Let a rollout delete the leader's pod last"),
    key("gates.events.enabled", "`false`", "`true`, `false`", |c| true_if_enabled(c.publishers.events),
        "Report elections as Events about the pod"),
    key("gates.leaseMirror.enabled", "`false`", "`true`, `false`", |c| true_if_enabled(c.publishers.lease_mirror.is_some()),
        "Publish the leader in a Kubernetes Lease, which has no effect on the election"),
    key("gates.leaseMirror.name", "the election, [encoded](#names-of-elections)", "the name of a Lease", |c| c.publishers.lease_mirror.as_ref().map(text),
        "The name of the Lease that shows the leader"),
    key("log.format", "`auto`", "`json`, `plain`, `auto`", |c| Some(text(c.log.format.word())),
        "The format of the log on standard error; `auto` is plain on a terminal, else JSON. Colours only on a terminal without `NO_COLOR`").flag("--log-format", "FORMAT").for_candidates(),
    key("log.level", "`info`", "`error`, `warn`, `info`, `debug`, `trace`", |c| Some(text(c.log.level.word())),
        "The minimum level that is logged").flag("--log-level", "LEVEL").for_candidates(),
];

/// The printed value of `election`: one name, or the names of a set. `None` if the names come from a file.
fn elections(config: &Config) -> Option<PrintedValue> {
    match &config.election_set {
        None => Some(text(&config.election)),
        Some(set) if set.file.is_some() => None,
        Some(set) => Some(PrintedValue::List(set.names.iter().cloned().collect())),
    }
}

fn duration_value(value: Duration) -> PrintedValue {
    text(duration::format(value))
}

fn true_if_enabled(is_enabled: bool) -> Option<PrintedValue> {
    is_enabled.then_some(PrintedValue::Switch(true))
}

/// The keys of one voter. The `auth` and `tls` keys override the top-level keys of the same name.
pub const VOTER_KEYS: &[&str] = &[
    "name",
    "url",
    "auth.username",
    "auth.passwordFile",
    "auth.passwordEnv",
    "auth.previousPasswordFile",
    "auth.sentinelUsername",
    "auth.sentinelPasswordFile",
    "auth.sentinelPasswordEnv",
    "tls.caFile",
    "tls.certFile",
    "tls.keyFile",
    "tls.serverName",
];

/// The variable that names the configuration file. This variable has no corresponding key.
pub const CONFIG_FILE_VARIABLE: &str = "QUORATE_CONFIG";

/// The environment variable of a key: words are split at capitals, levels are joined by `_`.
#[must_use]
pub fn environment_name(path: &str) -> String {
    // Drop `http.` from the socket's keys, because clients find the agent by the same variable,
    // `QUORATE_SOCKET`.
    let path = if [SOCKET, SOCKET_MODE].contains(&path) { path.trim_start_matches("http.") } else { path };
    let mut name = String::from("QUORATE_");
    for character in path.chars() {
        match character {
            '.' => name.push('_'),
            upper if upper.is_ascii_uppercase() => {
                name.push('_');
                name.push(upper);
            }
            other => name.push(other.to_ascii_uppercase()),
        }
    }
    name
}

/// The key of [`KEYS`] with this path.
#[must_use]
pub fn find(path: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.path == path)
}

/// The most characters of a text that are compared with known keys. Comparing takes time and memory, and no
/// key is half as long.
const MAX_COMPARED_CHARS: usize = 100;

/// The lowest similarity, from 0 to 1, at which a known name is suggested for a typo.
const MIN_SIMILARITY: f64 = 0.5;

/// The name in `candidates` that is most similar to `text`, if any is similar enough. Case, `_` and `-` are
/// ignored, and the last word of a path may stand for the whole path.
pub(crate) fn most_similar_name<'a>(
    text: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    let plain = |text: &str| text.to_lowercase().replace(['_', '-'], "");
    let last = |text: &str| text.rsplit('.').next().unwrap_or_default().to_owned();
    let normalized = plain(&text.chars().take(MAX_COMPARED_CHARS).collect::<String>());
    let similarity = |candidate: &str| {
        let candidate = plain(candidate);
        let whole = strsim::normalized_damerau_levenshtein(&normalized, &candidate);
        // A match of only the last path segment scores a little lower than a match of the whole path.
        let word = strsim::normalized_damerau_levenshtein(&last(&normalized), &last(&candidate)) * 0.95;
        whole.max(word)
    };
    let near = candidates.into_iter().map(|candidate| (candidate, similarity(candidate)));
    let near = near.filter(|(_, similarity)| *similarity >= MIN_SIMILARITY);
    near.max_by(|(_, a), (_, b)| a.partial_cmp(b).unwrap_or(Ordering::Equal)).map(|(candidate, _)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_paths_map_to_variable_names() {
        assert_eq!(environment_name("timing.renewInterval"), "QUORATE_TIMING_RENEW_INTERVAL");
        assert_eq!(environment_name("gates.podLabel.enabled"), "QUORATE_GATES_POD_LABEL_ENABLED");
        assert_eq!(environment_name("voters"), "QUORATE_VOTERS");
    }

    #[test]
    fn keys_have_unique_variables_and_flags() {
        for (index, key) in KEYS.iter().enumerate() {
            for other in &KEYS[index + 1..] {
                assert_ne!(environment_name(key.path), environment_name(other.path));
                assert!(key.flag.is_none() || key.flag != other.flag, "{key:?} {other:?}");
            }
        }
    }

    #[test]
    fn misspelt_key_suggests_intended_key() {
        for (wrong, expected) in [
            ("timing.renew_interval", "timing.renewInterval"),
            ("ttl", "timing.ttl"),
            ("voter", "voters"),
            ("timing.tll", "timing.ttl"),
            ("electon", "election"),
            ("auth.password", "auth.passwordEnv"),
            ("http.lisen", "http.listen"),
            ("log_level", "log.level"),
        ] {
            assert_eq!(most_similar_name(wrong, KEYS.iter().map(|key| key.path)), Some(expected), "{wrong}");
        }
        for unrelated in ["daemon", "PATH", "x", "_apt"] {
            assert_eq!(most_similar_name(unrelated, KEYS.iter().map(|key| key.path)), None, "{unrelated}");
        }
    }
}
