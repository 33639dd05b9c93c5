//! `POST /resign`: hands leadership over, and does not campaign for a while. `forMs=0` only ends that wait.
//!
//! Allowed clients are the processes of this host, which could also kill the candidate, and any client with
//! the token of `http.resignTokenFile`. Browsers are refused, because any web page can make them send
//! requests to this host without the user's knowledge. Such requests have an `Origin` header.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{RawQuery, State};
use axum::http::header::{AUTHORIZATION, ORIGIN};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::future::join_all;
use quorate_host::sync::Mutex;
use quorate_host::{clock, files};
use quorate_http::server::{Connection, Peer};
use quorate_proto::{Moment, Term, whole_ms};
use quorate_runtime::Absence;
use quorate_steering::ElectionEntry;
use subtle::ConstantTimeEq;

use super::Endpoints;
use super::election_lookup::ErrorResponse;
use super::routes::{TERM_HEADER, numeric_header, text_response};

/// The default of `forMs`: how long this candidate does not campaign after resigning.
const DEFAULT_COOLDOWN: Duration = Duration::from_secs(30);
/// The allowed range of `forMs`. After a shorter time this candidate would be re-elected first. For a longer
/// time, stop the candidate instead.
const COOLDOWN_RANGE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_hours(1));
/// How long a request waits for the work to stop, before the response says that it is still running.
const HANDOVER_TIMEOUT: Duration = Duration::from_mins(1);
/// Time between two checks whether the lease of a candidate that is stuck in ending its leadership has
/// expired.
const STUCK_WORK_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The timeout for reading the token's file: the file system may hang.
const TOKEN_READ_TIMEOUT: Duration = Duration::from_secs(5);
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The prefix of a token in the `Authorization` header.
const BEARER: &[u8] = b"Bearer ";
pub(super) const BROWSER_REFUSAL_MESSAGE: &str =
    "requests of browsers are refused, because any web page could send them";
pub(super) const PROXY_REFUSAL_MESSAGE: &str =
    "a request through a proxy needs the token of http.resignTokenFile; or ask directly";
/// Headers that show that a proxy forwarded the request.
const PROXY_HEADERS: [&str; 5] = ["forwarded", "via", "x-forwarded-for", "x-forwarded-proto", "x-real-ip"];

/// When a refusal was last logged: repeated requests must not fill the log.
#[derive(Clone, Default)]
pub(super) struct RefusalLogLimiter(Arc<Mutex<Option<Moment>>>);

impl RefusalLogLimiter {
    fn should_log(&self, now: Moment) -> bool {
        let mut last_logged = self.0.lock();
        let is_due = last_logged.is_none_or(|last| now.observer_elapsed(last) >= REFUSAL_LOG_INTERVAL);
        if is_due {
            *last_logged = Some(now);
        }
        is_due
    }
}

pub(super) async fn resign(
    State(endpoints): State<Endpoints>,
    Extension(connection): Extension<Arc<Connection>>,
    headers: HeaderMap,
    RawQuery(query): RawQuery,
) -> Result<Response, ErrorResponse> {
    if let Some(refused) = forbidden_response(&endpoints, &connection, &headers, "resign").await {
        return Ok(refused);
    }

    let query = query.as_deref();
    let cooldown = match parse_cooldown(query) {
        Ok(cooldown) => cooldown,
        Err(message) => return Ok(text_response(StatusCode::BAD_REQUEST, message)),
    };
    let entries = endpoints.requested_elections_with_slots(query)?;

    let names: Vec<_> = entries.iter().map(|entry| entry.name()).collect();
    let names = (!endpoints.targets_whole_set(query)).then_some(&names[..]);

    if cooldown.is_zero() {
        // The wait of `quorate agent` also covers elections that have no client now.
        let is_all = |names: &&[&str]| {
            endpoints.leases.is_none() && BTreeSet::from_iter(*names).len() == endpoints.directory.all().len()
        };
        return Ok(cancel_cooldown(&endpoints, &connection, names.filter(|names| !is_all(names))));
    }

    let is_election_set = endpoints.directory.is_election_set();
    let for_ms = whole_ms(cooldown);
    tracing::info!(peer = %connection.peer, for_ms, elections = is_election_set.then_some(entries.len()), "asked to resign");
    let now = clock::now().at;
    let led = entries.iter().filter_map(|entry| Some((Arc::clone(entry), entry.handle.term(now)?)));
    let led: Vec<_> = led.collect();
    let seconds = endpoints.directory.resign(names, Absence::Requested, cooldown).as_secs_f64();

    if let [(_, term), more @ ..] = &led[..] {
        let term = more.is_empty().then_some(*term);
        let response = handover_response(led, term, seconds).await;
        let header = term.map(|term| [(TERM_HEADER, numeric_header(term.into()))]);
        return Ok((header.map_or_default(HeaderMap::from_iter), response).into_response());
    }

    let who = match &entries[..] {
        [entry] => match entry.handle.view().leader(now).and_then(|leader| leader.identity) {
            Some(name) => format!("this candidate does not lead, {name} does"),
            None => "this candidate does not lead, and no leader is known".to_owned(),
        },
        entries => format!("this candidate leads none of {} elections", entries.len()),
    };
    Ok(text_response(StatusCode::OK, format!("{who}; it does not campaign for {seconds} s")))
}

/// Ends the wait of earlier requests for these names, or else for all. Stops no work.
fn cancel_cooldown(endpoints: &Endpoints, connection: &Connection, names: Option<&[&str]>) -> Response {
    let directory = &endpoints.directory;
    if names.is_some() && directory.has_resigned_all() {
        let message =
            "this candidate has resigned all its elections together: to end that wait, name no election";
        return text_response(StatusCode::BAD_REQUEST, message);
    }
    tracing::info!(peer = %connection.peer, "asked to campaign again");
    directory.cancel_resignation(names);
    text_response(StatusCode::OK, "any wait after `resign` is over: this candidate may campaign again")
}

/// Parses `forMs`, the time for which this candidate must not campaign. The error is a message for the
/// client.
fn parse_cooldown(query: Option<&str>) -> Result<Duration, String> {
    let pairs = || query.into_iter().flat_map(|query| query.split('&')).filter(|pair| !pair.is_empty());
    let times = || pairs().filter_map(|pair| pair.strip_prefix("forMs="));
    let is_known = |pair: &str| pair.starts_with("forMs=") || pair.starts_with("election=");
    if times().count() > 1 || !pairs().all(is_known) {
        let message = "invalid query: give forMs=MILLISECONDS at most once, and election=NAME for each election to hand over; both are optional";
        return Err(message.to_owned());
    }
    let Some(requested) = times().next() else { return Ok(DEFAULT_COOLDOWN) };
    let (shortest, longest) = COOLDOWN_RANGE;
    let cooldown = requested.parse().ok().map(Duration::from_millis);
    cooldown.filter(|requested| requested.is_zero() || (shortest..=longest).contains(requested)).ok_or_else(|| {
        format!(
            "forMs={requested:?} is not a valid time to stay out of the election; give whole milliseconds from {} to {}, or 0 to end the wait",
            shortest.as_millis(),
            longest.as_millis()
        )
    })
}

/// How a leadership that was resigned has ended.
#[derive(PartialEq, Eq)]
enum HandoverOutcome {
    Released,
    /// The lease expired unreleased, because stopping the work or withdrawing the published leadership is
    /// stuck.
    Expired,
    /// The election's task has ended, because the candidate is shutting down.
    ProcessShutDown,
}

async fn wait_for_handover(entry: &ElectionEntry, term: Term) -> HandoverOutcome {
    let mut progress = entry.progress.clone();
    let handle = &entry.handle;
    let expired = async {
        while !handle.view().work.is_stuck() || handle.term(clock::now().at) == Some(term) {
            tokio::time::sleep(STUCK_WORK_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        settled = progress.wait_for(|progress| progress.is_settled(term)) => {
            if settled.is_ok() { HandoverOutcome::Released } else { HandoverOutcome::ProcessShutDown }
        }
        () = expired => HandoverOutcome::Expired,
    }
}

/// Responds when the work has stopped and the voters have acknowledged the release, when the lease of a stuck
/// candidate has expired, or after [`HANDOVER_TIMEOUT`].
async fn handover_response(
    led: Vec<(Arc<ElectionEntry>, Term)>,
    term: Option<Term>,
    seconds: f64,
) -> Response {
    let (what, whose) = match term {
        Some(term) => (format!("term {term} is"), "its"),
        None => (format!("{} elections are", led.len()), "their"),
    };

    let outcomes = led.into_iter().map(|(entry, term)| async move { wait_for_handover(&entry, term).await });
    match tokio::time::timeout(HANDOVER_TIMEOUT, join_all(outcomes)).await {
        Ok(outcomes) if outcomes.contains(&HandoverOutcome::Expired) => {
            let message = format!(
                "{what} over: this candidate is stuck, so {whose} lease had to expire; the log has the cause"
            );
            text_response(StatusCode::OK, message)
        }
        Ok(outcomes) if outcomes.contains(&HandoverOutcome::ProcessShutDown) => {
            text_response(StatusCode::OK, format!("{what} over, because this process is shutting down"))
        }
        Ok(_) => {
            let message = format!("{what} released; this candidate does not campaign for {seconds} s");
            text_response(StatusCode::OK, message)
        }
        Err(_) => {
            let message = format!(
                "{what} being handed over: {whose} work was asked to stop and is still running, or a worker was promised more time"
            );
            text_response(StatusCode::ACCEPTED, message)
        }
    }
}

/// Returns a 403 response if the client may not request a handover.
pub(super) async fn forbidden_response(
    endpoints: &Endpoints,
    connection: &Connection,
    headers: &HeaderMap,
    action: &str,
) -> Option<Response> {
    let message = authorize(endpoints, connection, headers).await.err()?;
    log_refusal(endpoints, connection, action, message);
    Some(text_response(StatusCode::FORBIDDEN, message))
}

pub(super) fn log_refusal(endpoints: &Endpoints, connection: &Connection, action: &str, message: &str) {
    if endpoints.refusal_log_limiter.should_log(clock::now().at) {
        tracing::warn!(peer = %connection.peer, "asked to {action}, and refused: {message}");
    }
}

/// Authorizes a request. The error is a message that explains the refusal.
pub(super) async fn authorize(
    endpoints: &Endpoints,
    connection: &Connection,
    headers: &HeaderMap,
) -> Result<(), &'static str> {
    if headers.contains_key(ORIGIN) {
        return Err(BROWSER_REFUSAL_MESSAGE);
    }

    match (headers.get(AUTHORIZATION), &endpoints.resign_token_file) {
        (Some(given), Some(file)) => {
            let token =
                read_token(file.clone()).await.ok_or("http.resignTokenFile cannot be read, or is empty")?;
            // The name of the scheme is not case-sensitive; the token is.
            let (scheme, given) = given.as_bytes().split_at_checked(BEARER.len()).unwrap_or_default();
            let token_matches = given.trim_ascii_end().ct_eq(token.as_bytes());
            let is_authorized = scheme.eq_ignore_ascii_case(BEARER) && token_matches.into();
            is_authorized.ok_or("the token is not the one of http.resignTokenFile")
        }
        (Some(_), None) => Err("a token was sent, but http.resignTokenFile is not configured"),
        (None, _) if PROXY_HEADERS.iter().any(|name| headers.contains_key(*name)) => {
            Err(PROXY_REFUSAL_MESSAGE)
        }
        (None, _) if is_local_peer(connection.peer) => Ok(()),
        (None, _) => {
            Err("only this host may ask, over loopback, or anyone who has the token of http.resignTokenFile")
        }
    }
}

/// Reads the token at each request, so that it can be rotated.
async fn read_token(file: PathBuf) -> Option<String> {
    let reading = tokio::task::spawn_blocking(move || files::read_token(&file));
    tokio::time::timeout(TOKEN_READ_TIMEOUT, reading).await.ok()?.ok()?.ok()
}

/// Whether the client is a process of this host. Only the usual loopback addresses prove that: other
/// addresses of this host may come from address translation, and a service mesh forwards requests of others
/// from 127.0.0.6.
fn is_local_peer(peer: Peer) -> bool {
    let Peer::Tcp(peer) = peer else { return true };
    let peer = peer.ip().to_canonical();
    peer == Ipv4Addr::LOCALHOST || peer == Ipv6Addr::LOCALHOST
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn only_standard_loopback_addresses_count_as_local_clients() {
        for here in ["127.0.0.1:5", "[::ffff:127.0.0.1]:5", "[::1]:5"] {
            assert!(is_local_peer(Peer::Tcp(here.parse().unwrap())), "{here}");
        }
        for elsewhere in
            ["127.0.0.6:5", "10.1.2.3:5", "[::ffff:10.1.2.4]:5", "[fe80::2]:5", "0.0.0.0:5", "[::]:5"]
        {
            assert!(!is_local_peer(Peer::Tcp(elsewhere.parse().unwrap())), "{elsewhere}");
        }
    }
}
