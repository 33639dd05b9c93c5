//! Candidates of one election: several processes, and their events.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use crate::agent::{Agent, Spec, Told, Work};

/// How long anything may take before the run fails: several times the protocol's longest wait with default settings.
const WAIT_TIMEOUT: Duration = Duration::from_mins(1);
/// Time between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub struct Team {
    election: String,
    ttl: Option<&'static str>,
    /// The voters' addresses as each member sees them.
    urls: Vec<Vec<String>>,
    work: Option<Work>,
    agents: Vec<Agent>,
    starts: usize,
    sender: Sender<Told>,
    reported: Receiver<Told>,
}

impl Team {
    /// One process for each list of addresses.
    pub fn start(election: &str, ttl: Option<&'static str>, urls: Vec<Vec<String>>) -> Result<Self> {
        Self::start_working(election, ttl, urls, None)
    }

    /// The same, each with this work.
    pub fn start_working(
        election: &str,
        ttl: Option<&'static str>,
        urls: Vec<Vec<String>>,
        work: Option<Work>,
    ) -> Result<Self> {
        let (sender, reported) = channel();
        let election = election.to_owned();
        let mut team = Self { election, ttl, urls, work, agents: Vec::new(), starts: 0, sender, reported };
        for member in 0..team.urls.len() {
            let agent = team.fresh(member)?;
            team.agents.push(agent);
        }
        Ok(team)
    }

    fn fresh(&mut self, member: usize) -> Result<Agent> {
        self.starts += 1;
        let identity = format!("{member}-{}", self.starts);
        let urls = &self.urls[member];
        let work = self.work.as_ref();
        let spec = Spec { election: &self.election, identity, ttl: self.ttl, urls, work };
        let agent = Agent::start(&spec)?;
        agent.watch(member, self.sender.clone())?;
        Ok(agent)
    }

    pub fn member(&self, member: usize) -> &Agent {
        &self.agents[member]
    }

    /// Replaces a process that has ended or is about to.
    pub fn replace(&mut self, member: usize) -> Result<()> {
        let fresh = self.fresh(member)?;
        std::mem::replace(&mut self.agents[member], fresh).reap()
    }

    /// Waits until one process leads with all voters, and all others know it; returns its number.
    pub fn settled(&self) -> Result<usize> {
        let began = Instant::now();
        loop {
            if let Some(leader) = self.leader_known_to_all()? {
                return Ok(leader);
            }
            if began.elapsed() > WAIT_TIMEOUT {
                let seen: Result<Vec<_>> = self.agents.iter().map(Agent::status).collect();
                bail!("{}: no settled leader after {WAIT_TIMEOUT:?}: {:?}", self.election, seen?);
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    fn leader_known_to_all(&self) -> Result<Option<usize>> {
        let mut leader = None;
        let mut terms = Vec::new();
        for (member, agent) in self.agents.iter().enumerate() {
            let status = agent.status()?;
            let Some(term) = status["leader"]["term"].as_u64() else { return Ok(None) };
            terms.push(term);
            if status["phase"] == "leading" && status["votersHeld"] == status["voters"] {
                leader = Some(member);
            }
        }
        Ok(leader.filter(|_| terms.windows(2).all(|pair| pair[0] == pair[1])))
    }

    /// Waits for the first member that reports its election after `since`.
    pub fn elected(&self, since: Instant) -> Result<(usize, Instant)> {
        loop {
            let reported = self.reported.recv_timeout(WAIT_TIMEOUT).context("nobody is elected")?;
            if reported.event == "elected" && reported.at > since {
                return Ok((reported.by, reported.at));
            }
        }
    }

    /// The first election of another member than `former` that was reported after `since`.
    pub fn successor(&self, former: usize, since: Instant) -> Option<Instant> {
        let reported = self
            .reported
            .try_iter()
            .find(|reported| reported.event == "elected" && reported.by != former && reported.at > since);
        reported.map(|reported| reported.at)
    }
}
