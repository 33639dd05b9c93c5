//! The rules M1 to M7 of protocol.md §14. Times are seconds since the connection was opened.
#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

use super::LeaseRequestKind::{Acquisition, Handover, Renewal};
use super::ReservationVerdict::{Follow, Stay, Withhold};
use super::*;
use crate::{LeaseKey, Memory, PollOptions, RecordVersion, ServerRunId, VoterResponse};

const TTL: Duration = Duration::from_secs(10);
const RUN: ServerRunId = ServerRunId { process: [0; 20], history: [0; 20] };
const OLDER: Instance = Instance { proposal: 1, time_us: 1, run: RUN };
const OURS: Instance = Instance { proposal: 2, time_us: 2, run: RUN };
const NEWER: Instance = Instance { proposal: 3, time_us: 3, run: RUN };
const MOVED: Finding<()> = Finding::Moved { connection: (), ours: OURS };

type State = AddressState<()>;

fn at(seconds: u64) -> Moment {
    Moment::default().plus(Duration::from_secs(seconds))
}

fn request(kind: LeaseRequestKind) -> LeaseRequest {
    LeaseRequest { ballot: Ballot(1), ttl: TTL, kind }
}

fn trigger(kind: LeaseRequestKind, is_only_voter: bool) -> CheckTrigger<'static> {
    let LeaseRequest { ballot, ttl, .. } = request(kind);
    let seen = RecordVersion { released: kind == Handover, ..observation(OURS).seen };
    let term = if kind == Renewal { GrantTerm::Adopt(1) } else { GrantTerm::Proposed(1) };
    let grant = Operation::Grant { ballot, ttl, seen, key_did_not_expire: false, term };
    CheckTrigger::of(&grant, "a", || is_only_voter).unwrap()
}

fn observation(instance: Instance) -> Observation {
    Observation::without_record(Memory::new(instance), RUN)
}

/// A lease that this ballot has just taken or renewed.
fn held(ballot: u128, version: u64) -> Observation {
    let seen = RecordVersion { instance: OURS, holder: Some(Ballot(ballot)), version, released: false };
    Observation { seen, key: LeaseKey::Holders { left: TTL }, ttl: Some(TTL), ..observation(OURS) }
}

/// Sends a request for the name "a" to the only voter.
fn send(state: &mut State, second: u64, kind: LeaseRequestKind) -> Option<Check> {
    state.begin_check_if_due(at(second), trigger(kind, true))
}

fn run_check(state: &mut State, second: u64, finding: Finding<()>) -> bool {
    send(state, second, Renewal).unwrap();
    let keeps_failing = state.on_finding(at(second), finding);
    state.end_check();
    keeps_failing
}

/// The state after a check has found the other server at each of these times.
fn moved_at(seconds: &[u64]) -> State {
    let mut state = State::new(at(0));
    for &second in seconds {
        run_check(&mut state, second, MOVED);
    }
    state
}

fn delays(state: &State, kind: LeaseRequestKind) -> bool {
    state.plan_reservation(kind).is_some_and(|plan| plan.delays_response)
}

fn verdict(
    state: &mut State,
    second: u64,
    kind: LeaseRequestKind,
    response: ReservationResponse,
) -> ReservationVerdict {
    let reservation = state.reservation(request(kind)).unwrap();
    state.on_reservation_response(at(second), &reservation, response)
}

fn wanted_at(instance: Instance) -> ReservationResponse {
    ReservationResponse::Reserved { ready: Some(instance), has_waiters: true }
}

#[test]
fn urgent_checks_are_quarter_of_ttl_apart_and_never_overlap() {
    let mut state = State::new(at(0));
    assert_eq!(send(&mut state, 2, Renewal), None);
    assert!(send(&mut state, 3, Renewal).is_some());
    assert_eq!(send(&mut state, 9, Renewal), None);
    state.end_check();
    assert!(send(&mut state, 9, Renewal).is_some());
}

#[test]
fn other_checks_are_minute_apart_until_move_is_known() {
    let trigger = trigger(Renewal, false);
    let mut state = State::new(at(0));
    assert_eq!(state.begin_check_if_due(at(59), trigger), None);
    assert!(state.begin_check_if_due(at(60), trigger).is_some());
    assert!(moved_at(&[60]).begin_check_if_due(at(63), trigger).is_some());
}

#[test]
fn refused_login_is_retried_after_minute() {
    let mut state = moved_at(&[4]);
    run_check(&mut state, 8, Finding::Failed(CheckFailure::Refused));
    assert!(state.has_moved());
    assert_eq!(send(&mut state, 67, Renewal), None);
    assert!(send(&mut state, 68, Renewal).is_some());
}

#[test]
fn checks_keep_failing_after_second_failure_or_first_refusal() {
    let mut state = State::new(at(0));
    assert!(!run_check(&mut state, 4, Finding::Failed(CheckFailure::Other)));
    assert!(run_check(&mut state, 8, Finding::Failed(CheckFailure::TimedOut)));
    assert!(!run_check(&mut state, 12, Finding::NoMove));
    assert!(run_check(&mut state, 16, Finding::Failed(CheckFailure::Refused)));
}

#[test]
fn grant_waits_only_for_overdue_check() {
    for (second, is_overdue) in [(4, false), (5, true)] {
        let mut state = State::new(at(0));
        assert_eq!(state.plan_reservation(Acquisition), None);
        assert_eq!(send(&mut state, second, Acquisition).unwrap().needs_turn, !is_overdue);
        let kind = if is_overdue { Acquisition } else { Renewal };
        let plan = ReservationPlan { awaits_check: true, delays_response: is_overdue, kind };
        assert_eq!(state.plan_reservation(Acquisition), Some(plan));
        assert!(!delays(&state, Renewal));
    }
}

#[test]
fn handover_relies_on_recent_renewal_of_its_own_name() {
    let rows = [("a", 96, Handover), ("a", 95, Handover), ("b", 96, Handover), ("a", 96, Acquisition)];
    let waits = rows.map(|(name, renewed, kind)| {
        let mut state = State::new(at(0));
        state.on_poll(name, &held(1, 1), at(renewed - 2));
        state.on_poll(name, &held(1, 2), at(renewed));
        send(&mut state, 100, kind).unwrap();
        delays(&state, kind)
    });
    assert_eq!(waits, [false, true, true, true]);
}

#[test]
fn handover_does_not_rely_on_grant_whose_attempt_may_have_failed() {
    let rows: [(&[Observation], bool); 4] = [
        (&[held(1, 1)], true),
        (&[held(1, 1), held(1, 1)], true),
        (&[held(1, 1), held(2, 3)], true),
        (&[held(1, 1), held(1, 2), held(2, 4)], false),
    ];
    for (polls, waits) in rows {
        let mut state = State::new(at(0));
        for poll in polls {
            state.on_poll("a", poll, at(99));
        }
        send(&mut state, 100, Handover).unwrap();
        assert_eq!(delays(&state, Handover), waits, "{polls:?}");
    }
}

#[test]
fn grant_does_not_rely_on_check_that_an_outage_has_cut_off() {
    for (checked, waits) in [(16, true), (17, false)] {
        let mut state = State::new(at(0));
        run_check(&mut state, checked, Finding::NoMove);
        let check = send(&mut state, 20, Acquisition).unwrap();
        state.discard_check(&check);
        state.end_check();
        send(&mut state, 21, Acquisition).unwrap();
        assert_eq!(delays(&state, Acquisition), waits);
    }
}

#[test]
fn after_timeout_check_gets_whole_ttl_and_grants_do_not_wait_for_minute() {
    for (second, waits) in [(63, false), (64, true)] {
        let mut state = State::new(at(0));
        run_check(&mut state, 4, Finding::Failed(CheckFailure::TimedOut));
        assert_eq!(send(&mut state, second, Acquisition).unwrap().timeout(Duration::ZERO), TTL);
        assert_eq!(delays(&state, Acquisition), waits);
    }
}

#[test]
fn check_needs_no_turn_after_thirty_seconds_without_finding() {
    let mut state = State::new(at(0));
    for second in (3..=30).step_by(3) {
        assert_eq!(send(&mut state, second, Renewal).unwrap().needs_turn, second < 30);
        state.end_check();
    }
}

#[test]
fn grant_waits_for_reservation_once_move_is_known() {
    let mut state = moved_at(&[4]);
    let plan = ReservationPlan { awaits_check: false, delays_response: true, kind: Handover };
    assert_eq!(state.plan_reservation(Handover), Some(plan));
    send(&mut state, 8, Handover).unwrap();
    assert_eq!(state.plan_reservation(Handover), Some(plan));
    assert!(!delays(&state, Renewal));
}

#[test]
fn rival_is_followed_at_once_and_foreign_key_withholds_grant() {
    let mut state = moved_at(&[4]);
    assert_eq!(verdict(&mut state, 4, Renewal, ReservationResponse::Taken), Follow);
    assert_eq!(verdict(&mut state, 4, Handover, ReservationResponse::Blocked), Withhold);
}

#[test]
fn waiter_is_followed_after_minute_or_to_older_data_after_ten() {
    let rows = [(63, NEWER, Stay), (64, NEWER, Follow), (603, OLDER, Stay), (604, OLDER, Follow)];
    for (second, theirs, expected) in rows {
        let mut state = moved_at(&[4, second]);
        assert_eq!(state.reservation(request(Renewal)).unwrap().counts_waiters(at(second)), second >= 64);
        assert_eq!(verdict(&mut state, second, Renewal, wanted_at(theirs)), expected, "{second}");
    }
}

#[test]
fn following_needs_floor_and_recent_check_and_waiter_or_grant() {
    let mut state = moved_at(&[4, 64]);
    let unwanted = ReservationResponse::Reserved { ready: Some(NEWER), has_waiters: false };
    let without_floor = ReservationResponse::Reserved { ready: None, has_waiters: true };
    assert_eq!(verdict(&mut state, 64, Renewal, unwanted), Stay);
    assert_eq!(verdict(&mut state, 64, Handover, unwanted), Follow);
    assert_eq!(verdict(&mut state, 64, Handover, without_floor), Stay);
    assert_eq!(verdict(&mut state, 74, Renewal, wanted_at(NEWER)), Stay);
}

#[test]
fn minute_begins_anew_when_check_finds_old_server() {
    let mut state = moved_at(&[4]);
    run_check(&mut state, 8, Finding::NoMove);
    run_check(&mut state, 70, MOVED);
    assert_eq!(verdict(&mut state, 70, Renewal, wanted_at(NEWER)), Stay);
    assert_eq!(state.reservation(request(Renewal)).unwrap().known_for(at(70)), Duration::from_secs(66));
}

#[test]
fn move_is_forgotten_after_minute_or_when_open_connection_has_moved_too() {
    let mut state = moved_at(&[4]);
    for (second, has_moved) in [(60, true), (64, false)] {
        run_check(&mut state, second, Finding::NoMove);
        assert_eq!(state.has_moved(), has_moved);
    }

    let mut state = moved_at(&[4]);
    for (instance, has_moved) in [(OURS, true), (NEWER, false)] {
        state.on_poll("a", &observation(instance), at(5));
        assert_eq!(state.has_moved(), has_moved);
    }

    let mut state = moved_at(&[4]);
    assert_eq!(verdict(&mut state, 5, Renewal, ReservationResponse::SameServer), Stay);
    assert!(!state.has_moved());
}

#[test]
fn other_primary_has_no_data_or_other_instance_or_counters_out_of_order() {
    let with_highest = |highest| Observation::without_record(Memory { highest, ..Memory::new(OURS) }, RUN);
    let is_other = |there| is_other_primary(&with_highest(5), &there, &with_highest(7));
    let copies = [4, 5, 7, 8].map(|highest| is_other(VoterResponse::Observed(with_highest(highest))));
    assert_eq!(copies, [true, false, false, true]);
    assert!(is_other(VoterResponse::Amnesia) && is_other(VoterResponse::Observed(observation(NEWER))));
    assert!(!is_other(VoterResponse::Replica));
    let was_flushed = is_other_primary(&observation(OURS), &VoterResponse::Amnesia, &observation(NEWER));
    assert!(!was_flushed);
}

#[test]
fn only_poll_of_superseded_voter_starts_check() {
    assert!(CheckTrigger::of(&Operation::observe(None), "a", || true).is_none());
    let options = PollOptions { address_check_ttl: Some(TTL), ..PollOptions::default() };
    let trigger = CheckTrigger::of(&Operation::Observe { proposal: None, options }, "a", || false).unwrap();
    assert!(State::new(at(0)).begin_check_if_due(at(3), trigger).is_some());
}
