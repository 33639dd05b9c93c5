//! Why a request about a lease is refused, as JSON: a message for people and a code for programs.

use axum::Json;
use axum::http::header::{CACHE_CONTROL, RETRY_AFTER};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use quorate_api::{Error, NotAcquired};
use quorate_proto::whole_ms;
use quorate_runtime::Leader;
use quorate_runtime::metrics::LeaseFailure;
use serde_json::{Map, Value, json};

#[derive(Debug)]
pub(super) struct Refusal {
    status: StatusCode,
    /// The kind of failure to count in the metrics, if any.
    pub(super) failure: Option<LeaseFailure>,
    /// The holder of each slot, if the request was refused because others hold the lease, or have let it expire.
    pub(super) holders: Vec<Option<Leader>>,
    body: Map<String, Value>,
}

impl Refusal {
    pub(super) fn new(status: StatusCode, code: &str, message: impl Into<String>) -> Self {
        let body = [("error".to_owned(), message.into().into()), ("code".to_owned(), code.into())];
        Self { status, failure: None, holders: Vec::new(), body: Map::from_iter(body) }
    }

    pub(super) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "bad-request", message)
    }

    pub(super) fn gone(message: &str) -> Self {
        Self::new(StatusCode::GONE, "over", message)
    }

    pub(super) fn internal(cause: impl std::fmt::Display) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", format!("the agent has failed: {cause}"))
    }

    pub(super) fn failed(failure: LeaseFailure, message: impl Into<String>) -> Self {
        let status = match failure {
            LeaseFailure::TooManyLeases | LeaseFailure::TooManyWaiting => StatusCode::TOO_MANY_REQUESTS,
            LeaseFailure::ShuttingDown => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::CONFLICT,
        };
        Self { failure: Some(failure), ..Self::new(status, &failure.word().replace('_', "-"), message) }
    }
}

impl From<NotAcquired> for Refusal {
    fn from(refused: NotAcquired) -> Self {
        let field = |holder: Option<&Leader>| holder.map(|holder| ("holder", json!(holder)));
        let (failure, holders) = match &refused.error {
            Error::Locked { holder, .. } => (LeaseFailure::Locked, field(holder.as_deref())),
            Error::AllLocked { holders, .. } => (LeaseFailure::Locked, Some(("holders", json!(holders)))),
            Error::Reserved { .. } => (LeaseFailure::Locked, None),
            Error::VotersMissing { .. } => (LeaseFailure::VotersMissing, None),
            Error::VotersStarted { .. } => (LeaseFailure::VotersStarted, None),
            Error::Undecided { holder, .. } => (LeaseFailure::Undecided, field(holder.as_deref())),
            Error::Paused { .. } => (LeaseFailure::Paused, None),
            Error::Overloaded { .. } => (LeaseFailure::TooManyWaiting, None),
            Error::OtherVoters { .. } => (LeaseFailure::OtherVoters, None),
            Error::OtherFormat { .. } => (LeaseFailure::OtherFormat, None),
            Error::OtherTrustServers { .. } => (LeaseFailure::OtherTrustServers, None),
            error @ Error::HolderUnknown { .. } => {
                return Self::new(StatusCode::SERVICE_UNAVAILABLE, "voters-missing", error.to_string());
            }
            error @ Error::Setting { .. } => return Self::bad_request(error.to_string()),
            error => return Self::internal(error),
        };

        let mut refusal = Self::failed(failure, refused.to_string());
        let retry_in = refused.retry_in.map(|wait| ("retryInMs", whole_ms(wait).into()));
        refusal.body.extend(holders.into_iter().chain(retry_in).map(|(key, value)| (key.to_owned(), value)));
        refusal.holders = match refused.error {
            Error::Locked { holder, .. } | Error::Undecided { holder, .. } => {
                vec![holder.map(|holder| *holder)]
            }
            Error::Reserved { .. } => vec![None],
            Error::AllLocked { holders, .. } => holders,
            _ => Vec::new(),
        };
        refusal
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        NotAcquired::from(error).into()
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let mut response = (self.status, [(CACHE_CONTROL, "no-store")], Json(self.body)).into_response();
        if self.status == StatusCode::TOO_MANY_REQUESTS {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}
