//! A simulated process: its clocks, its random bits, and the processor on which its tasks take turns.

use std::cell::Cell;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use fastrand::Rng;
use quorate_host::net::Stream;
use quorate_host::simulated::{self, Locals, Pending};
use quorate_proto::{ClockId, Moment, Now, whole_ms};
use tokio::time::{Sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::network::Route;
use crate::time::{self, UNIX_TIME_AT_START};
use crate::world::{VOTER_NAMES, World};

/// With this prefix, a voter's host name resolves to an address that never responds, and then to the voter's.
pub const SILENT_FIRST: &str = "silent-first.";
const SILENT_ADDRESS: [u8; 4] = [127, 0, 2, 0];

/// One turn in so many comes a few milliseconds late, as on a thread that the kernel has put aside.
const POLLS_PER_LATE_POLL: u32 = 200;
/// The CPU time of one poll. For the rest of a longer turn, the process is throttled or other processes run.
const CPU_MICROS_PER_POLL: u64 = 20;
const MAX_WALL_AHEAD_MS: u64 = 200;
/// By how much the rates of two hosts' clocks may differ.
const RATE_SPREAD: f64 = 0.008;

thread_local! {
    /// The number of the process that has had the last turn, for the log.
    pub static CURRENT_PROCESS: Cell<usize> = const { Cell::new(0) };
}

/// A machine, whose clocks its processes share.
#[derive(Clone, Copy)]
pub(crate) struct Host {
    pub(crate) number: usize,
    uptime_at_start: Duration,
    wall_ahead: Duration,
    /// Of its clocks, within the limit of docs/reference/guarantees.md.
    rate: f64,
    /// The processor time of each poll.
    turn: Duration,
}

/// One life of a program.
pub struct Process {
    pub(crate) number: usize,
    pub(crate) host: Host,
    /// In which it runs.
    pub world: Arc<World>,
    /// Asks the program to end, as SIGTERM does.
    pub shutdown: CancellationToken,
    /// It has exited, or was killed.
    pub ended: CancellationToken,
    locals: Locals,
    state: Mutex<State>,
}

struct State {
    rng: Rng,
    /// The true time of the last reading, finer than a millisecond. No two readings are equal.
    read_at: Duration,
    /// The end of the last turn that a task has been given.
    busy_until: Duration,
    stalled_until: Duration,
    /// When the last of the turns that come late begins.
    late_until: Duration,
    tasks: usize,
    poll_count: u64,
    /// The processor time of each poll.
    turn: Duration,
}

struct Task {
    process: Arc<Process>,
    /// A turn in a later millisecond.
    awaited: Option<(Duration, Pin<Box<Sleep>>)>,
}

/// How far the wall clocks of two hosts may differ `at` this time.
pub(crate) fn max_clock_skew(at: Duration) -> Duration {
    Duration::from_millis(MAX_WALL_AHEAD_MS) + at.mul_f64(RATE_SPREAD)
}

impl Host {
    pub(crate) fn random(number: usize, rng: &mut Rng) -> Self {
        Self {
            number,
            uptime_at_start: Duration::from_millis(rng.u64(100_000..1_000_000_000)),
            wall_ahead: time::random_duration_ms(rng, 1..MAX_WALL_AHEAD_MS),
            rate: 0.996 + RATE_SPREAD * rng.f64(),
            turn: Duration::from_micros(rng.u64(20..200)),
        }
    }
}

impl Process {
    pub(crate) fn new(number: usize, host: Host, world: Arc<World>) -> Self {
        let now = time::now();
        let state = Mutex::new(State {
            rng: world.rng(),
            read_at: now,
            busy_until: now,
            stalled_until: now,
            late_until: Duration::ZERO,
            tasks: 0,
            poll_count: 0,
            turn: host.turn,
        });
        let [shutdown, ended] = Default::default();
        Self { number, host, world, shutdown, ended, locals: Locals::default(), state }
    }

    /// The name of its host, under which it campaigns.
    #[must_use]
    pub fn identity(&self) -> String {
        format!("host-{}", self.host.number)
    }

    /// How many of its tasks have not ended.
    #[must_use]
    pub fn tasks(&self) -> usize {
        self.state.lock().unwrap().tasks
    }

    /// How often its tasks have been polled.
    #[must_use]
    pub fn poll_count(&self) -> u64 {
        self.state.lock().unwrap().poll_count
    }

    /// Makes each further poll take so long, as in a process that is short of processor time.
    pub fn set_poll_duration(&self, turn: Duration) {
        self.state.lock().unwrap().turn = turn;
    }

    /// Lets time pass within the present poll, as a call that blocks does.
    pub fn block_for(&self, duration: Duration) {
        self.state.lock().unwrap().read_at += duration;
        self.stall_until(time::now() + duration);
    }

    pub(crate) fn stall_until(&self, until: Duration) {
        let mut state = self.state.lock().unwrap();
        state.stalled_until = state.stalled_until.max(until);
    }

    /// Whether one of its tasks is waiting for a turn that comes late.
    pub(crate) fn has_late_task(&self) -> bool {
        self.state.lock().unwrap().late_until > time::now()
    }

    fn schedule_poll(&self) -> Duration {
        let mut state = self.state.lock().unwrap();
        let turn = state.busy_until.max(state.stalled_until).max(time::now());
        state.busy_until = turn + state.turn;
        if state.rng.u32(..POLLS_PER_LATE_POLL) != 0 {
            return turn;
        }
        let late_turn = turn + time::random_duration_ms(&mut state.rng, 1..20);
        state.late_until = state.late_until.max(late_turn);
        late_turn
    }
}

impl simulated::Process for Process {
    fn now(&self) -> Now {
        let mut state = self.state.lock().unwrap();
        state.read_at += Duration::from_nanos(50);
        let elapsed = state.read_at.mul_f64(self.host.rate);
        let boot_ns = (self.host.uptime_at_start + elapsed).as_nanos().try_into().unwrap();
        let wall_us = (UNIX_TIME_AT_START + self.host.wall_ahead + elapsed).as_micros().try_into().unwrap();
        Now { at: Moment::from_nanos(boot_ns, boot_ns), wall_us, clock: ClockId(self.host.number as u64 + 1) }
    }

    fn fill_random(&self, bytes: &mut [u8]) {
        self.state.lock().unwrap().rng.fill(bytes);
    }

    fn resolve(&self, host: &str, port: u16) -> Pending<Vec<SocketAddr>> {
        let silent = host.starts_with(SILENT_FIRST).then(|| SocketAddr::from((SILENT_ADDRESS, port)));
        let host = host.trim_start_matches(SILENT_FIRST);
        let voter = VOTER_NAMES.iter().position(|&name| host.strip_suffix(".invalid") == Some(name));
        let own = |voter| SocketAddr::from(([127, 0, 1, u8::try_from(voter).unwrap()], port));
        let address = |voter| silent.into_iter().chain([own(voter)]).collect::<Vec<_>>();
        Box::pin(std::future::ready(voter.map(address).ok_or(io::ErrorKind::NotFound.into())))
    }

    fn connect(&self, address: SocketAddr) -> Pending<Box<dyn Stream>> {
        let IpAddr::V4(address) = address.ip() else { panic!("no voter has the address {address}") };
        if address.octets() == SILENT_ADDRESS {
            return Box::pin(std::future::pending());
        }
        let host = self.host.number;
        let voter = address.octets()[3].into();
        let side = self.world.history().address_at(host, voter, time::now());
        let route = Route { process: self.number, host, voter, side };
        Box::pin(Arc::clone(&self.world).connect(route))
    }

    fn read_file(&self, path: &Path) -> Option<Vec<u8>> {
        self.world.files.lock().unwrap().get(path).cloned()
    }

    fn replace_file(&self, path: PathBuf, bytes: Vec<u8>) {
        self.world.files.lock().unwrap().insert(path, bytes);
    }

    fn new_task(self: Arc<Self>) -> Box<dyn simulated::Task> {
        self.state.lock().unwrap().tasks += 1;
        Box::new(Task { process: self, awaited: None })
    }

    fn run_queue_length(&self) -> usize {
        let state = self.state.lock().unwrap();
        (state.busy_until.saturating_sub(state.read_at).as_nanos() / state.turn.as_nanos())
            .try_into()
            .unwrap()
    }

    fn cpu_time(&self) -> Duration {
        Duration::from_micros(self.poll_count() * CPU_MICROS_PER_POLL)
    }

    fn locals(&self) -> &Locals {
        &self.locals
    }
}

impl simulated::Task for Task {
    /// The tasks of a process that has ended never run again. They are dropped after the run, so no
    /// destructor releases a lease.
    fn poll_turn(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while !self.process.ended.is_cancelled() {
            let turn = match &mut self.awaited {
                Some((turn, wait)) => ready!(wait.as_mut().poll(context).map(|()| *turn)),
                None => self.process.schedule_poll(),
            };
            let tick = Duration::from_millis(whole_ms(turn));
            self.awaited = (tick > time::now()).then(|| (turn, Box::pin(sleep_until(time::instant(tick)))));
            let mut state = self.process.state.lock().unwrap();
            if self.awaited.is_none() && turn >= state.stalled_until {
                state.read_at = state.read_at.max(turn);
                state.poll_count += 1;
                CURRENT_PROCESS.set(self.process.number);
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.process.state.lock().unwrap().tasks -= 1;
    }
}
