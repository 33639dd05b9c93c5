//! Validates the simple configuration keys, which need no module of their own.

use std::net::{AddrParseError, SocketAddr};
use std::path::PathBuf;

use quorate_host::files;
use quorate_proto::{ResetPolicy, TrustServers};
use quorate_redis::{DEFAULT_KEY_PREFIX, InvalidText, check_display_text, check_election, check_key_prefix};
use quorate_validation::is_halt_policy_ineffective;

use super::environment::Environment;
use super::keys::WATCHDOG;
use super::log::{Log, LogFormat, LogLevel};
use super::problem::ProblemRecorded;
use super::validator::{Validator, validated_file_path};
use super::{Http, MetricsConfig, RESET_POLICIES, Watchdog, reset_policy};

const DEFAULT_LISTEN: &str = "[::]:9797";
const DEFAULT_SET_NAME: &str = "several";
const DEFAULT_PER_ELECTION_SERIES_LIMIT: u16 = 100;
const MAX_PER_ELECTION_SERIES_LIMIT: u16 = 10_000;

pub(super) fn key_prefix(validator: &mut Validator<'_>) -> Option<String> {
    let Some(entry) = validator.raw_value("keyPrefix") else { return Some(DEFAULT_KEY_PREFIX.to_owned()) };
    record_if_invalid(validator, "keyPrefix", check_key_prefix(&entry.value))?;
    Some(entry.value.clone())
}

/// Reads and validates an optional key whose value is a display name, such as `identity`.
pub(super) fn display_name(
    validator: &mut Validator<'_>,
    key: &str,
) -> Result<Option<String>, ProblemRecorded> {
    let Some(entry) = validator.text(key) else { return Ok(None) };
    record_if_invalid(validator, key, check_display_text(&entry.value)).ok_or(ProblemRecorded)?;
    Ok(Some(entry.value.clone()))
}

/// The configured identity, else the name of the pod, else the host name.
pub(super) fn identity(validator: &mut Validator<'_>, environment: &Environment) -> Option<String> {
    if let Some(given) = display_name(validator, "identity").ok()? {
        return Some(given);
    }
    let rule = match environment.text("POD_NAME").or(environment.host_name()) {
        Some(name) if !name.is_empty() && !name.contains(char::is_control) => return Some(name.to_owned()),
        Some(_) => "is POD_NAME, which must be text without control characters",
        None => "must be given, because there is neither POD_NAME nor a host name",
    };
    validator.refuse("identity", rule, "set --identity");
    None
}

pub(super) fn on_epoch_reset(validator: &mut Validator<'_>) -> Option<ResetPolicy> {
    validator.choice("onEpochReset", ResetPolicy::default(), RESET_POLICIES, reset_policy)
}

fn record_if_invalid<T>(
    validator: &mut Validator<'_>,
    key: &str,
    checked: Result<T, InvalidText>,
) -> Option<T> {
    checked.map_err(|InvalidText { rule, remedy }| validator.refuse(key, rule, remedy)).ok()
}

pub(super) fn http(validator: &mut Validator<'_>) -> Option<Http> {
    let listen = listen(validator);
    let resign_token_file = match validator.text("http.resignTokenFile") {
        None => Some(None),
        Some(entry) => {
            let file = validated_file_path("http.resignTokenFile", entry, files::read_password);
            validator.record(file).map(Some)
        }
    };
    let is_listen_given = validator.text("http.listen").is_some();
    let socket = super::socket::validate(validator).ok();
    Some(Http { listen: listen?, is_listen_given, resign_token_file: resign_token_file?, socket: socket? })
}

/// Parses an address to listen on. `:PORT` stands for all addresses, as in Go.
///
/// # Errors
///
/// If `text` is neither `:PORT` nor an IP address with a port.
pub fn listen_address(text: &str) -> Result<SocketAddr, AddrParseError> {
    if text.starts_with(':') { format!("[::]{text}").parse() } else { text.parse() }
}

fn listen(validator: &mut Validator<'_>) -> Option<SocketAddr> {
    let text = validator.text("http.listen").map_or(DEFAULT_LISTEN, |entry| entry.value.as_str());
    let parsed = listen_address(text);
    if parsed.is_err() {
        let remedy = "write :9797 or [::]:9797 for all addresses, 127.0.0.1:9797 for this host alone; port 0 lets the kernel choose";
        validator.refuse("http.listen", "must be an IP address with a port from 0 to 65535", remedy);
    }
    parsed.ok()
}

pub(super) fn metrics(validator: &mut Validator<'_>) -> Option<MetricsConfig> {
    let own_series = validator.number(
        "metrics.ownSeries",
        DEFAULT_PER_ELECTION_SERIES_LIMIT,
        0..=MAX_PER_ELECTION_SERIES_LIMIT,
    );
    let raw_value = validator.text("metrics.setName").map_or(DEFAULT_SET_NAME, |entry| entry.value.as_str());
    let set_name = record_if_invalid(validator, "metrics.setName", check_election(raw_value));
    Some(MetricsConfig { set_name: set_name?, own_series: own_series?.into() })
}

pub(super) fn log(validator: &mut Validator<'_>) -> Option<Log> {
    let format = validator.choice("log.format", LogFormat::default(), LogFormat::ALL, LogFormat::word);
    let level = validator.choice("log.level", LogLevel::default(), LogLevel::ALL, LogLevel::word);
    Some(Log { format: format?, level: level? })
}

/// Reads the watchdog. `None` leaves the choice to the subcommand.
pub(super) fn watchdog(validator: &mut Validator<'_>) -> Result<Option<Watchdog>, ProblemRecorded> {
    if validator.text(WATCHDOG).is_none() {
        return Ok(None);
    }
    validator.choice(WATCHDOG, Watchdog::None, Watchdog::ALL, Watchdog::word).map(Some).ok_or(ProblemRecorded)
}

/// Reads the optional path of the status file. Does not check whether the file can be written.
pub(super) fn status_file(validator: &mut Validator<'_>) -> Result<Option<PathBuf>, ProblemRecorded> {
    let Some(entry) = validator.text("statusFile") else { return Ok(None) };
    let path = PathBuf::from(&entry.value);
    if path.file_name().is_some() && !entry.value.ends_with('/') {
        return Ok(Some(path));
    }
    validator.refuse("statusFile", "must be the path of a file", "give one such as /run/quorate/status.json");
    Err(ProblemRecorded)
}

pub(super) fn trust_servers(
    validator: &mut Validator<'_>,
    on_reset: Option<ResetPolicy>,
) -> Option<TrustServers> {
    let trust =
        validator.choice("trustServers", TrustServers::None, TrustServers::ALL, TrustServers::word)?;
    if on_reset.is_some_and(|policy| is_halt_policy_ineffective(policy, trust)) {
        let rule = "treats voters that lost their data as new voters, so onEpochReset would never halt";
        validator.refuse("trustServers", rule, "choose none or data, or remove onEpochReset");
        return None;
    }
    Some(trust)
}
