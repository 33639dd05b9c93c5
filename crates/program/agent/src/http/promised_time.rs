//! The time that a yes promises: `forMs` in a request, and the headers of the response.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponseParts, ResponseParts};
use quorate_proto::Term;
use quorate_runtime::CandidateInfo;
use quorate_steering::ElectionEntry;
use url::form_urlencoded;

use super::Endpoints;
use super::election_lookup::{ErrorResponse, query_values};
use super::routes::{TERM_HEADER, numeric_header};

/// The time that a client gets unless it names one. It does not grow with the TTL, because Docker kills a
/// container 10 s after SIGTERM.
const DEFAULT_PROMISE: Duration = Duration::from_secs(3);

const PROMISE_HEADER: HeaderName = HeaderName::from_static("quorate-promise-ms");

/// The remedy for an action that is longer than any promise.
pub(super) const USE_EXEC: &str = "run longer actions as the command of `quorate exec`";

/// The headers of a response which says that this candidate leads.
#[derive(Clone, Copy)]
pub(super) struct Yes {
    /// `None` if the response is about several leaderships.
    pub(super) term: Option<Term>,
    pub(super) time: Duration,
}

impl IntoResponseParts for Yes {
    type Error = Infallible;

    fn into_response_parts(self, mut parts: ResponseParts) -> Result<ResponseParts, Infallible> {
        parts.headers_mut().insert(PROMISE_HEADER, numeric_header(self.time.as_millis()));
        if let Some(term) = self.term {
            parts.headers_mut().insert(TERM_HEADER, numeric_header(term.into()));
        }
        Ok(parts)
    }
}

impl Endpoints {
    /// For how long a yes of readiness, `/` or `/watch` keeps others from leading. Without `forMs`, only a
    /// sidecar promises time there: `exec` and `agent` know when their work has stopped.
    pub(super) fn time_to_promise(
        &self,
        query: Option<&str>,
        entries: &[Arc<ElectionEntry>],
    ) -> Result<Duration, ErrorResponse> {
        // The elections of an agent differ in their TTLs.
        let infos = entries.iter().map(|entry| entry.handle.candidate_info());
        let info =
            infos.min_by_key(|info| info.margins.stop_grace).unwrap_or(self.directory.candidate_info());
        let default = if self.is_sidecar { default_promise(info) } else { Duration::ZERO };
        Ok(requested_gate_time(query, info)?.unwrap_or(default))
    }
}

/// The time that a yes promises without `forMs`.
pub(crate) fn default_promise(info: &CandidateInfo) -> Duration {
    info.margins.stop_grace.min(DEFAULT_PROMISE)
}

/// The `forMs` of a request that is answered without the voters.
pub(super) fn requested_gate_time(
    query: Option<&str>,
    info: &CandidateInfo,
) -> Result<Option<Duration>, ErrorResponse> {
    requested_time(query, info.margins.stop_grace, "timing.stopGrace")
}

/// The longest `forMs` of a request. `limit` says where `max` comes from.
pub(super) fn requested_time(
    query: Option<&str>,
    max: Duration,
    limit: &str,
) -> Result<Option<Duration>, ErrorResponse> {
    let refuse = |message| ErrorResponse(StatusCode::BAD_REQUEST, message);
    let mut names = form_urlencoded::parse(query.unwrap_or_default().as_bytes()).map(|(name, _)| name);
    if let Some(name) = names.find(|name| is_misspelt(name)) {
        return Err(refuse(format!(
            "the parameter {name:?} does not ask for time; write forMs=MILLISECONDS"
        )));
    }

    query_values(query, "forMs").try_fold(None, |longest: Option<Duration>, given| {
        let time = given.parse().ok().map(Duration::from_millis).filter(|time| *time <= max);
        time.map(|time| longest.max(Some(time))).ok_or_else(|| {
            let max_ms = max.as_millis();
            refuse(format!(
                "forMs={given:?} is not valid; give whole milliseconds from 0 to {max_ms} ({limit}), and {USE_EXEC}"
            ))
        })
    })
}

/// Whether a parameter seems to mean `forMs`. Other unknown parameters, such as `format`, are ignored.
fn is_misspelt(name: &str) -> bool {
    const UNITS: [&str; 3] = ["ms", "milli", "sec"];
    let letters: String = name.to_lowercase().chars().filter(char::is_ascii_alphabetic).collect();
    let is_unit = |rest: &str| matches!(rest, "" | "s") || UNITS.iter().any(|unit| rest.starts_with(unit));
    // A URL that was escaped for HTML has `&amp;` between its parameters.
    let letters = letters.trim_start_matches("amp");
    let is_typo = strsim::damerau_levenshtein(letters, "forms") <= 1;
    name != "forMs" && (is_typo || letters.strip_prefix("for").is_some_and(is_unit))
}
