//! The call `grpc.health.v1.Health/Check`, as the kubelet makes it.
//!
//! Request and response have one field each, so their protocol buffers are encoded by hand.

use std::io;

use bytes::Bytes;
use hyper::Request;
use hyper::header::{CONTENT_TYPE, HeaderMap, TE, USER_AGENT};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::http::{PROBE_USER_AGENT, authority, start_tls};
use super::http2;
use super::manifest::GrpcMode;

/// The protobuf tags of field 1: a string (the service) in the request, and a varint (the status) in the
/// response.
const SERVICE_TAG: u8 = 0x0A;
const STATUS_TAG: u8 = 0x08;
/// The size of a gRPC message's prefix: one byte for the compression flag, and four for the length.
const PREFIX_BYTES: usize = 5;
/// The largest response that is accepted. A normal health response has seven bytes.
const RESPONSE_LIMIT_BYTES: usize = 1024;

/// Succeeds if the service is `SERVING`. An empty name means the whole server.
pub(super) async fn check(host: &str, port: u16, service: &str, mode: Option<GrpcMode>) -> io::Result<()> {
    let stream = TcpStream::connect((host, port)).await?;
    let authority = authority(host, port);
    let called = if mode == Some(GrpcMode::Tls) {
        let stream = start_tls(stream, host, &[http2::ALPN]).await?;
        call(stream, &format!("https://{authority}"), request(service)).await
    } else {
        call(stream, &format!("http://{authority}"), request(service)).await
    };

    let (response, trailers) = called.map_err(io::Error::other)?;
    let text = |name: &str| trailers.get(name).and_then(|value| value.to_str().ok());
    match text("grpc-status") {
        Some("0") => {}
        Some("12") => return Err(io::Error::other("the server does not implement grpc.health.v1.Health")),
        Some(code) => {
            let message = text("grpc-message").unwrap_or_default();
            return Err(io::Error::other(format!("the call fails with the status {code} {message}")));
        }
        None => return Err(io::Error::other("the response is not gRPC")),
    }

    match response.get(PREFIX_BYTES..) {
        Some([STATUS_TAG, 1, ..]) => Ok(()),
        Some([STATUS_TAG, 2, ..]) => Err(io::Error::other("it answers NOT_SERVING")),
        _ => Err(io::Error::other("it answers UNKNOWN")),
    }
}

fn request(service: &str) -> Vec<u8> {
    let mut message = Vec::new();
    if !service.is_empty() {
        message.push(SERVICE_TAG);
        // Encode the length as a varint: seven bits per byte, lowest first. The top bit says that more bytes
        // follow.
        let mut length = service.len();
        while length > 0 {
            let low = length.to_le_bytes()[0] & 0x7F;
            length >>= 7;
            message.push(if length > 0 { low | 0x80 } else { low });
        }
        message.extend(service.as_bytes());
    }
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    [&[0][..], &length.to_be_bytes(), &message].concat()
}

/// Makes the gRPC call, and returns the response's body and trailers.
async fn call(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    origin: &str,
    message: Vec<u8>,
) -> Result<(Vec<u8>, HeaderMap), Box<dyn std::error::Error + Send + Sync>> {
    let request = Request::post(format!("{origin}/grpc.health.v1.Health/Check"))
        .header(CONTENT_TYPE, "application/grpc")
        .header(TE, "trailers")
        .header(USER_AGENT, PROBE_USER_AGENT)
        .body(())?;
    let (head, mut receiving) = http2::send(stream, request, Some(Bytes::from(message))).await?.into_parts();
    let mut body = Vec::new();
    while let Some(part) = receiving.data().await {
        body.extend_from_slice(&part?);
        if body.len() > RESPONSE_LIMIT_BYTES {
            return Err("the response is too long for that of a health check".into());
        }
    }
    // A call that fails at once has no trailers, and carries its status in the headers.
    Ok((body, receiving.trailers().await?.unwrap_or(head.headers)))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use tokio::net::TcpListener;

    use super::*;

    /// Answers one call about the service `db` with a code of gRPC, and if that is 0, with a state of health.
    async fn serve(listener: TcpListener, code: &'static str, health: u8) {
        let mut connection = h2::server::handshake(listener.accept().await.unwrap().0).await.unwrap();
        let (mut call, mut respond) = connection.accept().await.unwrap().unwrap();
        tokio::spawn(async move { connection.accept().await.map(drop) });
        assert_eq!(call.uri().path(), "/grpc.health.v1.Health/Check");
        assert_eq!(call.headers()[CONTENT_TYPE], "application/grpc");
        assert!(call.body_mut().data().await.unwrap().unwrap().ends_with(b"db"));
        let trailers = hyper::Response::builder().header("grpc-status", code).body(()).unwrap();
        if code == "0" {
            let mut body = respond.send_response(hyper::Response::new(()), false).unwrap();
            body.send_data(Bytes::from(vec![0, 0, 0, 0, 2, 0x08, health]), false).unwrap();
            body.send_trailers(trailers.headers().clone()).unwrap();
        } else {
            respond.send_response(trailers, true).unwrap();
        }
    }

    #[tokio::test]
    async fn grpc_probe_passes_only_when_serving() {
        for (code, health, expected) in [
            ("0", 1, "passed"),
            ("0", 2, "NOT_SERVING"),
            ("0", 3, "UNKNOWN"),
            ("5", 0, "status 5"),
            ("12", 0, "does not implement"),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let port = listener.local_addr().unwrap().port();
            let (verdict, ()) =
                tokio::join!(check("127.0.0.1", port, "db", None), serve(listener, code, health));
            let verdict = verdict.map_or_else(|error| error.to_string(), |()| "passed".to_owned());
            assert!(verdict.contains(expected), "{verdict}");
        }
    }

    #[test]
    fn grpc_request_encodes_service_name() {
        assert_eq!(request(""), [0, 0, 0, 0, 0]);
        assert_eq!(request("db"), [0, 0, 0, 0, 4, 0x0A, 2, b'd', b'b']);
        assert_eq!(request(&"x".repeat(300))[..8], [0, 0, 0, 1, 47, 0x0A, 0xAC, 0x02]);
    }
}
