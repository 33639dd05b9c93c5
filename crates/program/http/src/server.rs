//! An HTTP server with limits on connections, headers and idle time.
//!
//! A process usually has 1,024 descriptors, and the voters need some of them. So connections are limited:
//! when all are in use, a new connection replaces the oldest idle connection. Thousands of idle clients
//! neither lock out a probe nor cost a voter its connection. A Unix socket has a limit of its own, so that no
//! other host can lock out its clients.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::ready;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, io};

use axum::Router;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper::{Method, Request, Response, Uri};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// The default connection limit per listener: half of the file descriptors that a process usually has.
pub const MAX_CONNECTIONS: usize = 512;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connection may be idle until its next request's headers are complete. A request that races with
/// the close fails, so the value avoids common polling intervals.
const IDLE_TIMEOUT: Duration = Duration::from_secs(103);
/// The maximum number of request headers. Quorate's own requests have three headers; a browser sends about
/// fifteen.
const MAX_HEADERS: usize = 64;
/// The buffer size for the headers of a request, and for a response; hyper needs at least 8 KiB.
const MAX_BUFFER_BYTES: usize = 16 * 1024;
/// How long open requests may take when the server closes.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// The delay before `accept` is retried after an error, such as running out of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

type ResponseResult = Result<axum::response::Response, Infallible>;
type ResponseFuture = Pin<Box<dyn Future<Output = ResponseResult> + Send>>;

/// The state of one client connection. Handlers get it as a request extension, in an [`Arc`].
pub struct Connection {
    is_busy: AtomicBool,
    /// Cancelling this token closes the connection.
    pub close_token: CancellationToken,
    /// The client's TCP address, or the Unix socket.
    pub peer: Peer,
}

/// The origin of a client connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Peer {
    /// A TCP client with this address.
    Tcp(SocketAddr),
    /// A client of the Unix socket.
    Socket,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => address.fmt(f),
            Self::Socket => f.write_str("socket"),
        }
    }
}

/// Serves requests until `closing` is cancelled, and then for at most a second more. Each listener has at
/// most `limit` connections.
///
/// # Errors
///
/// If this runtime cannot use a listener.
pub async fn serve(
    listener: TcpListener,
    socket: Option<UnixListener>,
    router: Router,
    limit: usize,
    closing: CancellationToken,
) -> io::Result<()> {
    let listener = tokio::net::TcpListener::from_std(listener)?;
    let socket = socket.map(tokio::net::UnixListener::from_std).transpose()?;
    let [mut tcp_connections, mut unix_connections] =
        [(); 2].map(|()| Connections::new(limit, router.clone(), closing.clone()));

    let from_port = || async {
        let (stream, peer) = accept_tcp(&listener).await?;
        Ok((ready(Ok(stream)), peer))
    };
    let from_socket = || async {
        let Some(socket) = &socket else { return std::future::pending().await };
        Ok((ready(Ok(socket.accept().await?.0)), Peer::Socket))
    };

    tokio::select! {
        () = closing.cancelled() => {}
        () = tcp_connections.accept(from_port) => {}
        () = unix_connections.accept(from_socket) => {}
    }

    // Requests that are still open are cut off with their tasks.
    let closed = async { tokio::join!(tcp_connections.all_closed(), unix_connections.all_closed()) };
    let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, closed).await;
    Ok(())
}

/// Like [`serve`], without a Unix socket. Each connection begins with `handshake`, such as a TLS handshake.
///
/// # Errors
///
/// If this runtime cannot use the listener.
pub async fn serve_with_handshake<S, H>(
    listener: TcpListener,
    router: Router,
    closing: CancellationToken,
    handshake: impl Fn(TcpStream) -> H,
) -> io::Result<()>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    H: Future<Output = io::Result<S>> + Send + 'static,
{
    let listener = tokio::net::TcpListener::from_std(listener)?;
    let mut connections = Connections::new(MAX_CONNECTIONS, router, closing.clone());
    let next = || async { accept_tcp(&listener).await.map(|(stream, peer)| (handshake(stream), peer)) };
    closing.run_until_cancelled(connections.accept(next)).await;
    let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, connections.all_closed()).await;
    Ok(())
}

async fn accept_tcp(listener: &tokio::net::TcpListener) -> io::Result<(TcpStream, Peer)> {
    let (stream, peer) = listener.accept().await?;
    // Turn off Nagle's algorithm, which could delay the small responses. A failure to do so is harmless.
    let _ = stream.set_nodelay(true);
    Ok((stream, Peer::Tcp(peer)))
}

/// A future that yields a new connection's stream once the stream is ready for HTTP.
trait Handshake<S>: Future<Output = io::Result<S>> + Send + 'static {}

impl<S, H: Future<Output = io::Result<S>> + Send + 'static> Handshake<S> for H {}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Stream for S {}

/// The connections of one listener.
struct Connections {
    tasks: JoinSet<()>,
    oldest_first: VecDeque<Arc<Connection>>,
    limit: usize,
    router: Router,
    closing: CancellationToken,
}

impl Connections {
    fn new(limit: usize, router: Router, closing: CancellationToken) -> Self {
        Self { tasks: JoinSet::new(), oldest_first: VecDeque::new(), limit, router, closing }
    }

    async fn accept<S: Stream, H: Handshake<S>, F>(&mut self, next: impl Fn() -> F)
    where
        F: Future<Output = io::Result<(H, Peer)>>,
    {
        loop {
            match next().await {
                Ok((handshake, peer)) => self.open(handshake, peer),
                Err(error) => {
                    tracing::debug!(%error, "a connection was not accepted");
                    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                }
            }
        }
    }

    fn open<S: Stream>(&mut self, handshake: impl Handshake<S>, peer: Peer) {
        while self.tasks.try_join_next().is_some() {}
        // Forget closed connections. An open connection has a second reference, held by its task.
        self.oldest_first.retain(|connection| Arc::strong_count(connection) > 1);
        if self.oldest_first.len() >= self.limit {
            let Some(idle) = self.oldest_first.iter().position(|open| !open.is_busy.load(Ordering::Relaxed))
            else {
                return;
            };
            if let Some(connection) = self.oldest_first.remove(idle) {
                connection.close_token.cancel();
            }
        }
        let connection =
            Connection { is_busy: AtomicBool::new(false), close_token: CancellationToken::new(), peer };
        let connection = Arc::new(connection);
        self.oldest_first.push_back(Arc::clone(&connection));
        self.tasks.spawn(serve_connection(handshake, self.router.clone(), connection, self.closing.clone()));
    }

    async fn all_closed(&mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

async fn serve_connection<S: Stream>(
    handshake: impl Handshake<S>,
    router: Router,
    connection: Arc<Connection>,
    closing: CancellationToken,
) {
    let handshake = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake);
    let Some(Ok(Ok(stream))) = connection.close_token.run_until_cancelled(handshake).await else { return };

    let router_service = TowerToHyperService::new(router);
    let state = Arc::clone(&connection);
    let service = service_fn(move |mut request: Request<Incoming>| {
        connection.is_busy.store(true, Ordering::Relaxed);
        request.extensions_mut().insert(Arc::clone(&connection));
        // `OPTIONS *`, a common check of load balancers, is about the server as a whole.
        if request.uri().path() == "*" {
            *request.uri_mut() = Uri::from_static("/");
        }
        // hyper drops the future when the client hangs up, even before its first poll. A `DELETE` must end
        // its lease anyway.
        let survives_disconnect = request.method() == Method::DELETE;
        let response_future = router_service.call(request);
        let response_future: ResponseFuture =
            if survives_disconnect { spawn_detached(response_future) } else { Box::pin(response_future) };
        let connection = Arc::clone(&connection);
        async move {
            let response = response_future.await?;
            connection.is_busy.store(is_event_stream(&response), Ordering::Relaxed);
            Ok::<_, Infallible>(response)
        }
    });

    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    server.max_headers(MAX_HEADERS).max_buf_size(MAX_BUFFER_BYTES);
    // Hyper then keeps each chunk of a body until it is written, instead of a copy. `/watch` relies on that.
    server.writev(true);
    let mut serving = pin!(server.serve_connection(TokioIo::new(stream), service));

    tokio::select! {
        // A connection first writes what it can, even if it has to close.
        biased;
        // It does not matter how the client ended the connection.
        _ = serving.as_mut() => return,
        () = state.close_token.cancelled() => return,
        () = closing.cancelled() => serving.as_mut().graceful_shutdown(),
    }
    let _ = serving.await;
}

/// Runs a request to its end, also if the returned future is dropped.
fn spawn_detached(response_future: impl Future<Output = ResponseResult> + Send + 'static) -> ResponseFuture {
    let task = tokio::spawn(response_future);
    Box::pin(async { task.await.unwrap_or_else(|_| Ok(StatusCode::INTERNAL_SERVER_ERROR.into_response())) })
}

fn is_event_stream<B>(response: &Response<B>) -> bool {
    response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes() == b"text/event-stream")
}
