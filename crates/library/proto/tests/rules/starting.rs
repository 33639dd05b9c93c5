//! Starts candidates and servers in the simulator.

use std::time::Duration;

use quorate_fakes::{Server, VoterModel};
use quorate_proto::{
    Candidate, CandidateSettings, Cooldown, Event, KnownVoter, LeasePolicy, Moment, Mutation, Observation,
    Randomness, Timing, observer_wait,
};

use super::simulator::{ONE_WAY_DELAY, Participant, Simulator, TTL};

pub struct TestRng(pub u64);

impl Randomness for TestRng {
    fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        self.0 >> 8
    }
}

impl Participant {
    fn cache_observation(&mut self, voter: usize, observation: &Observation, now: Moment) {
        let before = self.known[voter];
        self.known[voter] = Some(KnownVoter::after(before, observation, now, 2 * ONE_WAY_DELAY));
    }
}

impl Simulator {
    /// Candidate 0 leads and holds every voter; the others have not started.
    pub fn with_leader(voters: usize, candidates: usize, planted: Mutation) -> Self {
        let mut sim = Self::new(voters, candidates, planted);
        sim.start(0);
        sim.advance(observer_wait(TTL) + TTL / 2);
        assert!(sim.leads(0), "the first candidate leads: {:?}", sim.participants[0].reported);
        sim
    }

    /// The same, and candidate 1 has watched it for a while.
    pub fn with_standby(voters: usize, planted: Mutation) -> Self {
        Self::with_standbys(voters, 1, planted)
    }

    /// The same with several standbys, from candidate 1 on.
    pub fn with_standbys(voters: usize, standbys: usize, planted: Mutation) -> Self {
        let mut sim = Self::with_leader(voters, 1 + standbys, planted);
        (1..=standbys).for_each(|standby| sim.start(standby));
        sim.advance(TTL / 10);
        sim
    }

    pub fn start(&mut self, participant: usize) {
        self.start_with(participant, self.settings());
    }

    pub fn start_with_ttl(&mut self, participant: usize, ttl: Duration) {
        self.start_with(participant, CandidateSettings { timing: Timing::from_ttl(ttl), ..self.settings() });
    }

    /// Starts a lock in a new process.
    pub fn start_lock(&mut self, participant: usize, ttl: Duration) {
        self.start_with(
            participant,
            CandidateSettings { timing: Timing::from_ttl(ttl), policy: LeasePolicy::Lock, ..self.settings() },
        );
    }

    /// A new process tries to take a lock for `wait`, gives up or releases it, and ends. Returns the term
    /// that it had.
    pub fn try_lock(&mut self, participant: usize, ttl: Duration, wait: Duration) -> Option<u64> {
        self.start_lock(participant, ttl);
        let end = self.now() + wait;
        while !self.leads(participant) && self.now() < end {
            self.advance((wait / 100).max(ONE_WAY_DELAY));
        }
        let term = self.terms(participant).last().copied().filter(|_| self.leads(participant));
        self.resign(participant, Cooldown::Indefinite);
        self.advance(4 * ONE_WAY_DELAY);
        self.crash(participant);
        term
    }

    /// Starts a candidate in another election on the same voters.
    pub fn start_in(&mut self, participant: usize, election: &'static str) {
        self.participants[participant].election = election;
        self.start(participant);
    }

    /// Starts a candidate that expects its election to be free, in a process that knows the voters.
    pub fn start_expecting_free(&mut self, participant: usize, election: &'static str) {
        self.participants[participant].election = election;
        self.warm_voter_cache(participant);
        self.start_with_cached_voters(participant);
    }

    /// Lets its process poll the voters.
    pub fn warm_voter_cache(&mut self, participant: usize) {
        let now = self.moment(participant);
        for voter in 0..self.voters.len() {
            let observation = self.observe_election(self.participants[participant].election, voter);
            self.participants[participant].cache_observation(voter, &observation, now);
        }
    }

    /// Starts a candidate that expects its election to be free, with what its process knows by now.
    pub fn start_with_cached_voters(&mut self, participant: usize) {
        self.create_candidate(
            participant,
            CandidateSettings { policy: LeasePolicy::Lock, reads_pauses: false, ..self.settings() },
        );
        let mut now = self.reading(participant);
        // The runtime reads the clock again for the first event.
        now.at = now.at.minus(Duration::from_nanos(1));
        let Participant { candidate, known, .. } = &mut self.participants[participant];
        candidate.as_mut().unwrap().assume_lease_is_free(now, known);
        self.send_event(participant, Event::Wake);
    }

    pub fn start_with(&mut self, participant: usize, settings: CandidateSettings) {
        self.create_candidate(participant, settings);
        self.send_event(participant, Event::Wake);
    }

    fn create_candidate(&mut self, participant: usize, mut settings: CandidateSettings) {
        settings.planted = super::planted(settings.planted);
        // Processes that were started at different times have different phases.
        settings.timing.phase = settings.timing.observe_interval / 7 * u32::try_from(participant).unwrap();
        let seed =
            Box::new(TestRng(1 + participant as u64 + self.now().as_secs() + self.requests.len() as u64));
        self.participants[participant].candidate = Some(Candidate::new(settings, seed));
        self.participants[participant].generation += 1;
    }

    pub fn crash(&mut self, participant: usize) {
        self.participants[participant].candidate = None;
    }

    /// Starts an empty server to which an address can move, and returns its number.
    pub fn start_spare_server(&mut self) -> usize {
        let run = self.fresh_run();
        self.servers.push(Server::primary(run, 0));
        self.voters.push(VoterModel::new(self.settings().planted));
        self.spare_servers += 1;
        self.voters.len() - 1
    }

    pub fn restart_empty(&mut self, voter: usize) {
        self.voters[voter].flush();
        self.restart_with_data(voter);
    }

    pub fn restart_with_data(&mut self, voter: usize) {
        self.servers[voter].run = self.fresh_run();
    }
}
