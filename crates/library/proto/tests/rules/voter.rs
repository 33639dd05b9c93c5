//! A voter's rules (protocol.md §3) on the model, each with the planted bug that breaks it. `tests/` checks
//! the same rules on real servers.

use std::assert_matches;

use quorate_fakes::{Caller, ModelReply, Server, VoterModel};
use quorate_proto::{
    Ballot, Bug, GrantTerm, Instance, LeaseKey, Mutation, Observation, Operation, RecordVersion, Refusal,
    ReleasedRecord, ServerRunId, Standing, Term, VoterRequest, VoterResponse, observer_wait,
};

use super::assert_only_without_bug;
use std::time::Duration;

const TTL: Duration = Duration::from_secs(10);
const OURS: Caller<'static> = Caller { lists: "a,b,c", voter: "a", election: "e" };

fn joining(instance: Instance, floor: Option<Term>, waited: Duration, add: Duration) -> Operation {
    Operation::Join { instance, floor, add, waited, ttl: TTL, unused_for: Duration::ZERO }
}

/// One voter and its server.
struct VoterFixture {
    voter: VoterModel,
    server: Server,
}

impl VoterFixture {
    /// A voter that has joined and is free.
    fn joined(planted: Mutation) -> Self {
        let planted = super::planted(planted);
        let run = ServerRunId { process: [1; 20], history: [1; 20] };
        let server = Server::primary(run, 1_700_000_000_000_000);
        let mut fixture = Self { voter: VoterModel::new(planted), server };
        fixture.join();
        fixture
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
        self.send_as(&OURS, operation).response
    }

    fn send_as(&mut self, caller: &Caller<'_>, operation: Operation) -> ModelReply {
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

    fn advance(&mut self, duration: Duration) {
        self.server.time_us += u64::try_from(duration.as_micros()).unwrap();
    }
}

#[test]
fn release_does_not_delete_lease_key_from_other_program() {
    assert_only_without_bug(Bug::BlindDelete, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        fixture.take(1);
        fixture.voter.drop_keys();
        fixture.voter.set_foreign_key(OURS.election, &fixture.server, None);
        fixture.send_request(Operation::Release { ballot: Ballot(1) });
        fixture.observe().key == LeaseKey::Foreign { left: None }
    });
}

#[test]
fn lease_key_from_other_program_is_never_overwritten() {
    assert_only_without_bug(Bug::ForeignOverwritten, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        fixture.voter.set_foreign_key(OURS.election, &fixture.server, Some(TTL));
        fixture.take(1) == VoterResponse::Refused(Refusal::Foreign)
    });
}

#[test]
fn repeated_grant_renews_lease() {
    assert_only_without_bug(Bug::RepeatedGrantNotRenewed, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        let seen = fixture.observe().seen;
        fixture.grant(1, seen);
        let before = fixture.observe();
        fixture.advance(TTL / 2);
        assert_matches!(fixture.grant(1, seen), VoterResponse::Granted { .. });
        let after = fixture.observe();
        after.seen.version > before.seen.version && after.key == LeaseKey::Holders { left: TTL }
    });
}

#[test]
fn record_version_never_repeats() {
    assert_only_without_bug(Bug::VersionReset, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        fixture.take(1);
        let watched = fixture.observe().seen;
        // Another ballot takes and releases the voter, and the leader adopts it again. A candidate that has
        // watched all the time must notice the change.
        fixture.voter.drop_keys();
        fixture.take(2);
        fixture.send_request(Operation::Release { ballot: Ballot(2) });
        let seen = fixture.observe().seen;
        let ballot = Ballot(1);
        let term = GrantTerm::Adopt(8);
        let adopt = Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term };
        assert_matches!(fixture.send_request(adopt), VoterResponse::Granted { .. });
        fixture.voter.drop_keys();
        fixture.grant(3, watched) == VoterResponse::Refused(Refusal::Changed)
    });
}

/// Otherwise a leader whose clock stopped could hold a quorum again, with a term that the resource refuses.
#[test]
fn stale_grant_is_refused_after_intervening_holder() {
    assert_only_without_bug(Bug::VersionNotCompared, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        let seen = fixture.observe().seen;
        fixture.take(2);
        fixture.send_request(Operation::Release { ballot: Ballot(2) });
        fixture.grant(1, seen) == VoterResponse::Refused(Refusal::Changed)
    });
}

#[test]
fn instance_id_changes_after_data_loss() {
    assert_only_without_bug(Bug::InstanceRepeated, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        let before = fixture.observe().seen.instance;
        fixture.voter.flush();
        fixture.advance(Duration::from_millis(1));
        before != fixture.observe().seen.instance
    });
}

#[test]
fn join_sent_before_data_loss_is_refused() {
    let mut fixture = VoterFixture::joined(Mutation::none());
    let instance = fixture.observe().seen.instance;
    fixture.voter.flush();
    fixture.advance(Duration::from_millis(1));
    assert_eq!(fixture.observe().standing, Standing::Joining);
    let late = fixture.send_request(joining(instance, Some(9), Duration::ZERO, TTL));
    assert_eq!(late, VoterResponse::Refused(Refusal::Changed));
}

#[test]
fn stored_voter_list_survives_replication_id_change() {
    assert_only_without_bug(Bug::ElectorateDropped, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        fixture.server.run.history = [2; 20];
        fixture.observe();
        let others = Caller { lists: "a,x,y", ..OURS };
        fixture.send_as(&others, Operation::observe(Some(2))).response
            == VoterResponse::Mismatch { electorate_differs: true, has_holder: false }
    });
}

#[test]
fn stored_voter_list_applies_to_all_elections() {
    let mut fixture = VoterFixture::joined(Mutation::none());
    let others = Caller { lists: "a,x,y", election: "new", ..OURS };
    let response = fixture.send_as(&others, Operation::observe(Some(2))).response;
    assert_eq!(response, VoterResponse::Mismatch { electorate_differs: true, has_holder: false });
}

#[test]
fn late_term_floor_does_not_lower_highest_term() {
    let highest = |planted| {
        let mut fixture = VoterFixture::joined(planted);
        fixture.voter.flush();
        let seen = fixture.observe().seen;
        let ballot = Ballot(1);
        let term = GrantTerm::Adopt(100);
        fixture.send_request(Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term });
        fixture.send_request(joining(seen.instance, Some(7), Duration::ZERO, Duration::ZERO));
        fixture.observe().memory.highest
    };
    assert_eq!(highest(Mutation::none()), 100);
    assert_eq!(highest(Mutation::bug(Bug::TermBeforeFloorForgotten)), 7);
}

#[test]
fn wrong_voter_name_returns_mismatch() {
    let mut fixture = VoterFixture::joined(Mutation::none());
    let other = Caller { voter: "b", ..OURS };
    let response = fixture.send_as(&other, Operation::observe(None)).response;
    assert_eq!(response, VoterResponse::Mismatch { electorate_differs: false, has_holder: false });
}

#[test]
fn replica_answers_poll_with_replica_error() {
    assert_only_without_bug(Bug::RoleIgnored, |planted| {
        let mut fixture = VoterFixture::joined(planted);
        fixture.server.primary = false;
        fixture.send_request(Operation::observe(Some(1))) == VoterResponse::Replica
    });
}

#[test]
fn duplicate_grant_cannot_revive_released_ballot() {
    let mut fixture = VoterFixture::joined(Mutation::none());
    let seen = fixture.observe().seen;
    fixture.grant(1, seen);
    fixture.send_request(Operation::Release { ballot: Ballot(1) });
    assert_eq!(fixture.grant(1, seen), VoterResponse::Refused(Refusal::Released));
    assert_eq!(
        fixture.send_request(Operation::Confirm { ballot: Ballot(1), term: 8, ttl: TTL }),
        VoterResponse::Lost
    );
}

#[test]
fn lease_key_expiry_is_capped_after_backward_clock_step() {
    let mut fixture = VoterFixture::joined(Mutation::none());
    fixture.take(1);
    fixture.server.time_us -= 60_000_000;
    assert_eq!(fixture.observe().key, LeaseKey::Holders { left: TTL });
}

#[test]
fn repeated_release_publishes_no_notification() {
    let mut fixture = VoterFixture::joined(Mutation::none());
    fixture.take(1);
    let release = Operation::Release { ballot: Ballot(1) };
    let version = fixture.observe().seen.version + 1;
    assert_eq!(
        fixture.send_as(&OURS, release).notification,
        Some(ReleasedRecord { holder: Ballot(1), version })
    );
    assert_eq!(fixture.observe().seen.version, version);
    assert_eq!(fixture.send_as(&OURS, release).notification, None);
}
