//! When a voter takes another name, and what it keeps.

use quorate_proto::{Operation, PollOptions, VoterRenameRequest, VoterResponse};
use quorate_redis::{Scope, VoterLists, VoterSettings};
use quorate_testkit::{
    HOLDER_JSON, NAMES, TEST_TIMEOUT, TTL, Version, VoterFixture, on_every_server, on_real_and_simulated,
    settings,
};

const MEMORY: &str = "quorate:memory";
/// More than O of the ttl, and of the longest ttl.
const PERIOD_US: u64 = 11_000_000;
const LONG_AGO_US: u64 = 700_000_000;

/// Moves the server's time in one word of a field back.
fn backdate(fixture: &VoterFixture, field: &str, word: usize, by_us: u64) {
    let mut words: Vec<_> = fixture.field(field).split(' ').map(str::to_owned).collect();
    if let Ok(time_us) = words[word].parse::<u64>() {
        words[word] = (time_us - by_us).to_string();
        fixture.redis(&["HSET", MEMORY, field, &words.join(" ")]);
    }
}

/// A period passes. Returns whether the voter then answers a request to take the name `b`.
async fn is_renamed(fixture: &VoterFixture, scope: &Scope) -> bool {
    backdate(fixture, ":idle", 0, PERIOD_US);
    let options = PollOptions { rename: Some(VoterRenameRequest { ttl: TTL }), ..PollOptions::default() };
    let poll = Operation::Observe { proposal: Some(7), options };
    let reply = fixture.voter.send_request(&scope.at("b"), &poll.into(), HOLDER_JSON, TEST_TIMEOUT).await;
    assert_ne!(reply.response, VoterResponse::Silent, "{:?}", reply.error);
    matches!(reply.response, VoterResponse::Observed(_))
}

/// How many claims it takes, if up to four are enough.
async fn claims_needed(fixture: &VoterFixture, scope: &Scope) -> Option<u32> {
    for claims in 1..=4 {
        if is_renamed(fixture, scope).await {
            return Some(claims);
        }
    }
    None
}

on_real_and_simulated! {
    async fn idle_voter_is_renamed_and_keeps_list_and_term(version) {
        let fixture = VoterFixture::joined(version).await;
        let term = fixture.grant_and_observe(1).await.term.to_string();
        assert_eq!(claims_needed(&fixture, &fixture.scope).await, Some(3));
        let fields = [":voter", ":voters", ":highest", ":told", ":floor", "=orders", ":idle"].map(|name| fixture.field(name));
        assert_eq!(fields, ["b", "1 a,b,c", &term, "10000", "", "", ""]);
        assert_ne!(fixture.lease(), "", "the stale key is left to expire");
    }
}

on_every_server! {
    async fn active_voter_is_not_renamed(version) {
        let fixture = VoterFixture::joined(version).await;
        let term = fixture.grant_and_observe(1).await.term;
        for _ in 0..4 {
            assert!(!is_renamed(&fixture, &fixture.scope).await);
            assert_eq!(fixture.confirm(1, term).await, VoterResponse::Confirmed { term });
        }
        for _ in 0..4 {
            fixture.propose(1).await;
            assert!(!is_renamed(&fixture, &fixture.scope).await);
        }
        // Without this right renewals could go unnoticed.
        fixture.redis(&["ACL", "SETUSER", "default", "-hscan"]);
        assert_eq!(claims_needed(&fixture, &fixture.scope).await, None);
    }
}

/// The scope of a client that has these hosts for the voters a, b and c.
fn scope_with_hosts(hosts: [&str; 3]) -> Scope {
    let voter = |(name, host): (&str, &str)| VoterSettings {
        name: name.to_owned(),
        ..settings(&format!("redis://{host}"))
    };
    let voters: Vec<_> = NAMES.into_iter().zip(hosts).map(voter).collect();
    Scope::with_lists("quorate", "orders", VoterLists::from_settings(&voters), "a")
}

const HOSTS: [&str; 3] = ["one", "two", "three"];

async fn joined_at_hosts(version: Version) -> VoterFixture {
    let fixture = VoterFixture { scope: scope_with_hosts(HOSTS), ..VoterFixture::new(version) };
    fixture.join(100).await;
    fixture
}

on_real_and_simulated! {
    async fn renaming_requires_matching_stored_address(version) {
        let fixture = joined_at_hosts(version).await;
        let before = fixture.dump_state();
        for swapped in [["two", "one", "three"], ["two.example", "one.example", "three.example"]] {
            assert_eq!(claims_needed(&fixture, &scope_with_hosts(swapped)).await, None);
        }
        assert_eq!(fixture.dump_state(), before);
        assert_eq!(claims_needed(&fixture, &fixture.scope).await, Some(3));
        assert_eq!(fixture.field(":address"), "");
    }
}

on_real_and_simulated! {
    async fn renaming_old_voter_requires_address_and_long_idle_time(version) {
        let fixture = joined_at_hosts(version).await;
        backdate(&fixture, ":instance", 1, LONG_AGO_US);
        assert_eq!(claims_needed(&fixture, &fixture.scope).await, None);
        for is_last in [false, true] {
            backdate(&fixture, ":idle", 0, LONG_AGO_US);
            assert_eq!(is_renamed(&fixture, &fixture.scope).await, is_last);
        }

        let without_address = VoterFixture::joined(version).await;
        backdate(&without_address, ":instance", 1, LONG_AGO_US);
        assert_eq!(claims_needed(&without_address, &scope_with_hosts(HOSTS)).await, None);
        assert_eq!(without_address.field(":idle"), "");
    }
}
