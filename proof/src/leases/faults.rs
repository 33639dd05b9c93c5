//! What goes wrong, and what operators do. Most of it happens to the holder.

use std::time::Duration;

use quorate_proto::{Cooldown, Event};

use super::{CLIENTS_PER_AGENT, Happening, Met, World};
use crate::rng::Rng;
use crate::server::VoterServer;

/// A fault, or a request of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// An agent does nothing for a while.
    AgentHangs,
    /// An agent is killed, and another one starts on its host.
    AgentKilled,
    /// The same by SIGTERM.
    AgentTerminated,
    /// An agent reaches no voter.
    AgentCutOff,
    /// A client does nothing for a while.
    ClientFreezes,
    /// A client is killed.
    ClientKilled,
    /// A host sleeps with its agent and clients. Only `CLOCK_BOOTTIME` goes on.
    HostSuspended,
    /// The wall clock of a host steps.
    WallClockSteps,
    /// All voters lose their data.
    VotersFlushed,
    /// `quorate resign`.
    Resign,
    /// `quorate pause`.
    Pause,
    /// `quorate switchover`.
    Switchover,
}

impl Fault {
    pub(super) const ALL: [Self; 12] = [
        Self::AgentHangs,
        Self::AgentKilled,
        Self::AgentTerminated,
        Self::AgentCutOff,
        Self::ClientFreezes,
        Self::ClientKilled,
        Self::HostSuspended,
        Self::WallClockSteps,
        Self::VotersFlushed,
        Self::Resign,
        Self::Pause,
        Self::Switchover,
    ];

    /// Some of them. Terms may fall if a wall clock is wrong *and* all data is lost (docs/safety.md), so never both.
    pub(super) fn drawn(rng: &mut Rng) -> Vec<Self> {
        let left_out = if rng.happens(500) { Self::WallClockSteps } else { Self::VotersFlushed };
        Self::ALL.into_iter().filter(|&fault| fault != left_out && rng.happens(600)).collect()
    }
}

impl World {
    pub(super) fn on_fault(&mut self) {
        let Some(&fault) = self.faults.get(self.rng.index(self.faults.len())) else { return };
        self.events.add(self.now_ns + self.rng.magnitude(self.ttl_ns / 4, 8 * self.ttl_ns), Happening::Fault);
        let holder = self.holders().next();
        let client = holder.filter(|_| self.rng.happens(700));
        let client = client.unwrap_or_else(|| self.rng.index(self.clients.len()));
        let agent = client / CLIENTS_PER_AGENT;
        let needs_agent = !matches!(fault, Fault::AgentKilled) && !self.runs(agent);
        let host = &self.agents[agent].host;
        if needs_agent || host.client.is_none() || self.now_ns < host.asleep_until_ns {
            return;
        }
        if holder == Some(client) {
            self.meet(Met::Hit(fault));
        }
        let while_ns = self.rng.magnitude(self.ttl_ns / 16, 3 * self.ttl_ns);
        self.note(&format!("FAULT {fault:?}: agent {agent}, client {client}, {while_ns} ns"));
        self.inject_fault(fault, client, while_ns);
    }

    fn inject_fault(&mut self, fault: Fault, client: usize, while_ns: u64) {
        let agent = client / CLIENTS_PER_AGENT;
        let end_ns = self.now_ns + while_ns;
        let host = &mut self.agents[agent].host;
        match fault {
            Fault::AgentHangs => host.pause(self.now_ns, while_ns),
            Fault::AgentKilled => self.restart_agent(agent),
            Fault::AgentTerminated => self.terminate_agent(agent),
            Fault::AgentCutOff => self.agents[agent].cut_until_ns = end_ns,
            Fault::ClientFreezes => self.clients[client].frozen_until_ns = end_ns,
            Fault::ClientKilled => self.clients[client].die(end_ns),
            Fault::HostSuspended => {
                host.asleep_until_ns = end_ns;
                host.pause(self.now_ns, while_ns);
                host.stop_clocks(self.now_ns, false);
                self.events.add(end_ns, Happening::MachineWakes { agent });
                let neighbours =
                    self.clients.iter_mut().skip(agent * CLIENTS_PER_AGENT).take(CLIENTS_PER_AGENT);
                neighbours.for_each(|client| client.frozen_until_ns = end_ns);
            }
            Fault::WallClockSteps => host.wall.off_us += self.rng.either_way(60_000_000),
            Fault::VotersFlushed => self.servers.iter_mut().for_each(VoterServer::flush),
            Fault::Resign => self.command(agent, resign_for(while_ns)),
            Fault::Pause | Fault::Switchover => {
                let next = (fault == Fault::Switchover).then_some((agent + 1) % self.agents.len());
                self.defer_all(|agent| if Some(agent) == next { Duration::ZERO } else { Duration::MAX });
                (0..self.agents.len()).for_each(|agent| self.command(agent, resign_for(0)));
                self.events.add(end_ns, Happening::Resume);
            }
        }
    }

    /// An agent that hangs learns of it later.
    pub(super) fn defer_all(&mut self, by: impl Fn(usize) -> Duration) {
        for agent in 0..self.agents.len() {
            let paused_until_ns = self.agents[agent].host.paused_until_ns;
            if self.now_ns < paused_until_ns {
                self.events.add(paused_until_ns, Happening::Resume);
            }
            self.command(agent, Event::Defer { by: by(agent) });
        }
    }

    fn command(&mut self, agent: usize, event: Event) {
        if self.runs(agent) {
            self.send_event(agent, event);
            self.settle(agent);
        }
    }

    fn runs(&self, agent: usize) -> bool {
        let host = &self.agents[agent].host;
        host.client.is_some() && self.now_ns >= host.paused_until_ns
    }

    /// No more faults, but for one: the holder dies for good. Clients whose request may have been lost ask again.
    pub(super) fn end_faults(&mut self) {
        (self.faults, self.lost_per_mille) = (Vec::new(), 0);
        self.note("the faults end");
        let holder = self.holders().next();
        if let Some(client) = holder {
            self.clients[client].die(u64::MAX);
        }
        let repaired_ns = self.now_ns + 4 * self.ttl_ns;
        self.clients.iter_mut().for_each(|client| client.give_up_waiting(repaired_ns));
    }
}

fn resign_for(cooldown_ns: u64) -> Event {
    Event::Resign { cooldown: Cooldown::For(Duration::from_nanos(cooldown_ns)) }
}
