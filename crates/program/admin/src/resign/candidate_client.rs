//! An HTTP client for a candidate, with one connection per request, and limits on time and response size.

use std::error::Error;
use std::io::ErrorKind;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use hyper::header::{AUTHORIZATION, HOST, HeaderValue};
use hyper::{Method, Request, StatusCode};
use quorate_http::client;
use quorate_runtime::printable;
use tokio::net::TcpStream;
use url::form_urlencoded;

use super::error::ResignError;
use super::status::CandidateStatus;
use crate::wording::format_error_chain;

/// The timeout of `/resign`. Exceeds the time after which a candidate responds that its work is still
/// stopping.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(70);
/// The connect timeout: enough for the DNS lookup and three TCP attempts.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);
/// The timeout of `/status`. A busy candidate takes seconds to write the status of 10,000 elections.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum response size. With names of maximum length, a status has up to 2 KiB for each of 10,000
/// elections. A server that is not a candidate may send more.
const MAX_BODY_BYTES: usize = 32 * 1024 * 1024;

pub(super) struct ResignResponse {
    pub(super) outcome: ResignOutcome,
    /// The candidate's own explanation.
    pub(super) explanation: String,
    /// The term that the candidate led when it was asked.
    pub(super) term: Option<u64>,
}

pub(super) enum ResignOutcome {
    /// The candidate does not lead any more.
    Done,
    /// The candidate has asked its work to stop, but the work is still running.
    Stopping,
    Refused,
}

#[derive(Clone)]
pub(super) struct CandidateClient {
    pub(super) address: String,
    token: Option<HeaderValue>,
}

struct CandidateResponse {
    code: StatusCode,
    term: Option<u64>,
    body: String,
}

impl CandidateClient {
    /// `bearer` is the value of the `Authorization` header.
    pub(super) fn new(address: String, bearer: Option<HeaderValue>) -> Self {
        Self { address, token: bearer }
    }

    /// Sends `POST /resign`. `named_elections` are the elections to hand over, if the candidate takes part in
    /// several; empty for all.
    ///
    /// # Errors
    ///
    /// If there is no response from a candidate.
    pub(super) async fn resign(
        &self,
        campaign_delay: Duration,
        named_elections: &[String],
    ) -> Result<ResignResponse, ResignError> {
        let mut path = format!("/resign?forMs={}", campaign_delay.as_millis());
        for name in named_elections {
            path.push_str("&election=");
            path.extend(form_urlencoded::byte_serialize(name.as_bytes()));
        }

        let CandidateResponse { code, term, body } =
            self.send_request(Method::POST, &path, RESIGN_TIMEOUT).await?;
        let outcome = match code {
            StatusCode::OK => ResignOutcome::Done,
            StatusCode::ACCEPTED => ResignOutcome::Stopping,
            StatusCode::FORBIDDEN | StatusCode::BAD_REQUEST => ResignOutcome::Refused,
            _ => {
                return Err(ResignError::CannotResign { address: self.address.clone(), code: code.as_u16() });
            }
        };

        Ok(ResignResponse { outcome, explanation: printable(body.lines().next().unwrap_or_default()), term })
    }

    /// # Errors
    ///
    /// If there is no response, or the response is not a candidate's status.
    pub(super) async fn status(&self) -> Result<CandidateStatus, ResignError> {
        let CandidateResponse { body, .. } =
            self.send_request(Method::GET, "/status", STATUS_TIMEOUT).await?;
        CandidateStatus::parse(&body)
            .ok_or_else(|| ResignError::NotACandidate { address: self.address.clone() })
    }

    /// Whether the candidate's process has exited or never ran. A suspended process still accepts
    /// connections.
    pub(super) async fn is_gone(&self) -> bool {
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(&self.address)).await;
        // Only these two errors show that no process listens; a lost route, for example, does not.
        // `AddrNotAvailable` occurs on a host without IPv6.
        let nobody_listens = [ErrorKind::ConnectionRefused, ErrorKind::AddrNotAvailable];
        connected.is_ok_and(|stream| stream.is_err_and(|error| nobody_listens.contains(&error.kind())))
    }

    async fn send_request(
        &self,
        method: Method,
        path: &str,
        limit: Duration,
    ) -> Result<CandidateResponse, ResignError> {
        let result = tokio::time::timeout(limit, self.connect_and_send(method, path)).await;
        let cause = match result {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) => format_error_chain(&*error),
            Err(_) => "not in time".to_owned(),
        };
        Err(ResignError::Unreachable { address: self.address.clone(), cause })
    }

    async fn connect_and_send(
        &self,
        method: Method,
        path: &str,
    ) -> Result<CandidateResponse, Box<dyn Error + Send + Sync>> {
        let connecting = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(&self.address));
        let stream = connecting.await.map_err(|elapsed| format!("no connection in time: {elapsed}"))??;
        let mut request = Request::builder().method(method).uri(path).header(HOST, &self.address);
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, token);
        }
        let response = client::send(stream, request).await?;
        let code = response.status();
        let term = response.headers().get("quorate-term").and_then(|term| term.to_str().ok()?.parse().ok());
        let body = to_bytes(Body::new(response.into_body()), MAX_BODY_BYTES).await?;
        Ok(CandidateResponse { code, term, body: String::from_utf8_lossy(&body).into_owned() })
    }
}
