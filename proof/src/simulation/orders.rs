//! The order of those who wait for a lock. Here it is wrong or missing: candidates are queued and given turns
//! at random, several or none at a time, also while they ask or lead. Some turns never come before the faults
//! end.

use quorate_proto::Event;

use super::{Scenario, Simulation, SimulationEvent, Trace};
use crate::client::Client;
use crate::coverage::Reached;
use crate::rng::Rng;

/// How many of 1000 turns are lost.
const LOST_TURNS_PER_MILLE: u64 = 100;

impl Simulation {
    pub(super) fn queue_order_rng(setting: &Scenario) -> Option<Rng> {
        setting
            .has_random_queueing
            .then(|| Rng::of_seed(setting.seed.wrapping_mul(0xd6e8_feb8_6659_fd93) ^ setting.voters as u64))
    }

    /// Queues one candidate, and soon another one. Once the faults have ended, all get their turn.
    pub(super) fn inject_queue_events(&mut self) {
        let Some(rng) = &mut self.orders else { return };
        if self.healed_ns.is_some() {
            return (0..self.hosts.len()).for_each(|host| self.give_turn(host, true));
        }
        let host = rng.index(self.hosts.len());
        let next_ns = self.now_ns + rng.log_uniform(self.base_ttl_ns / 100, self.base_ttl_ns);
        self.event_queue.add(next_ns.min(self.faults_end_ns + 1), SimulationEvent::Orders);
        self.queue(host);
    }

    /// A lock whose process has held the name is queued before its first request.
    pub(super) fn queue_at_start(&mut self, host: usize) {
        if self.healed_ns.is_none() && self.orders.as_mut().is_some_and(|rng| rng.happens(500)) {
            self.queue(host);
        }
    }

    fn queue(&mut self, host: usize) {
        let Some(rng) = &mut self.orders else { return };
        if self.now_ns < self.hosts[host].paused_until_ns || self.hosts[host].client.is_none() {
            return;
        }
        let turn_ns = self.now_ns + rng.log_uniform(self.fault_rates.usual_ns / 10 + 1, self.base_ttl_ns);
        let turn = SimulationEvent::Turn { host, has_waited: rng.happens(500) };
        if !rng.happens(LOST_TURNS_PER_MILLE) {
            self.event_queue.add(turn_ns, turn);
        }
        self.coverage.note(Reached::Queued);
        if self.hosts[host].client.as_ref().is_some_and(Client::should_queue) {
            self.coverage.note(Reached::QueuedAfterRefusal);
        }
        self.note(Trace::Changes, || format!("c{host} is queued"));
        self.send_event(host, Event::Queued);
    }

    pub(super) fn give_turn(&mut self, host: usize, has_waited: bool) {
        let awake_ns = self.hosts[host].paused_until_ns;
        if self.now_ns < awake_ns {
            return self.event_queue.add(awake_ns, SimulationEvent::Turn { host, has_waited });
        }
        if self.hosts[host].client.is_some() {
            self.coverage.note(Reached::TurnGiven);
            self.note(Trace::Changes, || format!("c{host} is given a turn"));
            self.send_event(host, Event::Turn { has_waited });
        }
    }
}
