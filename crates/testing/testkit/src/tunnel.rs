//! A tunnel from a cluster of `scripts/cluster.sh` to a port of this host's loopback.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// A tunnel, closed when dropped.
pub struct Tunnel {
    /// The tunnel's address inside the cluster.
    pub address: String,
    child: Child,
}

impl Tunnel {
    pub fn open(cluster: &str, port: u16) -> Self {
        let mut command = Command::new(Path::new(crate::REPOSITORY).join("scripts/cluster.sh"));
        command.env("CLUSTER", cluster).args(["reach", &port.to_string()]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut address = String::new();
        BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut address).unwrap();
        let tunnel = Self { address: address.trim().to_owned(), child };
        assert!(!tunnel.address.is_empty(), "no way to port {port}");
        tunnel
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        drop(self.child.stdin.take());
        let _ = self.child.wait();
    }
}
