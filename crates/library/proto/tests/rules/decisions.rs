//! What a candidate reports about its decisions.

use std::assert_matches;
use std::time::Duration;

use quorate_proto::{Action, AttemptFailure, Cooldown, Decision, Event, Mutation, VoterSet, WaitReason};

use super::simulator::{Link, Simulator, TTL};

const NAMES: [&str; 3] = ["a", "b", "c"];

fn last_wait(sim: &Simulator, participant: usize) -> WaitReason {
    match sim.participants[participant].decisions.last() {
        Some(Decision::Wait(reason)) => *reason,
        other => panic!("it does not wait: {other:?}"),
    }
}

#[test]
fn first_election_traces_each_decision() {
    let sim = Simulator::with_leader(3, 1, Mutation::none());
    let decisions = &sim.participants[0].decisions;
    let messages: Vec<_> = decisions.iter().map(|decision| decision.message(&NAMES)).collect();
    assert_eq!(
        messages[0],
        "not attempting: too few eligible voters: eligible [], awaiting a poll [a, b, c]"
    );
    assert!(decisions.contains(&Decision::Wait(WaitReason::ResetDue)));
    assert!(
        messages.iter().any(|message| message.ends_with("eligible [], new or lost their data [a, b, c]"))
    );
    let term = sim.terms(0)[0];
    let voters = VoterSet::from_iter([0, 1]);
    let [.., began, granted, verified] = decisions[..] else { panic!("{messages:?}") };
    assert_matches!(began, Decision::AttemptBegan { is_after_release: false, .. }, "{messages:?}");
    assert_eq!(granted, Decision::Granted { voters, term, needs_raise: false });
    assert_eq!(verified, Decision::Verified { term });
}

#[test]
fn standby_traces_holder_once_despite_renewals() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    let reported = sim.participants[1].decisions.len();
    sim.advance(TTL);
    let ballot = sim.participants[0].decisions.iter().find_map(|decision| match decision {
        Decision::AttemptBegan { ballot, .. } => Some(*ballot),
        _ => None,
    });
    assert_eq!(last_wait(&sim, 1), WaitReason::Held { ballot: ballot.unwrap(), term: sim.terms(0)[0] });
    assert_eq!(sim.participants[1].decisions.len(), reported);
}

#[test]
fn standby_traces_reason_for_not_campaigning() {
    let cases = [
        (Event::Defer { by: Duration::MAX }, WaitReason::Paused),
        (Event::Defer { by: TTL }, WaitReason::Deferring { by: TTL }),
        (Event::Queued, WaitReason::Queued),
        (Event::Resign { cooldown: Cooldown::For(TTL) }, WaitReason::Cooldown),
        (Event::Resign { cooldown: Cooldown::Indefinite }, WaitReason::Withdrawn),
    ];
    for (event, reason) in cases {
        let mut sim = Simulator::with_standby(3, Mutation::none());
        sim.send_event(1, event);
        sim.resign(0, Cooldown::Indefinite);
        sim.advance(TTL / 10);
        assert_eq!(last_wait(&sim, 1), reason);
    }
}

#[test]
fn standby_traces_why_each_voter_is_ineligible() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(TTL / 10);
    sim.set_foreign_key(1, TTL);
    sim.set_links(1, [2], Link::Refused);
    sim.start(1);
    sim.advance(TTL / 10);
    assert_eq!(
        Decision::Wait(last_wait(&sim, 1)).message(&NAMES),
        "not attempting: too few eligible voters: eligible [a], failing [c], locked or reserved by another client [b]"
    );
}

/// Candidate 1 got the grants of a quorum, and has just given up waiting for its confirms.
fn after_a_timeout() -> Simulator {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.set_links(1, 0..3, Link::NoConfirm);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(TTL, |sim| sim.participants[1].reported.contains(&Action::AttemptFailed));
    sim
}

#[test]
fn failed_attempt_traces_silent_voters_then_backoff() {
    let mut sim = after_a_timeout();
    let last = sim.participants[1].decisions.last();
    let Some(&Decision::AttemptFailed { reason, backoff }) = last else { panic!("{last:?}") };
    assert_eq!(reason, AttemptFailure::TimedOut { silent: VoterSet::from_iter([0, 1]) });
    assert!(!backoff.is_zero());
    sim.send_event(1, Event::Campaign);
    assert_eq!(last_wait(&sim, 1), WaitReason::Backoff);
}

#[test]
fn own_released_ballot_is_not_traced_as_holder() {
    let mut sim = after_a_timeout();
    sim.participants[1].decisions.clear();
    sim.advance(TTL / 100);
    let first = sim.participants[1].decisions[0];
    assert_eq!(
        first.message(&NAMES),
        "not attempting: too few eligible voters: eligible [], awaiting a poll [a, b, c]"
    );
}
