//! `quorate run` as a process, and its voters.

use std::fmt::Display;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_host::clock;
use quorate_local::LocalServer;
use quorate_proto::{Operation, VoterRequest, VoterResponse};
use quorate_redis::{Scope, Voter};
use serde_json::Value;

use super::process::{Process, said};
use super::{PATIENT, Version, WHO, poll_interval, settings};

/// The names of voters, in order.
pub const LETTERS: [&str; 9] = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];
/// Voters that cannot be reached.
pub const NOWHERE: [(&str, &str); 3] =
    [("a", "redis://127.0.0.1:1"), ("b", "redis://127.0.0.1:2"), ("c", "redis://127.0.0.1:3")];
/// The term that [`Voters::experienced`] store.
pub const FORMER_TERM: u64 = 1_000;
const MEMORY: &str = "quorate:memory";
const LEASE: &str = "quorate:{orders}:lease";

/// `CLOCK_BOOTTIME`, which all processes of this host share.
pub fn boot() -> Duration {
    Duration::from_nanos(clock::now().at.boot_ns())
}

/// More than a voter takes on a busy machine, as far as the ttl has room for it next to the other durations.
pub fn voter_timeout(ttl: Duration) -> Duration {
    (ttl / 5).min(Duration::from_secs(1)).max(ttl / 20)
}

/// The time since `begun`.
pub fn since(begun: Duration) -> Duration {
    boot().saturating_sub(begun)
}

/// Waits for a condition, within twice [`PATIENT`].
pub fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let begun = boot();
    while !condition() {
        assert!(since(begun) < PATIENT * 2, "never: {what}");
        std::thread::sleep(poll_interval(since(begun)));
    }
}

/// Runs a check again and again for so long. Without a pause it would take a whole processor.
pub fn throughout(duration: Duration, mut check: impl FnMut()) {
    let begun = boot();
    while since(begun) < duration {
        check();
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// The voters of one election: real servers, named by [`LETTERS`].
pub struct Voters {
    pub servers: Vec<LocalServer>,
}

impl Voters {
    /// Servers without data of the election.
    pub fn new(count: usize) -> Self {
        Self { servers: (0..count).map(|_| Version::Redis70.start()).collect() }
    }

    /// Servers whose memory is older than any ttl, so that the first candidate need not wait.
    pub fn experienced(count: usize, ttl: Duration) -> Self {
        let voters = Self::new(count);
        voters.educate(ttl);
        voters
    }

    /// Makes the memories of new servers count as old ones.
    pub fn educate(&self, ttl: Duration) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let names = &LETTERS[..self.servers.len()];
        for (name, server) in names.iter().zip(&self.servers) {
            let voter = Voter::new(settings(&server.url()));
            let scope = Scope::new("quorate", "orders", names.iter().copied(), name);
            let ask = |operation| {
                let request = VoterRequest::from(operation);
                runtime.block_on(voter.ask(&scope, &request, WHO, PATIENT)).response
            };
            let memory = super::observation(ask(Operation::observe(Some(1)))).memory;
            assert_eq!(ask(super::ripen(memory.instance, FORMER_TERM, ttl)), VoterResponse::Joined);
        }
    }

    pub fn urls(&self) -> Vec<(&'static str, String)> {
        LETTERS.into_iter().zip(self.servers.iter().map(LocalServer::url)).collect()
    }

    pub fn stop(&self, which: Range<usize>) {
        self.servers[which].iter().for_each(|server| server.suspend().unwrap());
    }

    pub fn resume(&self, which: Range<usize>) {
        self.servers[which].iter().for_each(|server| server.resume().unwrap());
    }
}

/// A field of a server's memory.
pub fn field(server: &LocalServer, name: &str) -> String {
    server.command(&["HGET", MEMORY, name]).unwrap()
}

/// The version and the term of a server's record of the election, and whether it was released; `None` without a record.
pub fn record(server: &LocalServer) -> Option<(u64, u64, bool)> {
    let text = field(server, "=orders");
    let mut words = text.split(' ');
    let version = words.next()?.parse().ok()?;
    let is_released = words.next()? == "1";
    Some((version, words.next()?.parse().ok()?, is_released))
}

/// Whether the record has a holder that has not released the election.
pub fn is_held(server: &LocalServer) -> bool {
    record(server).is_some_and(|(.., is_released)| !is_released)
}

pub fn has_lease(server: &LocalServer) -> bool {
    server.command(&["EXISTS", LEASE]).unwrap() == "1"
}

/// A candidate to start.
pub struct Launch {
    identity: String,
    command: Command,
}

impl Launch {
    pub fn new<N: Display, U: Display>(
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
    ) -> Self {
        Self::of("run", identity, voters, ttl)
    }

    /// `quorate agent`.
    pub fn agent<N: Display, U: Display>(
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
    ) -> Self {
        Self::of("agent", identity, voters, ttl).without("--election=orders")
    }

    /// `quorate exec` of a command.
    pub fn exec<N: Display, U: Display>(
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
        options: &[&str],
        work: &[&str],
    ) -> Self {
        let mut launch = Self::of("exec", identity, voters, ttl);
        launch.command.args(options).arg("--").args(work).stdin(Stdio::null());
        launch
    }

    fn of<N: Display, U: Display>(
        how: &str,
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
    ) -> Self {
        let mut command = Command::new(crate::program());
        command.args([how, "--election=orders", "--identity", identity]);
        command.arg("--ttl").arg(format!("{}ms", ttl.as_millis()));
        command.env("QUORATE_TIMING_VOTER_TIMEOUT", format!("{}ms", voter_timeout(ttl).as_millis()));
        command.args(["--listen", "127.0.0.1:0", "--log-format", "json", "--log-level", "info"]);
        for (name, url) in voters {
            command.arg("--voter").arg(format!("{name}={url}"));
        }
        Self { identity: identity.to_owned(), command }
    }

    pub fn environment(mut self, name: &str, value: &str) -> Self {
        self.command.env(name, value);
        self
    }

    /// Runs it by another program, for instance as PID 1 of a namespace. The command line follows the given arguments.
    pub fn under(mut self, program: &str, arguments: &[&str]) -> Self {
        let mut command = Command::new(program);
        command.args(arguments).arg(self.command.get_program()).args(self.command.get_args());
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        self.command = command;
        self
    }

    /// The same command line with another program, such as a released one.
    pub fn by(mut self, program: &Path) -> Self {
        let mut command = Command::new(program);
        command.args(self.command.get_args());
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        self.command = command;
        self
    }

    /// Listens on this address, and not on loopback.
    pub fn listen(self, address: &str) -> Self {
        self.instead_of("127.0.0.1:0", address)
    }

    pub fn election(self, name: &str) -> Self {
        self.instead_of("--election=orders", &format!("--election={name}"))
    }

    pub fn without(self, argument: &str) -> Self {
        self.replaced(argument, None)
    }

    /// With one argument replaced.
    fn instead_of(self, before: &str, after: &str) -> Self {
        self.replaced(before, Some(after))
    }

    fn replaced(mut self, before: &str, after: Option<&str>) -> Self {
        let replaced = |argument: &std::ffi::OsStr| {
            if argument == before { after.map(Into::into) } else { Some(argument.to_owned()) }
        };
        let mut command = Command::new(self.command.get_program());
        command.args(self.command.get_args().filter_map(replaced));
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        self.command = command;
        self
    }

    pub fn flag(mut self, flag: &str, value: &str) -> Self {
        self.command.args([flag, value]);
        self
    }

    /// Checks that it ends with this code before it does anything, and returns its error output.
    pub fn refused(mut self, code: i32) -> String {
        let output = self.command.output().unwrap();
        assert_eq!(output.status.code(), Some(code));
        String::from_utf8(output.stderr).unwrap()
    }

    /// Starts it without waiting until it listens.
    pub fn spawn(mut self) -> Child {
        self.command.stderr(Stdio::null()).spawn().unwrap()
    }

    pub fn start(mut self) -> Agent {
        let mut child = self.command.stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap());
        let mut told = String::new();
        let address = loop {
            let mut line = String::new();
            assert!(lines.read_line(&mut line).unwrap() > 0, "ended without listening:\n{told}");
            told.push_str(&line);
            let line: Value = serde_json::from_str(&line).unwrap();
            if line["message"] == "listening" {
                break line["address"].as_str().unwrap().parse().unwrap();
            }
        };
        let told = Arc::new(Mutex::new(told));
        let log = Arc::clone(&told);
        // Read to the end, so that the process never waits for a full pipe.
        let reader = std::thread::spawn(move || {
            for line in lines.lines().map_while(Result::ok) {
                let mut told = told.lock().unwrap();
                told.push_str(&line);
                told.push('\n');
            }
        });
        Agent { identity: self.identity, child: Process(child), address, log, reader: Some(reader) }
    }
}

/// A candidate process, killed when dropped.
pub struct Agent {
    pub identity: String,
    pub address: SocketAddr,
    child: Process,
    log: Arc<Mutex<String>>,
    reader: Option<std::thread::JoinHandle<()>>,
}

impl Agent {
    /// The status code, and the whole response with its head.
    pub fn ask(&self, path: &str) -> (u16, String) {
        ask(self.address, path).unwrap()
    }

    pub fn code(&self, path: &str) -> u16 {
        self.ask(path).0
    }

    pub fn status(&self) -> Value {
        body(&self.ask("/status").1)
    }

    pub fn leads(&self) -> bool {
        self.code("/leaderz") == 200
    }

    /// The term that it leads.
    pub fn term(&self) -> Option<u64> {
        self.status()["term"].as_u64()
    }

    pub fn sees(&self, leader: &str) -> bool {
        self.status()["leader"]["identity"] == leader
    }

    pub fn holds(&self, voters: usize) -> bool {
        self.status()["votersHeld"] == voters
    }

    /// The value of a series, given as `name` or `name{label="value"}` without the election.
    pub fn metric(&self, series: &str) -> f64 {
        let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
        let labels = labels.trim_end_matches('}');
        let text = self.ask("/metrics").1;
        let is_it = |line: &&str| {
            let rest = line.strip_prefix(name).and_then(|rest| rest.strip_prefix('{'));
            rest.is_some_and(|rest| {
                let own = rest.split('}').next().unwrap_or_default();
                labels.split(',').all(|label| own.contains(label))
            })
        };
        let line = text.lines().find(is_it).unwrap_or_else(|| panic!("no {series} in {text}"));
        line.rsplit(' ').next().unwrap().parse().unwrap()
    }

    /// Runs `quorate resign` for it, which must succeed, and returns what that prints.
    pub fn resign(&self, more: &[&str]) -> String {
        let address = format!("--address={}", self.address);
        said(Command::new(crate::program()).env_clear().args(["resign", &address]).args(more))
    }

    /// The process that was started.
    pub fn pid(&self) -> Pid {
        self.child.pid()
    }

    pub fn signal(&self, signal: Signal) {
        self.child.signal(signal);
    }

    pub fn log(&self) -> String {
        self.log.lock().unwrap().clone()
    }

    /// Kills it at once and reaps it.
    pub fn crash(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Waits for its end, and returns the exit code and its log.
    pub fn ended(mut self) -> (Option<i32>, String) {
        let begun = boot();
        let status = loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                break status;
            }
            assert!(since(begun) < PATIENT, "it does not end");
            std::thread::sleep(poll_interval(since(begun)));
        };
        if let Some(reader) = self.reader.take() {
            reader.join().unwrap();
        }
        (status.code(), self.log())
    }

    pub fn end(self) -> (Option<i32>, String) {
        self.signal(Signal::SIGTERM);
        self.ended()
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.log();
            let last: Vec<_> = log.lines().skip(log.lines().count().saturating_sub(20)).collect();
            println!("the last that {} logged:\n{}", self.identity, last.join("\n"));
        }
        // After its elector has ended, a running guardian ends everything that the elector had started.
        let children =
            if matches!(self.child.try_wait(), Ok(None)) { children(self.pid()) } else { Vec::new() };
        for child in &children {
            let _ = kill(*child, Signal::SIGKILL);
        }
        if !children.is_empty() {
            let _ = kill(self.pid(), Signal::SIGCONT);
            let begun = boot();
            while matches!(self.child.try_wait(), Ok(None)) && since(begun) < PATIENT {
                std::thread::sleep(Duration::from_millis(2));
            }
        }
    }
}

/// A leader that holds all its voters, and a standby that sees it.
pub fn leader_and_standby(launch: impl Fn(&str) -> Launch) -> [Agent; 2] {
    let leader = launch("leader").start();
    eventually("all voters held", || {
        let status = leader.status();
        status["votersHeld"] == status["voter"].as_array().unwrap().len()
    });
    let standby = launch("standby").start();
    eventually("the standby sees it", || standby.sees("leader"));
    [leader, standby]
}

/// The children of a process, from `/proc`.
pub fn children(parent: Pid) -> Vec<Pid> {
    let entries = std::fs::read_dir("/proc").unwrap().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    let is_child = |pid: &i32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        // After the name in brackets: the state, then the parent.
        let parent_of = stat.rsplit_once(") ").and_then(|(_, rest)| rest.split(' ').nth(1)?.parse().ok());
        parent_of == Some(parent.as_raw())
    };
    pids.filter(is_child).map(Pid::from_raw).collect()
}

/// Sends a request, and waits for the response.
pub fn ask(address: SocketAddr, path: &str) -> io::Result<(u16, String)> {
    response(send(address, path)?)
}

/// Sends a request without waiting. For a stopped process, the kernel accepts it.
pub fn send(address: SocketAddr, path: &str) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENT))?;
    write!(stream, "GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")?;
    Ok(stream)
}

pub fn response(mut stream: TcpStream) -> io::Result<(u16, String)> {
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let code = response.split(' ').nth(1).and_then(|code| code.parse().ok());
    code.map(|code| (code, response)).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// The JSON of a response.
pub fn body(response: &str) -> Value {
    response.split_once("\r\n\r\n").and_then(|(_, body)| serde_json::from_str(body).ok()).unwrap_or_default()
}

/// When a line was logged, in microseconds.
pub fn logged_us(line: &Value) -> i64 {
    line["timestamp"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_microsecond()
}

/// The lines whose message begins like this.
pub fn lines(log: &str, message: &str) -> Vec<Value> {
    let lines = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["message"].as_str().is_some_and(|said| said.starts_with(message))).collect()
}

/// How many messages begin like this.
pub fn count(log: &str, message: &str) -> usize {
    lines(log, message).len()
}
