//! How all faults end, and what is left to operators then.

use quorate_proto::{Event, Operation, VoterResponse};

use super::{Simulation, Trace};
use crate::fault_rates::{FaultKind, FaultRates};

impl Simulation {
    /// Ends all faults, except that some voters stay dead, and that one may keep another list of voters.
    pub(super) fn heal(&mut self) {
        self.note(Trace::Changes, || "HEALED".into());
        self.healed_ns = Some(self.now_ns);
        self.fault_rates =
            FaultRates { driver_times_out: self.fault_rates.driver_times_out, ..FaultRates::calm() };
        self.cuts.iter_mut().flatten().for_each(|cut| *cut = [0; 2]);

        self.heal_servers();
        self.notice_failover();
        if self.change.is_some() {
            return self.heal_change();
        }

        let must_restart = self.repair_lists();
        if self.ends_with_tries {
            self.assign_distinct_clock_ids();
        }

        let only_one = self.rng.happens(500) || self.ends_with_tries;
        for name in 0..self.elections.len() {
            let hosts = (0..self.hosts.len()).filter(|&host| self.hosts[host].election == name);
            let hosts: Vec<_> = hosts.collect();
            let survivor = hosts[self.rng.index(hosts.len())];
            for host in hosts {
                self.revive(host, only_one && host != survivor, must_restart);
            }
        }
    }

    fn heal_servers(&mut self) {
        let may_die = self.change.is_none() && self.rng.happens(500);
        let dead = if may_die { self.rng.index(self.scenario.voters / 2 + 1) } else { 0 };
        for index in 0..self.servers.len() {
            self.keeps_mark(index);
            let server = &mut self.servers[index];
            server.wall.resume(self.now_ns);
            if server.replica_until_ns > self.now_ns {
                server.replica_until_ns = 0;
                server.promote(&mut self.rng);
            }
            if server.has_seen_foreign_key {
                server.memory.drop_foreign(FaultKind::KeyLost.is_tolerated_by(self.scenario.trust));
            }
            server.granted = Default::default();
            let stays_dead = index < dead || server.down_until_ns == u64::MAX;
            server.down_until_ns = if stays_dead { u64::MAX } else { 0 };
        }
    }

    /// Flushes voters that store another list, but not one that a majority with a floor can do without.
    /// Returns whether candidates must be restarted, because a dead voter cannot show them that it was
    /// repaired.
    fn repair_lists(&mut self) -> bool {
        let mut members = 0;
        for index in 0..self.scenario.voters {
            let is_alive = self.servers[index].down_until_ns == 0;
            let shown = self.apply_immediately(index, 0, "status", Operation::observe(None));
            self.servers[index].has_mismatched_list =
                matches!(shown, VoterResponse::Mismatch { electorate_differs: true, .. });
            members += usize::from(
                is_alive && matches!(shown, VoterResponse::Observed(shown) if shown.memory.has_floor),
            );
        }

        if self.has_seen_foreign_voter_list || members <= self.scenario.voters / 2 {
            for server in self
                .servers
                .iter_mut()
                .filter(|server| self.has_seen_foreign_voter_list || server.has_mismatched_list)
            {
                server.flush();
                server.has_mismatched_list = false;
            }
            let has_dead = self.servers.iter().any(|server| server.down_until_ns == u64::MAX);
            return has_dead && (self.has_seen_foreign_voter_list || self.stray_voter.is_some());
        }
        false
    }

    pub(super) fn revive(&mut self, host: usize, stays_dead: bool, must_restart: bool) {
        let revived = &mut self.hosts[host];
        (revived.paused_until_ns, revived.asleep_until_ns) = (0, 0);
        revived.start_clocks(self.now_ns);
        // The released program keeps no pins, so a busy name can hold it up for ever: it is upgraded.
        revived.sends_no_clocks &= self.busy_name.is_none();
        let changes_kind = revived.tries.take().is_some() || self.ends_with_tries;
        if stays_dead || must_restart || changes_kind || revived.has_foreign_voter_list() {
            revived.die();
            revived.electorate = 0;
        }
        revived.is_retired = self.ends_with_tries && stays_dead;
        if stays_dead {
            return;
        }
        if self.ends_with_tries {
            self.begin_last_tries(host);
        } else {
            self.start(host);
            self.send_event(host, Event::Campaign);
        }
    }
}
