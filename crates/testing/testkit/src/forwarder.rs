//! A TCP proxy that injects network faults: it can cut, delay, reset or redirect connections.

use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use socket2::SockRef;

use super::candidate::boot_time;

/// How often a blocked connection checks whether the network is back.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How many packets may be on their way in one direction before the sender has to wait.
const MAX_IN_FLIGHT: usize = 64;

/// Forwards TCP to a port of this host, until it is dropped.
pub struct Forwarder {
    address: SocketAddr,
    shared: Arc<Shared>,
}

struct Shared {
    /// The delay of every packet.
    delay_us: AtomicU64,
    target: AtomicU16,
    /// The targets that connections go to in turn; if empty, all go to `target`.
    round_robin_ports: Vec<u16>,
    is_cut: AtomicBool,
    /// Whether a cut lets data from the target through.
    is_one_way: AtomicBool,
    should_stop: AtomicBool,
    /// How many packets to the target have been read and not delivered.
    delayed_packets: AtomicUsize,
    /// How many packets to the target have been read.
    requests: AtomicUsize,
    /// How many connections have been made to this address.
    accepted: AtomicUsize,
    /// Connections with a number below this one lose all their packets.
    blackholed_connections: AtomicUsize,
    open: Mutex<Vec<Arc<Connection>>>,
}

struct Packet {
    due: Duration,
    bytes: Vec<u8>,
}

struct Connection {
    /// How many connections were accepted before this one.
    number: usize,
    client: TcpStream,
    upstream: TcpStream,
    is_reset: AtomicBool,
}

impl Forwarder {
    pub fn to(target: u16) -> Self {
        Self::at(Ipv4Addr::LOCALHOST.into(), target)
    }

    /// Delays each packet in both directions.
    pub fn slow(target: u16, delay: Duration) -> Self {
        let forwarder = Self::to(target);
        forwarder.delay(delay);
        forwarder
    }

    /// Listens on another address of this host.
    pub fn at(address: IpAddr, target: u16) -> Self {
        Self::listen((address, 0).into(), target, Vec::new())
    }

    /// Sends each new connection to the next of these ports, as a balancer does.
    pub fn balancing(address: SocketAddr, targets: &[u16]) -> Self {
        Self::listen(address, 0, targets.to_vec())
    }

    fn listen(address: SocketAddr, target: u16, round_robin_ports: Vec<u16>) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let address = listener.local_addr().unwrap();
        let shared = Arc::new(Shared {
            delay_us: AtomicU64::new(0),
            target: AtomicU16::new(target),
            round_robin_ports,
            is_cut: AtomicBool::new(false),
            is_one_way: AtomicBool::new(false),
            should_stop: AtomicBool::new(false),
            delayed_packets: AtomicUsize::new(0),
            requests: AtomicUsize::new(0),
            accepted: AtomicUsize::new(0),
            blackholed_connections: AtomicUsize::new(0),
            open: Mutex::new(Vec::new()),
        });

        let accepting = Arc::clone(&shared);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                if accepting.should_stop.load(Ordering::SeqCst) {
                    return;
                }
                let number = accepting.accepted.fetch_add(1, Ordering::SeqCst);
                let shared = Arc::clone(&accepting);
                std::thread::spawn(move || shared.serve(number, stream));
            }
        });

        Self { address, shared }
    }

    pub fn url(&self) -> String {
        format!("redis://{}", self.address)
    }

    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// Cuts the network: data is held back until [`Self::heal`], as TCP does when packets are dropped.
    pub fn cut(&self) {
        self.shared.is_cut.store(true, Ordering::SeqCst);
    }

    /// Like [`Self::cut`], but only towards the target: a client gets the responses that are under way, and
    /// sends its next request.
    pub fn cut_requests(&self) {
        self.shared.is_one_way.store(true, Ordering::SeqCst);
        self.cut();
    }

    /// Whether data for the target is being held back.
    pub fn has_delayed_request(&self) -> bool {
        self.shared.is_cut.load(Ordering::SeqCst) && self.shared.delayed_packets.load(Ordering::SeqCst) > 0
    }

    /// Repairs the network, and delivers the data that was held back.
    pub fn heal(&self) {
        self.shared.is_cut.store(false, Ordering::SeqCst);
        self.shared.is_one_way.store(false, Ordering::SeqCst);
    }

    /// From now on delays each packet in both directions.
    pub fn delay(&self, delay: Duration) {
        let delay_us = u64::try_from(delay.as_micros()).unwrap();
        self.shared.delay_us.store(delay_us, Ordering::SeqCst);
    }

    /// The connections made so far stay open and lose all packets, as behind a firewall that has restarted.
    /// New ones work.
    pub fn blackhole_connections(&self) {
        self.shared.blackholed_connections.store(self.accepted(), Ordering::SeqCst);
    }

    /// Resets the open connections: both ends get an error, and lose what was under way.
    pub fn reset(&self) {
        self.shared.close(true);
    }

    /// Moves the address to another server, and closes the open connections.
    pub fn redirect(&self, target: u16) {
        self.redirect_new_connections(target);
        self.shared.close(false);
    }

    /// Moves the address to another server as a name service or a load balancer does: open connections stay
    /// as they are.
    pub fn redirect_new_connections(&self, target: u16) {
        self.shared.target.store(target, Ordering::SeqCst);
    }

    /// How many packets clients have sent. Each round trip has at least one.
    pub fn requests(&self) -> usize {
        self.shared.requests.load(Ordering::SeqCst)
    }

    /// How many connections have been made to this address.
    pub fn accepted(&self) -> usize {
        self.shared.accepted.load(Ordering::SeqCst)
    }
}

impl Drop for Forwarder {
    fn drop(&mut self) {
        self.shared.should_stop.store(true, Ordering::SeqCst);
        self.shared.close(false);
        // This only wakes up the listener.
        let _ = TcpStream::connect_timeout(&self.address, Duration::from_secs(1));
    }
}

impl Shared {
    fn close(&self, with_reset: bool) {
        for connection in self.open.lock().unwrap().drain(..) {
            connection.close(with_reset);
        }
    }

    fn wait_while_cut(&self) {
        while self.is_cut.load(Ordering::SeqCst) && !self.should_stop.load(Ordering::SeqCst) {
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn serve(self: &Arc<Self>, number: usize, client: TcpStream) {
        self.wait_while_cut();
        let target = self.target.load(Ordering::SeqCst);
        let port = self.round_robin_ports.iter().cycle().nth(number).copied().unwrap_or(target);
        let Ok(upstream) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) else { return };
        let connection = Arc::new(Connection { number, client, upstream, is_reset: AtomicBool::new(false) });
        {
            let mut open = self.open.lock().unwrap();
            open.retain(|other| Arc::strong_count(other) > 1);
            open.push(Arc::clone(&connection));
        }
        if self.target.load(Ordering::SeqCst) != target || self.should_stop.load(Ordering::SeqCst) {
            connection.close(false);
        }
        let upwards = Arc::clone(self);
        let both = Arc::clone(&connection);
        std::thread::spawn(move || upwards.copy(&both.client, &both.upstream, &both));
        self.copy(&connection.upstream, &connection.client, &connection);
    }

    /// Forwards one direction of a connection. Packets are delayed concurrently, so that the delay of one
    /// does not add to that of the next.
    fn copy(&self, from: &TcpStream, to: &TcpStream, connection: &Connection) {
        let (send, in_flight) = sync_channel(MAX_IN_FLIGHT);
        std::thread::scope(|scope| {
            scope.spawn(|| connection.deliver(in_flight, to));
            self.read_packets(from, connection, send);
        });
    }

    #[expect(clippy::needless_pass_by_value, reason = "the end of the sender ends the delivery")]
    fn read_packets(&self, mut from: &TcpStream, connection: &Connection, send: SyncSender<Packet>) {
        let mut bytes = [0; 4096];
        while let Ok(count @ 1..) = from.read(&mut bytes) {
            let is_for_target = usize::from(std::ptr::eq(from, &raw const connection.client));
            self.requests.fetch_add(is_for_target, Ordering::SeqCst);
            self.delayed_packets.fetch_add(is_for_target, Ordering::SeqCst);
            if is_for_target == 1 || !self.is_one_way.load(Ordering::SeqCst) {
                self.wait_while_cut();
            }
            self.delayed_packets.fetch_sub(is_for_target, Ordering::SeqCst);
            if connection.number < self.blackholed_connections.load(Ordering::SeqCst) {
                continue;
            }
            let due = boot_time() + Duration::from_micros(self.delay_us.load(Ordering::SeqCst));
            if send.send(Packet { due, bytes: bytes[..count].to_vec() }).is_err() {
                break;
            }
        }
    }
}

impl Connection {
    fn deliver(&self, in_flight: Receiver<Packet>, mut to: &TcpStream) {
        // Small packets must not wait for each other.
        let _ = to.set_nodelay(true);
        for Packet { due, bytes } in in_flight {
            std::thread::sleep(due.saturating_sub(boot_time()));
            if self.is_reset.load(Ordering::SeqCst) || to.write_all(&bytes).is_err() {
                break;
            }
        }
        self.close(self.is_reset.load(Ordering::SeqCst));
    }

    /// Wakes up readers. A socket that does not linger is reset when its last user drops it, unless it was
    /// shut down before.
    fn close(&self, with_reset: bool) {
        self.is_reset.fetch_or(with_reset, Ordering::SeqCst);
        let how = if with_reset { Shutdown::Read } else { Shutdown::Both };
        for stream in [&self.client, &self.upstream] {
            if with_reset {
                SockRef::from(stream).set_linger(Some(Duration::ZERO)).unwrap();
            }
            // It may be closed already.
            let _ = stream.shutdown(how);
        }
    }
}
