//! Sends HTTP requests for `httpGet` as the kubelet does, and the simpler request of `--health-http`.

use std::error::Error as _;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;

use hyper::body::{Body, Incoming};
use hyper::header::{
    ACCEPT, AUTHORIZATION, CONNECTION, HOST, HeaderMap, HeaderName, HeaderValue, LOCATION, TRANSFER_ENCODING,
    USER_AGENT,
};
use hyper::{Request, Response, StatusCode};
use quorate_http::client;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use url::{Position, Url};

use super::health_target::HealthTarget;
use super::http2;
use super::manifest::{HttpGet, Protocol, Scheme};

/// The `User-Agent` of probes. Servers recognize a probe by the part before the slash.
pub(super) const PROBE_USER_AGENT: &str = "kube-probe/quorate";
const HOOK_USER_AGENT: &str = "kube-lifecycle/quorate";
const MAX_REDIRECT_CHAIN_REQUESTS: usize = 10;
/// How much of a response body is read. These bytes must arrive within the probe's timeout.
const BODY_LIMIT_BYTES: usize = 10 * 1024;
const REDIRECTS: [u16; 5] = [301, 302, 303, 307, 308];

pub(super) enum ResponseBody {
    Http1(Incoming),
    Http2(h2::RecvStream),
}

/// When a request uses HTTP/2.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UseHttp2 {
    Never,
    /// Use HTTP/2 if the server selects it in the TLS handshake.
    WithTls,
    /// Use HTTP/2 if the TLS handshake selects it, and always on connections without TLS (h2c).
    AlsoWithoutTls,
}

/// Sends the request of a probe, and returns the last response.
pub(super) async fn probe(request: &HttpGet, host: &str) -> io::Result<Response<ResponseBody>> {
    let is_h2c = request.protocol == Some(Protocol::Http2);
    let use_http2 = if is_h2c { UseHttp2::AlsoWithoutTls } else { UseHttp2::WithTls };
    send_with_redirects(url(request, host)?, headers(request, PROBE_USER_AGENT)?, use_http2).await
}

/// Sends the GET request of `--health-http`, with the path and the authority exactly as the user wrote them.
pub(super) async fn plain_get(target: &HealthTarget) -> io::Result<StatusCode> {
    let stream = TcpStream::connect((target.host.as_str(), target.port)).await?;
    Ok(client::send(stream, Request::get(&target.path).header(HOST, &target.authority)).await?.status())
}

/// Sends the request of a hook. If the server does not speak HTTPS, repeats the request over HTTP, without
/// credentials.
pub(super) async fn hook(request: &HttpGet, host: &str) -> io::Result<Response<ResponseBody>> {
    let mut headers = headers(request, HOOK_USER_AGENT)?;
    let response = send_with_redirects(url(request, host)?, headers.clone(), UseHttp2::Never).await;
    let cause = response.as_ref().err().and_then(|error| error.get_ref()?.downcast_ref());
    if !matches!(cause, Some(rustls::Error::InvalidMessage(_))) {
        return response;
    }
    headers.remove(AUTHORIZATION);
    send_with_redirects(
        url(&HttpGet { scheme: Some(Scheme::Http), ..request.clone() }, host)?,
        headers,
        UseHttp2::Never,
    )
    .await
}

/// Host and port, with brackets around an IPv6 address.
pub(super) fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Replaces a placeholder in a path and its query by a value, which is percent-encoded.
pub(super) fn replace_placeholder(path: &str, placeholder: &str, value: &str) -> String {
    let encoded: String = url::form_urlencoded::byte_serialize(value.as_bytes()).collect();
    // Encode spaces as `%20`, because `+` stands for a space only in a query, and not in a path.
    path.replace(placeholder, &encoded.replace('+', "%20"))
}

fn url(request: &HttpGet, host: &str) -> io::Result<Url> {
    let scheme = if request.scheme == Some(Scheme::Https) { "https" } else { "http" };
    let path = request.path.trim_prefix('/');
    Url::parse(&format!("{scheme}://{}/{path}", authority(host, request.port.get())))
        .map_err(io::Error::other)
}

fn headers(request: &HttpGet, user_agent: &'static str) -> io::Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    for header in request.http_headers.iter().flatten() {
        let name = HeaderName::try_from(&header.name).map_err(io::Error::other)?;
        headers.append(name, HeaderValue::try_from(&header.value).map_err(io::Error::other)?);
    }
    for (name, default) in [(USER_AGENT, user_agent), (ACCEPT, "*/*"), (CONNECTION, "close")] {
        headers.entry(name).or_insert(HeaderValue::from_static(default));
    }
    // A manifest suppresses one of these headers by giving it an empty value.
    for name in [USER_AGENT, ACCEPT, HOST] {
        if headers.get(&name).is_some_and(HeaderValue::is_empty) {
            headers.remove(name);
        }
    }
    Ok(headers)
}

/// Sends the request, and follows redirects on the same host. A redirect to another host is returned as the
/// response.
async fn send_with_redirects(
    mut url: Url,
    mut headers: HeaderMap,
    use_http2: UseHttp2,
) -> io::Result<Response<ResponseBody>> {
    for _ in 0..MAX_REDIRECT_CHAIN_REQUESTS {
        let response = send(&url, &headers, use_http2).await?;
        if !REDIRECTS.contains(&response.status().as_u16()) {
            return Ok(response);
        }
        let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
        let next = location.and_then(|location| url.join(location).ok());
        let Some(next) = next.filter(|next| next.host() == url.host()) else {
            return Ok(response);
        };
        if location.is_some_and(|location| Url::parse(location).is_ok()) {
            // The manifest's `Host` header is kept only for relative redirects.
            headers.remove(HOST);
        }
        url = next;
    }
    Err(io::Error::other(format!("still redirected after {MAX_REDIRECT_CHAIN_REQUESTS} requests")))
}

async fn send(url: &Url, headers: &HeaderMap, use_http2: UseHttp2) -> io::Result<Response<ResponseBody>> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let port = url.port_or_known_default().unwrap_or_default();
    let mut request = Request::get(&url[Position::BeforePath..Position::AfterQuery]);
    if !headers.contains_key(HOST) {
        request = request.header(HOST, authority(host, port));
    }
    let request = headers.iter().fold(request, |request, (name, value)| request.header(name, value));
    let stream = TcpStream::connect((host, port)).await?;
    if url.scheme() != "https" {
        return Ok(if use_http2 == UseHttp2::AlsoWithoutTls {
            http2::get(stream, url, headers).await?.map(ResponseBody::Http2)
        } else {
            client::send(stream, request).await?.map(ResponseBody::Http1)
        });
    }
    let offered: &[&[u8]] = if use_http2 == UseHttp2::Never { &[] } else { &[http2::ALPN, b"http/1.1"] };
    let stream = start_tls(stream, host, offered).await?;
    Ok(if stream.get_ref().1.alpn_protocol() == Some(http2::ALPN) {
        http2::get(stream, url, headers).await?.map(ResponseBody::Http2)
    } else {
        client::send(stream, request).await?.map(ResponseBody::Http1)
    })
}

/// Waits for the end of the body, or for as much of it as the kubelet reads.
pub(super) async fn read(response: Response<ResponseBody>) -> io::Result<()> {
    match response.into_parts() {
        (head, ResponseBody::Http1(body)) => read_http1(&head.headers, body).await.map_err(io::Error::other),
        (_, ResponseBody::Http2(body)) => read_http2(body).await.map_err(io::Error::other),
    }
}

/// Reads an HTTP/2 body. The read limit is below the initial flow-control window of 64 KiB, so no window
/// update is needed.
async fn read_http2(mut body: h2::RecvStream) -> Result<(), h2::Error> {
    let mut length = 0;
    while length < BODY_LIMIT_BYTES {
        let Some(part) = body.data().await else { break };
        length += part?.len();
    }
    Ok(())
}

async fn read_http1(headers: &HeaderMap, mut body: Incoming) -> hyper::Result<()> {
    let ends_at_close = body.size_hint().exact().is_none() && !headers.contains_key(TRANSFER_ENCODING);
    let mut length = 0;
    while length < BODY_LIMIT_BYTES {
        let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await else { break };
        let cause = frame.as_ref().err().and_then(|error| error.source()?.downcast_ref::<io::Error>());
        // Many servers close without the `close_notify` of TLS. The kubelet accepts that.
        if ends_at_close && cause.is_some_and(|cause| cause.kind() == io::ErrorKind::UnexpectedEof) {
            break;
        }
        length += frame?.data_ref().map_or(0, bytes::Bytes::len);
    }
    Ok(())
}

/// Performs the TLS handshake, and offers `protocols` through ALPN.
pub(super) async fn start_tls(
    stream: TcpStream,
    host: &str,
    protocols: &[&[u8]],
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let provider = Arc::new(quorate_host::crypto::provider());
    let schemes = provider.signature_verification_algorithms.supported_schemes();
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AcceptAnyCertificate(schemes)))
        .with_no_client_auth();
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    TlsConnector::from(Arc::new(config)).connect(name, stream).await
}

/// Accepts every certificate, as the kubelet does for probes and hooks: certificates are not issued for a
/// pod's IP address.
#[derive(Debug)]
struct AcceptAnyCertificate(Vec<SignatureScheme>);

impl ServerCertVerifier for AcceptAnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}
