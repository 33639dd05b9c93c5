//! Five real voters, three real candidates, and the files they need.

use std::fs;
use std::path::PathBuf;

use anyhow::Context;

use super::candidate::{Candidate, log_in, tail};
use super::interrupt::Interrupt;
use super::times::{TTL, VOTER_TIMEOUT};
use quorate_config::duration;
use quorate_local::{LocalServer, ServerOptions, TemporaryDirectory};

/// The candidates.
pub(super) const NAMES: [&str; 3] = ["ann", "ben", "cat"];
pub(super) const VOTERS: [&str; 5] = ["v1", "v2", "v3", "v4", "v5"];
pub(super) const QUORUM: usize = quorate_proto::quorum_of(VOTERS.len());
const ELECTION: &str = "demo";
/// The key of a voter's memory.
pub(super) const MEMORY: &str = "quorate:memory";
/// The field of [`MEMORY`] with the election's record: version, released, term, ttl, holder and its details.
pub(super) const RECORD: &str = "=demo";

/// The election's lease key.
pub(super) const LEASE: &str = "quorate:{demo}:lease";

/// Why a demo ends early.
#[derive(Debug, thiserror::Error)]
pub(super) enum Stop {
    /// Something was not as the protocol promises.
    #[error("{0}")]
    Broken(String),
    #[error("interrupted")]
    Interrupted,
    /// An error of this machine, which says nothing about the protocol.
    #[error(transparent)]
    Trouble(#[from] anyhow::Error),
}

impl From<std::io::Error> for Stop {
    fn from(error: std::io::Error) -> Self {
        Self::Trouble(error.into())
    }
}

impl From<quorate_local::LocalError> for Stop {
    fn from(error: quorate_local::LocalError) -> Self {
        Self::Trouble(error.into())
    }
}

/// The voters, and the files that candidates need. Dropping it ends the voters and removes the files.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) voters: Vec<LocalServer>,
    directory: TemporaryDirectory,
}

impl Cluster {
    /// Starts the voters.
    pub(super) fn start(options: &ServerOptions, interrupt: &Interrupt) -> Result<Self, Stop> {
        let mut voters = Vec::new();
        for _ in VOTERS {
            if interrupt.has_come() {
                return Err(Stop::Interrupted);
            }
            voters.push(LocalServer::start(options.clone())?);
        }
        let cluster = Self { voters, directory: TemporaryDirectory::new()? };
        fs::write(cluster.config(), cluster.configuration()).context("cannot write the configuration")?;
        Ok(cluster)
    }

    /// Starts a candidate, for the first time or again, and waits until it listens.
    pub(super) fn candidate(&self, candidate: usize, interrupt: &Interrupt) -> Result<Candidate, Stop> {
        let name = NAMES[candidate];
        let log = log_in(self.directory.path(), name);
        let process = Candidate::start(name, &self.config(), &log, interrupt);
        if interrupt.has_come() {
            return Err(Stop::Interrupted);
        }
        Ok(process?)
    }

    /// The end of a candidate's log.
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
        let (voters, ttl) = (voters.join(", "), duration::format(TTL));
        let timeout = duration::format(VOTER_TIMEOUT);
        format!(
            "election: {ELECTION}\nvoters: [{voters}]\ntiming: {{ttl: {ttl}, voterTimeout: {timeout}}}\nhttp: {{listen: \"127.0.0.1:0\"}}\n"
        )
    }
}
