//! Name resolution and TCP connections.

use std::net::{SocketAddr, ToSocketAddrs};
use std::{io, thread};

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

/// An ordered stream of bytes in both directions.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// The addresses of a host name.
///
/// # Errors
///
/// If the host name is unknown, or the lookup fails.
pub async fn resolve(host: String, port: u16) -> io::Result<Vec<SocketAddr>> {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.resolve(&host, port).await;
    }
    // A tokio runtime would wait for a blocking task when the program ends, and a look-up may hang for long.
    let (sender, found) = oneshot::channel();
    thread::Builder::new()
        .name("quorate-resolve".to_owned())
        .spawn(move || sender.send((host, port).to_socket_addrs().map(Iterator::collect)))?;
    found.await.map_err(io::Error::other)?
}

/// Opens a TCP connection with `TCP_NODELAY`, so that small requests are sent at once.
///
/// # Errors
///
/// If the address is unreachable, or the connection is refused.
pub async fn connect(address: SocketAddr) -> io::Result<Box<dyn Stream>> {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.connect(address).await;
    }
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(Box::new(socket))
}
