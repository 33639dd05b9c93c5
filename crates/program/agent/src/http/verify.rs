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
use quorate_proto::Term;
use quorate_runtime::{Phase, Verification};

use super::Endpoints;
use super::election_lookup::{ErrorResponse, query_values};
use super::routes::{TERM_HEADER, VALIDITY_HEADER, numeric_header, text_response};

pub(super) async fn verify(
    State(endpoints): State<Endpoints>,
    RawQuery(query): RawQuery,
) -> Result<Response, ErrorResponse> {
    let entry = endpoints.single_election(query.as_deref())?;
    let (term, max_validity) = match parse(query.as_deref()) {
        Ok(requested) => requested,
        Err(message) => return Ok(text_response(StatusCode::BAD_REQUEST, message)),
    };

    Ok(match entry.verifier.verify(term, max_validity).await {
        Verification::Promised(validity) => confirmed_response(term, validity),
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

/// Parses the query into the term to verify and the maximum validity that the caller wants.
fn parse(query: Option<&str>) -> Result<(Term, Duration), &'static str> {
    let term = query_values(query, "term").next().and_then(|text| text.parse().ok());
    let term = term.ok_or("missing or invalid term: use /verify?term=N, where N is a whole number")?;
    let Some(requested) = query_values(query, "forMs").next() else { return Ok((term, Duration::MAX)) };
    let for_ms = requested.parse().map_err(|_| {
        "invalid forMs: give the maximum duration of your operation in whole milliseconds, or leave it out to get the rest of the lease"
    })?;
    Ok((term, Duration::from_millis(for_ms)))
}

fn confirmed_response(term: Term, validity: Duration) -> Response {
    let confirmed = format!("a quorum confirmed term {term} after you asked");
    let validity_ms = validity.as_millis();
    let message = if validity_ms == 0 {
        confirmed
    } else {
        format!("{confirmed}; nobody else leads within {validity_ms} ms of your request")
    };
    let headers =
        [(TERM_HEADER, numeric_header(term.into())), (VALIDITY_HEADER, numeric_header(validity_ms))];
    (headers, text_response(StatusCode::OK, message)).into_response()
}

fn unknown_reason(phase: Phase) -> &'static str {
    match phase {
        Phase::Leading | Phase::Jeopardy | Phase::Stopping => "no quorum of voters confirmed in time",
        _ => "this candidate does not lead",
    }
}
