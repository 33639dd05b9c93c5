//! What each fault does, and how all faults end.

use std::time::Duration;

use super::{MS, Simulation, SimulationEvent, Trace};
use crate::core::{Ballot, Randomness};
use crate::core::{Cooldown, Event, ReleasedRecord};
use crate::fault_rates::{FaultKind, FaultRates};
use crate::rng::Rng;

impl Simulation {
    pub(super) fn on_fault(&mut self) {
        if self.healed_ns.is_some() || self.fault_rates.faults.is_empty() {
            return;
        }
        let between_ns = self.fault_rates.between_ns;
        let next_ns = self.now_ns + self.rng.between(between_ns / 2, between_ns + between_ns / 2);
        self.event_queue.add(next_ns, SimulationEvent::Fault);
        let fault = self.fault_rates.faults[self.rng.index(self.fault_rates.faults.len())];
        let host = self.victim();
        let voter = self.rng.index(self.scenario.voters);
        let while_ns = self.rng.magnitude(self.base_ttl_ns / 100, 3 * self.base_ttl_ns);
        self.strike(fault, host, voter, while_ns);
    }

    /// The host for a fault: leaders are chosen more often than standbys.
    fn victim(&mut self) -> usize {
        let leader = (0..self.hosts.len()).find(|&host| self.hosts[host].believes(self.now_ns).is_some());
        match leader {
            Some(leader) if self.rng.happens(500) => leader,
            _ => self.rng.index(self.hosts.len()),
        }
    }

    /// Causes a fault of one candidate, one voter, or the link between them.
    pub(super) fn strike(&mut self, fault: FaultKind, host: usize, voter: usize, while_ns: u64) {
        self.coverage.event(self.now_ns, 33);
        self.note(Trace::Changes, || format!("FAULT {fault:?} (c{host}, v{voter}, {} ms)", while_ns / MS));
        match fault {
            FaultKind::CandidateCrash => self.crash(host, 0),
            FaultKind::Stranger => {
                self.met_strangers = true;
                self.crash(host, 1);
            }
            FaultKind::CandidatePause => {
                self.hosts[host].reads_while_paused = self.rng.happens(500);
                self.hosts[host].pause(self.now_ns, while_ns);
            }
            FaultKind::CandidateSuspend => self.stop_clocks(host, while_ns, false),
            FaultKind::CandidateWallStep => {
                self.lied = true;
                self.hosts[host].wall.off_us += self.rng.either_way(60_000_000);
            }
            FaultKind::Resign => {
                let (life, again_ns) = (self.hosts[host].life, self.now_ns + while_ns);
                let cooldown = if self.rng.happens(300) {
                    self.event_queue.add(again_ns, SimulationEvent::Campaigns { host, life });
                    Cooldown::ForGood
                } else {
                    Cooldown::For(Duration::from_nanos(while_ns / 4))
                };
                self.tell_if_awake(host, Event::Resign { cooldown });
            }
            FaultKind::Verify => self.tell_if_awake(host, Event::Verify { request: self.now_ns }),
            FaultKind::LinkCut => {
                let ways = self.rng.between(1, 3);
                self.cut(host, voter, ways, while_ns);
            }
            FaultKind::Isolation => {
                for voter in 0..self.scenario.voters {
                    let ways = self.rng.between(0, 3);
                    self.cut(host, voter, ways, while_ns);
                }
            }
            FaultKind::HintFlood => self.flood(host, voter),
            FaultKind::VoterWallStep if self.rng.happens(200) => self.step_all_walls(),
            _ => self.strike_server(fault, voter, while_ns),
        }
    }

    /// Steps the wall clocks of all voters, as their common time source does when it is corrected.
    fn step_all_walls(&mut self) {
        self.lied = true;
        let step_us = self.rng.either_way(60_000_000);
        self.servers.iter_mut().for_each(|server| server.wall.off_us += step_us);
    }

    pub(super) fn tell_if_awake(&mut self, host: usize, event: Event) {
        if self.now_ns >= self.hosts[host].paused_until_ns {
            self.tell(host, event);
        }
    }

    fn cut(&mut self, host: usize, voter: usize, ways: u64, while_ns: u64) {
        for (way, until_ns) in self.cuts[host][voter].iter_mut().enumerate() {
            if ways & (1 << way) != 0 {
                *until_ns = self.now_ns + while_ns;
            }
        }
    }

    /// Stops the process and its raw clock; with `boot_too` also the boot clock, so that the process does not notice.
    pub(super) fn stop_clocks(&mut self, host: usize, while_ns: u64, boot_too: bool) {
        if self.hosts[host].raw.rate_ppm() != self.hosts[host].usual_ppm.1 {
            return;
        }
        self.hosts[host].reads_while_paused = false;
        self.hosts[host].pause(self.now_ns, while_ns);
        self.hosts[host].stop_clocks(self.now_ns, boot_too);
        self.event_queue.add(self.now_ns + while_ns, SimulationEvent::ClocksStart { host });
    }

    /// The process crashes, and a new one follows, sometimes with another ttl.
    pub(super) fn crash(&mut self, host: usize, electorate: usize) {
        self.hosts[host].die();
        self.hosts[host].start_clocks(self.now_ns);
        self.hosts[host].electorate = electorate;
        if self.rng.happens(300) {
            let ttl = drawn_ttl(&mut self.rng, self.elections[self.hosts[host].election].base_ttl_ns);
            self.hosts[host].set_ttl(ttl);
        }
        let back_ns = self.now_ns + self.rng.magnitude(self.base_ttl_ns / 1000, 2 * self.base_ttl_ns);
        self.event_queue.add(back_ns, SimulationEvent::Starts { host });
    }

    /// Floods a candidate with release notifications: some true, some late, most invented.
    fn flood(&mut self, host: usize, voter: usize) {
        let (life, server) = (self.hosts[host].life, self.addresses[host][voter]);
        let holders: Vec<_> = self.hosts.iter().filter_map(|host| host.ballot).collect();
        for nth in 0..100 {
            let holder = match holders.get(self.rng.index(holders.len() + 1)) {
                Some(&holder) => holder,
                None => Ballot(u128::from(self.rng.bits())),
            };
            let invented = ReleasedRecord { holder, version: self.rng.between(0, 2000) };
            let released = (nth % 10 != 0).then_some(invented);
            let hinted = SimulationEvent::NotificationArrives { host, life, server, voter, released };
            self.event_queue.add(self.now_ns + nth * 10_000, hinted);
        }
    }

    fn strike_server(&mut self, fault: FaultKind, index: usize, while_ns: u64) {
        let now_ns = self.now_ns;
        let rng = &mut self.rng;
        let server = &mut self.servers[index];
        if rng.happens(300) {
            server.replicate();
        }
        match fault {
            FaultKind::VoterRestart => server.restart(rng),
            FaultKind::VoterRestartEmpty => {
                server.memory.flush();
                server.restart(rng);
            }
            FaultKind::VoterRestartOldData => {
                server.memory.clone_from(&server.stale);
                server.restart(rng);
            }
            FaultKind::VoterDown => {
                server.down_until_ns = server.down_until_ns.max(now_ns + while_ns);
                if rng.happens(500) {
                    server.memory.flush();
                }
                server.restart(rng);
            }
            FaultKind::Flush => server.memory.flush(),
            FaultKind::RecordLost => server.memory.drop_record(),
            FaultKind::KeyLost => server.memory.drop_key(),
            FaultKind::ForeignKey => {
                server.met_foreigner = true;
                let ttl = rng.happens(800).then_some(Duration::from_nanos(while_ns));
                let name = rng.index(self.elections.len());
                server.memory.take_foreign(&self.elections[name].name, &server.at(now_ns), ttl);
            }
            FaultKind::VoterWallStep => {
                self.lied = true;
                server.wall.off_us += rng.either_way(60_000_000);
            }
            FaultKind::VoterWallFreeze => {
                self.lied = true;
                server.wall.stop(now_ns);
                self.event_queue.add(now_ns + while_ns, SimulationEvent::Unfreezes { server: index });
            }
            FaultKind::FailOver => {
                server.fail_over(rng);
                if rng.happens(500) {
                    self.event_queue.add(now_ns + while_ns, SimulationEvent::FailsBack { server: index });
                }
            }
            FaultKind::Demotion if server.replica_until_ns <= now_ns => {
                server.replicate();
                server.replica_until_ns = now_ns + while_ns;
                self.event_queue.add(now_ns + while_ns, SimulationEvent::Promoted { server: index });
            }
            _ => {}
        }
    }

    /// Ends all faults, except that some voters stay dead. Does also what is left to operators.
    pub(super) fn heal(&mut self) {
        self.note(Trace::Changes, || "HEALED".into());
        self.healed_ns = Some(self.now_ns);
        self.fault_rates =
            FaultRates { driver_times_out: self.fault_rates.driver_times_out, ..FaultRates::calm() };
        self.cuts.iter_mut().flatten().for_each(|cut| *cut = [0; 2]);
        let dead = if self.rng.happens(500) { self.rng.index(self.scenario.voters / 2 + 1) } else { 0 };
        for (index, server) in self.servers.iter_mut().enumerate() {
            server.wall.go_on(self.now_ns);
            if server.replica_until_ns > self.now_ns {
                server.replica_until_ns = 0;
                server.promote(&mut self.rng);
            }
            if server.met_foreigner {
                server.memory.drop_foreign();
            }
            if self.met_strangers {
                // The way to change the set of voters: stop all candidates, reset, start.
                server.memory.flush();
            }
            server.granted = Default::default();
            let stays_dead = index < dead || server.down_until_ns == u64::MAX;
            server.down_until_ns = if stays_dead { u64::MAX } else { 0 };
        }
        let only_one = self.rng.happens(500);
        for name in 0..self.elections.len() {
            let hosts = (0..self.hosts.len()).filter(|&host| self.hosts[host].election == name);
            let hosts: Vec<_> = hosts.collect();
            let survivor = hosts[self.rng.index(hosts.len())];
            for host in hosts {
                self.revive(host, only_one && host != survivor);
            }
        }
    }

    fn revive(&mut self, host: usize, stays_dead: bool) {
        if self.hosts[host].raw.rate_ppm() != self.hosts[host].usual_ppm.1 {
            self.hosts[host].start_clocks(self.now_ns);
        }
        self.hosts[host].paused_until_ns = 0;
        self.hosts[host].reckon_again(self.now_ns);
        if stays_dead || self.met_strangers || self.hosts[host].electorate != 0 {
            self.hosts[host].die();
            self.hosts[host].electorate = 0;
        }
        if !stays_dead {
            self.start(host);
            self.tell(host, Event::Campaign);
        }
    }
}

/// Between once and twice the base: candidates may differ by a factor of two at a time.
pub(super) fn drawn_ttl(rng: &mut Rng, base_ttl_ns: u64) -> Duration {
    Duration::from_nanos(rng.between(base_ttl_ns, 2 * base_ttl_ns) / MS * MS)
}
