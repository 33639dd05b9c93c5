//! Child processes that end with this one, and the five Redis servers among them.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use crate::relay::Relay;
use crate::setting::ROUND_TRIP_MS;

/// How long a server may take to accept connections; it starts in about 10 ms.
const START_LIMIT: Duration = Duration::from_secs(10);
/// Time between two attempts to connect.
const START_POLL: Duration = Duration::from_millis(10);

/// A process that is killed and reaped when this is dropped, also on an error.
pub struct Ended(pub Child);

impl Drop for Ended {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A port that is free now. If another process takes it first, the server reports that, and the run fails.
pub fn free_port() -> Result<u16> {
    Ok(TcpListener::bind(("127.0.0.1", 0))?.local_addr()?.port())
}

/// Waits until something accepts connections on a port.
pub fn wait_for(port: u16) -> Result<()> {
    let began = Instant::now();
    while TcpStream::connect(("127.0.0.1", port)).is_err() {
        if began.elapsed() > START_LIMIT {
            bail!("nothing listens on port {port} after {START_LIMIT:?}");
        }
        thread::sleep(START_POLL);
    }
    Ok(())
}

/// Runs a command while five Redis servers run, and fails if it fails.
pub fn with_servers(command: &str, arguments: &[&str]) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    let mut ports = Vec::new();
    let mut servers = Vec::new();
    for _ in 0..5 {
        let port = free_port()?;
        let server = Command::new("redis-server")
            .args(["--port", &port.to_string(), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"])
            .args(["--repl-backlog-ttl", "0"])
            .arg("--dir")
            .arg(scratch.path())
            .stdout(Stdio::null())
            .spawn()
            .context("redis-server does not start; `make tools` installs it")?;
        servers.push(Ended(server));
        wait_for(port)?;
        ports.push(port);
    }
    run(command, arguments, &[("BENCH_PORTS", listed(ports)), ("BENCH_PIDS", pids(&servers))])
}

/// Runs a command that reaches the Redis servers through a relay with this round trip.
pub fn at_distance(ports: &[u16], round_trip_ms: u32, command: &str, arguments: &[&str]) -> Result<()> {
    let relay = Relay::distant(ports, round_trip_ms)?;
    run(
        command,
        arguments,
        &[("BENCH_PORTS", listed(relay.ports())), (ROUND_TRIP_MS, round_trip_ms.to_string())],
    )
}

/// Runs a command with further variables, and fails if it fails.
pub fn run(command: &str, arguments: &[&str], variables: &[(&str, String)]) -> Result<()> {
    let status = Command::new(command)
        .args(arguments)
        .envs(variables.iter().cloned())
        .status()
        .with_context(|| format!("{command} does not start"))?;
    if !status.success() {
        bail!("{command}: {status}");
    }
    Ok(())
}

/// The value of `BENCH_PIDS`.
pub fn pids(servers: &[Ended]) -> String {
    listed(servers.iter().map(|server| server.0.id()))
}

pub fn listed(values: impl IntoIterator<Item = impl ToString>) -> String {
    values.into_iter().map(|value| value.to_string()).collect::<Vec<_>>().join(",")
}
