//! Opens a byte stream to a voter over TCP, TLS or a Unix socket, with errors that say what went wrong.
//!
//! Callers limit every wait. Each write adds to a limited budget of bytes that the stream may read, so that
//! an endless response cannot fill the memory.

pub(crate) mod tls;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_host::{clock, net, task};
use quorate_proto::Moment;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::UnixStream;
use tokio::sync::Mutex;
use tokio::task::JoinHandle;

use self::tls::CertificateValidity;
use crate::error::{VoterError, VoterErrorKind};
use crate::settings::Address;

/// How many bytes each write adds to the stream's read budget. At most 1,600 polls per request queue are
/// outstanding (`connection::batches`), usually of less than 1 KiB each, and notifications have about 100 bytes.
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// The most bytes that are read between two writes: enough for the responses to five request queues, each
/// with its maximum of requests in flight.
const MAX_READ_BYTES_BETWEEN_WRITES: usize = 8 * MAX_RESPONSE_BYTES;
/// The longest time for which an address is tried alone before the next one is tried, too, as RFC 8305 recommends.
const MAX_NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(250);
/// The shortest such time. An address that works usually accepts sooner, so that no second connection is opened.
const MIN_NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(50);
/// The advice for a connection that is closed early, as a TLS server does after a plaintext request.
const CLOSED_EARLY_ADVICE: &str = "closed before the first response: a server with TLS needs the scheme rediss://, or a proxy may have no server behind it";
/// The advice for an unanswered TLS handshake. A plaintext server stays silent, because it waits for the end
/// of a line.
const HANDSHAKE_TIMEOUT_ADVICE: &str =
    "no answer to the TLS handshake yet: the server is slow, or has no TLS and needs the scheme redis://";

pub(super) type Stream = ReadLimited<Box<dyn net::Stream>>;

type ResolveResult = Result<Vec<SocketAddr>, VoterError>;

/// The timeouts with which a connection is opened.
#[derive(Clone, Copy)]
pub(super) struct ConnectTimeouts {
    /// The timeout of the requests that wait for the connection.
    pub(super) request: Duration,
    /// The timeout of the connection's own commands, such as a subscription.
    pub(super) command: Duration,
}

impl ConnectTimeouts {
    /// How long an address is tried alone. The other half of the request's timeout is left for the next address.
    fn next_address_delay(self) -> Duration {
        (self.request / 2).clamp(MIN_NEXT_ADDRESS_DELAY, MAX_NEXT_ADDRESS_DELAY)
    }
}

/// Resolves one host name, with one look-up at a time.
///
/// A look-up cannot be cancelled and occupies a thread. So when an attempt runs out of time,
/// the next attempt waits for the same look-up.
#[derive(Default)]
struct Resolver {
    /// The current DNS lookup. The mutex stays locked while a caller waits for the result.
    running: Mutex<Option<Lookup>>,
}

struct Lookup {
    /// The host and port being resolved. They change when the primary under Sentinel or in a cluster fails
    /// over.
    name: (String, u16),
    task: JoinHandle<io::Result<Vec<SocketAddr>>>,
    found: Option<ResolveResult>,
}

impl Lookup {
    fn begin(host: &str, port: u16) -> Self {
        Self {
            name: (host.to_owned(), port),
            task: task::spawn(net::resolve(host.to_owned(), port)),
            found: None,
        }
    }

    async fn end(&mut self, host: &str) {
        if self.found.is_none() {
            let failed = |why: &dyn std::fmt::Display| {
                Err(VoterError::with(VoterErrorKind::Dns, format!("{host}: {why}")))
            };
            self.found = Some(match (&mut self.task).await {
                Ok(Ok(addresses)) if !addresses.is_empty() => Ok(addresses),
                Ok(Ok(_)) => failed(&"no address"),
                Ok(Err(error)) => failed(&error),
                Err(error) => failed(&error),
            });
        }
    }
}

impl Resolver {
    async fn resolve(&self, host: &str, port: u16) -> ResolveResult {
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, port)]);
        }
        let mut running = self.running.lock().await;
        running.take_if(|lookup| (lookup.name.0.as_str(), lookup.name.1) != (host, port));
        running.get_or_insert_with(|| Lookup::begin(host, port)).end(host).await;
        running.take().and_then(|lookup| lookup.found).unwrap_or_else(|| Ok(Vec::new()))
    }

    /// Resolves the host name in advance, and keeps the result for the next call of [`Self::resolve`].
    async fn pre_resolve(&self, host: &str, port: u16) {
        if host.parse::<IpAddr>().is_err() {
            let mut running = self.running.lock().await;
            running.get_or_insert_with(|| Lookup::begin(host, port)).end(host).await;
        }
    }

    /// Whether a look-up has begun and not ended.
    fn is_waiting(&self) -> bool {
        let running = self.running.try_lock();
        running.map_or(true, |running| running.as_ref().is_some_and(|lookup| lookup.found.is_none()))
    }
}

/// The DNS resolver of one voter, and the progress of its connection attempts, which makes errors more
/// specific.
#[derive(Default)]
pub(super) struct Dialer {
    resolver: Resolver,
    /// Of a name with several IP addresses, the one that last accepted a connection.
    last_address: Arc<quorate_host::sync::Mutex<Option<SocketAddr>>>,
    /// Whether the next connection tries `last_address` first. Otherwise it tries that address last, because it
    /// replaces a connection that has failed, perhaps to a proxy that still accepts.
    prefers_last_address: AtomicBool,
    /// Whether the current attempt has a TCP connection, but no TLS session.
    is_connected: AtomicBool,
    /// Whether the current attempt uses TLS.
    is_tls: AtomicBool,
    /// Whether a connection to this voter has ever succeeded. If so, errors are not blamed on the URL's
    /// scheme.
    has_ever_connected: AtomicBool,
    /// When the server last responded to a step of connecting.
    last_connect_progress: quorate_host::sync::Mutex<Moment>,
    /// The server's certificate in the latest handshake.
    certificate: quorate_host::sync::Mutex<Option<CertificateValidity>>,
}

impl Dialer {
    /// A dialer for connections next to a working one of this dialer. It begins with the same IP address, and keeps
    /// its progress to itself.
    pub(super) fn for_second_connection(&self) -> Self {
        let dialer = Self { last_address: Arc::clone(&self.last_address), ..Self::default() };
        dialer.record_success();
        dialer.prefer_last_address(true);
        dialer
    }

    pub(super) fn prefer_last_address(&self, has_worked: bool) {
        self.prefers_last_address.store(has_worked, Ordering::Relaxed);
    }

    pub(super) fn certificate(&self) -> Option<CertificateValidity> {
        *self.certificate.lock()
    }

    pub(super) fn record_connect_progress(&self) {
        *self.last_connect_progress.lock() = clock::now().at;
    }

    pub(super) fn last_connect_progress(&self) -> Moment {
        *self.last_connect_progress.lock()
    }

    /// Records that a connection was opened successfully, so that later errors are not blamed on the URL's
    /// scheme.
    pub(super) fn record_success(&self) {
        self.has_ever_connected.store(true, Ordering::Relaxed);
    }

    /// Returns when the host name, if there is one, is resolved.
    pub(super) async fn pre_resolve(&self, address: &Address) {
        if let Address::Tcp { host, port } | Address::Tls { host, port, .. } = address {
            self.resolver.pre_resolve(host, *port).await;
        }
    }

    /// Adds a likely cause to a timeout or a lost connection: the name service if no host name is resolved
    /// yet, or the URL's scheme if no connection ever succeeded.
    pub(super) fn refine_error(&self, error: VoterError) -> VoterError {
        if error.kind == VoterErrorKind::Timeout && self.resolver.is_waiting() {
            return VoterError::with(VoterErrorKind::Dns, "the name service has not answered yet").with_remedy(
                "it may only be slow: candidates go on waiting for it; check the name service of this host",
            );
        }
        let is_unknown =
            self.is_connected.load(Ordering::Relaxed) && !self.has_ever_connected.load(Ordering::Relaxed);
        match error.kind {
            VoterErrorKind::Unreachable if is_unknown => error.and(CLOSED_EARLY_ADVICE),
            VoterErrorKind::Timeout if is_unknown && self.is_tls.load(Ordering::Relaxed) => {
                error.and(HANDSHAKE_TIMEOUT_ADVICE)
            }
            _ => error,
        }
    }

    async fn connect(
        &self,
        host: &str,
        port: u16,
        timeouts: ConnectTimeouts,
    ) -> Result<Box<dyn net::Stream>, VoterError> {
        let addresses = self.resolver.resolve(host, port).await?;
        let has_several = addresses.len() > 1;
        let prefers_last = self.prefers_last_address.load(Ordering::Relaxed);
        let addresses = in_dialling_order(addresses, *self.last_address.lock(), prefers_last);
        let connect = |address| async move {
            let socket = net::connect(address).await.map_err(|error| VoterError::from_io_error(&error))?;
            Ok((address, socket))
        };
        let (address, socket) = first_success(addresses.into_iter().map(connect).collect(), timeouts).await?;
        if has_several {
            *self.last_address.lock() = Some(address);
        }
        self.is_connected.store(true, Ordering::Relaxed);
        self.record_connect_progress();
        Ok(socket)
    }
}

/// Opens a stream to a voter.
pub(super) async fn dial(
    address: &Address,
    dialer: &Dialer,
    timeouts: ConnectTimeouts,
) -> Result<Stream, VoterError> {
    dialer.is_connected.store(false, Ordering::Relaxed);
    dialer.is_tls.store(address.tls().is_some(), Ordering::Relaxed);
    let stream: Box<dyn net::Stream> = match address {
        Address::Unix { path } => {
            Box::new(UnixStream::connect(path).await.map_err(|error| VoterError::from_io_error(&error))?)
        }
        Address::Group(_) => return Err(VoterError::new(VoterErrorKind::Cluster)),
        Address::Tcp { host, port } => dialer.connect(host, *port, timeouts).await?,
        Address::Tls { host, port, tls } => {
            let config = tls::client_config(tls).await?;
            let name = tls::server_name(tls, host)?;
            let socket = dialer.connect(host, *port, timeouts).await?;
            let session = tokio_rustls::TlsConnector::from(config).connect(name, socket).await;
            dialer.is_connected.store(session.is_err(), Ordering::Relaxed);
            let session = session.map_err(|error| tls::handshake_error(&error))?;
            let validity = session.get_ref().1.peer_certificates().and_then(CertificateValidity::of_chain);
            *dialer.certificate.lock() = validity;
            Box::new(session)
        }
    };
    dialer.record_connect_progress();
    Ok(ReadLimited { stream, budget: MAX_RESPONSE_BYTES })
}

/// Begins with the `last` address or with its successor, and lets IPv4 and IPv6 alternate, so that a family without a
/// route costs only one delay.
fn in_dialling_order(
    mut addresses: Vec<SocketAddr>,
    last: Option<SocketAddr>,
    prefers_last: bool,
) -> Vec<SocketAddr> {
    if let Some(place) = addresses.iter().position(|&address| Some(address) == last) {
        addresses.rotate_left(place + usize::from(!prefers_last));
    }
    for next in 1..addresses.len() {
        let was_ipv4 = addresses[next - 1].is_ipv4();
        if let Some(offset) = addresses[next..].iter().position(|address| address.is_ipv4() != was_ipv4) {
            addresses[next..=next + offset].rotate_right(1);
        }
    }
    addresses
}

/// Returns the first success, or else the last error. Each attempt begins when an earlier one has failed, or after
/// a delay. The attempts do not all begin at once, because a TLS server logs each dropped connection.
pub(super) async fn first_success<T>(
    attempts: Vec<impl Future<Output = Result<T, VoterError>>>,
    timeouts: ConnectTimeouts,
) -> Result<T, VoterError> {
    let mut waiting = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut last_error = VoterError::new(VoterErrorKind::Unreachable);
    loop {
        running.extend(waiting.next());
        let ended = if waiting.len() == 0 {
            Ok(running.next().await)
        } else {
            tokio::time::timeout(timeouts.next_address_delay(), running.next()).await
        };
        match ended {
            Ok(Some(Ok(success))) => return Ok(success),
            Ok(Some(Err(error))) => last_error = error,
            Ok(None) => return Err(last_error),
            Err(_) => {}
        }
    }
}

/// A stream that fails when its read budget is used up. Each write adds to the budget.
pub(super) struct ReadLimited<S> {
    stream: S,
    budget: usize,
}

impl<S: AsyncRead + Unpin> AsyncRead for ReadLimited<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buf);
        self.budget = self.budget.saturating_sub(buf.filled().len() - before);
        if self.budget == 0 {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, "the answer does not end")));
        }
        polled
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ReadLimited<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.budget = (self.budget + MAX_RESPONSE_BYTES).min(MAX_READ_BYTES_BETWEEN_WRITES);
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    const DEFAULT_TIMEOUTS: ConnectTimeouts =
        ConnectTimeouts { request: Duration::from_millis(500), command: Duration::from_secs(1) };

    /// Connects to a name that has these addresses.
    async fn connect_to(dialer: &Dialer, addresses: Vec<SocketAddr>) -> bool {
        let task = task::spawn(async move { Ok(addresses) });
        *dialer.resolver.running.lock().await =
            Some(Lookup { name: ("redis.example".to_owned(), 6379), task, found: None });
        dialer.connect("redis.example", 6379, DEFAULT_TIMEOUTS).await.is_ok()
    }

    #[tokio::test]
    async fn check_dials_only_address_that_works_and_reconnect_only_next_one() -> io::Result<()> {
        let listeners = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?];
        let [first, second] = [listeners[0].local_addr()?, listeners[1].local_addr()?];
        let dialer = Dialer::default();
        assert!(connect_to(&dialer, vec![first, second]).await);
        assert!(connect_to(&dialer.for_second_connection(), vec![second, first]).await);
        assert!(connect_to(&dialer, vec![first, second]).await);

        for (listener, expected) in listeners.iter().zip([2, 1]) {
            listener.set_nonblocking(true)?;
            assert_eq!(listener.incoming().map_while(Result::ok).count(), expected);
        }
        Ok(())
    }

    #[tokio::test]
    async fn next_address_follows_silent_one_after_delay_and_failed_one_at_once() {
        let attempt = async |outcome: Option<Result<(), VoterError>>| match outcome {
            Some(outcome) => outcome,
            None => std::future::pending().await,
        };
        let refused = Err(VoterError::new(VoterErrorKind::Refused));
        let first = |outcomes: [_; 2]| first_success(outcomes.map(attempt).into(), DEFAULT_TIMEOUTS);

        let began = clock::now().at;
        assert_eq!(first([None, Some(Ok(()))]).await, Ok(()));
        assert!(clock::now().at.leader_elapsed(began) >= MAX_NEXT_ADDRESS_DELAY);
        let at_once =
            tokio::time::timeout(MAX_NEXT_ADDRESS_DELAY / 2, first([Some(refused.clone()), Some(Ok(()))]));
        assert_eq!(at_once.await, Ok(Ok(())));
        assert_eq!(first([Some(refused.clone()), Some(refused.clone())]).await, refused);
    }

    #[test]
    fn next_address_delay_is_half_of_request_timeout_within_limits() {
        for (request, delay) in [(50, 50), (100, 50), (300, 150), (500, 250), (7500, 250)] {
            let timeouts = ConnectTimeouts { request: Duration::from_millis(request), ..DEFAULT_TIMEOUTS };
            assert_eq!(timeouts.next_address_delay(), Duration::from_millis(delay));
        }
    }

    #[test]
    fn address_families_alternate() {
        let [a6, b6, c6] = [1, 2, 3].map(|port| SocketAddr::from(([0_u16; 8], port)));
        let [a4, b4] = [1, 2].map(|port| SocketAddr::from(([0_u8; 4], port)));
        assert_eq!(in_dialling_order(vec![a6, b6, c6, a4, b4], None, false), [a6, a4, b6, b4, c6]);
        assert_eq!(in_dialling_order(vec![a6, b6, c6, a4, b4], Some(b4), true), [b4, a6, a4, b6, c6]);
        assert_eq!(in_dialling_order(vec![a6, b6, c6], Some(b6), false), [c6, a6, b6]);
    }

    #[tokio::test]
    async fn slow_dns_lookup_is_reported_and_result_kept() {
        let (response, responded) = tokio::sync::oneshot::channel::<()>();
        let address = SocketAddr::from(([127, 0, 0, 1], 6379));
        let task = quorate_host::task::spawn(async move {
            let _ = responded.await;
            Ok(vec![address])
        });
        let dialer = Dialer::default();
        *dialer.resolver.running.lock().await =
            Some(Lookup { name: ("redis.example".to_owned(), 6379), task, found: None });
        let url = Address::Tcp { host: "redis.example".to_owned(), port: 6379 };
        let short_wait = tokio::time::timeout(Duration::from_millis(5), dialer.pre_resolve(&url)).await;
        assert!(short_wait.is_err());
        let error = dialer.refine_error(VoterError::new(VoterErrorKind::Timeout));
        assert!(error.kind == VoterErrorKind::Dns && error.to_string().contains("name service"), "{error}");
        assert_eq!(response.send(()), Ok(()));
        dialer.pre_resolve(&url).await;
        assert_eq!(
            dialer.refine_error(VoterError::new(VoterErrorKind::Timeout)).kind,
            VoterErrorKind::Timeout,
            "the server is silent"
        );
        assert_eq!(dialer.resolver.resolve("redis.example", 6379).await, Ok(vec![address]));
    }
}
