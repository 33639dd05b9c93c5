//! Sends HTTP requests: for health checks, probes and hooks, `quorate resign` and the demo.
//!
//! The caller connects, and limits the time and the size of the response.

use std::io;

use hyper::Response;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

/// The end of a connection that takes requests, one after another.
pub type Sender = http1::SendRequest<String>;

/// Sends one request without a body. The connection closes when the future or the response is dropped.
///
/// # Errors
///
/// The request is invalid, or the server does not respond in HTTP.
pub async fn send(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Builder,
) -> io::Result<Response<Incoming>> {
    let request = request.body(String::new()).map_err(io::Error::other)?;
    handshake(stream).await?.send_request(request).await.map_err(io::Error::other)
}

/// Prepares a connection for requests. The connection closes when its sender and response are dropped.
///
/// # Errors
///
/// The stream has failed.
pub async fn handshake(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> io::Result<Sender> {
    // Send header names in title case, because some simple servers compare them case-sensitively.
    let handshake = http1::Builder::new().title_case_headers(true).handshake(TokioIo::new(stream));
    let (sender, connection) = handshake.await.map_err(io::Error::other)?;
    // The connection's errors surface through the requests.
    tokio::spawn(connection);
    Ok(sender)
}
