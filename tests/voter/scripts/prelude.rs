//! The rules of every operation: whom the memory and the key belong to, and whether the voter still has its
//! data.

use std::assert_matches;
use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_proto::{
    Ballot, GrantTerm, LeaseKey, MAX_TTL, Operation, RecordLocation, Refusal, Standing, TERM_LIMIT,
    VoterRequest, VoterResponse,
};
use quorate_redis::{Scope, Voter, VoterErrorKind};
use quorate_testkit::{
    ACL_RULES, HOLDER_JSON, MINIMAL_ACL_RULES, NAMES, TEST_TIMEOUT, TTL, VoterFixture, eventually, grant,
    high_water_at, join_as_aged, observation, settings,
};
use quorate_testkit::{on_every_server, on_real_and_simulated};

fn another_election() -> Scope {
    Scope::new("quorate", "billing", NAMES, "a")
}

on_real_and_simulated! {
    async fn foreign_key_blocks_grants_and_is_preserved(version) {
        let fixture = VoterFixture::joined(version).await;
        let key = fixture.scope.lease_key().to_owned();
        for (setup, is_lasting) in [
            (vec!["SET", &key, "redlock", "PX", "60000"], false),
            (vec!["SET", &key, "redlock"], true),
            (vec!["HSET", &key, "a", "hash"], true),
        ] {
            fixture.redis(&["DEL", &key]);
            fixture.redis(&setup);
            let before = fixture.redis(&["DUMP", &key]);
            let seen = fixture.observe().await;
            let LeaseKey::Foreign { left } = seen.key else { panic!("{:?}", seen.key) };
            assert_eq!(left.is_none(), is_lasting);
            assert_eq!(fixture.grant(1, 0, seen.seen).await, VoterResponse::Refused(Refusal::Foreign));
            assert_eq!(fixture.send_request(grant(1, GrantTerm::Adopt(900), seen.seen)).await, VoterResponse::Refused(Refusal::Foreign));
            assert_eq!(fixture.redis(&["DUMP", &key]), before);
        }
        fixture.redis(&["DEL", &key]);
        fixture.grant_and_observe(1).await;
        fixture.redis(&["SET", &key, "redlock", "PX", "60000"]);
        assert_eq!(fixture.confirm(1, 101).await, VoterResponse::Confirmed { term: 101 }, "the record alone");
        let seen = fixture.observe().await.seen;
        assert_matches!(fixture.grant(1, 0, seen).await, VoterResponse::Granted { .. }, "a renewal, the record alone");
        assert_eq!(fixture.release(1).await, VoterResponse::Released);
        assert_eq!(fixture.lease(), "redlock");
        assert!(fixture.redis(&["PTTL", &key]).parse::<u64>().unwrap() > 50_000);
    }
}

on_real_and_simulated! {
    async fn lease_key_is_capped_to_ttl_or_deleted_if_stale_and_lasting(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let key = fixture.scope.lease_key();
        for words in [["PEXPIRE", key, "90000"].as_slice(), &["PERSIST", key]] {
            fixture.redis(words);
            let LeaseKey::Holders { left } = fixture.observe().await.key else { panic!("not the holder's") };
            assert_eq!(left, TTL);
            assert!(fixture.redis(&["PTTL", key]).parse::<u128>().unwrap() <= TTL.as_millis());
        }
        // Of a record in the memory, and of one of format 1.
        for stale in [format!("quorate2:{:032x}", 2), Ballot(2).to_string()] {
            for (expiry, exists) in [(["PX", "600000"].as_slice(), "1"), (&["PX", "3600000"], "0"), (&[], "0")] {
                fixture.redis(&[&["SET", key, &stale], expiry].concat());
                assert_eq!(fixture.observe().await.key, LeaseKey::Free);
                assert_eq!(fixture.redis(&["EXISTS", key]), exists, "{expiry:?}");
            }
        }
    }
}

on_real_and_simulated! {
    async fn lease_key_outlives_its_record_until_its_holder_releases(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let key = fixture.scope.lease_key();
        fixture.redis(&["PEXPIRE", key, "600000"]);
        fixture.redis(&["DEL", fixture.scope.memory_key()]);

        assert_eq!(fixture.propose(2).await.key, LeaseKey::Free);
        assert_eq!(fixture.release(2).await, VoterResponse::Released);
        assert_eq!(fixture.redis(&["EXISTS", key]), "1");

        assert_eq!(fixture.release(1).await, VoterResponse::Released);
        assert_eq!(fixture.redis(&["EXISTS", key]), "0");
    }
}

on_real_and_simulated! {
    async fn configuration_mismatch_writes_nothing_even_after_amnesia(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let before = fixture.dump_state();
        for (names, name, electorate_differs, expected) in [
            (["a", "b", "d"].as_slice(), "a", true, ["1 a,b,c", "1 a,b,d"]),
            (&NAMES, "b", false, ["for the voter a, not b", "URLs swapped"]),
        ] {
            let scope = Scope::new("quorate", "orders", names.iter().copied(), name);
            let request = VoterRequest::from(Operation::observe(Some(1)));
            let reply = fixture.voter.send_request(&scope, &request, HOLDER_JSON, TEST_TIMEOUT).await;
            assert_eq!(reply.response, VoterResponse::Mismatch { electorate_differs, has_holder: true });
            let error = reply.error.unwrap();
            assert_eq!(error.kind, VoterErrorKind::Mismatch);
            assert!(expected.iter().all(|expected| error.to_string().contains(expected)), "{error}");
            assert!(error.to_string().starts_with("its data belongs to another configuration"), "{error}");
        }
        assert_eq!(fixture.dump_state(), before);

        fixture.redis(&["HDEL", fixture.scope.memory_key(), ":run"]);
        fixture.redis(&["HSET", fixture.scope.memory_key(), ":format", "3"]);
        let forgot = fixture.send_request(Operation::observe(Some(1))).await;
        assert_eq!(forgot, VoterResponse::Mismatch { electorate_differs: true, has_holder: true }, "what survived binds");
    }
}

on_real_and_simulated! {
    async fn version_rollback_counts_as_data_loss(version) {
        let fixture = VoterFixture::joined(version).await;
        let held = fixture.grant_and_observe(1).await.seen;
        let observe = Operation::observe(Some(9));
        let same = observation(fixture.send_with_high_water(observe, Some(high_water_at(held.instance, held.version))).await.response);
        assert_eq!(same.seen, held, "the version itself is not a rollback");
        let mut other = held.instance;
        other.proposal = 77;
        let unrelated = observation(fixture.send_with_high_water(observe, Some(high_water_at(other, 1000))).await.response);
        assert_eq!(unrelated.seen, held, "nor is another instance's");

        let confirm = Operation::Confirm { ballot: Ballot(1), term: 101, ttl: TTL };
        assert_eq!(fixture.send_with_high_water(confirm, Some(high_water_at(held.instance, held.version + 1))).await.response, VoterResponse::Amnesia);
        let forgot = observation(fixture.send_with_high_water(observe, Some(high_water_at(held.instance, held.version + 1))).await.response);
        assert_eq!(forgot.standing, Standing::Joining);
        assert_ne!(forgot.seen.instance, held.instance);
        assert_eq!((forgot.seen.holder, forgot.seen.version, forgot.seen.released), (None, 0, true));
        assert_eq!((forgot.memory.highest, forgot.memory.longest_ttl), (101, TTL), "as hints");
        assert_eq!((forgot.memory.has_floor, forgot.memory.waited), (false, Duration::ZERO));
        assert_eq!(fixture.redis(&["EXISTS", fixture.scope.lease_key()]), "1", "the forgotten holder may still work");
        assert_eq!(fixture.field(":voters"), "1 a,b,c", "kept where it survived");
    }
}

on_real_and_simulated! {
    async fn restart_counts_as_data_loss_and_preserves_foreign_key(version) {
        let mut fixture = VoterFixture::joined(version).await;
        let held = fixture.grant_and_observe(1).await;
        fixture.redis(&["SET", fixture.scope.lease_key(), "redlock"]);
        fixture.server.restart(RestartData::Saved).unwrap();
        let confirm = Operation::Confirm { ballot: Ballot(1), term: held.term, ttl: TTL };
        // The old connection may be found dead only by using it.
        let response = match fixture.send_with_high_water(confirm, None).await.response {
            VoterResponse::Silent => fixture.send_request(confirm).await,
            response => response,
        };
        assert_eq!(response, VoterResponse::Amnesia, "before anybody has looked");
        let now = fixture.propose(2).await;
        assert_eq!(now.standing, Standing::Joining);
        assert_ne!(now.run.process, held.run.process);
        assert_ne!(now.run.history, held.run.history, "the one that the scripts compare");
        assert_ne!(now.seen.instance, held.seen.instance);
        assert_eq!(fixture.lease(), "redlock");
    }
}

on_every_server! {
    async fn failover_and_failback_count_as_data_loss(version) {
        let fixture = VoterFixture::joined(version).await;
        let held = fixture.grant_and_observe(1).await;
        let replica = version.start();
        replica.replicate(Some(&fixture.server)).unwrap();
        eventually("the replica has the copy", || {
            replica.command(&["INFO", "replication"]).unwrap().contains("master_link_status:up")
        }).await;
        replica.replicate(None).unwrap();
        fixture.server.replicate(Some(&replica)).unwrap();
        let reply = fixture.send_with_high_water(Operation::observe(Some(2)), None).await;
        assert_eq!(reply.response, VoterResponse::Replica);
        let kind = reply.error.unwrap().kind;
        assert_matches!(kind, VoterErrorKind::Replica | VoterErrorKind::ReadOnly);
        eventually("the old primary has copied", || {
            fixture.redis(&["INFO", "replication"]).contains("master_link_status:up")
        }).await;
        fixture.server.replicate(None).unwrap();
        let now = fixture.propose(2).await;
        assert_eq!(now.run.process, held.run.process, "it never stopped");
        assert_ne!(now.run.history, held.run.history);
        assert_eq!(now.standing, Standing::Joining);
    }
}

on_real_and_simulated! {
    async fn missing_required_field_counts_as_data_loss(version) {
        for field in [":run", ":instance", ":waited"] {
            let fixture = VoterFixture::joined(version).await;
            fixture.redis(&["HDEL", fixture.scope.memory_key(), field]);
            assert_eq!(fixture.send_request(Operation::observe(None)).await, VoterResponse::Amnesia, "{field}");
        }
    }
}

on_real_and_simulated! {
    async fn damaged_record_affects_only_own_election(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let other = another_election();
        let poll = VoterRequest::from(Operation::observe(Some(4)));
        for damaged in ["by hand", "1 0 many 10000 -", "1 2 3 4 -", ""] {
            fixture.redis(&["HSET", fixture.scope.memory_key(), "=orders", damaged]);
            let before = fixture.dump_state();
            let reply = fixture.send_with_high_water(Operation::observe(Some(4)), None).await;
            let error = reply.error.unwrap();
            assert_eq!((reply.response, error.kind), (VoterResponse::Silent, VoterErrorKind::Other), "{damaged:?}");
            assert!(error.to_string().contains("`quorate reset` removes it") && error.to_string().contains("damaged"), "{error}");
            let reply = fixture.voter.send_request(&other, &poll, HOLDER_JSON, TEST_TIMEOUT).await;
            assert_eq!(observation(reply.response).standing, Standing::Member);
            assert_eq!(fixture.dump_state(), before);
        }
    }
}

on_real_and_simulated! {
    async fn invalid_longest_ttl_falls_back_to_maximum(version) {
        let fixture = VoterFixture::joined(version).await;
        for damaged in ["by hand", "-5", "600001", "18446744073709551616"] {
            fixture.redis(&["HSET", fixture.scope.memory_key(), ":told", damaged]);
            assert_eq!(fixture.observe().await.memory.longest_ttl, MAX_TTL, "{damaged}");
        }
    }
}

on_real_and_simulated! {
    async fn renewal_raises_stored_longest_ttl(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let longest = fixture.field(":told");
        fixture.redis(&["HSET", fixture.scope.memory_key(), ":told", "1000"]);
        let term = fixture.observe().await.term;
        fixture.send_with_high_water(Operation::Confirm { ballot: Ballot(1), term, ttl: TTL }, None).await;
        assert_eq!(fixture.field(":told"), longest);
    }
}

on_real_and_simulated! {
    async fn renewal_removes_expiry_from_memory_key(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        fixture.redis(&["PEXPIRE", fixture.scope.memory_key(), "60000"]);
        fixture.confirm(1, 0).await;
        assert_eq!(fixture.redis(&["PTTL", fixture.scope.memory_key()]), "-1");
    }
}

on_real_and_simulated! {
    async fn out_of_range_ttl_or_term_is_rejected(version) {
        let fixture = VoterFixture::joined(version).await;
        let seen = fixture.grant_and_observe(1).await.seen;
        let before = fixture.dump_state();
        let ballot = Ballot(1);
        let confirm = |term, ttl| Operation::Confirm { ballot, term, ttl };
        for operation in [
            confirm(0, Duration::from_millis(999)),
            confirm(0, Duration::from_millis(600_001)),
            confirm(TERM_LIMIT, TTL),
            grant(1, GrantTerm::Adopt(TERM_LIMIT), seen),
            join_as_aged(seen.instance, TERM_LIMIT, TTL),
            join_as_aged(seen.instance, 1, Duration::from_millis(600_001)),
        ] {
            let reply = fixture.send_with_high_water(operation, None).await;
            assert_eq!(reply.response, VoterResponse::Silent, "{operation:?}");
            assert_eq!(reply.error.unwrap().kind, VoterErrorKind::Other);
        }
        assert_eq!(fixture.dump_state(), before);
        let largest = TERM_LIMIT - 1;
        assert_eq!(fixture.confirm(1, largest).await, VoterResponse::Confirmed { term: largest }, "exactly");
        fixture.release(1).await;
        let seen = fixture.observe().await.seen;
        let beyond = fixture.send_with_high_water(grant(2, GrantTerm::Proposed(0), seen), None).await;
        assert_eq!(beyond.response, VoterResponse::Silent, "there is no next term");
    }
}

on_real_and_simulated! {
    async fn poll_reports_holder_and_server_details(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let reply = fixture.send_with_high_water(Operation::observe(None), None).await;
        let details = reply.details.unwrap();
        assert_eq!(details.who, HOLDER_JSON);
        assert_eq!(details.electorate.as_deref(), Some("1 a,b,c"));
        assert_eq!(details.eviction_policy, "noeviction");
        let shown = format!("_version:{}\r\n", details.server_version);
        assert!(fixture.server.command(&["INFO", "server"]).unwrap().contains(&shown), "{shown}");
    }
}

on_real_and_simulated! {
    async fn elections_on_one_voter_are_isolated(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let before = fixture.dump_state();
        let other = another_election();
        let request = VoterRequest::from(Operation::observe(Some(4)));
        let seen = observation(fixture.voter.send_request(&other, &request, HOLDER_JSON, TEST_TIMEOUT).await.response);
        assert_eq!((seen.standing, seen.location, seen.term), (Standing::Member, RecordLocation::Nowhere, 100));
        assert_eq!(fixture.dump_state(), before);
        let request = VoterRequest::from(grant(2, GrantTerm::Proposed(900), seen.seen));
        let response = fixture.voter.send_request(&other, &request, HOLDER_JSON, TEST_TIMEOUT).await.response;
        assert_eq!(response, VoterResponse::Granted { term: 900, version: 1, sighting: None });
        assert_eq!(fixture.confirm(1, 101).await, VoterResponse::Confirmed { term: 101 });
    }
}

on_every_server! {
    async fn operations_work_without_hdel_but_leave_released_records(version) {
        for (rights, left) in [(MINIMAL_ACL_RULES, true), (ACL_RULES, false)] {
            let line = format!("user quorate on >secret {rights}");
            let mut fixture = VoterFixture::with(version.options().line(line));
            fixture.voter = Voter::new(settings(&fixture.server.url().replace("://", "://quorate:secret@")));
            let instance = fixture.join(100).await.memory.instance;
            // Many others have been released.
            fixture.redis(&["HSET", fixture.scope.memory_key(), ":removals", "1000"]);
            for ballot in 1..=3 {
                let term = fixture.grant_and_observe(ballot).await.term;
                assert_eq!(fixture.confirm(ballot, term).await, VoterResponse::Confirmed { term });
                assert_eq!(fixture.release(ballot).await, VoterResponse::Released);
                let released = fixture.observe().await;
                assert_eq!((released.seen.released, released.term, released.key), (true, term, LeaseKey::Free));
                assert_eq!(released.location == RecordLocation::Memory, left);
                // What the release told its listeners is never more than the voter knows later.
                let reported = high_water_at(instance, fixture.field(":removals").parse().unwrap());
                let reply = fixture.send_with_high_water(Operation::observe(None), Some(reported)).await;
                assert_matches!(reply.response, VoterResponse::Observed(_));
            }
        }
    }
}

on_real_and_simulated! {
    async fn invalid_record_ttl_is_reported_and_can_be_surveyed(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        let text = fixture.field("=orders");
        let words: Vec<&str> = text.splitn(5, ' ').collect();
        for damaged in ["0", "600001", "9007199254740993", "18446744073709551615"] {
            let record = [&words[..3], &[damaged], &words[4..]].concat().join(" ");
            fixture.redis(&["HSET", fixture.scope.memory_key(), "=orders", &record]);
            for proposal in [None, Some(4)] {
                let reply = fixture.send_with_high_water(Operation::observe(proposal), None).await;
                let error = reply.error.unwrap();
                assert_eq!((reply.response, error.kind), (VoterResponse::Silent, VoterErrorKind::Malformed), "{damaged}");
                assert!(error.to_string().contains("TTL") && error.to_string().contains("quorate reset"), "{error}");
            }
            let survey = fixture.voter.admin(&fixture.scope, TEST_TIMEOUT).survey(None).await.unwrap();
            assert_eq!(survey.records().map(|(_, record)| record.ttl).collect::<Vec<_>>(), [None]);
        }
    }
}
