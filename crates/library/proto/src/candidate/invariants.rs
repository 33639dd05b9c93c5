//! The invariants that hold after each step of a candidate, whatever the voters respond. Debug builds and the
//! simulation check them.
//!
//! The invariants assume only that the clocks do not go back, and that random ballots differ.

use super::attempt::Attempt;
use super::context::Context;
use super::engine::Engine;
use super::leading::Leader;
use super::state::State;
use crate::planted::Mutation;

/// Whether candidates of this build check their invariants after each step.
pub const CHECKS_INVARIANTS: bool = cfg!(debug_assertions);

/// Panics if an invariant is broken. Skips the checks if a bug is planted, because that bug's test has to
/// observe the consequence instead.
pub(super) fn check(engine: &Engine, cx: &Context<'_>) {
    if !CHECKS_INVARIANTS || cx.planted() != Mutation::none() {
        return;
    }
    check_bookkeeping(cx);
    let releaser = engine.releaser();
    assert!(!releaser.is_waiting() || engine.state().is_stopping_work(), "a release waits for no ballot");
    assert!(
        !engine.state().role().is_contending() || releaser.promised_until().is_at_or_before(cx.now()),
        "a ballot was released within a promise"
    );
    match engine.state() {
        State::Electing(attempt) => check_attempt(engine, attempt, cx),
        State::Leading(leader) => check_leader(engine, leader, cx),
        State::Standby | State::Stopping { .. } => {}
    }
}

fn check_bookkeeping(cx: &Context<'_>) {
    let voters = &*cx.voters;
    assert!(cx.outbox.is_compact(), "too many requests are kept");
    assert!(
        voters.iter().all(|tracked| tracked.polls.is_within_in_flight_limit()),
        "too many polls are under way"
    );
    assert!(voters.largest_election_term() <= voters.largest_term(), "a term exceeds the largest one");
    let observed = voters.matching(|tracked| tracked.record().is_some());
    assert!(observed.without(voters.list().active_voters()).is_empty(), "a retired voter still counts");
}

fn check_attempt(engine: &Engine, attempt: &Attempt, cx: &Context<'_>) {
    assert!(!engine.releaser().has_released(attempt.ballot()), "a released ballot is used again");
    assert!(!engine.campaign().is_withdrawn(), "a candidate attempts after it has withdrawn");
    assert!(!cx.is_inert(), "an inert candidate attempts");
    assert!(attempt.is_consistent(cx.voters), "an attempt counts voters that have not granted: {attempt:?}");
}

fn check_leader(engine: &Engine, leader: &Leader, cx: &Context<'_>) {
    let until = leader.lease().until();
    assert!(cx.now().is_before(until), "a leader has outlived its validity");
    assert!(until.is_at_or_before(cx.now().plus(cx.validity())), "a lease is valid for longer than D");
    assert!(engine.releaser().promised_until().is_at_or_before(until), "a promise outlasts the validity");
    assert!(
        leader.lease().term() <= cx.voters.largest_election_term(),
        "no voter has granted the leader's term"
    );
    assert!(!engine.campaign().is_withdrawn() || leader.is_stopping(), "a withdrawn leader goes on working");
}
