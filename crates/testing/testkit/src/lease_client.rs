//! A client of `quorate agent`, with the arithmetic of [`ClientLease`]. One connection for each request.

use std::fmt::Write as _;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::lease::{ClientLease, Promise, StopReason};
use quorate_proto::{Moment, Mutation};
use serde_json::{Value, json};

use crate::TEST_TIMEOUT;

pub const JSON: &str = "Content-Type: application/json";

/// Where an agent listens.
#[derive(Clone, Debug)]
pub enum Client {
    Socket(PathBuf),
    Tcp(SocketAddr),
}

/// A request whose response has not been read. Dropping it closes the connection.
pub struct Pending {
    stream: Box<dyn Read + Send>,
    /// The time just before the request was sent.
    pub sent: Moment,
}

#[derive(Clone, Debug)]
pub struct Response {
    pub code: u16,
    /// The status line and the headers.
    pub head: String,
    pub text: String,
    /// `Null` unless the text is JSON.
    pub body: Value,
    pub sent: Moment,
    pub arrived: Moment,
}

/// A lease whose work has begun.
#[derive(Clone, Debug)]
pub struct Lease {
    client: Client,
    pub id: String,
    pub term: u64,
    /// The response that granted the lease.
    pub granted: Response,
    /// The lease's deadlines, as the client computes them.
    pub times: ClientLease,
    /// The reason that the agent gave for stopping the work.
    pub reason: Option<String>,
}

impl Client {
    /// Sends a request with these header lines. The `Host` is localhost unless one is given.
    pub fn send(&self, method: &str, path: &str, headers: &[&str], body: &[u8]) -> io::Result<Pending> {
        let mut head =
            format!("{method} {path} HTTP/1.1\r\nConnection: close\r\nContent-Length: {}\r\n", body.len());
        let host = (!headers.iter().any(|line| line.starts_with("Host:"))).then_some(&"Host: localhost");
        headers.iter().chain(host).for_each(|line| write!(head, "{line}\r\n").unwrap());
        let request = [head.as_bytes(), b"\r\n", body].concat();
        let sent = clock::now().at;
        let stream: Box<dyn Read + Send> = match self {
            Self::Socket(path) => {
                let mut stream = UnixStream::connect(path)?;
                stream.set_read_timeout(Some(TEST_TIMEOUT * 4))?;
                stream.write_all(&request)?;
                Box::new(stream)
            }
            Self::Tcp(address) => {
                let mut stream = TcpStream::connect(address)?;
                stream.set_read_timeout(Some(TEST_TIMEOUT * 4))?;
                stream.write_all(&request)?;
                Box::new(stream)
            }
        };
        Ok(Pending { stream, sent })
    }

    pub fn send_request(&self, method: &str, path: &str, headers: &[&str], body: &[u8]) -> Response {
        self.send(method, path, headers, body).and_then(Pending::response).unwrap()
    }

    /// Sends `POST /leases`.
    pub fn request(&self, lease_request: &Value) -> Pending {
        self.send("POST", "/leases", &[JSON], lease_request.to_string().as_bytes()).unwrap()
    }

    /// The response to `POST /leases`.
    pub fn try_take(&self, lease_request: &Value) -> Response {
        self.request(lease_request).response().unwrap()
    }

    /// Takes a lease, which must succeed.
    pub fn take(&self, lease_request: &Value) -> Lease {
        loop {
            if let Some(lease) = self.begin(self.try_take(lease_request)) {
                return lease;
            }
        }
    }

    /// Starts the work of a granted lease. If it is too late for that, deletes the lease and returns `None`.
    pub fn begin(&self, granted: Response) -> Option<Lease> {
        assert_eq!(granted.code, 200, "{}", granted.text);
        let id = granted.body["id"].as_str().unwrap().to_owned();
        let term = granted.body["term"].as_u64().unwrap();
        let begin =
            |by: &Response| ClientLease::begin(by.sent, clock::now().at, by.promise()?, Mutation::none());
        let times = begin(&granted)
            .or_else(|| begin(&self.send_request("POST", &format!("/leases/{id}/keep"), &[], b"")));
        let Some(times) = times else {
            self.send_request("DELETE", &format!("/leases/{id}"), &[], b"");
            return None;
        };
        Some(Lease { client: self.clone(), id, term, granted, times, reason: None })
    }
}

impl Pending {
    pub fn response(mut self) -> io::Result<Response> {
        let mut bytes = Vec::new();
        // A server that refuses a body without reading it resets the connection after its response.
        let read = self.stream.read_to_end(&mut bytes);
        let arrived = clock::now().at;
        let whole = String::from_utf8_lossy(&bytes);
        let Some((head, text)) = whole.split_once("\r\n\r\n") else {
            return Err(read.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()));
        };
        crate::candidate::assert_no_repeated_header(head);
        let code = head[9..12].parse().unwrap();
        let body = serde_json::from_str(text).unwrap_or_default();
        Ok(Response { code, head: head.to_owned(), text: text.to_owned(), body, sent: self.sent, arrived })
    }
}

impl Response {
    /// The status code, and the code in the body of an error.
    pub fn refusal(&self) -> (u16, &str) {
        (self.code, self.body["code"].as_str().unwrap_or_default())
    }

    fn promise(&self) -> Option<Promise> {
        let duration = |field| self.body[field].as_u64().map(Duration::from_millis);
        // The arithmetic is the same for each reason.
        let reason = self.body.get("reason").map(|_| StopReason::Shutdown);
        Some(Promise { stop_in: duration("stopInMs")?, ends_in: duration("endsInMs")?, reason })
    }
}

impl Lease {
    /// Sends a `keep` request that the agent may hold open for `wait`.
    pub fn send_keep(&self, wait: Duration) -> io::Result<Pending> {
        let body = json!({ "waitMs": quorate_proto::whole_ms(wait) }).to_string();
        self.client.send("POST", &format!("/leases/{}/keep", self.id), &[JSON], body.as_bytes())
    }

    /// Updates the lease from the response to a `keep` request.
    pub fn apply_keep_response(&mut self, response: &Response) {
        assert!([200, 410].contains(&response.code), "{}", response.text);
        self.times.kept(response.sent, clock::now().at, response.promise());
        self.reason = self.reason.take().or_else(|| response.body["reason"].as_str().map(str::to_owned));
    }

    pub fn keep(&mut self, wait: Duration) -> Response {
        let response = self.send_keep(wait).and_then(Pending::response).unwrap();
        self.apply_keep_response(&response);
        response
    }

    /// Keeps the lease until the agent requests a stop, and returns the reason.
    pub fn keep_until_stopped(&mut self) -> String {
        let limit = clock::now().at.plus(TEST_TIMEOUT * 4);
        while self.reason.is_none() {
            assert!(clock::now().at.is_before(limit), "the agent never says stop");
            assert_eq!(self.keep(TEST_TIMEOUT).code, 200);
        }
        self.reason.clone().unwrap()
    }

    pub fn may_work(&self) -> bool {
        self.times.may_work(clock::now().at)
    }

    /// Releases the lease. Returns the end of the work: the time just before the `DELETE` was sent.
    pub fn delete(self) -> Moment {
        let response = self.client.send_request("DELETE", &format!("/leases/{}", self.id), &[], b"");
        assert_eq!(response.code, 204, "{}", response.text);
        response.sent
    }
}
