//! Name resolution and TCP connections.

use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};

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
    Ok(lookup_host((host, port)).await?.collect())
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
