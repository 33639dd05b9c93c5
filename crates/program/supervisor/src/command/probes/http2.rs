//! One request by HTTP/2, over a connection of its own: for `httpGet` and for `grpc`.

use std::io;

use bytes::Bytes;
use h2::RecvStream;
use hyper::header::{HOST, HeaderMap};
use hyper::{Request, Response, Uri};
use tokio::io::{AsyncRead, AsyncWrite};
use url::{Position, Url};

pub(super) const ALPN: &[u8] = b"h2";
/// Headers that are not sent over HTTP/2. `:authority` replaces `host`, and RFC 9113 §8.2.2 forbids the rest.
const HTTP1_HEADERS: [&str; 6] =
    ["host", "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"];

pub(super) async fn get(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    url: &Url,
    headers: &HeaderMap,
) -> io::Result<Response<RecvStream>> {
    let authority = match headers.get(HOST) {
        Some(host) => host.as_bytes(),
        None => url.authority().as_bytes(),
    };
    let path = &url[Position::BeforePath..Position::AfterQuery];
    let uri = Uri::builder().scheme(url.scheme()).authority(authority).path_and_query(path).build();
    let mut request = Request::new(());
    *request.uri_mut() = uri.map_err(io::Error::other)?;
    for (name, value) in headers.iter().filter(|(name, _)| !HTTP1_HEADERS.contains(&name.as_str())) {
        request.headers_mut().append(name, value.clone());
    }
    send(stream, request, None).await.map_err(io::Error::other)
}

/// Sends one request. The connection closes when the future or the response is dropped.
pub(super) async fn send(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<()>,
    body: Option<Bytes>,
) -> Result<Response<RecvStream>, h2::Error> {
    let (client, connection) = h2::client::Builder::new().enable_push(false).handshake(stream).await?;
    // The connection's task ends with the request. Connection errors surface through the request.
    tokio::spawn(connection);
    let (response, mut sending) = client.ready().await?.send_request(request, body.is_none())?;
    if let Some(body) = body {
        sending.send_data(body, true)?;
    }
    response.await
}
