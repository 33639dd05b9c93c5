//! A Consul server, and the agent of another machine.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use crate::relay::{Relay, Site};
use crate::servers::{Ended, free_port};

/// As `scripts/tools.sh wrappers` installs it.
pub const PROGRAM: &str = ".tools/consul/bin/consul";
/// The server and the agent listen on 127.0.0.1, and reach each other at these addresses, where the relay listens.
const SERVER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
const AGENT: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 3);
/// How long the first lock may take: the server elects itself, and gossip has to report that the agent is alive.
const START_LIMIT: Duration = Duration::from_mins(1);
const START_POLL: Duration = Duration::from_millis(500);

/// All traffic between the two goes through the relay, also their gossip.
pub fn site(folder: &Path) -> Result<Site> {
    let server_http = free_port()?;
    let agent_http = free_port()?;
    let rpc = free_port()?;
    let server_gossip = free_port()?;
    let agent_gossip = free_port()?;
    let way =
        |outside, port| (SocketAddr::from((outside, port)), SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let relay = Relay::start(&[way(SERVER, rpc), way(SERVER, server_gossip), way(AGENT, agent_gossip)])?;
    let mut server = agent(&folder.join("server"), SERVER, server_http, server_gossip);
    server.args(["-server", "-bootstrap-expect=1", &format!("-server-port={rpc}")]);
    let mut client = agent(&folder.join("agent"), AGENT, agent_http, agent_gossip);
    client.args([&format!("-retry-join={SERVER}:{server_gossip}"), "-retry-interval=1s"]);
    let site = Site {
        servers: vec![Ended(server.spawn()?), Ended(client.spawn()?)],
        relay,
        through_relay: vec![format!("127.0.0.1:{agent_http}")],
        direct: vec![format!("127.0.0.1:{server_http}")],
    };
    wait_for_locks(&site.through_relay[0])?;
    Ok(site)
}

fn wait_for_locks(address: &str) -> Result<()> {
    let began = Instant::now();
    while !lock(address, "ready").arg("true").stdout(Stdio::null()).stderr(Stdio::null()).status()?.success()
    {
        if began.elapsed() > START_LIMIT {
            bail!("no lock through Consul's agent after {START_LIMIT:?}");
        }
        thread::sleep(START_POLL);
    }
    Ok(())
}

fn agent(folder: &Path, outside: Ipv4Addr, http: u16, gossip: u16) -> Command {
    let mut agent = Command::new(PROGRAM);
    agent
        .args(["agent", "-bind=127.0.0.1", "-client=127.0.0.1", &format!("-advertise={outside}")])
        .args([&format!("-http-port={http}"), &format!("-serf-lan-port={gossip}"), "-serf-wan-port=-1"])
        // By default both have this machine's name, and look for a newer version.
        .args([&format!("-node=node-{http}"), "-dns-port=-1", "-hcl=disable_update_check = true"])
        .arg("-data-dir")
        .arg(folder)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    agent
}

/// `consul lock`, to which the command is still to be added.
pub fn lock(address: &str, name: &str) -> Command {
    let mut lock = Command::new(PROGRAM);
    lock.args(["lock", &format!("-http-addr={address}"), "-shell=false", name]);
    lock
}
