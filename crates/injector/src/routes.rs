//! The HTTP endpoints: `POST /inject` for the API server, and `/livez` and `/readyz` for the kubelet.
//!
//! No connection gets this far before there is a certificate, so a replica that answers at all is ready.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use kube::api::DynamicObject;
use kube::core::admission::{AdmissionRequest, AdmissionReview};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::review::Reviewer;

/// etcd stores no object above 1.5 MiB, unless it is told otherwise.
const MAX_REQUEST_BYTES: usize = 2 << 20;
/// An API server sends the body at once.
const BODY_TIMEOUT: Duration = Duration::from_secs(5);
/// The requests that are handled at a time have so many bytes together; parsed, they take many times that. More requests
/// wait, until the API server gives them up.
const MAX_BYTES_IN_REVIEW: usize = MAX_REQUEST_BYTES;
/// What a smaller request counts for, so 64 are handled at a time.
const MIN_COUNTED_BYTES: usize = MAX_BYTES_IN_REVIEW / 64;

struct Shared {
    reviewer: Reviewer,
    /// One for each byte.
    permits: Semaphore,
}

type Refusal = (StatusCode, String);

pub(crate) fn router(reviewer: Reviewer) -> Router {
    let shared = Shared { reviewer, permits: Semaphore::new(MAX_BYTES_IN_REVIEW) };
    Router::new()
        .route("/inject", post(inject))
        .route("/livez", get("ok\n"))
        .route("/readyz", get("ok\n"))
        .with_state(Arc::new(shared))
}

async fn inject(
    State(shared): State<Arc<Shared>>,
    body: Body,
) -> Result<Json<AdmissionReview<DynamicObject>>, Refusal> {
    let announced = body.size_hint().upper().and_then(|bytes| usize::try_from(bytes).ok());
    let counted = announced.unwrap_or(MAX_REQUEST_BYTES).clamp(MIN_COUNTED_BYTES, MAX_REQUEST_BYTES);
    let _permits = shared.permits.acquire_many(u32::try_from(counted).unwrap_or(u32::MAX)).await;
    let request = read_request(body).await?;
    Ok(Json(shared.reviewer.review(&request).await.into_review()))
}

async fn read_request(body: Body) -> Result<AdmissionRequest<DynamicObject>, Refusal> {
    let too_large = || format!("the request is cut off, or has more than {} MiB\n", MAX_REQUEST_BYTES >> 20);
    let bytes = timeout(BODY_TIMEOUT, to_bytes(body, MAX_REQUEST_BYTES))
        .await
        .map_err(|_| (StatusCode::REQUEST_TIMEOUT, format!("no request within {BODY_TIMEOUT:?}\n")))?
        .map_err(|_| (StatusCode::PAYLOAD_TOO_LARGE, too_large()))?;
    // The parser's message could quote a secret of the pod.
    let review = serde_json::from_slice::<AdmissionReview<DynamicObject>>(&bytes).ok();
    let request = review.and_then(|review| review.try_into().ok());
    request.ok_or((StatusCode::BAD_REQUEST, "this is not an AdmissionReview with a request\n".into()))
}
