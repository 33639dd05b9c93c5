//! Reports from invented responses of voters.
#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

use std::time::Duration;

use quorate_proto::{
    Ballot, Instance, LeaseKey, Memory, Observation, RecordLocation, RecordVersion, ServerLife, Standing,
    VoterResponse, observer_wait,
};
use quorate_redis::{Details, VoterLists};

use super::report::{Condition, PollResult, Report, State};
use super::table::{line, table};
use crate::cli::style::Paint;

const TTL: Duration = Duration::from_secs(10);
/// 2026-01-02T03:04:05Z
const WALL_US: u64 = 1_767_323_045_000_000;
const WHO: &str =
    r#"{"identity":"orders-1","cluster":"eu","address":"10.1.2.3:9797","since":"2026-01-02T03:03:00Z"}"#;

fn run(server: u8) -> ServerLife {
    ServerLife { process: [server; 20], history: [1; 20] }
}

/// Server `n`, a member, held by the ballot with so many milliseconds left.
fn held(n: u8, ballot: u128, left_ms: u64) -> Observation {
    let instance = Instance { proposal: 1, time_us: 1, run: run(n) };
    let age = observer_wait(TTL);
    let memory = Memory { has_floor: true, highest: 100, age, lost_ttl: TTL, ..Memory::new(instance) };
    Observation {
        standing: Standing::Member,
        location: RecordLocation::Memory,
        seen: RecordVersion { instance, holder: Some(Ballot(ballot)), version: 7, released: false },
        term: 100 + u64::try_from(ballot).unwrap(),
        ttl: Some(TTL),
        key: LeaseKey::Holders { left: Duration::from_millis(left_ms) },
        time_us: WALL_US,
        ..Observation::without_record(memory, run(n))
    }
}

fn expired(n: u8, ballot: u128) -> Observation {
    Observation { key: LeaseKey::Free, ..held(n, ballot, 0) }
}

fn released(n: u8, ballot: u128) -> Observation {
    let before = expired(n, ballot);
    Observation { seen: RecordVersion { released: true, ..before.seen }, ..before }
}

fn poll(name: &str, response: VoterResponse) -> PollResult {
    let details = Details {
        who: WHO.to_owned(),
        electorate: None,
        foreign_format: None,
        eviction_policy: "noeviction".to_owned(),
        server_version: "7.0.15".to_owned(),
    };
    let is_silent = response == VoterResponse::Silent;
    PollResult {
        trust: quorate_proto::TrustServers::None,
        name: name.to_owned(),
        lists: VoterLists::of_names([name]),
        response,
        details: matches!(response, VoterResponse::Observed(_)).then_some(details),
        error: is_silent.then(|| "no answer in time".to_owned()),
        advice: None,
        round_trip: (!is_silent).then_some(Duration::from_micros(310)),
        clock_offset_us: (!is_silent).then_some(-200),
    }
}

fn report(responses: &[VoterResponse]) -> Report {
    let names = ["a", "b", "c", "d", "e"].into_iter().take(responses.len());
    let lists = VoterLists::of_names(names.clone());
    let polls = names.zip(responses).map(|(n, a)| PollResult { lists: lists.clone(), ..poll(n, *a) });
    Report::new("orders", &polls.collect::<Vec<_>>())
}

fn observed(observations: &[Observation]) -> Report {
    report(&observations.iter().map(|one| VoterResponse::Observed(*one)).collect::<Vec<_>>())
}

#[test]
fn a_ballot_that_holds_a_quorum_leads_until_the_qth_largest_ttl_left() {
    let report = observed(&[held(1, 1, 9_000), held(2, 1, 4_000), held(3, 1, 8_000)]);
    assert_eq!((report.state, report.validity_remaining_ms, report.term), (State::Leading, 8_000, Some(101)));
    assert_eq!((report.margin.may_fail, report.margin.spare, report.voters_held), (Some(1), Some(1), 3));
    let text = table(&report, WALL_US, Paint::Plain);
    assert!(text.contains("orders-1 (eu, 10.1.2.3:9797)\n"), "{text}");
    assert!(text.contains("2026-01-02T03:03:00Z (1m5s ago)"), "{text}");
    assert!(text.contains("3 hold the leader, 1 more than needed"), "{text}");
    assert!(line(&report, WALL_US).starts_with("2026-01-02T03:04:05.000Z orders-1"));
}

#[test]
fn a_dead_voter_costs_margin_and_two_of_three_cost_the_verdict() {
    let one_left =
        report(&[VoterResponse::Observed(held(1, 1, 9_000)), VoterResponse::Silent, VoterResponse::Silent]);
    assert_eq!((one_left.state, one_left.has_quorum(), one_left.leader), (State::NoQuorum, false, None));
    assert_eq!(one_left.last_holder.unwrap().leader.term, 101);
    let two = report(&[
        VoterResponse::Observed(held(1, 1, 9_000)),
        VoterResponse::Observed(held(2, 1, 9_000)),
        VoterResponse::Silent,
    ]);
    assert_eq!((two.state, two.margin.may_fail, two.margin.spare), (State::Leading, Some(0), Some(0)));
    assert_eq!(two.notes, ["c: no answer in time"]);
}

#[test]
fn a_leader_that_the_silent_voters_may_still_hold_is_not_denied() {
    let unclear = report(&[
        VoterResponse::Observed(held(1, 1, 9_000)),
        VoterResponse::Observed(held(2, 1, 9_000)),
        VoterResponse::Observed(expired(3, 1)),
        VoterResponse::Silent,
        VoterResponse::Silent,
    ]);
    assert_eq!((unclear.state, unclear.leader.is_none()), (State::Unclear, true));
    let electing = observed(&[held(1, 2, 9_000), released(2, 1), released(3, 1)]);
    assert_eq!(electing.state, State::Electing);
}

#[test]
fn the_largest_term_tells_how_leadership_ended() {
    assert_eq!(observed(&[released(1, 2), released(2, 2), expired(3, 1)]).state, State::Released);
    let ended = observed(&[expired(1, 2), expired(2, 2), released(3, 1)]);
    assert_eq!((ended.state, ended.last_holder.as_ref().unwrap().leader.term), (State::Expired, 102));
    let text = table(&ended, WALL_US, Paint::Plain);
    assert!(
        text.contains("none: the lease of orders-1 (eu, 10.1.2.3:9797), term 102, has expired"),
        "{text}"
    );
    assert_eq!(report(&[VoterResponse::Amnesia; 3]).state, State::Vacant);
}

#[test]
fn one_server_under_two_names_counts_as_none() {
    let report = observed(&[held(1, 1, 9_000), held(1, 1, 9_000), held(3, 1, 9_000)]);
    assert_eq!((report.state, report.voter[0].state), (State::NoQuorum, Condition::Duplicate));
    assert!(report.notes[0].starts_with("a: is the same server as b"), "{:?}", report.notes);
    // Candidates compare the process alone: the history of writes may change between two polls.
    let later = Observation { run: ServerLife { history: [2; 20], ..run(1) }, ..held(1, 1, 9_000) };
    assert_eq!(observed(&[held(1, 1, 9_000), later, held(3, 1, 9_000)]).state, State::NoQuorum);
}

#[test]
fn a_foreign_key_hides_whether_its_voter_still_holds() {
    let foreign = |left| Observation { key: LeaseKey::Foreign { left }, ..held(3, 1, 0) };
    let report = observed(&[held(1, 1, 9_000), held(2, 1, 8_000), foreign(None)]);
    assert_eq!((report.state, report.voters_held), (State::Leading, 2));
    assert!(report.notes[0].contains("has no ttl"), "{:?}", report.notes);
    let report = observed(&[held(1, 1, 9_000), expired(2, 1), foreign(Some(Duration::from_secs(3)))]);
    assert_eq!(report.state, State::Unclear);
}

#[test]
fn only_what_does_not_move_by_itself_is_a_change() {
    let first = observed(&[held(1, 1, 9_000), held(2, 1, 9_000), held(3, 1, 9_000)]);
    let later = observed(&[held(1, 1, 8_000), held(2, 1, 8_000), held(3, 1, 8_000)]);
    assert!(first != later && first.at_rest() == later.at_rest());
    let fewer = observed(&[held(1, 1, 8_000), held(2, 1, 8_000), expired(3, 1)]);
    assert_ne!(first.at_rest(), fewer.at_rest());
}

#[test]
fn colours_are_for_terminals_and_names_cannot_bring_their_own() {
    let mut one = poll("a", VoterResponse::Observed(held(1, 1, 9_000)));
    one.details.as_mut().unwrap().who = r#"{"identity":"\u001b[31mred"}"#.to_owned();
    let report = Report::new("orders", &[one]);
    assert!(!table(&report, WALL_US, Paint::Plain).contains('\x1b'));
    assert!(table(&report, WALL_US, Paint::Plain).contains(r"\u{1b}[31mred"));
    assert!(table(&report, WALL_US, Paint::Colours).contains("\x1b[32m"));
}
