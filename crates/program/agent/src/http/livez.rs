//! `/livez`: whether the election loops still run, and each leadership has ended in time.

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use quorate_host::clock;

use super::Endpoints;
use super::routes::text_response;

pub(super) async fn livez(State(endpoints): State<Endpoints>) -> Response {
    let now = clock::now().at;
    let entries = endpoints.directory.all();
    if entries.iter().any(|entry| entry.handle.view().work.is_stuck()) {
        let message = "stuck: a leadership has not ended in time; the log has the cause";
        text_response(StatusCode::SERVICE_UNAVAILABLE, message)
    } else if entries
        .iter()
        .map(|entry| &entry.handle)
        .chain(endpoints.voter_monitor())
        .all(|handle| handle.is_alive(now))
    {
        text_response(StatusCode::OK, "alive")
    } else {
        let message =
            "the election loop has not run for a TTL, or this candidate still leads after its deadline";
        text_response(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}
