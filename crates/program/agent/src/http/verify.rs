//! `GET /verify?term=N`: asks the voters, and promises that nobody else leads for the time that the response
//! names.
//!
//! The route needs no authorization, because a promise delays a handover by less than a TTL
//! (protocol.md §4.12).

use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use quorate_host::clock;
use quorate_proto::{Term, leader_validity};
use quorate_runtime::{Phase, Verification};

use super::Endpoints;
use super::election_lookup::{ErrorResponse, query_values};
use super::promised_time::{USE_EXEC, Yes, requested_time};
use super::routes::{VALIDITY_HEADER, numeric_header, text_response};

pub(super) async fn verify(
    State(endpoints): State<Endpoints>,
    RawQuery(query): RawQuery,
) -> Result<Response, ErrorResponse> {
    let entry = endpoints.held_election(query.as_deref())?;
    let term = parse_term(query.as_deref())?;
    let info = entry.handle.candidate_info();
    let max = leader_validity(info.ttl).saturating_sub(info.margins.fence_margin);
    let requested = requested_time(query.as_deref(), max, "until the hard deadline")?;

    Ok(match entry.verifier.verify(term, requested.unwrap_or(Duration::MAX)).await {
        Verification::TooLong(time) => text_response(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("only {} ms are left of the lease; ask for less, and {USE_EXEC}", time.as_millis()),
        ),
        Verification::Promised(time) => confirmed_response(term, time),
        Verification::Stopping => text_response(
            StatusCode::SERVICE_UNAVAILABLE,
            format!(
                "term {term} is being given up, so no more time is promised; leave the operation to the next leader"
            ),
        ),
        Verification::OtherTerm(confirmed) => {
            text_response(StatusCode::CONFLICT, format!("a quorum confirmed term {confirmed}, not {term}"))
        }
        Verification::Unknown => {
            let why = unknown_reason(entry.handle.view().phase(clock::now().at));
            text_response(StatusCode::SERVICE_UNAVAILABLE, format!("unknown: {why}"))
        }
    })
}

fn parse_term(query: Option<&str>) -> Result<Term, ErrorResponse> {
    query_values(query, "term").next().and_then(|text| text.parse().ok()).ok_or_else(|| {
        let message = "missing or invalid term: use /verify?term=N, where N is a whole number";
        ErrorResponse(StatusCode::BAD_REQUEST, message.to_owned())
    })
}

fn confirmed_response(term: Term, validity: Duration) -> Response {
    let confirmed = format!("a quorum confirmed term {term} after you asked");
    let validity_ms = validity.as_millis();
    let message = if validity_ms == 0 {
        confirmed
    } else {
        format!("{confirmed}; nobody else leads within {validity_ms} ms of your request")
    };
    let headers = [(VALIDITY_HEADER, numeric_header(validity_ms))];
    (headers, Yes { term: Some(term), time: validity }, text_response(StatusCode::OK, message))
        .into_response()
}

fn unknown_reason(phase: Phase) -> &'static str {
    match phase {
        Phase::Leading | Phase::Jeopardy | Phase::Stopping => "no quorum of voters confirmed in time",
        _ => "this candidate does not lead",
    }
}
