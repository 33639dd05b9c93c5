//! Requests to a candidate.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};

use serde_json::Value;

use crate::TEST_TIMEOUT;

/// Sends a request, and waits for the response.
pub fn send_request(address: SocketAddr, path: &str) -> io::Result<(u16, String)> {
    response(send(address, path)?)
}

/// Sends a request without waiting. For a stopped process, the kernel accepts it.
pub fn send(address: SocketAddr, path: &str) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TEST_TIMEOUT))?;
    write!(stream, "GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")?;
    Ok(stream)
}

pub fn response(mut stream: TcpStream) -> io::Result<(u16, String)> {
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let code = response.split(' ').nth(1).and_then(|code| code.parse().ok());
    code.map(|code| (code, response)).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// Most clients join the values of a repeated header, so that a number becomes a list.
#[track_caller]
pub fn assert_no_repeated_header(response: &str) {
    let mut names = BTreeSet::new();
    let headers = response.lines().skip(1).take_while(|line| !line.is_empty());
    for (name, _) in headers.filter_map(|line| line.split_once(':')) {
        assert!(names.insert(name.to_lowercase()), "the header {name} is repeated:\n{response}");
    }
}

/// The JSON of a response.
pub fn body(response: &str) -> Value {
    response.split_once("\r\n\r\n").and_then(|(_, body)| serde_json::from_str(body).ok()).unwrap_or_default()
}
