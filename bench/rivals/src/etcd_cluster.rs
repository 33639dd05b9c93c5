//! Three members of etcd on loopback. At a distance they are as far from each other as from their clients.

use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::relay::Relay;
use crate::servers::{self, Ended, free_port, listed, pids, wait_for};
use crate::setting::round_trip_ms;

const MEMBERS: usize = 3;

/// Ends when it is dropped.
pub struct Cluster {
    /// The addresses for clients.
    pub endpoints: Vec<String>,
    members: Vec<Ended>,
    _relay: Option<Relay>,
    _data: TempDir,
}

impl Cluster {
    pub fn start() -> Result<Self> {
        let data = tempfile::tempdir()?;
        // Those for clients, then those for peers.
        let ports = (0..2 * MEMBERS).map(|_| free_port()).collect::<Result<Vec<_>>>()?;
        let relay = (round_trip_ms() > 0).then(|| Relay::distant(&ports, round_trip_ms())).transpose()?;
        let advertised = relay.as_ref().map_or_else(|| ports.clone(), Relay::ports);
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let peers =
            listed((0..MEMBERS).map(|index| format!("m{index}={}", url(advertised[MEMBERS + index]))));
        let mut members = Vec::new();
        for index in 0..MEMBERS {
            let member = Command::new("etcd")
                .args(["--name", &format!("m{index}"), "--initial-cluster", &peers])
                .args(["--listen-client-urls", &url(ports[index])])
                .args(["--advertise-client-urls", &url(advertised[index])])
                .args(["--listen-peer-urls", &url(ports[MEMBERS + index])])
                .args(["--initial-advertise-peer-urls", &url(advertised[MEMBERS + index])])
                .arg("--data-dir")
                .arg(data.path().join(format!("m{index}")))
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .context("etcd does not start; `scripts/tools.sh etcd` installs it")?;
            members.push(Ended(member));
        }
        ports[..MEMBERS].iter().try_for_each(|&port| wait_for(port))?;
        let endpoints = advertised[..MEMBERS].iter().map(|port| format!("127.0.0.1:{port}")).collect();
        Ok(Self { endpoints, members, _relay: relay, _data: data })
    }
}

/// Runs a command while a cluster runs: `BENCH_ETCD` has its addresses, and `BENCH_PIDS` its members.
pub fn with_etcd(command: &str, arguments: &[&str]) -> Result<()> {
    let cluster = Cluster::start()?;
    let variables = [("BENCH_ETCD", cluster.endpoints.join(",")), ("BENCH_PIDS", pids(&cluster.members))];
    servers::run(command, arguments, &variables)
}
