//! Keys that are validated on their own.

use std::net::SocketAddr;
use std::path::PathBuf;

use quorate_host::files;
use quorate_proto::{ResetPolicy, TrustServers};
use quorate_redis::{
    DEFAULT_KEY_PREFIX, InvalidText, check_election, check_key_prefix, check_text_for_people,
};
use quorate_settings::would_never_halt;

use super::judge::{Judge, checked_file};
use super::keys::{HARD_FENCE, WATCHDOG};
use super::log::{Log, LogFormat, LogLevel};
use super::problem::ProblemNoted;
use super::values::SourcedValue;
use super::{Http, MetricsConfig, Watchdog};

const DEFAULT_LISTEN: &str = "[::]:9797";
const DEFAULT_SET_NAME: &str = "several";
const DEFAULT_OWN_SERIES: u16 = 100;
const MOST_OWN_SERIES: u16 = 10_000;

pub(super) fn key_prefix(judge: &mut Judge<'_>) -> Option<String> {
    let Some(entry) = judge.written("keyPrefix") else { return Some(DEFAULT_KEY_PREFIX.to_owned()) };
    fit(judge, "keyPrefix", check_key_prefix(&entry.value))?;
    Some(entry.value.clone())
}

/// The text, if one is given and valid.
pub(super) fn name_for_people(judge: &mut Judge<'_>, key: &str) -> Result<Option<String>, ProblemNoted> {
    let Some(entry) = judge.text(key) else { return Ok(None) };
    fit(judge, key, check_text_for_people(&entry.value)).ok_or(ProblemNoted)?;
    Ok(Some(entry.value.clone()))
}

fn fit<T>(judge: &mut Judge<'_>, key: &str, checked: Result<T, InvalidText>) -> Option<T> {
    checked.map_err(|InvalidText { rule, remedy }| judge.refuse(key, rule, remedy)).ok()
}

pub(super) fn http(judge: &mut Judge<'_>) -> Option<Http> {
    let listen = listen(judge);
    let resign_token_file = match judge.text("http.resignTokenFile") {
        None => Some(None),
        Some(entry) => {
            let file = checked_file("http.resignTokenFile", entry, files::read_password);
            judge.note(file).map(Some)
        }
    };
    let is_listen_given = judge.text("http.listen").is_some();
    let socket = super::socket::judge(judge).ok();
    Some(Http { listen: listen?, is_listen_given, resign_token_file: resign_token_file?, socket: socket? })
}

fn listen(judge: &mut Judge<'_>) -> Option<SocketAddr> {
    let text = judge.text("http.listen").map_or(DEFAULT_LISTEN, |entry| entry.value.as_str());
    let parsed = text.parse();
    if parsed.is_err() {
        let remedy = "write [::]:9797 for all addresses, 127.0.0.1:9797 for this host alone; port 0 lets the kernel choose";
        judge.refuse("http.listen", "must be an IP address with a port from 0 to 65535", remedy);
    }
    parsed.ok()
}

pub(super) fn metrics(judge: &mut Judge<'_>) -> Option<MetricsConfig> {
    let own_series = judge.number("metrics.ownSeries", DEFAULT_OWN_SERIES, 0..=MOST_OWN_SERIES);
    let written = judge.text("metrics.setName").map_or(DEFAULT_SET_NAME, |entry| entry.value.as_str());
    let set_name = fit(judge, "metrics.setName", check_election(written));
    Some(MetricsConfig { set_name: set_name?, own_series: own_series?.into() })
}

pub(super) fn log(judge: &mut Judge<'_>) -> Option<Log> {
    let format = judge.choice("log.format", LogFormat::default(), LogFormat::ALL, LogFormat::word);
    let level = judge.choice("log.level", LogLevel::default(), LogLevel::ALL, LogLevel::word);
    Some(Log { format: format?, level: level? })
}

/// The key that gives the watchdog, and its value, if there is one. Whichever name is used, the later source wins.
pub(super) fn watchdog(judge: &mut Judge<'_>) -> Result<(&'static str, Option<Watchdog>), ProblemNoted> {
    let (present, former) = (judge.written(WATCHDOG), judge.written(HARD_FENCE));
    let is_later = |one: Option<&SourcedValue>, other: Option<&SourcedValue>| {
        one.zip(other).is_some_and(|(one, other)| one.origin.is_stronger_than(&other.origin))
    };
    let mut read = |name: &str, is_overridden: bool| match judge.text(name) {
        Some(_) if !is_overridden => {
            judge.choice(name, Watchdog::None, Watchdog::ALL, Watchdog::word).map(Some).ok_or(ProblemNoted)
        }
        _ => Ok(None),
    };
    let by_present = read(WATCHDOG, is_later(former, present));
    let by_former = read(HARD_FENCE, is_later(present, former));
    match (by_present?, by_former?, former) {
        (Some(kind), Some(other), Some(former)) if kind != other => {
            let (word, origin) = (other.word(), &former.origin);
            let rule = format!("contradicts {HARD_FENCE} = \"{word}\" ({origin}), its former name");
            judge.refuse(WATCHDOG, rule, "keep one of the two");
            Err(ProblemNoted)
        }
        (None, Some(kind), _) => Ok((HARD_FENCE, Some(kind))),
        (kind, ..) => Ok((WATCHDOG, kind)),
    }
}

/// The path, if one is given. Whether the file can be written is found when it is written.
pub(super) fn status_file(judge: &mut Judge<'_>) -> Result<Option<PathBuf>, ProblemNoted> {
    let Some(entry) = judge.text("statusFile") else { return Ok(None) };
    let path = PathBuf::from(&entry.value);
    if path.file_name().is_some() && !entry.value.ends_with('/') {
        return Ok(Some(path));
    }
    judge.refuse("statusFile", "must be the path of a file", "give one such as /run/quorate/status.json");
    Err(ProblemNoted)
}

pub(super) fn trust_servers(judge: &mut Judge<'_>, on_reset: Option<ResetPolicy>) -> Option<TrustServers> {
    let trust = judge.choice("trustServers", TrustServers::None, TrustServers::ALL, TrustServers::word)?;
    if on_reset.is_some_and(|policy| would_never_halt(policy, trust)) {
        let rule = "takes voters that lost their data for new ones, so `onEpochReset: halt` would never halt";
        judge.refuse("trustServers", rule, "choose none or data, or remove onEpochReset");
        return None;
    }
    Some(trust)
}
