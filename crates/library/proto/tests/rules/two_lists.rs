//! Two lists of voters in the simulator: candidates that have both, and the command, whose rounds take no
//! time.

use std::assert_matches;
use std::time::Duration;

use quorate_proto::{
    Ballot, Bug, CandidateSettings, ChangeSettings, ChangeStep, GrantTerm, ListVersion, Moment, Mutation,
    Operation, Term, VoterChange, VoterList, VoterRequest, VoterResponse, VoterSet, nanos, observer_wait,
};

use super::simulator::{ELECTION, Simulator, TTL};
use super::starting::TestRng;

/// A term that no clock of the simulator reaches: only the voters' data can make the next one larger.
pub const HUGE_TERM: Term = 1 << 45;
/// A candidate with both lists that leads by the former list alone until it reads of the change.
pub const FORMER_LIST_ALONE: Mutation = Mutation::bug(Bug::FormerListAloneAtFirst);
/// The time between two rounds of the command.
const PAUSE: Duration = Duration::from_millis(50);

/// The voters of a configuration such as `0,1,2>0`, or `0`.
pub fn list_of(lists: &str) -> VoterList {
    let set = |names: &str| names.split_terminator(',').map(|name| name.parse().unwrap()).collect();
    let (former, present) = lists.split_once('>').unwrap_or(("", lists));
    VoterList::new(set(former), set(present))
}

/// One run of `quorate change-voters` that begins without asking.
pub struct ChangeVotersRun {
    pub change: VoterChange,
    lists: &'static str,
    rounds: u64,
    /// The voters that it reaches.
    pub reached: VoterSet,
}

impl Simulator {
    /// Candidate 0 has both lists, leads and holds every voter. The former list decides.
    pub fn with_joint_list_leader(lists: &'static str, candidates: usize, planted: Mutation) -> Self {
        let mut sim = Self::new(list_of(lists).all().len(), candidates, planted);
        sim.start_with_lists(0, lists);
        sim.advance(observer_wait(TTL) + TTL / 2);
        assert!(
            sim.leads(0) && sim.voters_held_by(0) == sim.voters.len(),
            "{:?}",
            sim.participants[0].reported
        );
        sim
    }

    /// The same after candidate 0 has released the name and ended.
    pub fn with_joint_list_and_no_leader(lists: &'static str, candidates: usize, planted: Mutation) -> Self {
        let mut sim = Self::with_joint_list_leader(lists, candidates, planted);
        sim.resign(0, quorate_proto::Cooldown::Indefinite);
        sim.advance(TTL / 100);
        sim.crash(0);
        sim
    }

    pub fn start_with_lists(&mut self, participant: usize, lists: &'static str) {
        self.participants[participant].electorate = Some(lists);
        self.start_with(participant, CandidateSettings { voters: list_of(lists), ..self.settings() });
    }

    /// A command that reaches all voters but the `gone` ones.
    pub fn command(&self, lists: &'static str, gone: &[usize]) -> ChangeVotersRun {
        self.command_with_max_ttl(lists, gone, None)
    }

    pub fn command_with_max_ttl(
        &self,
        lists: &'static str,
        gone: &[usize],
        max_ttl: Option<Duration>,
    ) -> ChangeVotersRun {
        let voters = list_of(lists);
        let gone = gone.iter().copied().collect();
        let first = voters.former().without(gone).iter().next().unwrap();
        let settings =
            ChangeSettings { voters, gone, first, ttl: TTL, max_ttl, planted: self.settings().planted };
        ChangeVotersRun {
            change: VoterChange::new(settings),
            lists,
            rounds: 0,
            reached: voters.all().without(gone),
        }
    }

    pub fn round(&mut self, command: &mut ChangeVotersRun) {
        self.round_without_starting_change(command);
        command.change.begin();
    }

    pub fn round_without_starting_change(&mut self, command: &mut ChangeVotersRun) {
        let now = Moment::from_nanos(nanos(self.now()), nanos(self.now()));
        let mut responses = Vec::new();
        let mut random = TestRng(command.rounds);
        command.rounds += 1;
        for (voter, request) in command.change.requests(now, &mut random) {
            let reply =
                command.reached.contains(voter).then(|| self.apply("", voter, &request, Some(command.lists)));
            responses.push((voter, reply.map_or(VoterResponse::Silent, |reply| reply.response)));
        }
        command.change.on_round(now, &responses);
    }

    /// Rounds without a pause, until the command waits for the leases of the former list.
    pub fn run_until_lease_wait(&mut self, command: &mut ChangeVotersRun) {
        (0..8).for_each(|_| self.round(command));
        assert!(!matches!(command.change.step(), ChangeStep::Marking | ChangeStep::Raising));
    }

    /// Rounds without a pause, until the command has read all voters.
    pub fn run_until_voters_read(&mut self, command: &mut ChangeVotersRun) {
        (0..3).for_each(|_| self.round(command));
        assert_eq!(command.change.step(), ChangeStep::Raising);
    }

    /// Runs the command until it is done, but for no longer than `limit`. Returns whether it is done.
    pub fn run(&mut self, command: &mut ChangeVotersRun, limit: Duration) -> bool {
        let end = self.now() + limit;
        while command.change.step() != ChangeStep::Done && self.now() < end {
            self.round(command);
            self.advance(PAUSE);
        }
        command.change.step() == ChangeStep::Done
    }

    /// Runs a change of voters to completion.
    pub fn change(&mut self, lists: &'static str) {
        assert!(self.run(&mut self.command(lists, &[]), 2 * TTL));
    }

    /// Leaves at these voters what an earlier leader with the term [`HUGE_TERM`] would have left.
    pub fn store_huge_term(&mut self, voters: &[usize]) {
        for &voter in voters {
            let value = self.voters[voter].electorate().unwrap().to_owned();
            let lists = ListVersion::split(&value).unwrap().1;
            let list = ListVersion::parse(&value, lists);
            let mut send_request = |operation: Operation| {
                self.apply(ELECTION, voter, &VoterRequest { list, ..operation.into() }, Some(lists)).response
            };
            let VoterResponse::Observed(shown) = send_request(Operation::observe(None)) else {
                panic!("no memory")
            };
            let ballot = Ballot(1);
            let term = GrantTerm::Adopt(HUGE_TERM);
            let grant =
                Operation::Grant { ballot, ttl: TTL, seen: shown.seen, key_did_not_expire: true, term };
            assert_matches!(send_request(grant), VoterResponse::Granted { term: HUGE_TERM, .. });
            send_request(Operation::Release { ballot });
        }
    }

    /// Starts a candidate, and returns its first term.
    pub fn elect_with_lists(&mut self, participant: usize, lists: &'static str) -> Term {
        self.start_with_lists(participant, lists);
        self.advance_until(4 * TTL, |sim| sim.leads(participant));
        self.terms(participant)[0]
    }
}
