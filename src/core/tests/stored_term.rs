//! A lock needs no verification of a term that its voters had stored before it asked them.

use std::time::Duration;

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::names::grant;
use super::only_with;
use crate::core::{
    Ballot, Bug, Cooldown, Event, GrantTerm, Mutation, Operation, Term, VoterResponse, leader_validity,
    observer_wait, whole_ms,
};

const LOCK: &str = "new";

/// Voters that have just had a lock on another name, and its term.
fn after_a_lock(voters: usize, planted: Mutation) -> (Lab, Term) {
    let mut lab = Lab::with_leader(voters, 3, planted);
    let term = lab.terms(0)[0] + whole_ms(TTL / 2);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 100);
    lab.crash(0);
    (0..voters).for_each(|voter| store(&mut lab, "earlier", voter, term));
    (lab, term)
}

/// A lock on this name stores the term at the voter, and is released.
fn store(lab: &mut Lab, name: &str, voter: usize, term: Term) {
    let seen = lab.observe_about(name, voter).seen;
    let granted = lab.ask_about(name, voter, grant(term.into(), seen, GrantTerm::Proposed(term)));
    assert!(matches!(granted, VoterResponse::Granted { .. }), "{granted:?}");
    lab.ask_about(name, voter, Operation::Release { ballot: Ballot(term.into()) });
}

fn confirms(lab: &Lab) -> usize {
    lab.count_asked(Duration::ZERO, |who, _, asked| who == 1 && matches!(asked, Operation::Confirm { .. }))
}

#[test]
fn a_lock_after_another_one_is_taken_in_one_round_trip_and_counts_from_when_it_was_asked_for() {
    let (mut lab, term) = after_a_lock(5, Mutation::none());
    lab.start_expecting_free(1, LOCK);
    lab.pass(2 * ONE_WAY);
    assert_eq!((lab.terms(1), confirms(&lab)), (vec![term], 0));
    assert_eq!(lab.remaining(1), leader_validity(TTL) - 2 * ONE_WAY);
    lab.pass(3 * TTL);
    assert_eq!((lab.leads(1), lab.held_by(1)), (true, 5));
}

#[test]
fn a_name_that_had_the_stored_term_gets_a_larger_one_which_is_verified() {
    let (mut lab, term) = after_a_lock(3, Mutation::none());
    (0..3).for_each(|voter| store(&mut lab, LOCK, voter, term + 1));
    lab.start_expecting_free(1, LOCK);
    lab.pass(4 * ONE_WAY);
    assert_eq!((lab.terms(1), confirms(&lab)), (vec![term + 2], 2));
}

/// Voter 0 grants and loses its data. A floor that was read from the two others just then is the earlier term.
#[test]
fn no_term_goes_unverified_that_one_of_the_voters_had_not_stored() {
    only_with(Bug::StoredAtOneVoter, |planted| {
        let (mut lab, floor) = after_a_lock(3, planted);
        store(&mut lab, "earlier", 0, floor + 1);
        lab.cut(1, [1], Link::OnlyObservationsAnswered);
        lab.start_expecting_free(1, LOCK);
        lab.pass(2 * ONE_WAY);
        lab.restart_empty(0);
        lab.deliver_held(1);
        lab.terms(1) > vec![floor]
    });
}

/// Voter 0 grants and loses its data. What it is told then was read before the grant reached voter 1: the shorter ttl.
#[test]
fn a_stored_term_is_verified_if_the_voters_did_not_know_the_ttl() {
    only_with(Bug::StoredTermWithoutTtl, |planted| {
        let (mut lab, _) = after_a_lock(3, planted);
        let age = |lab: &mut Lab, voter| {
            let memory = lab.observe(voter).memory;
            let (instance, waited) = (memory.instance, memory.waited);
            lab.ask_directly(
                voter,
                Operation::Join { instance, floor: None, add: 2 * TTL, waited, ttl: TTL },
            );
        };
        (0..3).for_each(|voter| age(&mut lab, voter));
        lab.cut(1, [1], Link::OnlyObservationsAnswered);
        lab.cut(1, [2], Link::Cut);
        lab.participants[1].election = LOCK;
        lab.get_to_know_voters(1);
        lab.start_lock_with_ttl(1, 2 * TTL);
        lab.pass(2 * ONE_WAY);
        lab.restart_empty(0);
        lab.deliver_held(1);
        lab.leads(1)
    });
}

/// Voter 1 is silent. Voter 0 grants and loses its data, and only then voter 2 stores the term.
#[test]
fn a_term_is_verified_if_a_voter_stored_it_after_the_attempt_began() {
    only_with(Bug::StoredTooLate, |planted| {
        let (mut lab, term) = after_a_lock(3, planted);
        (0..2).for_each(|voter| store(&mut lab, "earlier", voter, term + 1));
        lab.cut(1, [1], Link::Cut);
        lab.start_expecting_free(1, LOCK);
        lab.pass(ONE_WAY);
        lab.restart_empty(0);
        store(&mut lab, "earlier", 2, term + 1);
        lab.tell(1, Event::ReleaseNotification { voter: 2, released: None });
        lab.pass(12 * ONE_WAY);
        !lab.terms(1).is_empty()
    });
}

/// The response of voter 1 is delayed. While the clocks of the lock's process are stopped, a newer leader has voters 1
/// and 2, and releases them. Then the lock asks voter 2, too.
#[test]
fn a_lock_that_asks_a_voter_later_keeps_no_quorum_after_a_newer_leader() {
    only_with(Bug::LaterGrantUnverified, |planted| {
        let (mut lab, term) = after_a_lock(3, planted);
        lab.cut(1, [1, 2], Link::OnlyObservationsAnswered);
        lab.participants[1].election = LOCK;
        lab.get_to_know_voters(1);
        // So that voter 2 is polled before it is asked.
        lab.participants[1].known.iter_mut().flatten().for_each(|known| known.round_trip = 10 * ONE_WAY);
        lab.start_with_what_is_known(1);
        lab.pass(ONE_WAY);
        lab.voters[1].drop_keys();
        (1..3).for_each(|voter| store(&mut lab, LOCK, voter, term + 1));
        lab.tell(1, Event::ReleaseNotification { voter: 2, released: None });
        lab.pass(30 * ONE_WAY);
        lab.cut(1, [1, 2], Link::Up);
        lab.deliver_held(1);
        lab.pass(2 * TTL);
        lab.leads(1) && lab.terms(1) == [term]
    });
}

/// An old program has led the name with voters 0 and 1. Voter 0 has lost its data since, and voter 1 is away.
#[test]
fn a_stored_term_that_is_far_behind_the_clock_is_not_suggested() {
    only_with(Bug::StoredTermTooOld, |planted| {
        let (mut lab, stored) = after_a_lock(3, planted);
        lab.participants[2].election = LOCK;
        lab.cut(2, [2], Link::Cut);
        lab.start_format_1(2);
        lab.pass_until(3 * TTL, |lab| lab.leads(2));
        lab.crash(2);
        lab.restart_empty(0);
        let instance = match lab.ask_directly(0, Operation::Observe { proposal: Some(1) }) {
            VoterResponse::Observed(shown) => shown.memory.instance,
            other => panic!("{other:?}"),
        };
        lab.pass(2 * observer_wait(TTL));
        let (add, waited) = (2 * observer_wait(TTL), Duration::ZERO);
        lab.ask_directly(0, Operation::Join { instance, floor: Some(stored), add, waited, ttl: TTL });
        lab.participants[1].election = LOCK;
        lab.get_to_know_voters(1);
        lab.participants[1].known[1] = None;
        lab.cut(1, [1], Link::Cut);
        lab.start_with_what_is_known(1);
        lab.pass_until(TTL, |lab| lab.leads(1));
        lab.terms(1) <= lab.terms(2)
    });
}
