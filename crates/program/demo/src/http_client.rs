//! Blocking requests to candidates on loopback, with limits on time and size.

use std::net::SocketAddr;
use std::time::Duration;
use std::{io, iter};

use axum::body::{Body, Bytes, to_bytes};
use axum::http::{Request, Response, header};
use futures_util::TryStreamExt;
use quorate_http::client::{self, Sender};
use quorate_proto::Term;
use tokio::io::AsyncBufReadExt;
use tokio::net::TcpStream;
use tokio::runtime::{self, Runtime};
use tokio::time::timeout;
use tokio_util::io::StreamReader;

use super::times::REQUEST_TIMEOUT;

/// The largest response, `/metrics`, has some tens of KiB.
const MAX_BODY_BYTES: usize = 10 * 1024 * 1024;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LeaderzResponse {
    pub(super) code: u16,
    /// The term of the leader that the candidate knows, possibly itself.
    pub(super) term: Option<Term>,
    /// How long the candidate's own leadership is still valid; zero if it does not lead. Whole milliseconds,
    /// rounded down.
    pub(super) validity: Duration,
}

/// A connection to one candidate, opened when it is needed. A request fails if its head or its body takes
/// longer than [`REQUEST_TIMEOUT`], and the next one opens a new connection.
pub(super) struct HttpConnection {
    address: SocketAddr,
    sender: Option<Sender>,
    runtime: Runtime,
}

impl HttpConnection {
    pub(super) fn new(address: SocketAddr) -> io::Result<Self> {
        Ok(Self {
            address,
            sender: None,
            runtime: runtime::Builder::new_current_thread().enable_all().build()?,
        })
    }

    /// Returns the status code, and what the headers say about leadership.
    pub(super) fn get(&mut self, path: &str) -> anyhow::Result<LeaderzResponse> {
        let response = self.read(path)?;
        let number = |name| response.headers().get(name)?.to_str().ok()?.parse().ok();
        Ok(LeaderzResponse {
            code: response.status().as_u16(),
            term: number("quorate-term"),
            validity: Duration::from_millis(number("quorate-validity-ms").unwrap_or(0)),
        })
    }

    /// Returns the whole response.
    pub(super) fn read(&mut self, path: &str) -> anyhow::Result<Response<Bytes>> {
        let (sender, response) = self.send_request(path)?;
        let (head, body) = response.into_parts();
        let body = self
            .runtime
            .block_on(async { timeout(REQUEST_TIMEOUT, to_bytes(body, MAX_BODY_BYTES)).await })??;
        self.sender = Some(sender);
        Ok(Response::from_parts(head, body))
    }

    /// Returns the lines of a body that ends only with the candidate's process.
    pub(super) fn stream(mut self, path: &str) -> anyhow::Result<impl Iterator<Item = String> + use<>> {
        let body = self.send_request(path)?.1.into_body();
        let mut lines = StreamReader::new(body.into_data_stream().map_err(io::Error::other)).lines();
        Ok(iter::from_fn(move || self.runtime.block_on(lines.next_line()).ok()?))
    }

    fn send_request(&mut self, path: &str) -> anyhow::Result<(Sender, Response<Body>)> {
        let request = Request::get(path).header(header::HOST, self.address.to_string()).body(String::new())?;
        let sending = async {
            let mut sender = match self.sender.take() {
                Some(sender) if !sender.is_closed() => sender,
                _ => client::handshake(TcpStream::connect(self.address).await?).await?,
            };
            sender.ready().await?;
            let response = sender.send_request(request).await?;
            Ok((sender, response.map(Body::new)))
        };
        self.runtime.block_on(async { timeout(REQUEST_TIMEOUT, sending).await })?
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn connection_is_reused_until_request_fails() {
        const LEADS: &str = "HTTP/1.1 200 OK\r\nquorate-term: 7\r\ncontent-length: 2\r\n\r\nok";
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut connection = HttpConnection::new(listener.local_addr().unwrap()).unwrap();
        std::thread::spawn(move || {
            for responses in [&[LEADS, LEADS, ""][..], &["HTTP/1.1 200 OK\r\n\r\na\nb\n"]] {
                let (stream, _) = listener.accept().unwrap();
                for response in responses {
                    BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
                    (&stream).write_all(response.as_bytes()).unwrap();
                }
            }
        });

        assert_eq!(connection.get("/").unwrap().term, Some(7));
        assert_eq!(connection.read("/").unwrap().body(), "ok");
        assert!(connection.get("/").is_err());
        assert_eq!(Vec::from_iter(connection.stream("/").unwrap()), ["a", "b"]);
    }
}
