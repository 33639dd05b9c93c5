//! Restarted processes that release the ballot which their predecessor has stored (protocol.md §4.10).
//!
//! In the other simulations, and after some crashes in these, the lease of a crashed leader has to expire.

use quorate_proto::Event;

use super::{Fault, Scenario, Simulation, SimulationEvent, Trace};
use crate::client::Protocol;
use crate::rng::Rng;

/// How many of 1000 simulations store ballots.
const SIMULATIONS_PER_MILLE: u64 = 500;
/// How many of 1000 ballots are released there. The others are damaged, or their crash cannot be recorded.
const RELEASES_PER_MILLE: u64 = 800;

impl Simulation {
    pub(super) fn crash_release_rng(setting: &Scenario) -> Option<Rng> {
        let mut rng = Rng::of_seed(setting.seed.wrapping_mul(0xd6e8_feb8_6659_fd93) ^ setting.voters as u64);
        let is_mixed = setting.fault == Fault::Mixed && setting.protocol == Protocol::Quorate;
        (is_mixed && rng.happens(SIMULATIONS_PER_MILLE)).then_some(rng)
    }

    /// Lets a new process read the stored ballot. It releases before its first poll, or up to a TTL later.
    pub(super) fn take_stored_ballot(&mut self, host: usize) {
        let started = &mut self.hosts[host];
        let Some((ballot, rng)) = started.ballot_store.on_restart().zip(self.crash_releases.as_mut()) else {
            return;
        };
        if rng.happens(RELEASES_PER_MILLE) {
            started.dead_ballot = Some(ballot);
            let at_ns = self.now_ns + rng.log_uniform(self.base_ttl_ns / 10_000, self.base_ttl_ns);
            self.event_queue.add(at_ns, SimulationEvent::ReleasesDeadBallot { host, life: started.life });
        }
    }

    pub(super) fn release_dead_ballot(&mut self, host: usize, life: u32, happening: &SimulationEvent) {
        if self.is_awake(host, life, happening)
            && let Some(ballot) = self.hosts[host].dead_ballot
        {
            self.note(Trace::Changes, || format!("c{host} releases the ballot of its dead predecessor"));
            self.send_event(host, Event::PredecessorDied { ballot });
        }
    }
}
