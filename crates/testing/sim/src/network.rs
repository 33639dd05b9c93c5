//! Connections between hosts and voters: ordered streams of bytes, which can be delayed, held, reset or
//! forgotten.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use fastrand::Rng;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::oneshot;
use tokio::time::{Sleep, sleep};

use crate::addresses::Side;
use crate::time;

/// When Linux first repeats a packet that opens a connection.
const SYN_RETRY: Duration = Duration::from_secs(1);

/// The links between some hosts and some voters. `None` means all of them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Links {
    /// The number of a host.
    pub host: Option<usize>,
    /// The index of a voter.
    pub voter: Option<usize>,
}

/// What is wrong with links. Held bytes arrive afterwards, as with TCP.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum LinkFault {
    /// Each direction takes so much longer.
    Slow(Duration),
    /// Requests are held, as by a server that is stalled.
    RequestsHeld,
    /// Responses are held.
    ResponsesHeld,
    /// Both are held, and no connection opens.
    Partition,
    /// Open connections are reset, and new ones refused.
    Reset,
    /// Open connections never carry anything again, as after the restart of a NAT. New ones work.
    Forgotten,
    /// New connections are refused, as at `maxclients`. Open ones work.
    Full,
}

/// The ends of a connection.
#[derive(Clone, Copy)]
pub struct Route {
    pub(crate) process: usize,
    /// The number of the client's host.
    pub host: usize,
    /// The index of the voter.
    pub voter: usize,
    pub(crate) side: Side,
}

/// All connections of a run.
#[derive(Clone)]
pub struct Network(Arc<Mutex<State>>);

struct State {
    rng: Rng,
    one_way_ms: RangeInclusive<u64>,
    /// The delay of each direction for the hosts that do not have the usual one.
    distances: BTreeMap<usize, Duration>,
    faults: Vec<(Links, LinkFault)>,
    /// The servers that have stopped for good, with their voters.
    stopped: Vec<(usize, Side)>,
    connections: BTreeMap<u64, Connection>,
    last_connection: u64,
    /// Those who wait for a request on these links that has these bytes.
    request_watchers: Vec<(Links, Vec<u8>, oneshot::Sender<Route>)>,
    /// Of all bytes that were written, and their times.
    traffic: DefaultHasher,
}

struct Connection {
    route: Route,
    /// By [`Direction`].
    pipes: [Pipe; 2],
    is_forgotten: bool,
}

#[derive(Clone, Copy)]
enum Direction {
    Requests,
    Responses,
}

#[derive(Default)]
struct Pipe {
    /// With the time at which each arrives, if those before it have.
    chunks: VecDeque<(Duration, Vec<u8>)>,
    is_closed: bool,
    reader: Option<Waker>,
}

/// One end of a connection.
pub(crate) struct Socket {
    network: Network,
    connection: u64,
    reads: Direction,
    writes: Direction,
    arrival: Pin<Box<Sleep>>,
}

impl Links {
    /// Between all hosts and all voters.
    pub const ALL: Self = Self { host: None, voter: None };

    fn contain(self, route: Route) -> bool {
        self.connect(route.host, route.voter)
    }

    /// Whether the link between this host and this voter is among these links.
    pub(crate) fn connect(self, host: usize, voter: usize) -> bool {
        self.host.is_none_or(|own| own == host) && self.voter.is_none_or(|own| own == voter)
    }
}

impl Network {
    pub(crate) fn new(rng: Rng, one_way_ms: RangeInclusive<u64>) -> Self {
        Self(Arc::new(Mutex::new(State {
            rng,
            one_way_ms,
            distances: BTreeMap::new(),
            faults: Vec::new(),
            stopped: Vec::new(),
            connections: BTreeMap::new(),
            last_connection: 0,
            request_watchers: Vec::new(),
            traffic: DefaultHasher::new(),
        })))
    }

    /// Sets the usual delay of each direction.
    pub fn set_one_way_ms(&self, ms: u64) {
        self.0.lock().unwrap().one_way_ms = ms..=ms;
    }

    /// Sets the delay of each direction between one host and all voters.
    pub fn set_distance(&self, host: usize, one_way: Duration) {
        self.0.lock().unwrap().distances.insert(host, one_way);
    }

    /// Returns when this operation is next sent on these links. A fault that begins then holds that very
    /// request.
    pub fn next_request(&self, links: Links, operation: &str) -> impl Future<Output = Route> + use<> {
        let (sender, route) = oneshot::channel();
        self.0.lock().unwrap().request_watchers.push((links, format!("\r\n{operation}\r\n").into(), sender));
        async { route.await.unwrap() }
    }

    /// The longest one without a fault.
    pub(crate) fn round_trip(&self) -> Duration {
        let state = self.0.lock().unwrap();
        2 * state
            .distances
            .values()
            .copied()
            .fold(Duration::from_millis(*state.one_way_ms.end()), Duration::max)
    }

    pub(crate) fn traffic_hash(&self) -> u64 {
        self.0.lock().unwrap().traffic.finish()
    }

    /// Returns the client's end and the server's.
    pub(crate) async fn connect(&self, route: Route) -> io::Result<(Socket, Socket)> {
        while self.0.lock().unwrap().has(route, LinkFault::Partition) {
            sleep(SYN_RETRY).await;
        }
        let round_trip = 2 * self.0.lock().unwrap().random_delay(route);
        sleep(round_trip).await;
        let mut state = self.0.lock().unwrap();
        let is_stopped = state.stopped.contains(&(route.voter, route.side));
        if is_stopped || state.has(route, LinkFault::Reset) || state.has(route, LinkFault::Full) {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        state.last_connection += 1;
        let connection = state.last_connection;
        state
            .connections
            .insert(connection, Connection { route, pipes: Default::default(), is_forgotten: false });
        let end = |reads, writes| Socket {
            network: self.clone(),
            connection,
            reads,
            writes,
            arrival: Box::pin(sleep(Duration::ZERO)),
        };
        Ok((end(Direction::Responses, Direction::Requests), end(Direction::Requests, Direction::Responses)))
    }

    pub(crate) fn begin_fault(&self, links: Links, fault: LinkFault) {
        let mut state = self.0.lock().unwrap();
        state.faults.push((links, fault));
        state.wake_readers();
        state.connections.retain(|_, connection| {
            let is_hit = links.contain(connection.route);
            connection.is_forgotten |= is_hit && fault == LinkFault::Forgotten;
            !(is_hit && fault == LinkFault::Reset) || connection.is_forgotten
        });
    }

    pub(crate) fn end_fault(&self, links: Links, fault: LinkFault) {
        let mut state = self.0.lock().unwrap();
        let index = state.faults.iter().position(|&one| one == (links, fault)).unwrap();
        state.faults.remove(index);
        state.wake_readers();
    }

    /// Resets the connections to one server of a voter, and refuses new ones for good.
    pub(crate) fn stop_server(&self, voter: usize, side: Side) {
        let mut state = self.0.lock().unwrap();
        state.stopped.push((voter, side));
        state.wake_readers();
        state.connections.retain(|_, one| (one.route.voter, one.route.side) != (voter, side));
    }

    /// As the kernel does when a process ends: what it has written still arrives.
    pub(crate) fn close_all_of(&self, process: usize) {
        let mut state = self.0.lock().unwrap();
        for connection in state.connections.values_mut().filter(|one| one.route.process == process) {
            connection.pipes[Direction::Requests as usize].close();
        }
    }
}

impl State {
    fn faults_of(&self, route: Route) -> impl Iterator<Item = LinkFault> {
        self.faults.iter().filter(move |(links, _)| links.contain(route)).map(|&(_, fault)| fault)
    }

    fn has(&self, route: Route, fault: LinkFault) -> bool {
        self.faults_of(route).any(|one| one == fault)
    }

    fn random_delay(&mut self, route: Route) -> Duration {
        let usual = Duration::from_millis(self.rng.u64(self.one_way_ms.clone()));
        let usual = self.distances.get(&route.host).copied().unwrap_or(usual);
        let extra = |fault| if let LinkFault::Slow(by) = fault { by } else { Duration::ZERO };
        usual + self.faults_of(route).map(extra).max().unwrap_or_default()
    }

    fn connection(&mut self, number: u64) -> io::Result<&mut Connection> {
        self.connections.get_mut(&number).ok_or(io::ErrorKind::ConnectionReset.into())
    }

    fn notify_request_watchers(&mut self, route: Route, bytes: &[u8]) {
        let has = |wanted: &[u8]| bytes.windows(wanted.len()).any(|window| window == wanted);
        for (.., sender) in self.request_watchers.extract_if(.., |(links, wanted, sender)| {
            sender.is_closed() || links.contain(route) && has(wanted)
        }) {
            // It may have given up.
            let _ = sender.send(route);
        }
    }

    fn wake_readers(&mut self) {
        self.connections
            .values_mut()
            .flat_map(|connection| &mut connection.pipes)
            .for_each(Pipe::wake_reader);
    }
}

impl Pipe {
    fn close(&mut self) {
        self.is_closed = true;
        self.wake_reader();
    }

    fn wake_reader(&mut self) {
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { network, connection, reads, arrival, .. } = self.get_mut();
        let mut state = network.0.lock().unwrap();
        let Connection { route, is_forgotten, .. } = *state.connection(*connection)?;
        let holding = match reads {
            Direction::Requests => LinkFault::RequestsHeld,
            Direction::Responses => LinkFault::ResponsesHeld,
        };
        let is_held = is_forgotten || state.has(route, holding) || state.has(route, LinkFault::Partition);

        let pipe = &mut state.connection(*connection)?.pipes[*reads as usize];
        pipe.reader = Some(context.waker().clone());
        if is_held {
            return Poll::Pending;
        }

        let Some((arrives, bytes)) = pipe.chunks.front_mut() else {
            return if pipe.is_closed { Poll::Ready(Ok(())) } else { Poll::Pending };
        };
        if *arrives > time::now() {
            arrival.as_mut().reset(time::instant(*arrives));
            ready!(arrival.as_mut().poll(context));
        }

        buffer.put_slice(bytes.drain(..buffer.remaining().min(bytes.len())).as_slice());
        if bytes.is_empty() {
            pipe.chunks.pop_front();
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut state = self.network.0.lock().unwrap();
        let route = state.connection(self.connection)?.route;
        let arrives = time::now() + state.random_delay(route);
        if matches!(self.writes, Direction::Requests) {
            state.notify_request_watchers(route, bytes);
        }
        (self.connection, arrives, bytes).hash(&mut state.traffic);
        let pipe = &mut state.connection(self.connection)?.pipes[self.writes as usize];
        pipe.chunks.push_back((arrives, bytes.to_vec()));
        pipe.wake_reader();
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let mut state = self.network.0.lock().unwrap();
        let Ok(connection) = state.connection(self.connection) else { return };
        connection.pipes[self.writes as usize].close();
        if connection.pipes.iter().all(|pipe| pipe.is_closed) {
            state.connections.remove(&self.connection);
        }
    }
}
