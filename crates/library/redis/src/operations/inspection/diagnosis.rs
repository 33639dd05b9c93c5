//! Diagnoses what listens at an address after a Redis connection to it has failed.
//!
//! A wrong scheme, a proxy, a balancer without a server and a slow server all look alike to a client:
//! silence, or a closed connection. They differ in how they treat a plain `PING` and a TLS handshake. Neither
//! carries a password.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::error::{VoterError, VoterErrorKind};
use crate::settings::Address;

const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";
const HELLO: &[u8] = b"*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n";
/// The round-trip time from which latency is blamed for a timeout. An inspection has five seconds for about
/// fifteen round trips.
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(150);

/// What listens at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Peer {
    /// A server that speaks the Redis protocol without TLS, with its round-trip time.
    Plain(Duration),
    /// A proxy that answers `PING` and closes the connection at `HELLO`, as twemproxy does.
    Proxy,
    /// A server that answers a TLS handshake, with its round-trip time.
    Tls(Duration),
    Http,
    /// The peer accepts connections and closes them.
    ClosesConnection,
    /// The peer accepts connections and sends nothing.
    Silent,
    Unknown,
}

/// Probes `address` for at most `timeout`, to find out what listens there.
pub(super) async fn peer(address: &Address, timeout: Duration) -> Peer {
    let (Address::Tcp { host, port } | Address::Tls { host, port, .. }) = address else {
        return Peer::Unknown;
    };

    let mut so_far = Peer::Unknown;
    let probing = async {
        let connect = async || TcpStream::connect((host.as_str(), *port)).await.ok();
        let socket = connect().await?;
        so_far = Peer::Silent;

        let sent = clock::now().at;
        let reply = first_bytes(socket, PING).await;
        let took = clock::now().at.leader_elapsed(sent);
        Some(match reply.as_slice() {
            [b'+' | b'-', ..] => {
                so_far = Peer::Plain(took);
                if first_bytes(connect().await?, HELLO).await.is_empty() { Peer::Proxy } else { so_far }
            }
            [b'H', b'T', b'T', b'P', ..] => Peer::Http,
            _ if speaks_tls(connect().await?, host).await? => Peer::Tls(took),
            [] => Peer::ClosesConnection,
            _ => Peer::Unknown,
        })
    };

    tokio::time::timeout(timeout, probing).await.map_or(so_far, |peer| peer.unwrap_or(Peer::Unknown))
}

/// Sends `request`, and returns the first bytes of the reply. The result is empty if the peer closes the
/// connection.
async fn first_bytes(mut socket: TcpStream, request: &[u8]) -> Vec<u8> {
    let mut reply = Vec::with_capacity(64);
    if socket.write_all(request).await.is_ok() {
        // Ignore a read error: it leaves the reply empty, which counts as a closed connection.
        let _ = socket.read_buf(&mut reply).await;
    }
    reply
}

/// Whether the peer speaks TLS. The probe trusts no authority, so the handshake ends at the server's
/// certificate at the latest.
async fn speaks_tls(socket: TcpStream, host: &str) -> Option<bool> {
    let provider = Arc::new(quorate_host::crypto::provider());
    let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().ok()?;
    let config = config.with_root_certificates(RootCertStore::empty()).with_no_client_auth();
    let name = ServerName::try_from(host.to_owned()).ok()?;
    let error = tokio_rustls::TlsConnector::from(Arc::new(config)).connect(name, socket).await.err()?;
    let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    Some(cause.is_some_and(|cause| !matches!(cause, rustls::Error::InvalidMessage(_))))
}

/// Whether [`peer`] may find a better cause for this error.
pub(super) fn needs_diagnosis(error: &VoterError) -> bool {
    use VoterErrorKind::{Garbage, Timeout, Tls, Unreachable};
    matches!(error.kind, Timeout | Unreachable | Garbage | Tls) && !error.has_own_remedy()
}

/// Replaces a vague error by the cause and remedy that the diagnosed `peer` implies.
pub(super) fn with_diagnosis(error: VoterError, address: &Address, peer: Peer) -> VoterError {
    let is_tls = matches!(address, Address::Tls { .. });
    let is_timeout = error.kind == VoterErrorKind::Timeout;
    let kind = error.kind;
    let because =
        |problem: &str, remedy: &str| VoterError::new(kind).with_problem(problem).with_remedy(remedy);
    let with_scheme = |scheme: &str| {
        let url = address.to_string();
        format!("{scheme}://{}", url.split_once("://").map_or("", |(_, rest)| rest))
    };

    match peer {
        Peer::Plain(_) | Peer::Proxy if is_tls => because(
            "the url asks for TLS, and the server speaks none at this port",
            &format!("give the server's `tls-port`; or, without TLS, write {}", with_scheme("redis")),
        ),
        Peer::Tls(_) if !is_tls => because(
            "the server speaks TLS at this port, and the url does not",
            &format!("write {}", with_scheme("rediss")),
        ),
        Peer::Proxy => VoterError::proxy(),
        Peer::Http => because(
            "an HTTP server or proxy answers at this address",
            "give the port of Redis; a proxy in between must forward plain TCP (HAProxy's `mode tcp`)",
        ),
        Peer::ClosesConnection => because(
            "something accepts connections and closes them, with TLS and without: usually a proxy or balancer that \
             reaches no server",
            "check the servers behind the proxy, and that it lets this host in; or give the address of the server itself",
        ),
        Peer::Plain(took) | Peer::Tls(took) if is_timeout && took >= SLOW_ROUND_TRIP => because(
            &format!("the server answers, but slowly: a round trip takes {} ms", took.as_millis()),
            "look for the delay in the network and at the server (`redis-cli --latency`, SLOWLOG GET); or raise \
             timing.voterTimeout, with timing.ttl",
        ),
        Peer::Plain(_) if is_timeout => because(
            "the server answers PING at once, and Quorate's commands not in time",
            "if writes are paused, as during a failover, wait or type CLIENT UNPAUSE; else look at SLOWLOG GET",
        ),
        Peer::Silent if is_timeout => because(
            "no answer in time, although the server accepts connections",
            "it is suspended, overloaded or busy with a slow command, or a proxy waits for it: look at its host, and at \
             SLOWLOG GET",
        ),
        Peer::Plain(_) | Peer::Tls(_) | Peer::Silent | Peer::Unknown => error,
    }
}
