//! The network between two sides of one machine, as a process of its own: a signal cuts it, without privileges.
//!
//! A suspended relay passes nothing on and refuses nothing, as a network that drops packets. TCP alone cannot notice
//! it, because the kernel still acknowledges. If the relay is killed, connections end and new ones are refused. It also
//! relays UDP, in one direction, which is enough for gossip. A relay can delay TCP, which puts servers at a distance.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Context, Result, ensure};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::servers::Ended;

/// Servers, and the addresses by which two wrappers reach them.
pub struct Site {
    #[expect(dead_code, reason = "they end with it")]
    pub servers: Vec<Ended>,
    pub relay: Relay,
    pub through_relay: Vec<String>,
    pub direct: Vec<String>,
}

impl Site {
    /// A relay in front of running servers.
    pub fn before(servers: &[String]) -> Result<Self> {
        let way = |server: &String| Ok((SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), server.parse()?));
        let relay = Relay::start(&servers.iter().map(way).collect::<Result<Vec<_>>>()?)?;
        let through_relay = relay.addresses.iter().map(SocketAddr::to_string).collect();
        Ok(Self { servers: Vec::new(), relay, through_relay, direct: servers.to_vec() })
    }
}

pub struct Relay {
    process: Ended,
    /// Where it listens, in the order of `ways`.
    pub addresses: Vec<SocketAddr>,
}

impl Relay {
    /// Each way is the address to listen on, and the target. Port 0 is any free one.
    pub fn start(ways: &[(SocketAddr, SocketAddr)]) -> Result<Self> {
        Self::start_delaying(ways, 0)
    }

    /// Puts these ports of this machine at a distance.
    pub fn distant(ports: &[u16], round_trip_ms: u32) -> Result<Self> {
        let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let ways: Vec<_> = ports.iter().map(|&port| (local(0), local(port))).collect();
        Self::start_delaying(&ways, round_trip_ms)
    }

    pub fn ports(&self) -> Vec<u16> {
        self.addresses.iter().map(SocketAddr::port).collect()
    }

    fn start_delaying(ways: &[(SocketAddr, SocketAddr)], round_trip_ms: u32) -> Result<Self> {
        let words = ways.iter().flat_map(|(from, to)| [from.to_string(), to.to_string()]);
        let mut child = Command::new(env::current_exe()?)
            .args(["relay", &round_trip_ms.to_string()])
            .args(words)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()?;
        let stdout = child.stdout.take().context("no stdout")?;
        let process = Ended(child);
        let lines = BufReader::new(stdout).lines().take(ways.len());
        let addresses = lines.map(|line| Ok(line?.parse()?)).collect::<Result<Vec<_>>>()?;
        ensure!(addresses.len() == ways.len(), "a relay does not listen");
        Ok(Self { process, addresses })
    }

    /// Sends SIGSTOP or SIGKILL.
    pub fn cut(&self, how: Signal) -> Result<()> {
        Ok(kill(Pid::from_raw(i32::try_from(self.process.0.id())?), how)?)
    }
}

/// The relay's process: prints the addresses on which it listens, a line each, and relays until it is killed.
pub fn run(round_trip: Duration, words: &[&str]) -> Result<()> {
    // Nothing else would end it while it is suspended.
    set_pdeathsig(Signal::SIGKILL)?;
    for way in words.chunks_exact(2) {
        let to: SocketAddr = way[1].parse()?;
        let listener = TcpListener::bind(way[0])?;
        let address = listener.local_addr()?;
        let packets = UdpSocket::bind(address)?;
        thread::spawn(move || relay_packets(&packets, to));
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                thread::spawn(move || relay_connection(&client, to, round_trip / 2));
            }
        });
        println!("{address}");
    }
    loop {
        thread::park();
    }
}

fn relay_packets(packets: &UdpSocket, to: SocketAddr) {
    let mut buffer = vec![0; 65_536];
    loop {
        // An error is about an earlier packet, which had no receiver.
        if let Ok((length, _)) = packets.recv_from(&mut buffer) {
            let _ = packets.send_to(&buffer[..length], to);
        }
    }
}

fn relay_connection(client: &TcpStream, to: SocketAddr, delay: Duration) -> io::Result<()> {
    let server = TcpStream::connect(to)?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    thread::scope(|scope| {
        for (mut from, mut to) in [(client, &server), (&server, client)] {
            scope.spawn(move || {
                // With or without an error, this direction has ended.
                let _ = if delay.is_zero() {
                    io::copy(&mut from, &mut to).map(drop)
                } else {
                    copy_delayed(from, to, delay)
                };
                let _ = to.shutdown(Shutdown::Write);
            });
        }
    });
    Ok(())
}

/// Packets are under way side by side, so that the delay of one does not add to that of the next. A thread sleeps more
/// exactly than tokio's timers, which count milliseconds.
fn copy_delayed(mut from: &TcpStream, mut to: &TcpStream, delay: Duration) -> io::Result<()> {
    let (send, in_flight) = channel();
    thread::scope(|scope| {
        scope.spawn(move || {
            let mut buffer = vec![0; 65_536];
            while let Ok(length @ 1..) = from.read(&mut buffer)
                && send.send((Instant::now() + delay, buffer[..length].to_vec())).is_ok()
            {}
        });
        in_flight.into_iter().try_for_each(|(due, bytes)| {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)
        })
    })
}
