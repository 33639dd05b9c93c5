//! A simulation of agents that hold a name for clients in other processes (docs/leases.md).
//!
//! It runs the product's `Candidate`, `Lease` and `ClientLease`. What connects them is a model: `agent` of the agent's
//! tasks, `client` of a program, `voters` of the way to the voters. `faults` breaks all three. The checks see only what
//! the clients believe. Faults of the voters are the matter of the other simulation, and few here.

mod agent;
mod client;
mod faults;
mod voters;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use quorate_model::VoterModel;
use quorate_proto::{Mutation, Term};

use self::agent::{Agent, Request};
use self::client::{LeaseClient, Response};
pub use self::faults::Fault;
use self::voters::VoterMessage;
use crate::client::VoterStore;
use crate::event_queue::EventQueue;
use crate::invariants::{Invariant, Violation, seconds};
use crate::rng::Rng;
use crate::server::VoterServer;

const MS: u64 = 1_000_000;
const VOTERS: usize = 3;
const CLIENTS_PER_AGENT: usize = 2;
/// ρ, for the clocks of agents and of clients.
const RATE_BOUND_PPM: i64 = 5_000;
/// For how many ttls faults go on.
const FAULTY_TTLS: u64 = 100;
/// Within how many ttls a client must begin to work after that: 3 for the last fault, 5 for voters that lost their data
/// and a crashed holder, and 1 for each request that was given up unnoticed.
const PROGRESS_TTLS: u64 = 20;

/// A situation that the simulations must meet, or they would show nothing about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Met {
    /// A client began to work.
    Began,
    /// It had waited for so long that it began only by the response to a `keep`.
    BeganAfterKeep,
    /// The holder before it was another client of the same agent.
    BeganAtSameAgent,
    /// A restarted agent was elected sooner than without the marks of its host.
    ElectedByMarks,
    /// This fault hit the holder or its agent.
    Hit(Fault),
    /// A working client was told to stop for this reason.
    Told(&'static str),
    /// A working client was told that its lease is over.
    ToldOver,
    /// A client worked until the end that its own clock showed.
    WorkedToTheEnd,
    /// A response arrived after the stop that it promised.
    LateResponse,
    /// A client's end moved while its work was stopping.
    Drained,
    /// A `keep` was held open until there was news.
    KeptOpen,
    /// An agent released without a `DELETE`.
    Expired,
    /// A client had given its request up when the lease arrived.
    Abandoned,
}

impl Met {
    /// All of them.
    pub fn all() -> impl Iterator<Item = Self> {
        let plain = [
            Self::Began,
            Self::BeganAfterKeep,
            Self::BeganAtSameAgent,
            Self::ElectedByMarks,
            Self::ToldOver,
            Self::WorkedToTheEnd,
            Self::LateResponse,
            Self::Drained,
            Self::KeptOpen,
            Self::Expired,
            Self::Abandoned,
        ];
        let reasons = ["resigned", "lapsed", "lost", "clock_diverged", "silent", "shutdown"];
        plain.into_iter().chain(reasons.map(Self::Told)).chain(Fault::ALL.map(Self::Hit))
    }
}

/// A future event.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::large_enum_variant, reason = "messages of voters are the most frequent events")]
enum Happening {
    Voter(VoterMessage),
    RequestArrives { life: u32, request: Request },
    ResponseArrives(Response),
    ClientActs { client: usize },
    AgentStarts { agent: usize },
    MachineWakes { agent: usize },
    Fault,
    Resume,
}

/// The result of a simulation.
pub struct Outcome {
    /// The first promise that was broken.
    pub violation: Option<Violation>,
    /// How often each situation was met.
    pub met: BTreeMap<Met, u64>,
    /// Faults, and who held the name when.
    pub trace: String,
}

struct World {
    now_ns: u64,
    rng: Rng,
    events: EventQueue<Happening>,
    planted: Mutation,
    ttl_ns: u64,
    agents: Vec<Agent>,
    clients: Vec<LeaseClient>,
    servers: Vec<VoterServer>,
    /// The faults of this simulation.
    faults: Vec<Fault>,
    /// How many of 1000 messages between a client and its agent are lost; twice as many are late.
    lost_per_mille: u64,
    leases_given: u64,
    /// Who last began to work, in which term, and when.
    last_begun: Option<(usize, Term, u64)>,
    outcome: Outcome,
}

/// Runs the simulation of a seed, with a rule left out or none.
#[must_use]
pub fn simulate(seed: u64, planted: Mutation) -> Outcome {
    let mut world = World::new(seed, planted);
    let faults_end_ns = FAULTY_TTLS * world.ttl_ns;
    world.run_until(faults_end_ns, |_| false);
    world.end_faults();
    let has_begun = |world: &World| world.last_begun.is_some_and(|(.., at_ns)| at_ns > faults_end_ns);
    world.run_until(faults_end_ns + PROGRESS_TTLS * world.ttl_ns, has_begun);
    if !has_begun(&world) {
        world.violate(Invariant::Liveness, "nobody follows a client that has died".to_owned());
    }
    world.outcome
}

impl World {
    fn new(seed: u64, planted: Mutation) -> Self {
        let mut rng = Rng::of_seed(seed.wrapping_mul(0x2545_f491_4f6c_dd1d));
        let ttl_ns = [1_000, 2_000, 10_000][rng.index(3)] * MS;
        let count = 1 + rng.index(3);
        let agents = (0..count).map(|_| Agent::drawn(&mut rng, Duration::from_nanos(ttl_ns))).collect();
        let clients = (0..count * CLIENTS_PER_AGENT).map(|_| LeaseClient::drawn(&mut rng)).collect();
        let server = |voter| {
            VoterServer::drawn(&mut rng, VoterStore::Quorate(VoterModel::new(planted)), format!("v{voter}"))
        };
        let servers = (0..VOTERS).map(server).collect();
        let mut events = EventQueue::new();
        (0..count).for_each(|agent| events.add(0, Happening::AgentStarts { agent }));
        for client in 0..count * CLIENTS_PER_AGENT {
            events.add(rng.below(ttl_ns), Happening::ClientActs { client });
        }
        events.add(2 * ttl_ns, Happening::Fault);
        let faults = Fault::drawn(&mut rng);
        let lost_per_mille = [0, 10, 100][rng.index(3)];
        let outcome = Outcome { violation: None, met: BTreeMap::new(), trace: String::new() };
        Self {
            now_ns: 0,
            rng,
            events,
            planted,
            ttl_ns,
            agents,
            clients,
            servers,
            faults,
            lost_per_mille,
            leases_given: 0,
            last_begun: None,
            outcome,
        }
    }

    fn run_until(&mut self, end_ns: u64, is_done: impl Fn(&Self) -> bool) {
        while self.outcome.violation.is_none() && !is_done(self) {
            let wakes = self.agents.iter().enumerate().map(|(number, agent)| (agent.wake_ns(), number));
            let (wake_ns, agent) = wakes.min().unwrap_or((u64::MAX, 0));
            let event_ns = self.events.next_ns();
            self.now_ns = wake_ns.min(event_ns).min(end_ns);
            if self.now_ns == end_ns {
                return;
            }
            if wake_ns < event_ns {
                self.wake_agent(agent);
            } else if let Some(happening) = self.events.take() {
                self.process(&happening);
            }
        }
    }

    fn process(&mut self, happening: &Happening) {
        match *happening {
            Happening::Voter(ref message) => self.deliver(message),
            Happening::RequestArrives { life, request } => {
                if self.is_awake(request.client / CLIENTS_PER_AGENT, life, happening) {
                    self.on_request(request);
                }
            }
            Happening::ResponseArrives(Response { request: Request { client, .. }, .. })
            | Happening::ClientActs { client }
                if self.now_ns < self.clients[client].frozen_until_ns =>
            {
                self.events.add(self.clients[client].frozen_until_ns, *happening);
            }
            Happening::ResponseArrives(response) => self.on_response(response),
            Happening::ClientActs { client } => self.act(client),
            Happening::AgentStarts { agent } => self.start_agent(agent),
            Happening::MachineWakes { agent } => self.agents[agent].host.start_clocks(self.now_ns),
            Happening::Fault => self.on_fault(),
            Happening::Resume => self.defer_all(|_| Duration::ZERO),
        }
    }

    /// Sends a message between a client and its agent, which may lose or delay it.
    fn transmit(&mut self, message: &Happening) {
        if self.rng.happens(self.lost_per_mille) {
            return;
        }
        let longest_ns = if self.rng.happens(2 * self.lost_per_mille) { 2 * self.ttl_ns } else { MS };
        self.events.add(self.now_ns + self.rng.below(longest_ns), *message);
    }

    /// The clients that believe that their work may still run.
    fn holders(&self) -> impl Iterator<Item = usize> {
        (0..self.clients.len()).filter(|&client| self.clients[client].believes(self.now_ns))
    }

    /// Called whenever a client's belief begins or gets longer.
    fn check_exclusion(&mut self) {
        let holders: Vec<_> = self.holders().collect();
        if holders.len() > 1 {
            self.violate(Invariant::Exclusion, format!("the clients {holders:?} hold the name"));
        }
    }

    fn check_beginning(&mut self, client: usize, term: Term) {
        self.meet(Met::Began);
        self.note(&format!("client {client} works in term {term}"));
        self.check_exclusion();
        let Some((before, earlier, _)) = self.last_begun.replace((client, term, self.now_ns)) else { return };
        if term <= earlier {
            self.violate(Invariant::Order, format!("term {term} came after term {earlier}"));
        }
        if before != client && before / CLIENTS_PER_AGENT == client / CLIENTS_PER_AGENT {
            self.meet(Met::BeganAtSameAgent);
        }
    }

    fn violate(&mut self, invariant: Invariant, how: String) {
        self.outcome.violation.get_or_insert(Violation { invariant, at_ns: self.now_ns, how });
    }

    fn meet(&mut self, situation: Met) {
        *self.outcome.met.entry(situation).or_default() += 1;
    }

    fn note(&mut self, what: &str) {
        let _infallible = writeln!(self.outcome.trace, "{:>12.6} s  {what}", seconds(self.now_ns));
    }
}
