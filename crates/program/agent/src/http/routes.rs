//! The router, and the headers and responses that several handlers share.
//!
//! Load balancers probe in many ways: with OPTIONS (`haproxy`, Apache httpd), with HEAD, with HTTP/1.0 and no
//! `Host`, and mostly at `/` by default. All of these get the same response as GET, except `OPTIONS /`: only a
//! health check sends that, so it is answered as `/readyz`.

use axum::Router;
use axum::extract::Request;
use axum::http::header::{ALLOW, CACHE_CONTROL};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter, get, on, post};

use super::{
    Endpoints, leaderz, leases, livez, metrics, readyz, resign, root, status, switchover, verify, watch,
};

const ENDPOINT_LIST: &str =
    "/ /livez /readyz /leaderz /status /watch /verify /metrics, or POST /resign /switchover";

pub(super) const TERM_HEADER: HeaderName = HeaderName::from_static("quorate-term");
pub(super) const VALIDITY_HEADER: HeaderName = HeaderName::from_static("quorate-validity-ms");

/// The methods of read-only routes. In axum, a GET route also serves HEAD.
const READ_METHOD_FILTER: MethodFilter = MethodFilter::GET.or(MethodFilter::OPTIONS);
const READ_METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, OPTIONS");

pub(super) fn router(endpoints: Endpoints) -> Router {
    // Only GET returns the endless stream.
    let no_stream = async || text_response(StatusCode::OK, "GET this path for a stream of changes");
    let leases = leases::authorized_routes(&endpoints);
    let more = if leases.is_some() { " /leases, or GET /holder" } else { "" };

    Router::new()
        .route("/", read_only(get(root::root).options(readyz::readyz)))
        .route("/page.css", read_only(on(READ_METHOD_FILTER, root::style)))
        .route("/page.js", read_only(on(READ_METHOD_FILTER, root::script)))
        .route("/livez", read_only(on(READ_METHOD_FILTER, livez::livez)))
        // An alias of `/livez`, under the name that is customary in Kubernetes.
        .route("/healthz", read_only(on(READ_METHOD_FILTER, livez::livez)))
        .route("/readyz", read_only(on(READ_METHOD_FILTER, readyz::readyz)))
        .route("/leaderz", read_only(on(READ_METHOD_FILTER, leaderz::leaderz)))
        .route("/status", read_only(on(READ_METHOD_FILTER, status::status)))
        .route("/watch", read_only(get(watch::watch).head(no_stream).options(no_stream)))
        .route("/verify", read_only(on(READ_METHOD_FILTER, verify::verify)))
        .route("/metrics", read_only(on(READ_METHOD_FILTER, metrics::scrape)))
        .route_layer(middleware::from_fn(add_allow_header))
        .route(
            "/resign",
            post(resign::resign).fallback(async || {
                text_response(StatusCode::METHOD_NOT_ALLOWED, "this path gives leadership up: use POST")
            }),
        )
        .route(
            "/switchover",
            post(switchover::switchover).fallback(async || {
                text_response(StatusCode::METHOD_NOT_ALLOWED, "this path hands leadership over: use POST")
            }),
        )
        .fallback(async move || {
            text_response(StatusCode::NOT_FOUND, format!("unknown path; use one of {ENDPOINT_LIST}{more}"))
        })
        .with_state(endpoints)
        .merge(leases.unwrap_or_default())
}

fn read_only(route: MethodRouter<Endpoints>) -> MethodRouter<Endpoints> {
    route.fallback(async || text_response(StatusCode::METHOD_NOT_ALLOWED, "this path is read-only: use GET"))
}

/// Adds the allowed methods to responses to OPTIONS.
async fn add_allow_header(request: Request, next: Next) -> Response {
    let is_options = request.method() == Method::OPTIONS;
    let mut response = next.run(request).await;
    if is_options {
        response.headers_mut().entry(ALLOW).or_insert(READ_METHODS);
    }
    response
}

/// A plain-text response that must not be cached.
pub(super) fn text_response(code: StatusCode, message: impl Into<String>) -> Response {
    (code, [(CACHE_CONTROL, "no-store")], message.into() + "\n").into_response()
}

pub(super) fn numeric_header(value: u128) -> HeaderValue {
    HeaderValue::from(u64::try_from(value).unwrap_or(u64::MAX))
}
