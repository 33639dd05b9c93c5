//! Five real voters, three real candidates, and the files they need. The script and the live demo control them here.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitStatus;

use anyhow::Context;
use nix::sys::signal::Signal;
use quorate_config::duration;
use quorate_local_redis::{LocalServer, RestartData, ServerOptions, TemporaryDirectory};

use super::candidate::{Candidate, log_in, tail};
use super::interrupt::Interrupt;
use super::poller::Poller;
use super::times::{TTL, VOTER_TIMEOUT};

/// The names of the candidates.
pub(super) const NAMES: [&str; 3] = ["ann", "ben", "cat"];
pub(super) const VOTERS: [&str; 5] = ["v1", "v2", "v3", "v4", "v5"];
pub(super) const QUORUM: usize = quorate_proto::quorum_of(VOTERS.len());
const ELECTION: &str = "demo";
/// The key of the hash in which a voter stores its records.
pub(super) const MEMORY: &str = "quorate:memory";
/// The field of [`MEMORY`] with the election's record: version, released, term, TTL, holder and its details.
pub(super) const RECORD: &str = "=demo";

/// The election's lease key.
pub(super) const LEASE: &str = "quorate:{demo}:lease";

/// Why a demo ends early.
#[derive(Debug, thiserror::Error)]
pub(super) enum Stop {
    /// A guarantee of the protocol was violated.
    #[error("{0}")]
    Broken(String),
    #[error("interrupted")]
    Interrupted,
    /// An error of this machine, which says nothing about the protocol.
    #[error(transparent)]
    Failed(#[from] anyhow::Error),
}

impl From<std::io::Error> for Stop {
    fn from(error: std::io::Error) -> Self {
        Self::Failed(error.into())
    }
}

impl From<quorate_local_redis::LocalError> for Stop {
    fn from(error: quorate_local_redis::LocalError) -> Self {
        Self::Failed(error.into())
    }
}

/// A process of the demo, by its index among the candidates or the voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Actor {
    Candidate(usize),
    Voter(usize),
}

impl Actor {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Candidate(n) => NAMES[n],
            Self::Voter(n) => VOTERS[n],
        }
    }
}

/// What can be done to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// Kill the process with SIGKILL.
    Kill,
    /// Suspend the process with SIGSTOP.
    Stop,
    /// Resume the process with SIGCONT.
    Resume,
    /// Shut a candidate down gracefully with SIGTERM.
    End,
    /// Start a new process for a candidate.
    Start,
    /// Start a new process for a voter, without its data.
    StartEmpty,
    /// Start a new process for a voter, with all data that it had written to disk.
    StartWithData,
}

/// An action, and the process that it is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProcessCommand {
    pub(super) actor: Actor,
    pub(super) act: Act,
}

/// Starts the pollers of a candidate's new process, which listens at this address.
pub(super) type StartPollers = Box<dyn Fn(usize, SocketAddr) -> anyhow::Result<Vec<Poller>> + Send>;

struct PolledCandidate {
    process: Candidate,
    /// Dropped after `process`, so that the process is polled until it exits and no poller is left waiting
    /// for a response.
    _pollers: Vec<Poller>,
}

/// All processes of a demo. Dropping it ends them, candidates first, and removes their files.
pub(super) struct Cluster {
    candidates: [Option<PolledCandidate>; NAMES.len()],
    voters: Vec<LocalServer>,
    directory: TemporaryDirectory,
    start_pollers: StartPollers,
    interrupt: Interrupt,
}

impl Cluster {
    /// Starts the voters. Candidates are started by [`Act::Start`].
    pub(super) fn start(
        options: &ServerOptions,
        interrupt: Interrupt,
        start_pollers: StartPollers,
    ) -> Result<Self, Stop> {
        let mut voters = Vec::new();
        for _ in VOTERS {
            if interrupt.has_come() {
                return Err(Stop::Interrupted);
            }
            voters.push(LocalServer::start(options.clone())?);
        }
        let candidates = [const { None }; NAMES.len()];
        let directory = TemporaryDirectory::new()?;
        let cluster = Self { candidates, voters, directory, start_pollers, interrupt };
        fs::write(cluster.config(), cluster.configuration()).context("cannot write the configuration")?;
        Ok(cluster)
    }

    pub(super) fn voters(&self) -> &[LocalServer] {
        &self.voters
    }

    /// The voters' product and version. Valkey also reports the version of Redis that it is compatible with.
    pub(super) fn server_name(&self) -> Result<String, Stop> {
        let info = self.voters[0].command(&["INFO", "server"])?;
        let field = |name: &str| info.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        Ok(match (field("valkey_version:"), field("redis_version:")) {
            (Some(version), _) => format!("Valkey {version}"),
            (None, Some(version)) => format!("Redis {version}"),
            (None, None) => "server".to_owned(),
        })
    }

    /// Signals or starts a process. A start returns when the process responds.
    pub(super) fn apply(&mut self, actor: Actor, act: Act) -> Result<(), Stop> {
        match actor {
            Actor::Candidate(n) => self.apply_to_candidate(n, act),
            Actor::Voter(n) => self.apply_to_voter(n, act),
        }
    }

    fn apply_to_candidate(&mut self, n: usize, act: Act) -> Result<(), Stop> {
        let place = &mut self.candidates[n];
        let signal = |signal| place.as_ref().map_or(Ok(()), |candidate| candidate.process.signal(signal));
        match act {
            Act::Kill => *place = None,
            Act::Stop => signal(Signal::SIGSTOP)?,
            Act::Resume => signal(Signal::SIGCONT)?,
            Act::End => signal(Signal::SIGTERM)?,
            Act::Start => self.candidates[n] = Some(self.start_candidate(n)?),
            Act::StartEmpty | Act::StartWithData => {}
        }
        Ok(())
    }

    fn apply_to_voter(&mut self, n: usize, act: Act) -> Result<(), Stop> {
        let voter = &mut self.voters[n];
        match act {
            Act::Kill => voter.kill(),
            Act::Stop => voter.suspend()?,
            Act::Resume => voter.resume()?,
            Act::StartEmpty | Act::StartWithData => {
                // Kill the server first. It must not write any more, and `restart` would ask it to save,
                // which a suspended process cannot do.
                voter.kill();
                voter.restart(if act == Act::StartEmpty {
                    RestartData::Empty
                } else {
                    RestartData::Saved
                })?;
            }
            Act::End | Act::Start => {}
        }
        Ok(())
    }

    fn start_candidate(&self, n: usize) -> Result<PolledCandidate, Stop> {
        let log = log_in(self.directory.path(), NAMES[n]);
        let process = Candidate::start(NAMES[n], &self.config(), &log, &self.interrupt);
        if self.interrupt.has_come() {
            return Err(Stop::Interrupted);
        }
        let process = process?;
        Ok(PolledCandidate { _pollers: (self.start_pollers)(n, process.address)?, process })
    }

    /// Whether a candidate runs, and a quorum of voters has responded to it.
    pub(super) fn is_ready(&self, candidate: usize) -> bool {
        self.candidates[candidate].as_ref().is_some_and(|candidate| candidate.process.is_ready())
    }

    /// How a candidate's process has ended by itself, if it has. Reported once.
    pub(super) fn take_exit(&mut self, candidate: usize) -> Option<ExitStatus> {
        let status = self.candidates[candidate].as_mut()?.process.ended()?;
        self.candidates[candidate] = None;
        Some(status)
    }

    /// The last `count` lines of a candidate's log.
    pub(super) fn last_words(&self, name: &str, count: usize) -> Vec<String> {
        tail(&log_in(self.directory.path(), name), count)
    }

    fn config(&self) -> PathBuf {
        self.directory.path().join("quorate.yaml")
    }

    fn configuration(&self) -> String {
        let voter =
            |(name, server): (&&str, &LocalServer)| format!("{{name: {name}, url: \"{}\"}}", server.url());
        let voters: Vec<String> = VOTERS.iter().zip(&self.voters).map(voter).collect();
        let voters = voters.join(", ");
        let ttl = duration::format(TTL);
        let timeout = duration::format(VOTER_TIMEOUT);
        format!(
            "election: {ELECTION}\nvoters: [{voters}]\ntiming: {{ttl: {ttl}, voterTimeout: {timeout}}}\nhttp: {{listen: \"127.0.0.1:0\"}}\n"
        )
    }
}
