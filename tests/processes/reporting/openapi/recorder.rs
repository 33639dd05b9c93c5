//! Sends requests, and keeps them with their responses.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::Mutex;

use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Agent, assert_no_repeated_header};
use serde_json::{Value, json};

#[derive(Default)]
pub struct Recorder(Mutex<Vec<Value>>);

/// A request whose response has not been read to its end.
pub struct Pending<'a> {
    recorder: &'a Recorder,
    request: String,
    sent: String,
    stream: BufReader<TcpStream>,
    response: String,
}

impl Recorder {
    /// The status code and JSON of the response to `METHOD /path`.
    pub fn send_request(&self, agent: &Agent, request: &str) -> (u16, Value) {
        self.send(agent, request, "", "").finish()
    }

    /// In HTTP/1.0, so that a stream comes without chunks, and each response ends with its connection.
    pub fn send(&self, agent: &Agent, request: &str, headers: &str, body: &str) -> Pending<'_> {
        let mut stream = TcpStream::connect(agent.address).unwrap();
        stream.set_read_timeout(Some(2 * TEST_TIMEOUT)).unwrap();
        let length =
            if body.is_empty() { String::new() } else { format!("content-length: {}\r\n", body.len()) };
        let text = format!("{request} HTTP/1.0\r\nhost: localhost\r\n{headers}{length}\r\n{body}");
        stream.write_all(text.as_bytes()).unwrap();
        let request = request.to_owned();
        let sent = body.to_owned();
        Pending { recorder: self, request, sent, stream: BufReader::new(stream), response: String::new() }
    }

    pub fn exchanges(self) -> Vec<Value> {
        self.0.into_inner().unwrap()
    }
}

impl Pending<'_> {
    /// Waits until the response begins.
    pub fn started(mut self) -> Self {
        self.stream.read_line(&mut self.response).unwrap();
        self
    }

    pub fn finish(mut self) -> (u16, Value) {
        self.stream.read_to_string(&mut self.response).unwrap();
        let (head, body) = self.response.split_once("\r\n\r\n").unwrap();
        assert_no_repeated_header(head);
        let code: u16 = head.split(' ').nth(1).unwrap().parse().unwrap();
        let headers: BTreeMap<_, _> = head.lines().filter_map(|line| line.split_once(": ")).collect();
        let (method, target) = self.request.split_once(' ').unwrap();
        let exchange = json!({"method": method, "target": target, "sent": self.sent, "code": code, "headers": headers, "body": body});
        self.recorder.0.lock().unwrap().push(exchange);
        (code, serde_json::from_str(body).unwrap_or_default())
    }
}
