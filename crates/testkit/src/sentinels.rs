//! A primary with a replica under three real Sentinels.

use std::time::Duration;

use quorate_local::{LocalServer, ServerOptions};

use super::candidate::{boot, eventually, since};
use super::failover::follow;
use super::{PATIENT, Version, start};

/// The Sentinels never fail over unless a test asks for it.
pub struct Sentinels {
    pub sentinels: Vec<LocalServer>,
    /// The first is the primary at the start.
    pub servers: Vec<LocalServer>,
}

impl Sentinels {
    pub const NAME: &str = "main";

    pub fn new(version: Version) -> Self {
        Self::of(&version.options())
    }

    /// Servers and Sentinels have these options.
    pub fn of(options: &ServerOptions) -> Self {
        let servers = vec![start(options.clone()), start(options.clone())];
        follow(&servers[1], &servers[0]);
        let watching = ServerOptions { is_sentinel: true, ..options.clone() }
            .line(format!("sentinel monitor main 127.0.0.1 {} 2", servers[0].port()))
            .line("sentinel down-after-milliseconds main 600000")
            .line("sentinel failover-timeout main 5000");
        Self { sentinels: (0..3).map(|_| start(watching.clone())).collect(), servers }
    }

    /// `127.0.0.1:PORT` of each Sentinel, with commas.
    pub fn hosts(&self) -> String {
        hosts(&self.sentinels)
    }

    pub fn url(&self) -> String {
        format!("redis+sentinel://{}/main", self.hosts())
    }

    /// The index of the server that this Sentinel names.
    pub fn named_by(&self, sentinel: usize) -> usize {
        let address =
            self.sentinels[sentinel].command(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"]).unwrap();
        self.servers.iter().position(|server| address.ends_with(&format!("\n{}", server.port()))).unwrap()
    }

    /// A planned failover. Returns when all Sentinels name the other server; the old primary is writable for long after.
    pub fn fail_over(&self) {
        let old = self.named_by(0);
        self.until_they_name(1 - old, || {
            // Refused while no replica is known, or while a failover is under way.
            if self.named_by(0) == old {
                let _ = self.sentinels[0].command(&["SENTINEL", "FAILOVER", "main"]);
            }
        });
    }

    /// Cuts the primary off from everybody but the clients that are connected to it. It stays a primary. Returns when all
    /// Sentinels name the other server.
    pub fn partition(&self) {
        eventually("the Sentinels know each other and the replica", || {
            self.sentinels.iter().all(|sentinel| {
                let facts = sentinel.command(&["INFO", "sentinel"]).unwrap();
                facts.contains("slaves=1,sentinels=3")
            })
        });
        let old = self.named_by(0);
        let primary = &self.servers[old];
        primary.command(&["CONFIG", "SET", "port", "0"]).unwrap();
        let clients = primary.command(&["CLIENT", "LIST"]).unwrap();
        for client in
            clients.lines().filter(|line| line.contains(" name=sentinel-") || line.contains(" flags=S"))
        {
            let id = client.split(['=', ' ']).nth(1).unwrap();
            primary.command(&["CLIENT", "KILL", "ID", id]).unwrap();
        }
        for sentinel in &self.sentinels {
            sentinel.command(&["SENTINEL", "SET", "main", "down-after-milliseconds", "2000"]).unwrap();
        }
        self.until_they_name(1 - old, || {});
    }

    /// A Sentinel that has waited for the processor for two seconds does nothing for thirty.
    fn until_they_name(&self, server: usize, urge: impl Fn()) {
        let begun = boot();
        while (0..self.sentinels.len()).any(|sentinel| self.named_by(sentinel) != server) {
            assert!(since(begun) < 8 * PATIENT, "no failover");
            urge();
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

pub(super) fn hosts(servers: &[LocalServer]) -> String {
    servers.iter().map(|server| format!("127.0.0.1:{}", server.port())).collect::<Vec<_>>().join(",")
}
