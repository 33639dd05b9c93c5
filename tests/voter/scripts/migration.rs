//! The conversion of records of format 1 (protocol.md §7). The records are written by hand, to have every
//! state on every server; tests/processes/upgrade has those of the real programs.

use std::assert_matches;
use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_proto::{
    Ballot, GrantTerm, LeaseKey, MAX_TTL, Operation, RecordLocation, Refusal, Standing, VoterResponse,
};
use quorate_redis::Voter;
use quorate_testkit::{MINIMAL_ACL_RULES, TTL, VoterFixture, grant, high_water_at, observation, settings};
use quorate_testkit::{on_every_server, on_real_and_simulated};

const RECORD: &str = "quorate:{orders}:record";
const HOLDER: Ballot = Ballot(7);
const FORMER_WHO: &str = r#"{"identity":"former one"}"#;

/// Writes a record that [`HOLDER`] holds, with version 40, term 500 and a ttl of 20 s; then the changes.
fn write_record(fixture: &VoterFixture, changes: &[&str]) {
    let info = fixture.redis(&["INFO"]);
    let fact = |name: &str| info.lines().find_map(|line| line.strip_prefix(name)).unwrap().trim().to_owned();
    let run = format!("{} {}", fact("run_id:"), fact("master_replid:"));
    let instance = format!("{:032x} 1700000000000000 {run}", 5);
    let holder = HOLDER.to_string();
    let owner = ["format", "1", "electorate", "1 a,b,c", "voter", "a", "run", &run, "instance", &instance];
    let state = ["standing", "member", "holder", &holder, "released", "0", "who", FORMER_WHO];
    let numbers = ["version", "40", "term", "500", "ttl", "20000"];
    fixture.redis(&[&["HSET", RECORD][..], &owner, &state, &numbers, changes].concat());
}

fn write_lease(fixture: &VoterFixture) {
    fixture.redis(&["SET", fixture.scope.lease_key(), &HOLDER.to_string(), "PX", "19000"]);
}

fn write_field(fixture: &VoterFixture, field: &str, text: &str) {
    fixture.redis(&["HSET", fixture.scope.memory_key(), field, text]);
}

fn has_record(fixture: &VoterFixture) -> bool {
    fixture.redis(&["EXISTS", RECORD]) == "1"
}

fn write_counter(fixture: &VoterFixture) -> String {
    fixture.redis(&["INFO", "persistence"]).lines().filter(|line| line.starts_with("rdb_changes")).collect()
}

/// Takes and releases the name, so that its group has a field. Returns that field's name.
async fn create_group_summary(fixture: &VoterFixture) -> String {
    fixture.grant_and_observe(1).await;
    fixture.release(1).await;
    let fields = fixture.redis(&["HKEYS", fixture.scope.memory_key()]);
    fields.split_whitespace().find(|field| field.starts_with(":rest:")).unwrap().to_owned()
}

on_real_and_simulated! {
    async fn migration_preserves_holder_and_lease_expiry(version) {
        for fixture in [VoterFixture::new(version), VoterFixture::joined(version).await] {
            write_record(&fixture, &[]);
            write_lease(&fixture);
            let shown = fixture.propose(9).await;
            assert_eq!(fixture.field("=orders"), format!("41 0 500 20000 {HOLDER} {FORMER_WHO}"));
            assert_eq!((shown.standing, shown.seen.holder), (Standing::Member, Some(HOLDER)));
            assert_matches!(shown.key, LeaseKey::Holders { left } if left <= Duration::from_secs(19), "{shown:?}");
            assert_eq!(fixture.lease(), format!("quorate2:{:032x}", HOLDER.0));
            assert!(!has_record(&fixture));
            assert_eq!([":format", ":voters", ":voter", ":told"].map(|name| fixture.field(name)), ["2", "1 a,b,c", "a", "20000"]);
            // A term without a floor would look like a lost epoch.
            assert_eq!(shown.memory.highest, if shown.memory.has_floor { 500 } else { 0 });
            assert_eq!(fixture.grant(2, 0, shown.seen).await, VoterResponse::Refused(Refusal::Held));
            assert_eq!(fixture.confirm(HOLDER.0, 500).await, VoterResponse::Confirmed { term: 500 });
        }
    }
}

on_real_and_simulated! {
    async fn released_legacy_record_is_granted_with_next_term(version) {
        // The second one has joined, and nobody has led.
        for holder in [HOLDER.to_string(), String::new()] {
            let fixture = VoterFixture::new(version);
            write_record(&fixture, &["released", "1", "holder", &holder]);
            let shown = fixture.propose(9).await;
            assert_eq!((shown.location, shown.seen.released), (RecordLocation::Memory, true));
            assert_eq!(fixture.grant(2, 0, shown.seen).await, VoterResponse::Granted { term: 501, version: 42, sighting: None });
            assert!(!has_record(&fixture));
        }
    }
}

on_real_and_simulated! {
    async fn every_operation_migrates_legacy_record_first(version) {
        let fixture = VoterFixture::joined(version).await;
        let free = fixture.observe().await;
        let instance = free.memory.instance;
        let waited = Duration::ZERO;
        for (operation, response) in [
            (grant(2, GrantTerm::Proposed(900), free.seen), VoterResponse::Refused(Refusal::Changed)),
            (grant(2, GrantTerm::Adopt(900), free.seen), VoterResponse::Refused(Refusal::Changed)),
            (Operation::Confirm { ballot: Ballot(2), term: 900, ttl: TTL }, VoterResponse::Lost),
            (Operation::Release { ballot: Ballot(2) }, VoterResponse::Released),
            (Operation::Join { instance, floor: None, add: TTL, waited, ttl: TTL, unused_for: Duration::ZERO }, VoterResponse::Refused(Refusal::Changed)),
        ] {
            fixture.redis(&["HDEL", fixture.scope.memory_key(), "=orders"]);
            write_record(&fixture, &[]);
            assert_eq!(fixture.send_request(operation).await, response, "{operation:?}");
            assert!(fixture.field("=orders").starts_with("41 0 500 ") && !has_record(&fixture), "{operation:?}");
        }
    }
}

on_real_and_simulated! {
    async fn invalid_legacy_record_contributes_only_term_and_ttl(version) {
        for is_of_an_earlier_life in [false, true] {
            let mut fixture = VoterFixture::new(version);
            write_record(&fixture, &["standing", if is_of_an_earlier_life { "member" } else { "joining" }]);
            write_lease(&fixture);
            if is_of_an_earlier_life {
                fixture.server.restart(RestartData::Saved).unwrap();
            }
            let shown = fixture.propose(9).await;
            assert_eq!((shown.standing, shown.location), (Standing::Joining, RecordLocation::Nowhere));
            assert_eq!((shown.term, shown.ttl, shown.memory.longest_ttl), (500, Some(2 * TTL), 2 * TTL));
            assert_eq!((shown.seen.holder, shown.key, has_record(&fixture)), (None, LeaseKey::Free, false));
            assert_eq!(fixture.grant(2, 0, shown.seen).await, VoterResponse::Refused(Refusal::Joining));
            let joined = fixture.join(100).await;
            assert_eq!(joined.memory.lost_ttl, 2 * TTL);
            assert_eq!(fixture.grant_and_observe(2).await.term, 501);
        }
    }
}

on_real_and_simulated! {
    async fn migration_never_lowers_version_or_term(version) {
        let fixture = VoterFixture::joined(version).await;
        let group = create_group_summary(&fixture).await;
        for (note, rest, converted) in [
            ("90 0 300", "10 1 200", "91 0 500"),
            ("10 0 700", "95 1 200", "96 0 700"),
            ("10 0 300", "10 1 800", "41 0 800"),
        ] {
            write_record(&fixture, &[]);
            write_field(&fixture, "=orders", &format!("{note} 40000 - "));
            write_field(&fixture, &group, &format!("{rest} 10000 - "));
            let shown = fixture.propose(9).await;
            assert_eq!(fixture.field("=orders"), format!("{converted} 20000 {HOLDER} {FORMER_WHO}"));
            assert_eq!(shown.memory.highest, shown.term);
        }
    }
}

on_real_and_simulated! {
    async fn placeholder_stays_held_without_valid_legacy_record(version) {
        for has_joining_record in [false, true] {
            let fixture = VoterFixture::joined(version).await;
            write_field(&fixture, "=orders", "90 0 500 40000 - ");
            write_lease(&fixture);
            if has_joining_record {
                write_record(&fixture, &["standing", "joining", "holder", "", "term", "", "ttl", ""]);
            }
            let shown = fixture.propose(9).await;
            assert_eq!((shown.seen.released, shown.seen.holder, shown.ttl), (false, None, Some(4 * TTL)));
            assert_eq!(fixture.confirm(HOLDER.0, 500).await, VoterResponse::Lost);
            assert_eq!((fixture.field("=orders").trim_end(), has_record(&fixture)), ("90 0 500 40000 -", false));
        }
    }
}

on_real_and_simulated! {
    /// A program of format 1 that is started by mistake finds none of its records, and begins a released one.
    async fn released_legacy_record_does_not_free_held_lease(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        write_record(&fixture, &["released", "1", "holder", ""]);
        let shown = fixture.observe().await;
        assert_eq!((shown.seen.holder, shown.seen.released), (Some(Ballot(1)), false));
        assert_eq!(fixture.release(2).await, VoterResponse::Released);
        let shown = fixture.propose(9).await;
        assert_eq!((shown.seen.holder, shown.seen.released, has_record(&fixture)), (Some(Ballot(1)), false, false));
        assert_eq!(fixture.grant(2, 0, shown.seen).await, VoterResponse::Refused(Refusal::Held));
        fixture.release(1).await;
        assert_eq!(fixture.grant_and_observe(2).await.term, 501);
    }
}

on_real_and_simulated! {
    async fn migration_preserves_foreign_key(version) {
        let fixture = VoterFixture::new(version);
        let key = fixture.scope.lease_key();
        for setup in [["SET", key, "redlock"].as_slice(), &["HSET", key, "a", "hash"]] {
            fixture.redis(&["DEL", key, fixture.scope.memory_key()]);
            write_record(&fixture, &[]);
            fixture.redis(setup);
            let before = fixture.redis(&["DUMP", key]);
            assert_eq!(fixture.propose(9).await.key, LeaseKey::Foreign { left: None });
            assert_eq!((fixture.redis(&["DUMP", key]), has_record(&fixture)), (before, false));
        }
    }
}

on_real_and_simulated! {
    async fn mismatched_legacy_record_is_not_migrated(version) {
        let fixture = VoterFixture::new(version);
        for (change, electorate_differs) in [(["electorate", "1 a,x,y"], true), (["format", "0"], true), (["voter", "b"], false)] {
            write_record(&fixture, &change);
            write_lease(&fixture);
            let before = write_counter(&fixture);
            assert_eq!(fixture.send_request(Operation::observe(Some(9))).await, VoterResponse::Mismatch { electorate_differs, has_holder: true });
            assert_eq!(write_counter(&fixture), before);
        }
    }
}

on_real_and_simulated! {
    async fn damaged_legacy_record_stays_held_with_sane_numbers(version) {
        let fixture = VoterFixture::joined(version).await;
        for field in ["version", "term", "ttl", "holder", "released", "who"] {
            // The largest version cannot grow.
            let too_large = [if field == "term" { "9007199254740992" } else { "9007199254740991" }, "18446744073709551616"];
            for damaged in ["", "by hand", "-5", "1e3", "a\tb\nc"].into_iter().chain(too_large) {
                fixture.redis(&["HDEL", fixture.scope.memory_key(), "=orders"]);
                write_record(&fixture, &[field, damaged]);
                let reply = fixture.send_with_high_water(Operation::observe(Some(9)), None).await;
                assert!(reply.error.is_none(), "{field} {damaged:?}: {:?}", reply.error);
                let shown = observation(reply.response);
                assert_eq!((shown.seen.released, has_record(&fixture)), (false, false), "{field} {damaged:?}");
                assert!(shown.seen.version <= 41 && shown.memory.highest <= 500, "{field} {damaged:?}: {shown:?}");
                assert_eq!(shown.ttl, Some(if field == "ttl" { MAX_TTL } else { 2 * TTL }));
            }
        }
    }
}

on_every_server! {
    async fn migration_works_with_legacy_permissions(version) {
        let mut fixture = VoterFixture::with(version.options().line(format!("user quorate on >secret {MINIMAL_ACL_RULES}")));
        fixture.voter = Voter::new(settings(&fixture.server.url().replace("://", "://quorate:secret@")));
        write_record(&fixture, &[]);
        write_lease(&fixture);
        assert_matches!(fixture.propose(9).await.key, LeaseKey::Holders { .. });
        assert_eq!(fixture.release(HOLDER.0).await, VoterResponse::Released);
        assert_eq!((fixture.grant_and_observe(2).await.term, has_record(&fixture)), (501, false));
    }
}

on_real_and_simulated! {
    async fn read_only_poll_shows_legacy_record_without_migrating(version) {
        for (fixture, has_memory) in [(VoterFixture::new(version), false), (VoterFixture::joined(version).await, true)] {
            write_record(&fixture, &[]);
            write_lease(&fixture);
            let before = write_counter(&fixture);
            let reply = fixture.send_with_high_water(Operation::observe(None), None).await;
            let shown = observation(reply.response);
            let details = reply.details.unwrap();
            assert_eq!((shown.standing, shown.seen.holder, shown.term), (Standing::Member, Some(HOLDER), 500));
            assert_matches!(shown.key, LeaseKey::Holders { .. }, "{shown:?}");
            assert_eq!((details.who.as_str(), details.electorate.as_deref()), (FORMER_WHO, Some("1 a,b,c")));
            assert_eq!(write_counter(&fixture), before);

            fixture.redis(&["DEL", fixture.scope.lease_key()]);
            write_record(&fixture, &["standing", "joining"]);
            let before = write_counter(&fixture);
            assert_eq!(fixture.send_request(Operation::observe(None)).await != VoterResponse::Amnesia, has_memory);
            assert_eq!(write_counter(&fixture), before);
        }
    }
}

on_real_and_simulated! {
    async fn legacy_record_version_is_not_mistaken_for_rollback(version) {
        let fixture = VoterFixture::joined(version).await;
        write_record(&fixture, &[]);
        let seen = observation(fixture.send_with_high_water(Operation::observe(None), None).await.response).seen;
        let reply = fixture.send_with_high_water(Operation::observe(Some(9)), Some(high_water_at(seen.instance, seen.version))).await;
        let shown = observation(reply.response);
        assert_eq!((shown.seen.instance, shown.seen.version, shown.memory.has_floor), (seen.instance, 41, true));
    }
}
