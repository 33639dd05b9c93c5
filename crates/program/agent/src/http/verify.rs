//! `GET /verify?term=N`: asks the voters, and promises that nobody else leads for the time that the response names.
//!
//! The route needs no authorization, because a promise delays a handover by less than a TTL (protocol.md §4.12).

use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::{Phase, Verification};

use super::Endpoints;
use super::answers::{TERM, VALIDITY, number, text_response};
use super::choice::{ErrorResponse, parameter};

pub(super) async fn verify(
    State(endpoints): State<Endpoints>,
    RawQuery(query): RawQuery,
) -> Result<Response, ErrorResponse> {
    let entry = endpoints.one(query.as_deref())?;
    let (term, at_most) = match parse(query.as_deref()) {
        Ok(asked) => asked,
        Err(message) => return Ok(text_response(StatusCode::BAD_REQUEST, message)),
    };
    Ok(match entry.verifier.verify(term, at_most).await {
        Verification::Promised(validity) => promised(term, validity),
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
            let why = why_unknown(entry.handle.phase(clock::now().at));
            text_response(StatusCode::SERVICE_UNAVAILABLE, format!("unknown: {why}"))
        }
    })
}

/// Parses the query into the term to verify and the maximum validity that the caller wants.
fn parse(query: Option<&str>) -> Result<(Term, Duration), &'static str> {
    let term = parameter(query, "term").next().and_then(|text| text.parse().ok());
    let term = term.ok_or("missing or invalid term: use /verify?term=N, where N is a whole number")?;
    let Some(asked) = parameter(query, "forMs").next() else { return Ok((term, Duration::MAX)) };
    let for_ms = asked.parse().map_err(|_| {
        "invalid forMs: give the maximum duration of your operation in whole milliseconds, or leave it out to get the rest of the lease"
    })?;
    Ok((term, Duration::from_millis(for_ms)))
}

fn promised(term: Term, validity: Duration) -> Response {
    let confirmed = format!("a quorum confirmed term {term} after you asked");
    let validity_ms = validity.as_millis();
    let message = if validity_ms == 0 {
        confirmed
    } else {
        format!("{confirmed}; nobody else leads within {validity_ms} ms of your request")
    };
    let headers = [(TERM, number(term.into())), (VALIDITY, number(validity_ms))];
    (headers, text_response(StatusCode::OK, message)).into_response()
}

fn why_unknown(phase: Phase) -> &'static str {
    match phase {
        Phase::Leading | Phase::Jeopardy | Phase::Stopping => "no quorum of voters confirmed in time",
        _ => "this candidate does not lead",
    }
}
