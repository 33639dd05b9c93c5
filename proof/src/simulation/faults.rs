//! What each fault does.

use std::time::Duration;

use quorate_proto::{Ballot, Cooldown, Event, Operation, Randomness, ReleasedRecord, VoterResponse};

use super::{FAULTS_NS, LULL_NS, MS, Simulation, SimulationEvent, Trace};
use crate::fault_rates::FaultKind;
use crate::rng::Rng;
use crate::server::VoterServer;

impl Simulation {
    pub(super) fn on_fault(&mut self) {
        if self.healed_ns.is_some() || self.fault_rates.faults.is_empty() {
            return;
        }
        if (FAULTS_NS..FAULTS_NS + LULL_NS).contains(&self.now_ns) {
            return self.event_queue.add(FAULTS_NS + LULL_NS, SimulationEvent::Fault);
        }
        let between_ns = self.fault_rates.between_ns;
        let next_ns = self.now_ns + self.rng.between(between_ns / 2, between_ns + between_ns / 2);
        self.event_queue.add(next_ns, SimulationEvent::Fault);
        let fault = self.fault_rates.faults[self.rng.index(self.fault_rates.faults.len())];
        let host = self.victim();
        let voter = self.rng.index(self.scenario.voters);
        let duration_ns = self.rng.log_uniform(self.base_ttl_ns / 100, 3 * self.base_ttl_ns);
        self.inject_fault(fault, host, voter, duration_ns);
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
    pub(super) fn inject_fault(&mut self, fault: FaultKind, host: usize, voter: usize, duration_ns: u64) {
        self.coverage.event(self.now_ns, 33);
        self.note(Trace::Changes, || format!("FAULT {fault:?} (c{host}, v{voter}, {} ms)", duration_ns / MS));

        match fault {
            FaultKind::CandidateCrash => self.crash(host, 0),
            FaultKind::Stranger => {
                self.has_seen_foreign_voter_list = true;
                self.crash(host, 1);
            }
            FaultKind::Stray => self.stray(host, voter, duration_ns),
            FaultKind::Reboot => self.reboot(host),
            FaultKind::CandidatePause => {
                self.hosts[host].reads_while_paused = self.rng.happens(500);
                self.hosts[host].pause(self.now_ns, duration_ns);
            }
            FaultKind::CandidateSuspend => self.stop_clocks(host, duration_ns, false),
            FaultKind::CandidateWallStep => {
                self.had_wrong_wall_clock = true;
                let step_us = self.rng.plus_or_minus(60_000_000);
                self.step_wall(host, step_us);
            }
            FaultKind::Resign => {
                let life = self.hosts[host].life;
                let again_ns = self.now_ns + duration_ns;
                let cooldown = if self.rng.happens(300) {
                    self.event_queue.add(again_ns, SimulationEvent::Campaigns { host, life });
                    Cooldown::Indefinite
                } else {
                    Cooldown::For(Duration::from_nanos(duration_ns / 4))
                };
                self.notify_if_awake(host, Event::Resign { cooldown });
            }
            FaultKind::Verify => self.notify_if_awake(host, Event::Verify { request: self.now_ns }),
            FaultKind::LinkCut => {
                let ways = self.rng.between(1, 3);
                self.cut(host, voter, ways, duration_ns);
            }
            FaultKind::Isolation => {
                for voter in 0..self.scenario.voters {
                    let ways = self.rng.between(0, 3);
                    self.cut(host, voter, ways, duration_ns);
                }
            }
            FaultKind::NotificationFlood => self.flood(host, voter),
            FaultKind::FalseRelease => self.forge_release_notifications(self.hosts[host].election),
            FaultKind::VoterWallStep if self.rng.happens(200) => self.step_all_wall_clocks(),
            _ => self.inject_server_fault(fault, voter, duration_ns),
        }
    }

    /// Steps the wall clocks of all voters, as their common time source does when it is corrected.
    fn step_all_wall_clocks(&mut self) {
        self.had_wrong_wall_clock = true;
        let step_us = self.rng.plus_or_minus(60_000_000);
        self.servers.iter_mut().for_each(|server| server.step_wall(step_us));
    }

    pub(super) fn notify_if_awake(&mut self, host: usize, event: Event) {
        if self.now_ns >= self.hosts[host].paused_until_ns {
            self.send_event(host, event);
        }
    }

    fn cut(&mut self, host: usize, voter: usize, ways: u64, duration_ns: u64) {
        for (way, until_ns) in self.cuts[host][voter].iter_mut().enumerate() {
            if ways & (1 << way) != 0 {
                *until_ns = self.now_ns + duration_ns;
            }
        }
    }

    /// The process crashes, and a new one follows, sometimes with another ttl.
    pub(super) fn crash(&mut self, host: usize, electorate: usize) {
        self.hosts[host].die();
        self.hosts[host].electorate = electorate;
        if self.healed_ns.is_some() {
            let next_ns = self.now_ns + self.pause_between_tries_ns(host);
            return self.event_queue.add(next_ns, SimulationEvent::Starts { host });
        }
        if self.rng.happens(300) {
            let ttl = random_ttl(&mut self.rng, self.elections[self.hosts[host].election].base_ttl_ns);
            self.hosts[host].set_ttl(ttl);
        }
        let back_ns = self.now_ns + self.rng.log_uniform(self.base_ttl_ns / 1000, 2 * self.base_ttl_ns);
        self.event_queue.add(back_ns, SimulationEvent::Starts { host });
    }

    /// One voter, always the same, restarts empty. For a while only a candidate with another list of voters
    /// reaches it.
    fn stray(&mut self, host: usize, voter: usize, duration_ns: u64) {
        let voter = *self.stray_voter.get_or_insert(voter);
        self.inject_server_fault(FaultKind::VoterRestartEmpty, voter, 0);
        for other in (0..self.hosts.len()).filter(|&other| other != host) {
            self.cut(other, voter, 3, duration_ns);
        }
        self.crash(host, 1);
        self.hosts[host].reaches_only = Some(voter);
        self.start(host);
    }

    /// The lease keys vanish, and each voter seems to publish a release with the version that the record has,
    /// or will have after the next renewal. Channels are shared by all databases of a server, so another
    /// election can do that.
    fn forge_release_notifications(&mut self, election: usize) {
        let name = self.elections[election].name.clone();
        let ahead = u64::from(self.rng.happens(300));

        for voter in 0..self.scenario.voters {
            self.inject_server_fault(FaultKind::KeyLost, voter, 0);
            let VoterResponse::Observed(shown) = self.apply_immediately(
                voter,
                self.hosts[0].usual_electorate(),
                &name,
                Operation::observe(None),
            ) else {
                continue;
            };
            let released = shown
                .seen
                .holder
                .map(|holder| ReleasedRecord { holder, version: shown.seen.version + ahead });

            for host in 0..self.hosts.len() {
                let life = self.hosts[host].life;
                let at_ns = self.now_ns + self.delay_ns();
                if self.hosts[host].election == election {
                    self.event_queue.add(
                        at_ns,
                        SimulationEvent::NotificationArrives { host, life, server: voter, voter, released },
                    );
                }
            }
        }
    }

    /// Floods a candidate with release notifications: some true, some late, most invented.
    fn flood(&mut self, host: usize, voter: usize) {
        let life = self.hosts[host].life;
        let server = self.addresses[host][voter];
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

    /// Promotes a server, or fails it over.
    pub(super) fn change_role(&mut self, server: usize, how: fn(&mut VoterServer, &mut Rng)) {
        self.keeps_mark(server);
        how(&mut self.servers[server], &mut self.rng);
    }

    fn inject_server_fault(&mut self, fault: FaultKind, index: usize, duration_ns: u64) {
        let now_ns = self.now_ns;
        let keeps_mark = self.keeps_mark(index);
        let rng = &mut self.rng;
        let server = &mut self.servers[index];

        if rng.happens(300) {
            server.replicate();
        }

        match fault {
            FaultKind::VoterRestart => server.restart(rng, now_ns),
            FaultKind::VoterRestartEmpty | FaultKind::Flush | FaultKind::RecordLost if keeps_mark => {}
            FaultKind::VoterRestartEmpty => {
                server.memory.flush();
                server.restart(rng, now_ns);
            }
            FaultKind::VoterRestartOldData => {
                server.memory.clone_from(&server.stale);
                server.restart(rng, now_ns);
            }
            FaultKind::VoterDown => {
                server.down_until_ns = server.down_until_ns.max(now_ns + duration_ns);
                if rng.happens(500)
                    && FaultKind::VoterRestartEmpty.is_tolerated_by(self.scenario.trust)
                    && !keeps_mark
                {
                    server.memory.flush();
                }
                server.restart(rng, now_ns);
            }
            FaultKind::Flush => server.flush(),
            FaultKind::RecordLost => {
                server.memory.drop_record();
                server.is_unused = false;
            }
            FaultKind::KeyLost => {
                server.memory.drop_key();
                server.is_unused = false;
            }
            FaultKind::ForeignKey => {
                server.has_seen_foreign_key = true;
                let ttl = rng.happens(800).then_some(Duration::from_nanos(duration_ns));
                let name = rng.index(self.elections.len());
                server.memory.set_foreign_key(&self.elections[name].name, &server.at(now_ns), ttl);
            }
            FaultKind::VoterWallStep => {
                self.had_wrong_wall_clock = true;
                server.step_wall(rng.plus_or_minus(60_000_000));
            }
            FaultKind::VoterWallFreeze => {
                self.had_wrong_wall_clock = true;
                server.wall.stop(now_ns);
                self.event_queue.add(now_ns + duration_ns, SimulationEvent::Unfreezes { server: index });
            }
            FaultKind::FailOver => {
                server.fail_over(rng);
                if rng.happens(500) {
                    self.event_queue.add(now_ns + duration_ns, SimulationEvent::FailsBack { server: index });
                }
            }
            FaultKind::Demotion if server.replica_until_ns <= now_ns => {
                server.replicate();
                server.replica_until_ns = now_ns + duration_ns;
                self.event_queue.add(now_ns + duration_ns, SimulationEvent::Promoted { server: index });
            }
            _ => {}
        }
    }
}

/// Between once and twice the base: candidates may differ by a factor of two at a time.
pub(super) fn random_ttl(rng: &mut Rng, base_ttl_ns: u64) -> Duration {
    Duration::from_nanos(rng.between(base_ttl_ns, 2 * base_ttl_ns) / MS * MS)
}
