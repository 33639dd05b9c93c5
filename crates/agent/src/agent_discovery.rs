//! How `quorate resign` finds agents that took another port, because the default one was taken.
//!
//! Each has a socket in the abstract namespace, named after its address. The kernel shows these names to all processes
//! in the same network namespace, and removes them with the process. Nothing is ever sent there.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as Name, UnixDatagram};

const PREFIX: &str = "quorate/";

/// Shows where this agent listens, until the value is dropped. If it fails, only the log has the address.
pub(crate) fn show(address: SocketAddr) -> Option<UnixDatagram> {
    let name = Name::from_abstract_name(format!("{PREFIX}{address}")).ok()?;
    UnixDatagram::bind_addr(&name).ok()
}

/// Where such agents listen. Any process can show an address, so do not trust them.
#[must_use]
pub fn agents() -> Vec<SocketAddr> {
    // The names of other sockets may be any bytes.
    let table = fs::read("/proc/net/unix").unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    let prefix = format!(" @{PREFIX}");
    table.lines().filter_map(|line| line.split_once(&prefix)?.1.parse().ok()).collect()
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
