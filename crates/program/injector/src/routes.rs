//! The HTTP endpoints: `POST /inject` for the API server, `/livez` and `/readyz` for the kubelet, and
//! `/metrics`.
//!
//! TLS handshakes fail until there is a certificate, so a replica that responds at all is ready.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::{get, post};
use axum::{Json, Router};
use kube::api::DynamicObject;
use kube::core::admission::{AdmissionRequest, AdmissionReview};
use tokio::time::timeout;

use crate::load::{MAX_REQUEST_BYTES, ReviewLimiter};
use crate::review::Reviewer;

/// The timeout for reading a request's body, which an API server sends without delay.
const BODY_TIMEOUT: Duration = Duration::from_secs(5);

struct RouterState {
    reviewer: Reviewer,
    limiter: ReviewLimiter,
}

type Refusal = (StatusCode, String);

pub(crate) fn router(reviewer: Reviewer) -> Router {
    let shared = RouterState { reviewer, limiter: ReviewLimiter::default() };
    Router::new()
        .route("/inject", post(inject))
        .route("/livez", get("ok\n"))
        .route("/readyz", get("ok\n"))
        .route("/metrics", get(scrape))
        .with_state(Arc::new(shared))
}

async fn inject(
    State(shared): State<Arc<RouterState>>,
    body: Body,
) -> Result<Json<AdmissionReview<DynamicObject>>, Refusal> {
    let permit = shared.limiter.acquire(body.size_hint().upper()).await;
    let request = read_request(body).await?;
    Ok(Json(shared.reviewer.review(&request, permit).await.into_review()))
}

async fn scrape(State(shared): State<Arc<RouterState>>) -> Result<impl IntoResponse, Refusal> {
    let text = shared
        .reviewer
        .metrics
        .text()
        .map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    Ok(([(CONTENT_TYPE, prometheus::TEXT_FORMAT)], text))
}

async fn read_request(body: Body) -> Result<AdmissionRequest<DynamicObject>, Refusal> {
    let too_large = || format!("the request is cut off, or has more than {} MiB\n", MAX_REQUEST_BYTES >> 20);
    let bytes = timeout(BODY_TIMEOUT, to_bytes(body, MAX_REQUEST_BYTES as usize))
        .await
        .map_err(|_| (StatusCode::REQUEST_TIMEOUT, format!("no request within {BODY_TIMEOUT:?}\n")))?
        .map_err(|_| (StatusCode::PAYLOAD_TOO_LARGE, too_large()))?;
    // Omit the parser's message, which could quote a secret of the pod.
    let review = serde_json::from_slice::<AdmissionReview<DynamicObject>>(&bytes).ok();
    let request = review.and_then(|review| review.try_into().ok());
    request.ok_or((StatusCode::BAD_REQUEST, "this is not an AdmissionReview with a request\n".into()))
}
