//! Requests to candidates on loopback, with limits on time and size.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::time::Duration;

use quorate_proto::Term;
use ureq::http::Response;
use ureq::{Agent, Body};

use super::times::REQUEST_TIMEOUT;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LeaderzResponse {
    pub(super) code: u16,
    /// The term of the leader that the candidate knows, possibly itself.
    pub(super) term: Option<Term>,
    /// How long the candidate's own leadership is still valid; zero if it does not lead. Whole milliseconds,
    /// rounded down.
    pub(super) validity: Duration,
}

/// A connection to one candidate, opened when it is needed. A request fails if one of its steps takes longer
/// than [`REQUEST_TIMEOUT`], and the next one opens a new connection.
#[derive(Debug)]
pub(super) struct HttpConnection {
    address: SocketAddr,
    agent: Agent,
}

impl HttpConnection {
    pub(super) fn new(address: SocketAddr) -> Self {
        // With an overall timeout, ureq would start a thread for each request to resolve the address.
        let config = Agent::config_builder()
            .proxy(None)
            .http_status_as_error(false)
            .timeout_connect(Some(REQUEST_TIMEOUT))
            .timeout_recv_response(Some(REQUEST_TIMEOUT));
        Self { address, agent: config.build().into() }
    }

    /// Returns the status code, and what the headers say about leadership.
    pub(super) fn get(&self, path: &str) -> anyhow::Result<LeaderzResponse> {
        let mut response = self.send_request(path, Some(REQUEST_TIMEOUT))?;
        // The connection is used again only if the body has been read.
        response.body_mut().read_to_vec()?;
        let number = |name| response.headers().get(name)?.to_str().ok()?.parse().ok();
        Ok(LeaderzResponse {
            code: response.status().as_u16(),
            term: number("quorate-term"),
            validity: Duration::from_millis(number("quorate-validity-ms").unwrap_or(0)),
        })
    }

    /// Returns the response's body.
    pub(super) fn read(&self, path: &str) -> anyhow::Result<Vec<u8>> {
        Ok(self.send_request(path, Some(REQUEST_TIMEOUT))?.body_mut().read_to_vec()?)
    }

    /// Returns a body that ends only with the candidate's process.
    pub(super) fn stream(&self, path: &str) -> anyhow::Result<impl BufRead + use<>> {
        Ok(BufReader::new(self.send_request(path, None)?.into_body().into_reader()))
    }

    fn send_request(
        &self,
        path: &str,
        body_timeout: Option<Duration>,
    ) -> Result<Response<Body>, ureq::Error> {
        let request = self.agent.get(format!("http://{}{path}", self.address));
        request.config().timeout_recv_body(body_timeout).build().call()
    }
}
