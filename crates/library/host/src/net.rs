//! The name service, and connections by TCP.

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
/// The name service does not know it, or has failed.
pub async fn resolve(host: String, port: u16) -> io::Result<Vec<SocketAddr>> {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.resolve(&host, port).await;
    }
    Ok(lookup_host((host, port)).await?.collect())
}

/// Opens a connection for small requests, which do not wait until there is more to send.
///
/// # Errors
///
/// The address cannot be reached, or refuses.
pub async fn connect(address: SocketAddr) -> io::Result<Box<dyn Stream>> {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.connect(address).await;
    }
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(Box::new(socket))
}
