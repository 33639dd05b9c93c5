//! A voter's server: a pair of processes of which one is the primary, their data, and a wall clock.

use crate::client::VoterStore;
use crate::clock::WallClock;
use crate::core::{Ballot, Randomness, Server, ServerLife};
use crate::names::MOST_ELECTIONS;
use crate::rng::Rng;

/// A voter's server.
pub struct VoterServer {
    /// What the primary stores.
    pub memory: VoterStore,
    /// What the other process stores: a replica that lags behind.
    pub stale: VoterStore,
    /// The primary's life.
    pub run: ServerLife,
    /// The other process.
    other_process: [u8; 20],
    /// Not a primary before this.
    pub replica_until_ns: u64,
    /// Does not respond before this; `u64::MAX`: never again.
    pub down_until_ns: u64,
    /// The clock by which its keys expire.
    pub wall: WallClock,
    /// A client that is not Quorate has taken a lease key here.
    pub met_foreigner: bool,
    /// Whether the memory had a floor in the last response that shows it.
    pub is_member: bool,
    /// The last ballot that it granted or confirmed, by the number of the election.
    pub granted: [Option<Ballot>; MOST_ELECTIONS],
    /// Its name in the list of voters.
    pub name: String,
}

impl VoterServer {
    /// A server without data.
    pub fn drawn(rng: &mut Rng, memory: VoterStore, name: String) -> Self {
        Self {
            stale: memory.clone(),
            memory,
            run: ServerLife { process: drawn_id(rng), history: drawn_id(rng) },
            other_process: drawn_id(rng),
            replica_until_ns: 0,
            down_until_ns: 0,
            wall: WallClock::drawn(rng),
            met_foreigner: false,
            is_member: false,
            granted: [None; MOST_ELECTIONS],
            name,
        }
    }

    /// The server as the voter's script sees it.
    #[must_use]
    pub fn at(&self, true_ns: u64) -> Server {
        let time_us = self.wall.read_us(true_ns);
        Server { primary: self.replica_until_ns <= true_ns, ..Server::primary(self.run, time_us) }
    }

    /// Restarts the server with its data.
    pub fn restart(&mut self, rng: &mut Rng) {
        self.run = ServerLife { process: drawn_id(rng), history: drawn_id(rng) };
    }

    /// Makes the other process the primary, with the data that it has.
    pub fn fail_over(&mut self, rng: &mut Rng) {
        self.run.history = drawn_id(rng);
        std::mem::swap(&mut self.run.process, &mut self.other_process);
        std::mem::swap(&mut self.memory, &mut self.stale);
    }

    /// Lets the replica catch up.
    pub fn replicate(&mut self) {
        self.stale.clone_from(&self.memory);
    }

    /// Makes the server the primary again, with a new history.
    pub fn promote(&mut self, rng: &mut Rng) {
        self.run.history = drawn_id(rng);
        self.memory.clone_from(&self.stale);
    }
}

fn drawn_id(rng: &mut Rng) -> [u8; 20] {
    let mut id = [0; 20];
    id[..8].copy_from_slice(&rng.bits().to_le_bytes());
    id
}
