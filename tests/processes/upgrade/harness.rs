//! The last release's program, and an election whose candidates can run either version.

use std::assert_matches;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use quorate_host::clock;
use quorate_testkit::candidate::{
    Agent, Launch, Voters, boot_time, count, eventually, log_lines, logged_us, voter_timeout,
};
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::{Version, released_program};
use serde_json::Value;

pub const TTL: Duration = Duration::from_secs(4);
/// Where each leader hands over: waiting for a lease to expire would take seconds also on a busy machine.
pub const LONG_TTL: Duration = Duration::from_secs(10);
pub const MEMORY_KEY: &str = "quorate:memory";
/// The record of format 1.
pub const FORMAT_1_RECORD_KEY: &str = "quorate:{orders}:record";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// The last release.
    Last,
    Current,
}

impl Program {
    pub const BOTH_ORDERS: [[Self; 2]; 2] = [[Self::Last, Self::Current], [Self::Current, Self::Last]];

    pub fn path(self) -> &'static Path {
        self.built().unwrap()
    }

    /// `None` for the last release if the repository's history is missing.
    pub fn built(self) -> Option<&'static Path> {
        static RELEASED: OnceLock<Option<PathBuf>> = OnceLock::new();
        match self {
            Self::Last => RELEASED.get_or_init(released_program).as_deref(),
            Self::Current => Some(Path::new(env!("CARGO_BIN_EXE_quorate"))),
        }
    }
}

pub struct Rollout {
    pub voters: Voters,
    /// The oldest first.
    pub agents: Vec<Agent>,
    /// The term of each leadership so far.
    pub terms: Vec<u64>,
    ttl: Duration,
    started: u32,
}

impl Rollout {
    /// On one server of each version; `None` without the released program.
    pub fn new(ttl: Duration) -> Option<Self> {
        Program::Last.built().map(|_| {
            let servers = [Version::Redis62, Version::Redis70, Version::Valkey81].map(Version::start).into();
            Self::on(Voters { servers }, ttl)
        })
    }

    pub fn on(voters: Voters, ttl: Duration) -> Self {
        Self { voters, agents: Vec::new(), terms: Vec::new(), ttl, started: 0 }
    }

    /// Starts a candidate that would halt at an epoch reset, and waits until it takes part.
    pub fn start(&mut self, program: Program) {
        self.started += 1;
        let launch = Launch::new(&format!("{program:?}-{}", self.started), self.voters.urls(), self.ttl);
        let agent = launch.environment("QUORATE_ON_EPOCH_RESET", "halt").with_program(program.path()).start();
        eventually("it takes part", || agent.code("/readyz?role=any") == 200);
        self.agents.push(agent);
    }

    /// Starts the only candidate, and waits until it leads.
    pub fn lead(&mut self, program: Program) {
        self.start(program);
        self.await_leader();
    }

    pub fn leader(&self) -> &Agent {
        &self.agents[self.leading()]
    }

    /// Waits for a new leadership that holds all voters.
    pub fn await_leader(&mut self) {
        let mut term = None;
        eventually("a leader holds all voters", || {
            term = self.agents.iter().find(|agent| agent.holds(3)).and_then(Agent::term);
            term.is_some()
        });
        assert!(self.terms.last().copied() < term, "{term:?} after {:?}", self.terms);
        self.terms.extend(term);
    }

    /// Checks that the last leadership goes on.
    pub fn assert_same_term(&self) {
        assert_eq!(self.leader().term(), self.terms.last().copied());
    }

    pub fn sampler(&self) -> LeaderSampler {
        LeaderSampler::watch(&self.agents.iter().collect::<Vec<_>>())
    }

    /// Waits, because after a stall of the machine the leader is in jeopardy for a moment, and says no.
    fn leading(&self) -> usize {
        let mut leader = None;
        eventually("one leads", || {
            leader = self.agents.iter().position(Agent::leads);
            leader.is_some()
        });
        leader.unwrap()
    }

    /// Ends a candidate cleanly.
    pub fn terminate(&mut self, index: usize) {
        let (code, log) = self.agents.remove(index).terminate();
        assert_eq!((code, count(&log, "lost")), (Some(0), 0), "{log}");
        assert_no_data_loss_logged(&log);
    }

    /// Kills the leader. Returns an instant until which it was entitled to lead, on `CLOCK_BOOTTIME`.
    pub fn crash(&mut self) -> Duration {
        let leader = self.agents.remove(self.leading());
        let requested_at = boot_time();
        let validity = leader.status()["validityRemainingMs"].as_u64().unwrap();
        assert_no_data_loss_logged(&leader.log());
        leader.crash();
        requested_at + Duration::from_millis(validity)
    }

    /// Waits for the successor of a crashed leader, who must not lead before `until`.
    pub fn await_successor(&mut self, until: Duration) {
        let sampler = self.sampler();
        self.await_leader();
        let first = sampler.finish().iter().map(|sample| sample.received).min().unwrap();
        assert!(first > until, "it led {:?} too early", until.saturating_sub(first));
    }

    /// As a rolling update does: the next candidate is ready before one of another program ends, the leader
    /// first.
    pub fn replace(&mut self, program: Program) {
        self.start(program);
        let sampler = self.sampler();
        let is_replaced = |agent: &Agent| !agent.identity.starts_with(&format!("{program:?}"));
        let leader = Some(self.leading()).filter(|&leader| is_replaced(&self.agents[leader]));
        let ended_us = clock::now().wall_us.cast_signed();
        self.terminate(leader.or_else(|| self.agents.iter().position(is_replaced)).unwrap());
        if leader.is_some() {
            self.await_leader();
            // By the successor's log, which leaves out how long a process takes to end and this one to ask.
            let elected = self.leader().wait_for_log("elected");
            let gap = Duration::from_micros(logged_us(elected.last().unwrap()).abs_diff(ended_us));
            assert!(gap < self.ttl / 2, "nobody led for {gap:?}");
        }
        self.assert_same_term();
        sampler.finish();
    }

    /// Ends all candidates cleanly, the leader last.
    pub fn end_all(&mut self) {
        while !self.agents.is_empty() {
            self.terminate(self.agents.iter().position(|agent| !agent.leads()).unwrap_or_default());
        }
    }

    /// The replies of all voters to a command.
    pub fn redis(&self, words: &[&str]) -> Vec<String> {
        self.voters.servers.iter().map(|server| server.command(words).unwrap()).collect()
    }

    pub fn records_of_format_1(&self) -> usize {
        self.redis(&["EXISTS", FORMAT_1_RECORD_KEY]).iter().filter(|exists| *exists == "1").count()
    }

    /// Runs a command about the election. Returns its exit code and all that it printed.
    pub fn command(&self, program: Program, words: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new(program.path());
        command.env_clear().stdin(Stdio::null()).arg(words[0]).arg("--election=orders");
        command.arg(format!("--ttl={}ms", self.ttl.as_millis()));
        command.env("QUORATE_TIMING_VOTER_TIMEOUT", format!("{}ms", voter_timeout(self.ttl).as_millis()));
        command.args(self.voters.urls().iter().map(|(name, url)| format!("--voter={name}={url}")));
        let output = command.args(&words[1..]).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// The JSON of `status` or `check`.
    pub fn json(&self, program: Program, command: &str) -> Value {
        let (_, printed) = self.command(program, &[command, "-o", "json"]);
        let first = serde_json::Deserializer::from_str(&printed).into_iter().next();
        assert_matches!(first, Some(Ok(_)), "{printed}");
        first.unwrap().unwrap()
    }
}

/// An upgrade is not a loss of data.
fn assert_no_data_loss_logged(log: &str) {
    for alarm in ["epoch reset", "halted", "inert"] {
        assert_eq!(log_lines(log, alarm), Vec::<Value>::new());
    }
}
