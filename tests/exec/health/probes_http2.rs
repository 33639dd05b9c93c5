//! Probes of servers that speak only HTTP/2: `protocol: HTTP2`, HTTPS, and gRPC with `mode: TLS`.

use std::error::Error;
use std::sync::Arc;

use serde_json::json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use ureq::http::Response;

use crate::LONG_TTL;
use crate::harness::ExecFixture;
use crate::health::probes::{assert_probe_passes, self_signed, start_with_probe};

/// The message of gRPC for a healthy service.
const SERVING: [u8; 7] = [0, 0, 0, 0, 2, 0x08, 1];

/// Starts a server that runs until the test process exits. Returns its port.
fn server(has_tls: bool) -> u16 {
    let mut config = self_signed();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let port = listener.local_addr().unwrap().port();
    let accept = async move {
        while let Ok((stream, _)) = listener.accept().await {
            if !has_tls {
                tokio::spawn(respond(stream));
            } else if let Ok(stream) = acceptor.accept(stream).await
                && stream.get_ref().1.alpn_protocol().is_some()
            {
                tokio::spawn(respond(stream));
            }
        }
    };
    std::thread::spawn(move || runtime.block_on(accept));
    port
}

async fn respond(stream: impl AsyncRead + AsyncWrite + Unpin) -> Result<(), Box<dyn Error + Send + Sync>> {
    let mut connection = h2::server::handshake(stream).await?;
    // A request that is dropped before its end would be reset.
    let mut requests = Vec::new();
    while let Some(accepted) = connection.accept().await {
        let (request, mut sender) = accepted?;
        let url = request.uri().to_string();
        let head = Response::builder();
        // The last part of a long body is beyond the client's first window.
        let (head, body) = match request.uri().path() {
            _ if url == "http://shop/up?a=b" && request.headers().contains_key("x-key") => {
                (head, vec![0; 100_000])
            }
            _ if url.starts_with("https://") => (head.header("grpc-status", 0), SERVING.to_vec()),
            "/to-down" => (head.status(302).header("location", "/down"), Vec::new()),
            _ => (head.status(503), Vec::new()),
        };
        sender.send_response(head.body(())?, false)?.send_data(body.into(), true)?;
        requests.push(request);
    }
    Ok(())
}

#[test]
fn h2c_probe_sends_headers_and_follows_redirects() {
    let fixture = ExecFixture::new(LONG_TTL);
    let port = server(false);
    let headers = json!([{"name": "Host", "value": "shop"}, {"name": "X-Key", "value": "7"}]);
    let probe = |path: &str| json!({"httpGet": {"port": port, "path": path, "protocol": "HTTP2", "httpHeaders": headers}});
    assert_probe_passes(&fixture, probe("/up?a=b"));
    let agent = start_with_probe(&fixture, "--readiness-probe", probe("/to-down"));
    assert!(agent.wait_for_log("a probe of the work failed")[0].to_string().contains("it answers 503"));
}

#[test]
fn probes_with_tls_offer_http2_and_accept_any_certificate() {
    let fixture = ExecFixture::new(LONG_TTL);
    let port = server(true);
    assert_probe_passes(&fixture, json!({"httpGet": {"port": port, "scheme": "HTTPS"}}));
    assert_probe_passes(&fixture, json!({"grpc": {"port": port, "mode": "TLS"}}));
    start_with_probe(&fixture, "--readiness-probe", json!({"grpc": {"port": port, "mode": "Plaintext"}}))
        .wait_for_log("a probe of the work failed");
}
