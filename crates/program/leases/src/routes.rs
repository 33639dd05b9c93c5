//! `POST /leases`, `POST /leases/ID/keep`, `DELETE /leases/ID` and `GET /holder`. The caller provides the
//! access control.
//!
//! A handler that returns a lease's validity reads the clock first: the durations of its response count from
//! that instant.

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::header::CACHE_CONTROL;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use quorate_host::clock;
use quorate_proto::lease::{Promise, StopReason};
use quorate_proto::{Term, whole_ms};
use quorate_runtime::Cause;
use serde::Serialize;
use serde_json::json;

use super::broker::Leases;
use super::held::LeaseId;
use super::refusal::Refusal;
use super::request::{ReleaseQuery, RequestFields, client_chosen_id};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GrantResponse<'a> {
    id: String,
    name: &'a str,
    slot: usize,
    term: Term,
    ttl_ms: u64,
    #[serde(flatten)]
    times: DeadlinesResponse,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct DeadlinesResponse {
    stop_in_ms: u64,
    ends_in_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'static str>,
}

/// The lease ID in the path. A malformed ID is treated as an unknown lease.
type IdInPath = Result<Path<String>, PathRejection>;

impl From<Promise> for DeadlinesResponse {
    fn from(Promise { stop_in, ends_in, reason }: Promise) -> Self {
        Self {
            stop_in_ms: whole_ms(stop_in),
            ends_in_ms: whole_ms(ends_in),
            reason: reason.map(StopReason::word),
        }
    }
}

pub(super) fn router(leases: Leases) -> Router {
    let other_method = async || {
        let message = "use POST /leases, POST /leases/ID/keep, DELETE /leases/ID or GET /holder";
        Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", message)
    };
    Router::new()
        .route("/leases", post(acquire).fallback(other_method))
        .route("/leases/{id}/keep", post(keep).fallback(other_method))
        .route("/leases/{id}", delete(release).fallback(other_method))
        .route("/holder", get(holder).options(holder).fallback(other_method))
        .with_state(leases)
}

async fn acquire(State(leases): State<Leases>, request: Request) -> Result<Response, Refusal> {
    let received_at = clock::now().at;
    let chosen = client_chosen_id(request.headers());
    let lease_request = RequestFields::read(request).await?.lease_request()?;
    let (held, promise) = leases.acquire(lease_request, chosen?, received_at).await?.deliver();
    Ok(json(GrantResponse {
        id: held.id.expose_secret(),
        name: &held.name,
        slot: held.slot,
        term: held.term,
        ttl_ms: whole_ms(held.ttl),
        times: promise.into(),
    }))
}

async fn keep(State(leases): State<Leases>, id: IdInPath, request: Request) -> Result<Response, Refusal> {
    let received_at = clock::now().at;
    let timeout = RequestFields::read(request).await?.timeout()?;
    let gone =
        || Refusal::gone("this lease is over, or was not granted by this run of the agent: stop the work");
    let held = parse(id).and_then(|id| leases.find(id)).ok_or_else(gone)?;
    Ok(json(DeadlinesResponse::from(held.keep(received_at, timeout).await.ok_or_else(gone)?)))
}

async fn release(State(leases): State<Leases>, id: IdInPath, uri: Uri) -> Result<StatusCode, Refusal> {
    let Some(id) = parse(id) else { return Ok(StatusCode::NO_CONTENT) };
    let ReleaseQuery { ends_min_hold, cause } = ReleaseQuery::of(&uri);
    let is_cause_known = cause.is_some();
    leases.delete(id, ends_min_hold == Some(true), cause.unwrap_or(Cause::Resigned)).await;
    if !is_cause_known {
        return Err(Refusal::bad_request(
            "the query must have cause=shutdown, cause=error or no cause. The lease ends all the same, but no reason is recorded",
        ));
    }
    // Refuse an invalid query only while `holdAtLeastMs` keeps the lease. Otherwise the query makes no
    // difference, and the lease is gone.
    if ends_min_hold.is_none() && leases.find(id).is_some_and(|held| held.min_hold.is_active()) {
        return Err(Refusal::bad_request(
            "the query must be hold=false or hold=true. The work counts as ended, but the lease is still kept \
             for its minimum hold time",
        ));
    }
    Ok(StatusCode::NO_CONTENT)
}

async fn holder(State(leases): State<Leases>, uri: Uri) -> Result<Response, Refusal> {
    let holder_query = RequestFields::holder_query(&uri)?;
    let holders = leases.holders(&holder_query).await?;
    let holder = holders.iter().flatten().next();
    Ok(json(json!({ "name": holder_query.name, "holder": holder, "holders": holders })))
}

fn parse(id: IdInPath) -> Option<LeaseId> {
    LeaseId::parse(&id.ok()?)
}

fn json(body: impl Serialize) -> Response {
    ([(CACHE_CONTROL, "no-store")], Json(body)).into_response()
}
