//! The first voter is a pair of servers under three witnesses. It fails over again and again, the old primary
//! stays a primary for everybody, and each witness learns of a failover in its own time, or is out of a
//! host's reach.

use std::time::Duration;

use quorate_proto::{
    Discovery, Moment, Mutation, Operation, Peer, Primary, Randomness, SentinelReport, TrustServers,
    WitnessReport, Witnesses,
};

use super::{RequestInTransit, Scenario, Simulation, SimulationEvent, Trace};
use crate::client::VoterStore;
use crate::rng::Rng;
use crate::server::VoterServer;

const WITNESSES: usize = 3;

/// Which rules a process keeps next to those of [`Witnesses`], and in which set-up. The connection keeps them
/// in the product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WitnessRules {
    /// All.
    All,
    /// Witnesses are asked when a connection is opened, and not with each request.
    AskedOnlyToConnect,
    /// A memory counts although it is from before the witnesses named its server for the last time.
    NoEpochInMemory,
    /// A server counts as unused after a failover.
    UnusedAfterFailover,
    /// All, and a process knows one address, which leads to a witness on its side. Every third host reaches
    /// no other.
    BehindOneAddress,
    /// All, and a person fails over: the witnesses name a new address each time, and never raise the epoch.
    FailoverByHand,
    /// The same failovers, and a memory counts although it was begun for another server.
    NoServerInMemory,
}

/// What the witnesses have said of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct WitnessConfirmation {
    /// That of the connection. Even epochs are of one server, odd ones of the other.
    epoch: usize,
    /// When a majority had confirmed it, if ever.
    pub(super) confirmed_ns: Option<u64>,
}

pub(super) struct FailoverPair {
    rules: WitnessRules,
    rng: Rng,
    /// The old primary. The simulation's first server is the newest.
    old: VoterServer,
    /// By epoch, when each witness has learnt of it.
    learnt_ns: Vec<[u64; WITNESSES]>,
    /// The epoch in the memory of each of the two.
    stored: [usize; 2],
    processes: Vec<Process>,
}

struct Process {
    life: u32,
    witnesses: Witnesses,
    discovery: Discovery<usize>,
    /// The epoch of its connection, and when that was opened.
    connection: Option<(usize, u64)>,
    /// Until when each witness is out of reach.
    cuts: [u64; WITNESSES],
}

impl WitnessRules {
    const fn is_by_hand(self) -> bool {
        matches!(self, Self::FailoverByHand | Self::NoServerInMemory)
    }
}

impl FailoverPair {
    pub(super) fn random(setting: &Scenario, first: &VoterServer, hosts: usize) -> Option<Self> {
        let rules = setting.witnesses?;
        let mut rng = Rng::of_seed(setting.seed.wrapping_mul(0xa076_1d64_78bd_642f) ^ setting.voters as u64);
        let old = VoterServer::random(&mut rng, first.memory.clone(), first.name.clone());
        let processes = (0..hosts).map(|_| Process::new(0, setting.planted, [0; WITNESSES])).collect();
        Some(Self { rules, rng, old, learnt_ns: vec![[0; WITNESSES]], stored: [0; 2], processes })
    }

    fn is_newest(&self, epoch: usize) -> bool {
        epoch % 2 == (self.learnt_ns.len() - 1) % 2
    }
}

impl Process {
    fn new(life: u32, planted: Mutation, cuts: [u64; WITNESSES]) -> Self {
        let witnesses = Witnesses::new(WITNESSES, planted);
        let discovery = Discovery::new(1, planted);
        Self { life, witnesses, discovery, connection: None, cuts }
    }

    /// What the first answers say to a process that knows one address. `all` are those on its side of the
    /// cuts, and the first of them is behind the address. Witnesses that are in touch name the same primary.
    fn discover(
        &mut self,
        now: Moment,
        all: &[WitnessReport<usize>],
        answered: usize,
        is_hidden: bool,
    ) -> Option<usize> {
        let report = |(place, own): (usize, &WitnessReport<usize>)| {
            let peer = |id| {
                let is_heard = |other: &WitnessReport<_>| other.witness == id && other.primary == own.primary;
                Peer { id, silent_for: Duration::ZERO, is_down: !all.iter().any(is_heard) }
            };
            let peers = (0..WITNESSES).filter(|&id| id != own.witness).map(peer).collect();
            SentinelReport { witness_report: own.clone(), peers, quorum: 2, is_configured: place == 0 }
        };

        let reports: Vec<_> =
            all.iter().take(if is_hidden { 1 } else { answered }).enumerate().map(report).collect();

        self.discovery.verdict(now, &reports);
        for id in 0..WITNESSES {
            match all.iter().position(|other| other.witness == id).filter(|_| !is_hidden) {
                Some(place) if place >= answered => {}
                place => self.discovery.record_contact(&id, place.is_some()),
            }
        }
        self.discovery.verdict(now, &reports).map(|primary| primary.server)
    }
}

impl Simulation {
    /// Promotes the other server, or cuts a host off from a witness.
    pub(super) fn on_pair_fault(&mut self) {
        let (Some(pair), None) = (&mut self.pair, self.healed_ns) else { return };
        let rng = &mut pair.rng;
        let ttl_ns = self.base_ttl_ns;
        let now_ns = self.now_ns;
        self.event_queue.add(now_ns + rng.log_uniform(ttl_ns / 10, 10 * ttl_ns), SimulationEvent::PairFault);

        if rng.happens(500) {
            let host = rng.index(self.hosts.len());
            let witness = rng.index(WITNESSES);
            pair.processes[host].cuts[witness] = now_ns + rng.log_uniform(ttl_ns, 10 * ttl_ns);
            return;
        }

        let newest = &mut self.servers[0];
        pair.old.stale.clone_from(if rng.happens(500) { &newest.memory } else { &newest.stale });
        pair.old.promote(rng);
        if rng.happens(200) {
            pair.old.flush();
            pair.old.restart(rng, now_ns);
        }

        // A voter that is down, dead or a replica stays so. The end of a demotion would otherwise roll back its data.
        std::mem::swap(&mut pair.old, newest);
        std::mem::swap(&mut pair.old.down_until_ns, &mut newest.down_until_ns);
        std::mem::swap(&mut pair.old.replica_until_ns, &mut newest.replica_until_ns);
        newest.has_seen_foreign_key |= pair.old.has_seen_foreign_key;

        let lag_ns = rng.log_uniform(ttl_ns / 100, 20 * ttl_ns);
        pair.learnt_ns.push([(); WITNESSES].map(|()| (now_ns + rng.below(lag_ns)).min(self.faults_end_ns)));
        let epoch = pair.learnt_ns.len() - 1;
        self.note(Trace::Changes, || format!("FAULT v0 fails over, epoch {epoch}"));
    }

    /// Lets the operator's poll find the memory lost, as its witnesses name the newest server.
    pub(super) fn notice_failover(&mut self) {
        let Some(pair) = &mut self.pair else { return };
        let newest = pair.learnt_ns.len() - 1;
        if std::mem::replace(&mut pair.stored[newest % 2], newest) < newest {
            outdate(&mut self.servers[0]);
        }
    }

    /// Asks the witnesses for a request. Returns when it leaves; `None` if no connection can be opened.
    pub(super) fn query_witnesses(&mut self, in_transit: &mut RequestInTransit) -> Option<u64> {
        let (Some(pair), 0) = (&mut self.pair, in_transit.voter) else { return Some(self.now_ns) };
        let rules = pair.rules;
        let process = &mut pair.processes[in_transit.host];
        if process.life != in_transit.life {
            *process = Process::new(in_transit.life, self.scenario.planted, process.cuts);
        }
        let known = process.connection;
        let (epoch, opened_ns) = known.or_else(|| self.verdict(in_transit.host, self.now_ns))?;
        let sent_ns = opened_ns.max(self.now_ns);
        let is_trusted = matches!(in_transit.request.operation, Operation::Release { .. })
            || rules == WitnessRules::AskedOnlyToConnect && self.healed_ns.is_none();
        let verdict =
            if is_trusted { Some((epoch, sent_ns)) } else { self.verdict(in_transit.host, sent_ns) };
        self.pair.as_mut()?.processes[in_transit.host].connection =
            verdict.is_none_or(|(named, _)| named == epoch).then_some((epoch, opened_ns));
        let confirmed_ns = verdict.filter(|&(named, _)| named == epoch).map(|(_, at_ns)| at_ns);
        in_transit.naming = Some(WitnessConfirmation { epoch, confirmed_ns });
        Some(sent_ns)
    }

    /// The epoch that a majority names in response to a query, and when the host knows that.
    fn verdict(&mut self, host: usize, sent_ns: u64) -> Option<(usize, u64)> {
        let delays = [(); WITNESSES].map(|()| [self.delay_ns(), self.delay_ns()]);
        let now = self.hosts[host].moment(self.now_ns);
        let pair = self.pair.as_mut()?;
        let process = &mut pair.processes[host];

        let reached =
            (0..WITNESSES).filter(|&witness| self.healed_ns.is_some() || process.cuts[witness] <= sent_ns);
        let mut reached: Vec<_> = reached.collect();
        reached.sort_by_key(|&witness| delays[witness][0] + delays[witness][1]);

        let is_by_hand = pair.rules.is_by_hand();
        let answer = |witness: usize| {
            let asked_ns = sent_ns + delays[witness][0];
            let server = pair.learnt_ns.iter().rposition(|learnt| learnt[witness] <= asked_ns)?;
            Some(WitnessReport {
                witness,
                primary: Primary { server, epoch: if is_by_hand { 0 } else { server as u64 } },
            })
        };
        let answers: Vec<_> = reached.into_iter().map(answer).collect::<Option<_>>()?;

        let mut verdict = None;
        for answered in 1..=answers.len() {
            let [there_ns, back_ns] = delays[answers[answered - 1].witness];
            let named = if pair.rules == WitnessRules::BehindOneAddress {
                process.discover(now, &answers, answered, host % 3 == 2)
            } else {
                process.witnesses.verdict(now, &answers[..answered]).map(|primary| primary.server)
            };
            verdict = verdict.or(named.map(|epoch| (epoch, sent_ns + there_ns + back_ns)));
        }
        verdict
    }

    /// Hands a request to the server of its connection.
    pub(super) fn on_request_arrives(&mut self, in_transit: &RequestInTransit) {
        let (Some(pair), Some(WitnessConfirmation { epoch, .. })) = (&mut self.pair, in_transit.naming)
        else {
            return self.on_request(in_transit);
        };

        // Each failover is to a new address, and only the last two have a server.
        if pair.rules.is_by_hand() && epoch + 2 < pair.learnt_ns.len() {
            return self.time_out(in_transit);
        }

        let is_old = !pair.is_newest(epoch);
        if is_old {
            std::mem::swap(&mut pair.old, &mut self.servers[0]);
        }

        let server = &mut self.servers[0];
        let is_noticed =
            !matches!(pair.rules, WitnessRules::NoEpochInMemory | WitnessRules::NoServerInMemory);
        if epoch > pair.stored[epoch % 2] && is_noticed {
            // The script takes the memory for lost, as after a promotion.
            server.run.history[8..16].copy_from_slice(&pair.rng.bits().to_le_bytes());
            if self.scenario.trust == TrustServers::Data {
                outdate(server);
            }
            pair.stored[epoch % 2] = epoch;
        }
        server.is_unused &= epoch == 0 || pair.rules == WitnessRules::UnusedAfterFailover;

        self.on_request(in_transit);
        if let Some(pair) = self.pair.as_mut().filter(|_| is_old) {
            std::mem::swap(&mut pair.old, &mut self.servers[0]);
        }
    }
}

/// The memory names another server. So does the copy to which a promotion may go back: `:primary` is part of
/// the data.
fn outdate(server: &mut VoterServer) {
    for store in [&mut server.memory, &mut server.stale] {
        if let VoterStore::Quorate(voter) = store {
            voter.invalidate_memory();
        }
    }
}
