//! What each operation does.

use std::assert_matches;
use std::time::Duration;

use quorate_proto::{
    Ballot, GrantTerm, Instance, LeaseKey, MAX_TTL, Memory, Observation, Operation, RecordLocation,
    RecordVersion, Refusal, Standing, VoterResponse, hash_bucket_of,
};
use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::on_real_and_simulated;
use quorate_testkit::{HOLDER_JSON, TTL, VoterFixture, grant, join_as_aged};

/// A join that gives a floor, or adds to the time that was counted.
fn join(instance: Instance, floor: Option<u64>, waited: u64, add: u64) -> Operation {
    let [waited, add] = [waited, add].map(Duration::from_secs);
    Operation::Join { instance, floor, add, waited, ttl: TTL, unused_for: Duration::ZERO }
}

/// The lease key of a ballot that holds a record in the memory.
fn lease_of(ballot: u128) -> String {
    format!("quorate2:{ballot:032x}")
}

on_real_and_simulated! {
    async fn empty_voter_initializes_only_on_proposal(version) {
        let fixture = VoterFixture::new(version);
        assert_eq!(fixture.send_request(Operation::observe(None)).await, VoterResponse::Amnesia);
        assert_eq!(fixture.redis(&["DBSIZE"]), "0");

        let Observation { standing, memory, location, seen, term, ttl, key, time_us, run, .. } = fixture.propose(7).await;
        assert_eq!((standing, location), (Standing::Joining, RecordLocation::Nowhere));
        assert_eq!((seen.holder, seen.version, seen.released), (None, 0, true));
        assert_eq!((term, ttl, key), (0, None, LeaseKey::Free));
        assert_eq!((memory.instance, memory.instance.proposal, memory.instance.run), (seen.instance, 7, run));
        assert_eq!((memory.has_floor, memory.highest, memory.waited), (false, 0, Duration::ZERO));
        assert!(time_us >= memory.instance.time_us);
        assert_eq!(fixture.propose(8).await.memory, memory, "it remembers now");
        assert_eq!(fixture.field(":voters"), "", "that binds nobody yet");
        assert_eq!(fixture.redis(&["DBSIZE"]), "1");
    }
}

on_real_and_simulated! {
    async fn empty_voter_rejects_writes_with_amnesia(version) {
        let fixture = VoterFixture::new(version);
        let other = VoterFixture::joined(version).await;
        let seen = other.observe().await.seen;
        let ballot = Ballot(1);
        for operation in [
            grant(1, GrantTerm::Proposed(1), seen),
            grant(1, GrantTerm::Adopt(1), seen),
            Operation::Confirm { ballot, term: 1, ttl: TTL },
            Operation::Release { ballot },
            join_as_aged(seen.instance, 1, TTL),
        ] {
            assert_eq!(fixture.send_request(operation).await, VoterResponse::Amnesia, "{operation:?}");
        }
        assert_eq!(fixture.redis(&["DBSIZE"]), "0");
    }
}

on_real_and_simulated! {
    async fn join_sets_floor_and_counts_wait_only_once(version) {
        let fixture = VoterFixture::new(version);
        let instance = fixture.propose(1).await.memory.instance;
        let stale = Instance { proposal: 2, ..instance };
        let refused = VoterResponse::Refused(Refusal::Changed);
        assert_eq!(fixture.send_request(join(stale, Some(5), 0, 0)).await, refused);
        assert_eq!((fixture.field(":voters"), fixture.field(":floor")), (String::new(), String::new()));

        assert_eq!(fixture.send_request(join(instance, Some(100), 0, 0)).await, VoterResponse::Joined);
        assert_eq!(["format", "voters", "voter"].map(|name| fixture.field(&format!(":{name}"))), ["2", "1 a,b,c", "a"]);
        assert_eq!(fixture.send_request(join(instance, Some(200), 0, 0)).await, refused);
        let young = fixture.observe().await;
        assert_eq!((young.memory.has_floor, young.memory.highest, young.term), (true, 100, 100));
        assert_eq!((young.standing, young.memory.longest_ttl), (Standing::Joining, TTL), "it has not lasted yet");

        assert_eq!(fixture.send_request(join(instance, None, 0, 6)).await, VoterResponse::Joined);
        assert_eq!(fixture.send_request(join(instance, None, 0, 6)).await, refused, "somebody else counted the same time");
        assert_eq!(fixture.observe().await.memory.waited, Duration::from_secs(6));
        assert_eq!(fixture.send_request(join(instance, None, 6, 5)).await, VoterResponse::Joined);
        let old = fixture.observe().await;
        assert_eq!((old.standing, old.memory.waited), (Standing::Member, Duration::from_secs(11)));
    }
}

on_real_and_simulated! {
    async fn grant_requires_floor_and_voter_older_than_ttl(version) {
        let fixture = VoterFixture::new(version);
        let instance = fixture.propose(1).await.memory.instance;
        let seen = fixture.observe().await.seen;
        assert_eq!(fixture.send_request(join(instance, None, 0, 11)).await, VoterResponse::Joined);
        assert_eq!(fixture.grant(1, 5, seen).await, VoterResponse::Refused(Refusal::Joining), "no floor");
        assert_eq!(fixture.send_request(join(instance, Some(100), 11, 0)).await, VoterResponse::Joined);
        let long = Operation::Grant {
            ballot: Ballot(1), ttl: MAX_TTL, seen, key_did_not_expire: false, term: GrantTerm::Proposed(5),
        };
        assert_eq!(fixture.send_request(long).await, VoterResponse::Refused(Refusal::Joining), "not for so long");
        assert_eq!(fixture.grant(1, 5, seen).await, VoterResponse::Granted { term: 101, version: 1, sighting: None });
    }
}

on_real_and_simulated! {
    async fn grant_uses_larger_of_proposed_and_next_term(version) {
        let fixture = VoterFixture::joined(version).await;
        let seen = fixture.observe().await.seen;
        let begun = boot_time();
        assert_eq!(fixture.grant(1, 50, seen).await, VoterResponse::Granted { term: 101, version: 1, sighting: None });
        let held = fixture.observe().await;
        assert_eq!((held.seen.holder, held.seen.released, held.term), (Some(Ballot(1)), false, 101));
        assert_eq!((held.location, held.memory.highest), (RecordLocation::Memory, 101));
        let LeaseKey::Holders { left } = held.key else { panic!("{:?}", held.key) };
        assert!(left <= TTL && left + since(begun) + Duration::from_millis(2) > TTL, "{left:?}");
        assert_eq!(fixture.lease(), lease_of(1));
        assert!(fixture.field("=orders").ends_with(HOLDER_JSON));

        assert_eq!(fixture.release(1).await, VoterResponse::Released);
        let response = fixture.grant(2, 500, fixture.observe().await.seen).await;
        assert_eq!(response, VoterResponse::Granted { term: 500, version: 3, sighting: None });
    }
}

on_real_and_simulated! {
    async fn grant_with_wrong_version_is_refused(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(5).await;
        fixture.release(5).await;
        let seen = fixture.observe().await.seen;
        let instance = Instance { time_us: seen.instance.time_us + 1, ..seen.instance };
        for wrong in [
            RecordVersion { version: seen.version - 1, ..seen },
            RecordVersion { version: seen.version + 1, ..seen },
            RecordVersion { instance, ..seen },
        ] {
            assert_eq!(fixture.grant(1, 0, wrong).await, VoterResponse::Refused(Refusal::Changed), "{wrong:?}");
        }
        assert_eq!(fixture.observe().await.seen.version, seen.version);
    }
}

on_real_and_simulated! {
    async fn grant_expecting_release_is_refused_while_record_is_held(version) {
        let fixture = VoterFixture::joined(version).await;
        let seen = fixture.grant_and_observe(1).await.seen;
        fixture.redis(&["DEL", fixture.scope.lease_key()]);
        let notified = RecordVersion { released: true, ..seen };
        assert_eq!(fixture.grant(2, 0, notified).await, VoterResponse::Refused(Refusal::Changed));
        assert_eq!(fixture.confirm(1, 101).await, VoterResponse::Confirmed { term: 101 });
    }
}

on_real_and_simulated! {
    async fn repeated_grant_renews_unless_released(version) {
        let fixture = VoterFixture::joined(version).await;
        let seen = fixture.observe().await.seen;
        assert_eq!(fixture.grant(1, 0, seen).await, VoterResponse::Granted { term: 101, version: 1, sighting: None });
        fixture.redis(&["PEXPIRE", fixture.scope.lease_key(), "500"]);
        assert_eq!(fixture.grant(1, 900, seen).await, VoterResponse::Granted { term: 101, version: 2, sighting: None }, "a hint raises nobody");
        assert!(fixture.redis(&["PTTL", fixture.scope.lease_key()]).parse::<u64>().unwrap() > 5000);
        let adopted = fixture.send_request(grant(1, GrantTerm::Adopt(900), seen)).await;
        assert_eq!(adopted, VoterResponse::Granted { term: 900, version: 3, sighting: None });
        fixture.release(1).await;
        assert_eq!(fixture.grant(1, 0, seen).await, VoterResponse::Refused(Refusal::Released));
    }
}

on_real_and_simulated! {
    async fn held_key_is_granted_only_when_expiry_is_overdue(version) {
        let fixture = VoterFixture::joined(version).await;
        let seen = fixture.grant_and_observe(1).await.seen;
        assert_eq!(fixture.grant(2, 0, seen).await, VoterResponse::Refused(Refusal::Held));
        let stood = Operation::Grant {
            ballot: Ballot(2), ttl: TTL, seen, key_did_not_expire: true, term: GrantTerm::Proposed(0),
        };
        assert_eq!(fixture.send_request(stood).await, VoterResponse::Granted { term: 102, version: 2, sighting: None });
        assert_eq!(fixture.lease(), lease_of(2));
        assert_eq!(fixture.confirm(1, 101).await, VoterResponse::Lost);
        fixture.redis(&["DEL", fixture.scope.lease_key()]);
        let response = fixture.grant(3, 0, fixture.observe().await.seen).await;
        assert_eq!(response, VoterResponse::Granted { term: 103, version: 3, sighting: None }, "a key that ended is not a bar");
    }
}

on_real_and_simulated! {
    async fn adoption_keeps_term_and_admits_matching_joining_voter(version) {
        let fixture = VoterFixture::joined(version).await;
        let seen = fixture.observe().await.seen;
        assert_eq!(fixture.send_request(grant(1, GrantTerm::Adopt(100), seen)).await, VoterResponse::Granted { term: 100, version: 1, sighting: None });

        let joining = VoterFixture::new(version);
        let seen = joining.propose(3).await.seen;
        assert_eq!(joining.grant(1, 5, seen).await, VoterResponse::Refused(Refusal::Joining));
        let instance = Instance { proposal: 4, ..seen.instance };
        let stale = joining.send_request(grant(1, GrantTerm::Adopt(7), RecordVersion { instance, ..seen })).await;
        assert_eq!(stale, VoterResponse::Refused(Refusal::Joining));
        let adopted = joining.send_request(grant(1, GrantTerm::Adopt(7), seen)).await;
        assert_eq!(adopted, VoterResponse::Granted { term: 7, version: 1, sighting: None });
        let now = joining.observe().await;
        assert_eq!((now.standing, now.seen.holder), (Standing::Member, Some(Ballot(1))));
        assert!(!now.memory.has_floor, "its other elections stay closed");
        assert_eq!(["format", "voters", "voter"].map(|name| joining.field(&format!(":{name}"))), ["2", "1 a,b,c", "a"]);
    }
}

on_real_and_simulated! {
    async fn confirm_renews_and_raises_term_only_for_holder(version) {
        let fixture = VoterFixture::joined(version).await;
        assert_eq!(fixture.confirm(1, 5).await, VoterResponse::Lost, "nobody holds it");
        fixture.grant_and_observe(1).await;
        fixture.redis(&["DEL", fixture.scope.lease_key()]);
        assert_eq!(fixture.confirm(1, 300).await, VoterResponse::Confirmed { term: 300 });
        assert_eq!(fixture.lease(), lease_of(1));
        assert_eq!(fixture.confirm(1, 200).await, VoterResponse::Confirmed { term: 300 });
        assert_eq!(fixture.observe().await.seen.version, 3);
        assert_eq!(fixture.confirm(2, 300).await, VoterResponse::Lost);
        fixture.release(1).await;
        assert_eq!(fixture.confirm(1, 300).await, VoterResponse::Lost);
    }
}

on_real_and_simulated! {
    async fn release_is_idempotent_and_deletes_only_own_key(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let before = fixture.dump_state();
        assert_eq!(fixture.release(2).await, VoterResponse::Released);
        assert_eq!(fixture.dump_state(), before, "another ballot's release changes nothing");
        assert_eq!(fixture.release(1).await, VoterResponse::Released);
        assert_eq!(fixture.redis(&["DBSIZE"]), "1", "the lease key is gone");
        let released = fixture.observe().await;
        assert!(released.seen.released);
        fixture.redis(&["SET", fixture.scope.lease_key(), "somebody else"]);
        assert_eq!(fixture.release(1).await, VoterResponse::Released);
        assert_eq!(fixture.observe().await.seen, released.seen);
        assert_eq!(fixture.lease(), "somebody else");
    }
}

on_real_and_simulated! {
    async fn released_record_is_removed_once_voter_has_joined(version) {
        let fixture = VoterFixture::new(version);
        let seen = fixture.propose(1).await.seen;
        assert_eq!(fixture.send_request(join(seen.instance, Some(100), 0, 0)).await, VoterResponse::Joined);
        assert_eq!(fixture.send_request(grant(1, GrantTerm::Adopt(700), seen)).await, VoterResponse::Granted { term: 700, version: 1, sighting: None });
        fixture.release(1).await;
        let young = fixture.observe().await;
        assert_eq!((young.location, young.seen.version, young.seen.released), (RecordLocation::Memory, 2, true));
        assert_eq!(fixture.send_request(join(seen.instance, None, 0, 11)).await, VoterResponse::Joined);
        let removed = fixture.observe().await;
        assert_eq!((removed.location, removed.seen, removed.term), (RecordLocation::Nowhere, young.seen, 700), "nothing is forgotten");
        assert_eq!(fixture.field("=orders"), "");
    }
}

on_real_and_simulated! {
    async fn join_removes_only_abandoned_records(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let crashed = "for i = 1, 300 do redis.call('HSET', KEYS[1], '=name-' .. i, '7 0 ' .. i .. ' 10000 quorate:1 {}') end";
        fixture.redis(&["EVAL", crashed, "1", fixture.scope.memory_key()]);
        let records = || fixture.redis(&["HKEYS", fixture.scope.memory_key()]).lines().filter(|field| field.starts_with('=')).count();
        for count in 0.. {
            assert!(count < 20, "{} are left", records());
            let Memory { instance, waited, .. } = fixture.observe().await.memory;
            let count = Operation::Join { instance, floor: None, add: Duration::from_secs(11), waited, ttl: TTL, unused_for: Duration::ZERO };
            assert_eq!(fixture.send_request(count).await, VoterResponse::Joined);
            assert_eq!(fixture.confirm(1, 101).await, VoterResponse::Confirmed { term: 101 }, "it has renewed");
            if records() == 1 {
                break;
            }
        }
        // Who takes such a name later gets a larger term.
        let group = format!(":rest:{:03x}", hash_bucket_of("name-300"));
        let rest = fixture.field(&group);
        let [_, _, term, ..] = rest.split(' ').collect::<Vec<_>>()[..] else { panic!("{rest}") };
        assert!(term.parse::<u64>().unwrap() >= 300, "{rest}");
    }
}

on_real_and_simulated! {
    async fn release_does_not_overtake_first_adoption(version) {
        let fixture = VoterFixture::new(version);
        let seen = fixture.propose(1).await.seen;
        let adopting = fixture.send_request(grant(1, GrantTerm::Adopt(900), seen));
        let (adopted, _) = futures_util::future::join(adopting, fixture.release(1)).await;
        assert_matches!(adopted, VoterResponse::Granted { .. });
        assert!(fixture.observe().await.seen.released);
    }
}
