//! Sends one HTTP request over a connection of its own: for health checks, and for `quorate resign`.
//!
//! The caller connects, and limits the time and the size of the response.

use std::io;

use hyper::Response;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

/// Sends a request without a body. The connection closes when the future or the response is dropped.
///
/// # Errors
///
/// The request is invalid, or the server does not respond in HTTP.
pub async fn send(stream: TcpStream, request: Builder) -> io::Result<Response<Incoming>> {
    let request = request.body(String::new()).map_err(io::Error::other)?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    // It ends with the request, which reports its errors.
    tokio::spawn(connection);
    sender.send_request(request).await.map_err(io::Error::other)
}
