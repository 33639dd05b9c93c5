//! Requests to an agent: one connection for each request, everything bounded.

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
use super::status::AgentStatus;
use crate::wording::with_causes;

/// Longer than an agent waits for its work to stop before it says that it is still waiting.
const RESIGN_LIMIT: Duration = Duration::from_secs(70);
/// Enough for three attempts of TCP, and the look-up of the name.
const CONNECT_LIMIT: Duration = Duration::from_secs(8);
/// An agent responds at once, but a busy one takes seconds to write the status of 10,000 elections.
const STATUS_LIMIT: Duration = Duration::from_secs(5);
/// A status has up to 2 KiB for each of 10,000 elections, if all names in it are as long as they may be. Another server
/// may send more.
const BODY_LIMIT: usize = 32 * 1024 * 1024;

/// An agent's response to a request to resign.
pub(super) struct Answer {
    pub(super) outcome: Outcome,
    /// The agent's own explanation.
    pub(super) explanation: String,
    /// The term that it led when it was asked.
    pub(super) term: Option<u64>,
}

pub(super) enum Outcome {
    /// It does not lead any more.
    Done,
    /// It has asked its work to stop, which takes long.
    Stopping,
    Refused,
}

#[derive(Clone)]
pub(super) struct Agent {
    pub(super) address: String,
    token: Option<HeaderValue>,
}

struct AgentResponse {
    code: StatusCode,
    term: Option<u64>,
    body: String,
}

impl Agent {
    /// `bearer` is the value of the header with the token.
    pub(super) fn new(address: String, bearer: Option<HeaderValue>) -> Self {
        Self { address, token: bearer }
    }

    /// `named` are the elections to hand over, if the agent takes part in several; empty for all.
    ///
    /// # Errors
    ///
    /// If there is no response from an agent.
    pub(super) async fn resign(&self, stand_back: Duration, named: &[String]) -> Result<Answer, ResignError> {
        let mut path = format!("/resign?forMs={}", stand_back.as_millis());
        for name in named {
            path.push_str("&election=");
            path.extend(form_urlencoded::byte_serialize(name.as_bytes()));
        }
        let AgentResponse { code, term, body } = self.send_request(Method::POST, &path, RESIGN_LIMIT).await?;
        let outcome = match code {
            StatusCode::OK => Outcome::Done,
            StatusCode::ACCEPTED => Outcome::Stopping,
            StatusCode::FORBIDDEN | StatusCode::BAD_REQUEST => Outcome::Refused,
            _ => {
                return Err(ResignError::CannotResign { address: self.address.clone(), code: code.as_u16() });
            }
        };
        Ok(Answer { outcome, explanation: printable(body.lines().next().unwrap_or_default()), term })
    }

    /// # Errors
    ///
    /// As [`Self::resign`].
    pub(super) async fn status(&self) -> Result<AgentStatus, ResignError> {
        let AgentResponse { body, .. } = self.send_request(Method::GET, "/status", STATUS_LIMIT).await?;
        AgentStatus::parse(&body).ok_or_else(|| ResignError::NotAnAgent { address: self.address.clone() })
    }

    /// Whether its process has ended, or never ran: a suspended one still accepts connections.
    pub(super) async fn is_gone(&self) -> bool {
        let connected = tokio::time::timeout(CONNECT_LIMIT, TcpStream::connect(&self.address)).await;
        // Any other error, such as a lost route, says nothing about the process. The second is for a host without IPv6.
        let nobody_listens = [ErrorKind::ConnectionRefused, ErrorKind::AddrNotAvailable];
        connected.is_ok_and(|stream| stream.is_err_and(|error| nobody_listens.contains(&error.kind())))
    }

    async fn send_request(
        &self,
        method: Method,
        path: &str,
        limit: Duration,
    ) -> Result<AgentResponse, ResignError> {
        let asked = tokio::time::timeout(limit, self.converse(method, path)).await;
        let cause = match asked {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) => with_causes(&*error),
            Err(_) => "not in time".to_owned(),
        };
        Err(ResignError::Unreachable { address: self.address.clone(), cause })
    }

    async fn converse(
        &self,
        method: Method,
        path: &str,
    ) -> Result<AgentResponse, Box<dyn Error + Send + Sync>> {
        let connecting = tokio::time::timeout(CONNECT_LIMIT, TcpStream::connect(&self.address));
        let stream = connecting.await.map_err(|elapsed| format!("no connection in time: {elapsed}"))??;
        let mut request = Request::builder().method(method).uri(path).header(HOST, &self.address);
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, token);
        }
        let response = client::send(stream, request).await?;
        let code = response.status();
        let term = response.headers().get("quorate-term").and_then(|term| term.to_str().ok()?.parse().ok());
        let body = to_bytes(Body::new(response.into_body()), BODY_LIMIT).await?;
        Ok(AgentResponse { code, term, body: String::from_utf8_lossy(&body).into_owned() })
    }
}
