//! Reads and checks the bodies, queries and headers of requests about leases.

use std::ops::RangeInclusive;
use std::time::Duration;

use axum::body::to_bytes;
use axum::extract::{Query, Request};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode, Uri};
use quorate_proto::{MAX_TTL, MIN_TTL, whole_ms};
use quorate_redis::{InvalidText, MAX_SLOTS, check_election};
use quorate_runtime::Cause;
use quorate_runtime::metrics::LeaseKind;
use serde_json::{Map, Value};

use super::held::LeaseId;
use super::refusal::Refusal;

/// The maximum body size: enough for the longest name with every byte escaped.
const MAX_BODY_BYTES: usize = 4096;
/// How long a client may take to send a request's body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// The allowed range of `waitMs` and `holdAtLeastMs`: up to a day. A larger value is usually in the wrong
/// unit.
const WAIT_RANGE_MS: RangeInclusive<u64> = 0..=86_400_000;
/// How much of an unknown field's name a response repeats.
const MAX_ECHOED_CHARS: usize = 40;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct LeaseRequest {
    /// The lease's name, normalized to Unicode NFC.
    pub(super) name: String,
    pub(super) wait: Option<Duration>,
    pub(super) ttl: Option<Duration>,
    pub(super) only_if_free: bool,
    pub(super) limit: Option<u16>,
    pub(super) kind: LeaseKind,
    pub(super) hold_at_least: Duration,
}

/// The lock or election whose holders a client asks for.
pub(super) struct HolderQuery {
    /// The lease's name, normalized to Unicode NFC.
    pub(super) name: String,
    pub(super) slots: u16,
}

/// The fields of a JSON object or of a query. An empty body or query has no fields.
pub(super) struct RequestFields(Map<String, Value>);

/// The id that the client has chosen for its lease. The id travels in a header, because agents of earlier
/// Quorate versions refuse unknown fields.
pub(super) fn client_chosen_id(headers: &HeaderMap) -> Result<Option<LeaseId>, Refusal> {
    let Some(text) = headers.get("quorate-lease-id") else { return Ok(None) };
    text.to_str().ok().and_then(LeaseId::parse).map(Some).ok_or_else(|| {
        Refusal::bad_request("Quorate-Lease-Id must be 32 random hexadecimal digits, or a random UUID")
    })
}

/// What the query of a `DELETE` says.
pub(super) struct ReleaseQuery {
    /// Whether to release the lease before `holdAtLeastMs` has passed. `None` if the query is invalid.
    pub(super) ends_min_hold: Option<bool>,
    /// Why the client ends its leadership. `None` if the query names an unknown cause.
    pub(super) cause: Option<Cause>,
}

impl ReleaseQuery {
    pub(super) fn of(uri: &Uri) -> Self {
        let query = uri.query().unwrap_or_default().to_ascii_lowercase();
        let (causes, others): (Vec<_>, Vec<_>) =
            query.split('&').partition(|pair| pair.starts_with("cause="));
        let ends = others.iter().any(|pair| matches!(*pair, "hold=false" | "hold=0" | "hold=no"));
        let keeps = others.iter().all(|pair| matches!(*pair, "" | "hold=true" | "hold=1" | "hold=yes"));
        let cause = match causes[..] {
            [] | ["cause="] => Some(Cause::Resigned),
            ["cause=shutdown"] => Some(Cause::Shutdown),
            ["cause=error"] => Some(Cause::Error),
            _ => None,
        };
        Self { ends_min_hold: (ends || keeps).then_some(ends), cause }
    }
}

impl LeaseRequest {
    pub(super) fn slots(&self) -> u16 {
        self.limit.unwrap_or(1)
    }
}

impl RequestFields {
    pub(super) async fn read(request: Request) -> Result<Self, Refusal> {
        let kind = request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()?.split(';').next());
        let is_json = kind.is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json"));
        let body = tokio::time::timeout(BODY_TIMEOUT, to_bytes(request.into_body(), MAX_BODY_BYTES)).await;
        let body = body.map_err(|_| {
            let message =
                format!("the body did not arrive within {BODY_TIMEOUT:?}: check the Content-Length");
            Refusal::new(StatusCode::REQUEST_TIMEOUT, "timeout", message)
        })?;
        let body = body.map_err(|_| {
            let message = format!("the body must be complete, and at most {MAX_BODY_BYTES} bytes");
            Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", message)
        })?;
        if body.is_empty() {
            return Ok(Self(Map::new()));
        }
        // Require the JSON content type, which an HTML form on a web page cannot send.
        if !is_json {
            let message = "send the body as JSON, with the header Content-Type: application/json";
            return Err(Refusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported-media-type", message));
        }
        Self::parse(&body)
    }

    fn parse(body: &[u8]) -> Result<Self, Refusal> {
        match serde_json::from_slice(body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body)) {
            Ok(Value::Object(fields)) => Ok(Self(fields)),
            Ok(_) => Err(Refusal::bad_request("the body must be a JSON object")),
            Err(error) => Err(Refusal::bad_request(format!("the body must be JSON in UTF-8: {error}"))),
        }
    }

    /// Parses the query of `GET /holder`.
    pub(super) fn holder_query(uri: &Uri) -> Result<HolderQuery, Refusal> {
        let Query(pairs) = Query::<Vec<(String, String)>>::try_from_uri(uri)
            .map_err(|error| Refusal::bad_request(error.body_text()))?;
        let count = pairs.len();
        let typed = |(key, text): (String, String)| {
            let value =
                if key == "limit" { text.trim().parse::<u64>().unwrap_or(0).into() } else { text.into() };
            (key, value)
        };
        let fields = Self(pairs.into_iter().map(typed).collect());
        fields.reject_unknown_fields(&["name", "limit"])?;
        if fields.0.len() < count {
            return Err(Refusal::bad_request("a parameter is given twice: ask for one name at a time"));
        }
        Ok(HolderQuery { name: fields.name("/holder?name=invoice-42")?, slots: fields.limit()?.unwrap_or(1) })
    }

    /// Parses the body of `POST /leases`.
    pub(super) fn lease_request(self) -> Result<LeaseRequest, Refusal> {
        self.reject_unknown_fields(&[
            "name",
            "waitMs",
            "ttlMs",
            "onlyIfFree",
            "limit",
            "campaign",
            "holdAtLeastMs",
        ])?;

        let name = self.name(r#"{"name": "invoice-42"}"#)?;
        let only_if_free = self.flag("onlyIfFree")?.unwrap_or(false);
        let limit = self.limit()?;
        let wait = self.number("waitMs", WAIT_RANGE_MS)?.map(Duration::from_millis);

        let needs_lock = only_if_free || limit.is_some();
        let is_campaign = self.flag("campaign")?.unwrap_or(wait.is_none() && !needs_lock);
        if is_campaign && needs_lock {
            return Err(Refusal::bad_request(
                "onlyIfFree and limit are for locks: remove them, or the field campaign",
            ));
        }

        Ok(LeaseRequest {
            name,
            wait,
            ttl: self.number("ttlMs", whole_ms(MIN_TTL)..=whole_ms(MAX_TTL))?.map(Duration::from_millis),
            only_if_free,
            limit,
            kind: if is_campaign { LeaseKind::Campaign } else { LeaseKind::Lock },
            hold_at_least: Duration::from_millis(self.number("holdAtLeastMs", WAIT_RANGE_MS)?.unwrap_or(0)),
        })
    }

    /// Parses the body of a `keep` request: how long the agent may delay its response.
    pub(super) fn timeout(self) -> Result<Duration, Refusal> {
        self.reject_unknown_fields(&["waitMs"])?;
        Ok(Duration::from_millis(self.number("waitMs", WAIT_RANGE_MS)?.unwrap_or(0)))
    }

    /// Rejects unknown fields, because a misspelt `waitMs` would turn a lock into a campaign.
    fn reject_unknown_fields(&self, known: &[&str]) -> Result<(), Refusal> {
        let Some(unknown) = self.0.keys().find(|key| !known.contains(&key.as_str())) else { return Ok(()) };
        let shown: String = unknown.chars().take(MAX_ECHOED_CHARS).collect();
        Err(Refusal::bad_request(format!("the field {shown:?} is unknown: use {}", known.join(", "))))
    }

    fn name(&self, example: &str) -> Result<String, Refusal> {
        let name = self.get("name").and_then(Value::as_str);
        let name =
            name.ok_or_else(|| Refusal::bad_request(format!("name must be given, as text: {example}")))?;
        check_election(name)
            .map_err(|InvalidText { rule, remedy }| Refusal::bad_request(format!("name {rule}: {remedy}")))
    }

    fn limit(&self) -> Result<Option<u16>, Refusal> {
        Ok(self.number("limit", 1..=MAX_SLOTS as u64)?.and_then(|limit| limit.try_into().ok()))
    }

    fn get(&self, field: &str) -> Option<&Value> {
        self.0.get(field).filter(|value| !value.is_null())
    }

    fn flag(&self, field: &str) -> Result<Option<bool>, Refusal> {
        let wrong = || Refusal::bad_request(format!("{field} must be true or false"));
        self.get(field).map(|value| value.as_bool().ok_or_else(wrong)).transpose()
    }

    fn number(&self, field: &str, allowed: RangeInclusive<u64>) -> Result<Option<u64>, Refusal> {
        let Some(value) = self.get(field) else { return Ok(None) };
        // Accept a whole number written as a float, such as 5000.0, which many languages produce.
        let number = value.as_u64().or_else(|| value.as_f64()?.to_string().parse().ok());
        number.filter(|number| allowed.contains(number)).map(Some).ok_or_else(|| {
            let (min, max) = allowed.into_inner();
            let hint = if value.is_string() { ", without quotes" } else { "" };
            Refusal::bad_request(format!("{field} must be a whole number from {min} to {max}{hint}"))
        })
    }
}
