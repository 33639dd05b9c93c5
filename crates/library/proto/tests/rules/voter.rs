//! A voter's rules (protocol.md §3) on the model, each with the planted bug that breaks it. `tests/` checks the same
//! rules on real servers.

use quorate_fakes::{Caller, ModelReply, Server, VoterModel};
use quorate_proto::{
    Ballot, Bug, GrantTerm, Instance, LeaseKey, Mutation, Observation, Operation, RecordVersion, Refusal,
    ReleasedRecord, ServerLife, Standing, Term, VoterRequest, VoterResponse, observer_wait,
};

use super::only_without;
use std::time::Duration;

const TTL: Duration = Duration::from_secs(10);
const OURS: Caller<'static> = Caller { lists: "a,b,c", voter: "a", election: "e" };

fn joining(instance: Instance, floor: Option<Term>, waited: Duration, add: Duration) -> Operation {
    Operation::Join { instance, floor, add, waited, ttl: TTL, unused_for: Duration::ZERO }
}

/// One voter and its server.
struct Bench {
    voter: VoterModel,
    server: Server,
}

impl Bench {
    /// A voter that has joined and is free.
    fn joined(planted: Mutation) -> Self {
        let planted = super::planted(planted);
        let run = ServerLife { process: [1; 20], history: [1; 20] };
        let server = Server::primary(run, 1_700_000_000_000_000);
        let mut bench = Self { voter: VoterModel::new(planted), server };
        bench.join();
        bench
    }

    /// Gives the voter a floor, and an age at which it may vote.
    fn join(&mut self) {
        let instance = self.observe().memory.instance;
        assert_eq!(
            self.send_request(joining(instance, Some(7), Duration::ZERO, observer_wait(TTL))),
            VoterResponse::Joined
        );
    }

    fn send_request(&mut self, operation: Operation) -> VoterResponse {
        self.ask_as(&OURS, operation).response
    }

    fn ask_as(&mut self, caller: &Caller<'_>, operation: Operation) -> ModelReply {
        self.voter.apply(&self.server, caller, &VoterRequest::from(operation))
    }

    fn observe(&mut self) -> Observation {
        match self.send_request(Operation::observe(Some(1))) {
            VoterResponse::Observed(observation) => observation,
            other => panic!("{other:?}"),
        }
    }

    fn grant(&mut self, ballot: u128, seen: RecordVersion) -> VoterResponse {
        let term = GrantTerm::Proposed(1);
        self.send_request(Operation::Grant {
            ballot: Ballot(ballot),
            ttl: TTL,
            seen,
            key_did_not_expire: false,
            term,
        })
    }

    fn take(&mut self, ballot: u128) -> VoterResponse {
        let seen = self.observe().seen;
        self.grant(ballot, seen)
    }

    fn pass(&mut self, duration: Duration) {
        self.server.time_us += u64::try_from(duration.as_micros()).unwrap();
    }
}

#[test]
fn a_release_deletes_the_lease_key_only_if_it_is_its_own() {
    only_without(Bug::BlindDelete, |planted| {
        let mut bench = Bench::joined(planted);
        bench.take(1);
        bench.voter.drop_keys();
        bench.voter.take_foreign(OURS.election, &bench.server, None);
        bench.send_request(Operation::Release { ballot: Ballot(1) });
        bench.observe().key == LeaseKey::Foreign { left: None }
    });
}

#[test]
fn a_foreign_lease_key_is_never_overwritten() {
    only_without(Bug::ForeignOverwritten, |planted| {
        let mut bench = Bench::joined(planted);
        bench.voter.take_foreign(OURS.election, &bench.server, Some(TTL));
        bench.take(1) == VoterResponse::Refused(Refusal::Foreign)
    });
}

#[test]
fn an_acknowledgement_always_renews() {
    only_without(Bug::RepeatedGrantNotRenewed, |planted| {
        let mut bench = Bench::joined(planted);
        let seen = bench.observe().seen;
        bench.grant(1, seen);
        let before = bench.observe();
        bench.pass(TTL / 2);
        assert!(matches!(bench.grant(1, seen), VoterResponse::Granted { .. }));
        let after = bench.observe();
        after.seen.version > before.seen.version && after.key == LeaseKey::Holders { left: TTL }
    });
}

#[test]
fn a_version_that_was_seen_never_comes_back() {
    only_without(Bug::VersionReset, |planted| {
        let mut bench = Bench::joined(planted);
        bench.take(1);
        let watched = bench.observe().seen;
        // Another ballot takes and releases the voter, and the leader adopts it again. A candidate that has watched all
        // the time must notice the change.
        bench.voter.drop_keys();
        bench.take(2);
        bench.send_request(Operation::Release { ballot: Ballot(2) });
        let seen = bench.observe().seen;
        let ballot = Ballot(1);
        let term = GrantTerm::Adopt(8);
        let adopt = Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term };
        assert!(matches!(bench.send_request(adopt), VoterResponse::Granted { .. }));
        bench.voter.drop_keys();
        bench.grant(3, watched) == VoterResponse::Refused(Refusal::Changed)
    });
}

/// Otherwise a leader whose clock stopped could hold a quorum again, with a term that the resource refuses.
#[test]
fn a_grant_that_arrives_after_somebody_else_came_and_went_is_refused() {
    only_without(Bug::VersionNotCompared, |planted| {
        let mut bench = Bench::joined(planted);
        let seen = bench.observe().seen;
        bench.take(2);
        bench.send_request(Operation::Release { ballot: Ballot(2) });
        bench.grant(1, seen) == VoterResponse::Refused(Refusal::Changed)
    });
}

#[test]
fn an_instance_is_new_at_each_amnesia() {
    only_without(Bug::InstanceRepeated, |planted| {
        let mut bench = Bench::joined(planted);
        let before = bench.observe().seen.instance;
        bench.voter.flush();
        bench.pass(Duration::from_millis(1));
        before != bench.observe().seen.instance
    });
}

#[test]
fn a_late_join_for_an_old_instance_is_refused() {
    let mut bench = Bench::joined(Mutation::none());
    let instance = bench.observe().seen.instance;
    bench.voter.flush();
    bench.pass(Duration::from_millis(1));
    assert_eq!(bench.observe().standing, Standing::Joining);
    let late = bench.send_request(joining(instance, Some(9), Duration::ZERO, TTL));
    assert_eq!(late, VoterResponse::Refused(Refusal::Changed));
}

#[test]
fn a_record_binds_its_electorate_even_through_amnesia() {
    only_without(Bug::ElectorateDropped, |planted| {
        let mut bench = Bench::joined(planted);
        bench.server.run.history = [2; 20];
        bench.observe();
        let others = Caller { lists: "a,x,y", ..OURS };
        bench.ask_as(&others, Operation::observe(Some(2))).response
            == VoterResponse::Mismatch { electorate_differs: true, has_holder: false }
    });
}

#[test]
fn one_memory_has_one_list_of_voters_for_all_elections() {
    let mut bench = Bench::joined(Mutation::none());
    let others = Caller { lists: "a,x,y", election: "new", ..OURS };
    let response = bench.ask_as(&others, Operation::observe(Some(2))).response;
    assert_eq!(response, VoterResponse::Mismatch { electorate_differs: true, has_holder: false });
}

#[test]
fn a_late_floor_hides_no_term_that_was_stored_before() {
    let highest = |planted| {
        let mut bench = Bench::joined(planted);
        bench.voter.flush();
        let seen = bench.observe().seen;
        let ballot = Ballot(1);
        let term = GrantTerm::Adopt(100);
        bench.send_request(Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term });
        bench.send_request(joining(seen.instance, Some(7), Duration::ZERO, Duration::ZERO));
        bench.observe().memory.highest
    };
    assert_eq!(highest(Mutation::none()), 100);
    assert_eq!(highest(Mutation::bug(Bug::TermBeforeFloorForgotten)), 7);
}

#[test]
fn another_name_for_the_same_voter_is_a_mismatch() {
    let mut bench = Bench::joined(Mutation::none());
    let other = Caller { voter: "b", ..OURS };
    let response = bench.ask_as(&other, Operation::observe(None)).response;
    assert_eq!(response, VoterResponse::Mismatch { electorate_differs: false, has_holder: false });
}

#[test]
fn a_replica_writes_nothing_and_says_so() {
    only_without(Bug::RoleIgnored, |planted| {
        let mut bench = Bench::joined(planted);
        bench.server.primary = false;
        bench.send_request(Operation::observe(Some(1))) == VoterResponse::Replica
    });
}

#[test]
fn an_abandoned_ballot_cannot_come_back_by_a_late_duplicate_of_its_grant() {
    let mut bench = Bench::joined(Mutation::none());
    let seen = bench.observe().seen;
    bench.grant(1, seen);
    bench.send_request(Operation::Release { ballot: Ballot(1) });
    assert_eq!(bench.grant(1, seen), VoterResponse::Refused(Refusal::Released));
    assert_eq!(
        bench.send_request(Operation::Confirm { ballot: Ballot(1), term: 8, ttl: TTL }),
        VoterResponse::Lost
    );
}

#[test]
fn a_lease_key_that_outlived_a_clock_step_is_cut_to_the_ttl() {
    let mut bench = Bench::joined(Mutation::none());
    bench.take(1);
    bench.server.time_us -= 60_000_000;
    assert_eq!(bench.observe().key, LeaseKey::Holders { left: TTL });
}

#[test]
fn only_a_release_that_changes_something_publishes_the_notification() {
    let mut bench = Bench::joined(Mutation::none());
    bench.take(1);
    let release = Operation::Release { ballot: Ballot(1) };
    let version = bench.observe().seen.version + 1;
    assert_eq!(
        bench.ask_as(&OURS, release).notification,
        Some(ReleasedRecord { holder: Ballot(1), version })
    );
    assert_eq!(bench.observe().seen.version, version);
    assert_eq!(bench.ask_as(&OURS, release).notification, None);
}
