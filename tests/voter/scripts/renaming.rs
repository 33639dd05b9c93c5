//! When a voter takes another name, and what it keeps.

use quorate_proto::{NameClaim, Operation, PollOptions, VoterResponse};
use quorate_redis::Voter;
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{PATIENT, Rig, TTL, WHO, on_every_server, settings};

const MEMORY: &str = "quorate:memory";
/// More than O of the ttl, and of the longest ttl.
const PERIOD_US: u64 = 11_000_000;
const LONG_AGO_US: u64 = 700_000_000;

/// Moves the server's time in one word of a field back.
fn backdate(rig: &Rig, field: &str, word: usize, by_us: u64) {
    let mut words: Vec<_> = rig.field(field).split(' ').map(str::to_owned).collect();
    if let Ok(time_us) = words[word].parse::<u64>() {
        words[word] = (time_us - by_us).to_string();
        rig.redis(&["HSET", MEMORY, field, &words.join(" ")]);
    }
}

/// A period passes. Returns whether the voter then answers a claim for the name `b`.
async fn is_renamed(rig: &Rig, voter: &Voter, needs_reset: bool) -> bool {
    backdate(rig, ":idle", 0, PERIOD_US);
    let options = PollOptions { claim: Some(NameClaim { ttl: TTL, needs_reset }), ..PollOptions::default() };
    let poll = Operation::Observe { proposal: Some(7), options };
    let reply = voter.ask(&rig.scope.at("b"), &poll.into(), WHO, PATIENT).await;
    assert_ne!(reply.response, VoterResponse::Silent, "{:?}", reply.error);
    matches!(reply.response, VoterResponse::Observed(_))
}

/// How many claims it takes, if up to four are enough.
async fn claims_needed(rig: &Rig, voter: &Voter, needs_reset: bool) -> Option<u32> {
    for claims in 1..=4 {
        if is_renamed(rig, voter, needs_reset).await {
            return Some(claims);
        }
    }
    None
}

on_every_server! {
    async fn an_idle_voter_takes_the_name_after_two_periods_and_keeps_its_list_and_highest_term(version) {
        let rig = Rig::joined(version).await;
        let term = rig.taken_by(1).await.term.to_string();
        assert_eq!(claims_needed(&rig, &rig.voter, true).await, Some(3));
        let fields = [":voter", ":voters", ":highest", ":told", ":floor", "=orders", ":idle"].map(|name| rig.field(name));
        assert_eq!(fields, ["b", "1 a,b,c", &term, "10000", "", "", ""]);
        assert_eq!(rig.lease(), "");
    }
}

on_every_server! {
    async fn a_voter_that_is_renewed_or_polled_keeps_its_name(version) {
        let rig = Rig::joined(version).await;
        let term = rig.taken_by(1).await.term;
        for _ in 0..4 {
            assert!(!is_renamed(&rig, &rig.voter, false).await);
            assert_eq!(rig.confirm(1, term).await, VoterResponse::Confirmed { term });
        }
        for _ in 0..4 {
            rig.propose(1).await;
            assert!(!is_renamed(&rig, &rig.voter, false).await);
        }
        // Without this right renewals could go unnoticed.
        rig.redis(&["ACL", "SETUSER", "default", "-hscan"]);
        assert_eq!(claims_needed(&rig, &rig.voter, false).await, None);
    }
}

on_every_server! {
    async fn swapped_urls_reset_no_old_voters_but_a_crossed_address_or_a_majority_renames_them(version) {
        for is_crossed in [true, false] {
            let rig = Rig::joined(version).await;
            backdate(&rig, ":instance", 1, LONG_AGO_US);
            let before = rig.everything();
            assert_eq!(claims_needed(&rig, &rig.voter, true).await, None);
            assert_eq!(rig.everything(), before);
            let other_address = Forwarder::to(rig.server.port());
            let voter = if is_crossed { Voter::new(settings(&other_address.url())) } else { rig.voter.clone() };
            assert_eq!(claims_needed(&rig, &voter, is_crossed).await, Some(3));
        }
    }
}
