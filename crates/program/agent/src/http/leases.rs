//! Access control for the lease routes. The rules of `POST /resign` apply, and a TCP request without a token
//! must also have a loopback `Host`.
//!
//! The `Host` check prevents DNS rebinding, in which a web page points its own name at 127.0.0.1. Browsers
//! send `Origin` with each POST and DELETE even then, and `Host` catches a request without that header.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, CACHE_CONTROL, HOST};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json, Router};
use quorate_http::server::{Connection, Peer};
use quorate_runtime::ElectionHandle;
use quorate_runtime::metrics::{LeaseKind, LeaseMetrics};
use quorate_steering::LockCounts;
use serde_json::json;

use super::Endpoints;
use super::resign::{BROWSER_REFUSAL_MESSAGE, PROXY_REFUSAL_MESSAGE, authorize, log_refusal};

/// What `quorate agent` adds to the endpoints.
#[derive(Clone)]
pub(crate) struct LeaseRoutes {
    pub(crate) routes: Router,
    /// The connection limit of each listener.
    pub(crate) max_connections: usize,
    /// Tracks whether the voters respond, even while the agent has no election.
    pub(crate) voter_monitor: ElectionHandle,
    pub(crate) metrics: LeaseMetrics,
}

impl Endpoints {
    /// The handle that tracks whether the voters respond; `None` except in `quorate agent`.
    pub(super) fn voter_monitor(&self) -> Option<&ElectionHandle> {
        self.leases.as_ref().map(|leases| &leases.voter_monitor)
    }

    /// The numbers of the clients' locks; `None` except in `quorate agent`.
    pub(super) fn lock_counts(&self) -> Option<LockCounts> {
        let metrics = &self.leases.as_ref()?.metrics;
        Some(LockCounts { held: metrics.held(LeaseKind::Lock), waiting: metrics.waiting(LeaseKind::Lock) })
    }
}

/// The lease routes wrapped in access control; `None` except in `quorate agent`.
pub(super) fn authorized_routes(endpoints: &Endpoints) -> Option<Router> {
    let routes = endpoints.leases.as_ref()?.routes.clone();
    Some(routes.route_layer(middleware::from_fn_with_state(endpoints.clone(), require_authorization)))
}

async fn require_authorization(
    State(endpoints): State<Endpoints>,
    Extension(connection): Extension<Arc<Connection>>,
    request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    let has_token = headers.contains_key(AUTHORIZATION);
    let needs_host = connection.peer != Peer::Socket && !has_token;
    let is_forwarded = headers.keys().any(|name| name.as_str().starts_with("x-forwarded-"));
    let message = match authorize(&endpoints, &connection, headers).await {
        Err(message) => message,
        Ok(()) if headers.contains_key("sec-fetch-site") => BROWSER_REFUSAL_MESSAGE,
        Ok(()) if is_forwarded && !has_token => PROXY_REFUSAL_MESSAGE,
        Ok(()) if needs_host && !has_loopback_host(headers) => {
            "the Host must be localhost or a loopback address; any other needs the token of http.resignTokenFile"
        }
        Ok(()) => return next.run(request).await,
    };
    log_refusal(&endpoints, &connection, "use a lease", message);
    let body = Json(json!({ "error": message, "code": "forbidden" }));
    (StatusCode::FORBIDDEN, [(CACHE_CONTROL, "no-store")], body).into_response()
}

/// Whether each `Host` header is `localhost` or a loopback address. A request without `Host` passes, because
/// browsers always send that header.
fn has_loopback_host(headers: &HeaderMap) -> bool {
    headers.get_all(HOST).iter().all(|host| {
        Authority::try_from(host.as_bytes()).is_ok_and(|authority| {
            let host = authority.host();
            let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
            host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|ip| ip.to_canonical().is_loopback())
        })
    })
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn host_check_accepts_only_loopback_names() {
        let accepts =
            |host| has_loopback_host(&HeaderMap::from_iter([(HOST, HeaderValue::from_static(host))]));
        assert_eq!(["localhost", "LocalHost:9797", "127.0.0.1:1", "[::1]:9797"].map(accepts), [true; 4]);
        assert_eq!(
            ["localhost.example", "127.0.0.1.example:80", "0.0.0.0", "a b", ""].map(accepts),
            [false; 5]
        );
    }
}
