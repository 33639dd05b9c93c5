//! How `quorate resign` finds the agents of this host.
//!
//! Each has a socket in the abstract namespace, named after its address. The kernel shows these names to all processes
//! in the same network namespace, and removes them with the process. Nothing is ever sent there.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as Name, UnixDatagram};
use std::{fs, io};

/// The kernel's list of Unix sockets.
pub const SOCKET_TABLE: &str = "/proc/net/unix";

/// How an agent came by its port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortChoice {
    /// It is the default one, or that of `http.listen`.
    Configured,
    /// The default one was taken.
    Moved,
}

impl PortChoice {
    /// Earlier releases of `quorate resign` take every name below `quorate/` for an agent that has moved.
    fn prefix(self) -> &'static str {
        match self {
            Self::Configured => "quorate-configured/",
            Self::Moved => "quorate/",
        }
    }
}

/// Shows where this agent listens, until the value is dropped. If it fails, only the log has the address.
#[must_use]
pub fn show(address: SocketAddr, choice: PortChoice) -> Option<UnixDatagram> {
    let name = Name::from_abstract_name(format!("{}{address}", choice.prefix())).ok()?;
    UnixDatagram::bind_addr(&name).ok()
}

/// Where such agents can be reached. Any process can show an address of this host, so do not trust them.
///
/// # Errors
///
/// If [`SOCKET_TABLE`] cannot be read.
pub fn agents(choice: PortChoice) -> io::Result<Vec<SocketAddr>> {
    // The names of other sockets may be any bytes.
    let table = fs::read(SOCKET_TABLE)?;
    let table = String::from_utf8_lossy(&table);
    let prefix = format!(" @{}", choice.prefix());
    let shown = table.lines().filter_map(|line| line.split_once(&prefix)?.1.parse().ok());
    Ok(shown.map(reachable).filter(|&address| is_of_this_host(address)).collect())
}

/// Only an address of this host can be bound.
fn is_of_this_host(mut address: SocketAddr) -> bool {
    address.set_port(0);
    !UdpSocket::bind(address).is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}

/// The address at which processes of this host reach an agent that listens on `bound`.
#[must_use]
pub fn reachable(bound: SocketAddr) -> SocketAddr {
    let ip = match bound.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        // The socket takes IPv4, too, and more hosts have a loopback of IPv4 than one of IPv6.
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        ip => ip,
    };
    SocketAddr::new(ip, bound.port())
}
