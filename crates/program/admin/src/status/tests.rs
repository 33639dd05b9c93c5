//! Reports from invented responses of voters.
#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

use std::time::Duration;

use quorate_proto::{LeaseKey, Observation, ServerRunId, VoterResponse};

use super::fixtures::{expired, held, observed, released, report, run};
use super::report::State;
use super::voter::VoterCondition;

#[test]
fn validity_lasts_while_quorum_holds_lease() {
    let report = observed(&[held(1, 1, 9_000), held(2, 1, 4_000), held(3, 1, 8_000)]);
    assert_eq!((report.state, report.validity_remaining_ms, report.term), (State::Leading, 8_000, Some(101)));
    assert_eq!((report.margin.may_fail, report.margin.spare, report.voters_held), (Some(1), Some(1), 3));
}

/// A grant that came too late for the election may have an earlier term, and an adopted voter a later one.
#[test]
fn reported_term_ignores_single_differing_voter() {
    for term in [100, 102] {
        let report =
            observed(&[Observation { term, ..held(1, 1, 9_000) }, held(2, 1, 9_000), held(3, 1, 9_000)]);
        assert_eq!(report.term, Some(101), "{term}");
    }
}

#[test]
fn dead_voters_reduce_margin_then_break_quorum() {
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
    assert_eq!(two.remarks, ["c: no answer in time"]);
}

#[test]
fn state_is_unclear_if_silent_voters_could_complete_quorum() {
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
fn status_shows_released_or_expired_according_to_highest_term() {
    assert_eq!(observed(&[released(1, 2), released(2, 2), expired(3, 1)]).state, State::Released);
    let ended = observed(&[expired(1, 2), expired(2, 2), released(3, 1)]);
    assert_eq!((ended.state, ended.last_holder.as_ref().unwrap().leader.term), (State::Expired, 102));
    assert_eq!(report(&[VoterResponse::Amnesia; 3]).state, State::Vacant);
}

#[test]
fn duplicate_server_does_not_count_towards_quorum() {
    let report = observed(&[held(1, 1, 9_000), held(1, 1, 9_000), held(3, 1, 9_000)]);
    assert_eq!((report.state, report.voter[0].state), (State::NoQuorum, VoterCondition::Duplicate));
    assert!(report.remarks[0].starts_with("a: is the same server as b"), "{:?}", report.remarks);
    // Candidates compare the process alone: the history of writes may change between two polls.
    let later = Observation { run: ServerRunId { history: [2; 20], ..run(1) }, ..held(1, 1, 9_000) };
    assert_eq!(observed(&[held(1, 1, 9_000), later, held(3, 1, 9_000)]).state, State::NoQuorum);
}

#[test]
fn voter_with_lease_key_from_other_program_counts_as_unknown() {
    let foreign = |left| Observation { key: LeaseKey::Foreign { left }, ..held(3, 1, 0) };
    let report = observed(&[held(1, 1, 9_000), held(2, 1, 8_000), foreign(None)]);
    assert_eq!((report.state, report.voters_held), (State::Leading, 2));
    assert!(report.remarks[0].contains("has no TTL"), "{:?}", report.remarks);
    let report = observed(&[held(1, 1, 9_000), expired(2, 1), foreign(Some(Duration::from_secs(3)))]);
    assert_eq!(report.state, State::Unclear);
}

#[test]
fn report_comparison_ignores_volatile_fields() {
    let first = observed(&[held(1, 1, 9_000), held(2, 1, 9_000), held(3, 1, 9_000)]);
    let later = observed(&[held(1, 1, 8_000), held(2, 1, 8_000), held(3, 1, 8_000)]);
    assert!(first != later && first.without_volatile_fields() == later.without_volatile_fields());
    let fewer = observed(&[held(1, 1, 8_000), held(2, 1, 8_000), expired(3, 1)]);
    assert_ne!(first.without_volatile_fields(), fewer.without_volatile_fields());
}
