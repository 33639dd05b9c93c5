//! How `quorate resign` finds the candidates of this host.
//!
//! Each candidate binds a socket in the abstract namespace, named after its address. The kernel shows these
//! names to all processes in the same network namespace, and removes them with the process. Nothing is ever
//! sent there.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as Name, UnixDatagram};
use std::{fs, io};

/// The kernel's list of Unix sockets.
pub const UNIX_SOCKET_TABLE_PATH: &str = "/proc/net/unix";

/// Whether a candidate listens on its configured port or on a fallback port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortChoice {
    /// The candidate uses the default port, or the port of `http.listen`.
    Configured,
    /// The default port was taken, so the candidate uses a port that the kernel chose.
    Fallback,
}

impl PortChoice {
    /// The prefix of the socket's name. The prefixes differ, so that [`discover_candidates`] can tell them apart.
    fn prefix(self) -> &'static str {
        match self {
            Self::Configured => "quorate-configured/",
            Self::Fallback => "quorate/",
        }
    }
}

/// Advertises this candidate's address until the returned socket is dropped. On failure, only the log has the
/// address.
#[must_use]
pub fn advertise(address: SocketAddr, choice: PortChoice) -> Option<UnixDatagram> {
    let name = Name::from_abstract_name(format!("{}{address}", choice.prefix())).ok()?;
    UnixDatagram::bind_addr(&name).ok()
}

/// The advertised addresses of this host's candidates with the given port choice. Do not trust the result:
/// any local process can advertise an address.
///
/// # Errors
///
/// If [`UNIX_SOCKET_TABLE_PATH`] cannot be read.
pub fn discover_candidates(choice: PortChoice) -> io::Result<Vec<SocketAddr>> {
    // Read bytes instead of a string, because other programs' socket names need not be valid UTF-8.
    let table = fs::read(UNIX_SOCKET_TABLE_PATH)?;
    let table = String::from_utf8_lossy(&table);
    let prefix = format!(" @{}", choice.prefix());
    let advertised = table.lines().filter_map(|line| line.split_once(&prefix)?.1.parse().ok());
    Ok(advertised.map(connectable_address).filter(|&address| is_local_address(address)).collect())
}

/// Whether the address belongs to this host, tested by binding to it.
fn is_local_address(mut address: SocketAddr) -> bool {
    address.set_port(0);
    !UdpSocket::bind(address).is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}

/// The address at which processes of this host reach a candidate that listens on `bound`.
#[must_use]
pub fn connectable_address(bound: SocketAddr) -> SocketAddr {
    let ip = match bound.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        // Use IPv4 loopback: a socket on `[::]` also accepts IPv4, and some hosts have no IPv6 loopback.
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        ip => ip,
    };
    SocketAddr::new(ip, bound.port())
}
