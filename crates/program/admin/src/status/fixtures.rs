//! Invented responses of voters, and the reports that follow from them. For tests.

use std::time::Duration;

use quorate_proto::{
    Ballot, Instance, LeaseKey, Memory, Observation, RecordLocation, RecordVersion, ServerRunId, Standing,
    VoterResponse, observer_wait,
};
use quorate_redis::{ReplyDetails, VoterLists};

use super::report::Report;
use super::voter::PollResult;

const TTL: Duration = Duration::from_secs(10);
/// The time of the responses: 2026-01-02T03:04:05Z.
pub const WALL_US: u64 = 1_767_323_045_000_000;
const HOLDER_INFO_JSON: &str =
    r#"{"identity":"orders-1","cluster":"eu","address":"10.1.2.3:9797","since":"2026-01-02T03:03:00Z"}"#;

pub(super) fn run(server: u8) -> ServerRunId {
    ServerRunId { process: [server; 20], history: [1; 20] }
}

/// Server `n`, a member, held by the ballot with so many milliseconds left.
#[must_use]
pub fn held(n: u8, ballot: u8, left_ms: u64) -> Observation {
    let instance = Instance { proposal: 1, time_us: 1, run: run(n) };
    let age = observer_wait(TTL);
    let memory = Memory { has_floor: true, highest: 100, age, lost_ttl: TTL, ..Memory::new(instance) };
    Observation {
        standing: Standing::Member,
        location: RecordLocation::Memory,
        seen: RecordVersion { instance, holder: Some(Ballot(ballot.into())), version: 7, released: false },
        term: 100 + u64::from(ballot),
        ttl: Some(TTL),
        key: LeaseKey::Holders { left: Duration::from_millis(left_ms) },
        time_us: WALL_US,
        ..Observation::without_record(memory, run(n))
    }
}

/// As [`held`], after the lease key has expired.
#[must_use]
pub fn expired(n: u8, ballot: u8) -> Observation {
    Observation { key: LeaseKey::Free, ..held(n, ballot, 0) }
}

/// As [`held`], after a release.
#[must_use]
pub fn released(n: u8, ballot: u8) -> Observation {
    let before = expired(n, ballot);
    Observation { seen: RecordVersion { released: true, ..before.seen }, ..before }
}

fn poll(name: &str, response: VoterResponse) -> PollResult {
    let details = ReplyDetails {
        who: HOLDER_INFO_JSON.to_owned(),
        electorate: None,
        foreign_format: None,
        is_reserved: false,
        eviction_policy: "noeviction".to_owned(),
        server_version: "7.0.15".to_owned(),
        node: None,
    };

    let is_silent = response == VoterResponse::Silent;
    PollResult {
        lost_ttl: Duration::ZERO,
        configured_ttl: TTL,
        trust: quorate_proto::TrustServers::None,
        name: name.to_owned(),
        address: format!("redis://redis-{name}:6379"),
        lists: VoterLists::for_names([name]),
        response,
        details: matches!(response, VoterResponse::Observed(_)).then_some(details),
        error: is_silent.then(|| "no answer in time".to_owned()),
        advice: None,
        dead_node_remedy: None,
        is_info_denied: false,
        round_trip: (!is_silent).then_some(Duration::from_micros(310)),
        clock_offset_us: (!is_silent).then_some(-200),
    }
}

/// The report about the election `orders`, from these responses of the voters `a`, `b` and so on.
#[must_use]
pub fn report(responses: &[VoterResponse]) -> Report {
    let names = ["a", "b", "c", "d", "e"].into_iter().take(responses.len());
    let lists = VoterLists::for_names(names.clone());
    let polls = names.zip(responses).map(|(n, a)| PollResult { lists: lists.clone(), ..poll(n, *a) });
    Report::new("orders", &polls.collect::<Vec<_>>())
}

/// As [`report`], if all voters respond.
#[must_use]
pub fn observed(observations: &[Observation]) -> Report {
    report(&observations.iter().map(|one| VoterResponse::Observed(*one)).collect::<Vec<_>>())
}

/// The report of a single voter, whose holder has described itself by this JSON.
#[must_use]
pub fn led_by(who: &str) -> Report {
    let mut one = poll("a", VoterResponse::Observed(held(1, 1, 9_000)));
    if let Some(details) = &mut one.details {
        who.clone_into(&mut details.who);
    }
    Report::new("orders", &[one])
}
