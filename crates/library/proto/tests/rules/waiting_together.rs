//! Candidates that each live for less than a ttl: one continues the wait that another has begun.

use std::time::Duration;

use quorate_proto::{Ballot, Bug, Cooldown, Mutation, Operation, Standing, observer_wait};

use super::lab::{Lab, ONE_WAY, TTL};

#[test]
fn candidates_that_count_the_age_of_a_memory_together_count_no_time_twice() {
    let waited = |planted| {
        let mut lab = Lab::new(3, 4, planted);
        (0..4).for_each(|candidate| lab.start(candidate));
        lab.pass_until(3 * TTL, |lab| !lab.leaders().is_empty())
    };
    let honest = waited(Mutation::none());
    assert!((observer_wait(TTL)..observer_wait(TTL) + TTL / 10).contains(&honest), "{honest:?}");
    assert!(waited(Mutation::bug(Bug::WaitingCountedTwice)) < observer_wait(TTL));
}

#[test]
fn short_lived_processes_count_the_age_of_a_memory_together() {
    for voters in [1, 3] {
        let mut lab = Lab::new(voters, 1, Mutation::none());
        let begun = lab.now();
        while !lab.leads(0) && lab.now() - begun < 3 * TTL {
            lab.crash(0);
            lab.participants[0].clock.0 += 1;
            lab.start(0);
            lab.pass(TTL / 3);
        }
        let took = lab.now() - begun;
        assert!((observer_wait(TTL)..2 * TTL).contains(&took), "{took:?}");
        lab.crash(0);
        lab.start_in(0, "new");
        lab.pass(10 * ONE_WAY);
        assert!(lab.leads(0), "from then on at once");
    }
}

/// The voter is needed when another one is lost, but only short-lived processes have run since its restart.
#[test]
fn jobs_of_a_moment_let_a_restarted_voter_vote_again() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL);
    lab.restart_empty(2);
    let mut worked = Duration::ZERO;
    let is_free = |lab: &mut Lab| lab.observe_about("new", 2).standing == Standing::Member;
    while worked < 3 * TTL && (worked.is_zero() || !is_free(&mut lab)) {
        // On a new host each time, so that no mark helps.
        lab.participants[0].clock.0 += 1;
        lab.start(0);
        lab.pass(TTL / 50);
        assert!(lab.leads(0));
        lab.resign(0, Cooldown::ForGood);
        lab.pass(TTL / 500);
        lab.crash(0);
        lab.pass(TTL);
        worked += TTL / 50;
    }
    assert!((observer_wait(TTL)..2 * TTL).contains(&worked), "{worked:?}");
}

#[test]
fn short_locks_of_a_process_let_a_restarted_voter_vote_again() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.crash(0);
    lab.restart_empty(2);
    lab.ask_directly(2, Operation::observe(Some(1)));
    let begun = lab.now();
    while lab.observe_about("new", 2).standing != Standing::Member {
        assert!(lab.now() - begun < 2 * TTL);
        lab.start_expecting_free(1, "new");
        lab.pass(TTL / 200);
        assert!(lab.leads(1));
        lab.resign(1, Cooldown::ForGood);
        lab.pass(10 * ONE_WAY);
        lab.crash(1);
    }
}

/// Each lock is over after a round trip, long before the next instant at which the process polls.
#[test]
fn locks_of_a_moment_with_pauses_between_them_let_a_restarted_voter_vote_again() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.crash(0);
    lab.restart_empty(2);
    lab.ask_directly(2, Operation::observe(Some(1)));
    lab.give_floor(2, 1);
    let begun = lab.now();
    while lab.observe_about("new", 2).standing != Standing::Member {
        assert!(lab.now() - begun < 3 * TTL);
        lab.start_expecting_free(1, "new");
        lab.pass(6 * ONE_WAY);
        assert!(lab.leads(1));
        lab.resign(1, Cooldown::ForGood);
        lab.pass(2 * ONE_WAY);
        lab.crash(1);
        lab.pass(TTL / 10);
    }
}

#[test]
fn a_lock_that_follows_others_does_not_count_its_own_short_life() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.crash(0);
    lab.restart_empty(2);
    lab.ask_directly(2, Operation::observe(Some(1)));
    lab.give_floor(2, 1);
    lab.start_expecting_free(1, "new");
    lab.pass(TTL / 100);
    lab.resign(1, Cooldown::ForGood);
    lab.pass(TTL / 100);
    assert_eq!(lab.observe(2).memory.waited, Duration::ZERO);
}

#[test]
fn a_lock_polls_a_voter_that_has_told_an_earlier_one_of_its_amnesia() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.crash(0);
    lab.participants[1].election = "new";
    lab.get_to_know_voters(1);
    lab.restart_empty(0);
    let release = Operation::Release { ballot: Ballot(1) };
    let response = lab.ask_about("new", 0, release);
    let now = lab.moment(1);
    lab.participants[1].known[0].as_mut().unwrap().record_response(&release, &response, now);
    lab.start_with_what_is_known(1);
    lab.pass(ONE_WAY);
    assert!(!lab.observe(0).memory.has_floor, "a new memory has begun");
}

#[test]
fn a_process_counts_on_from_the_response_to_its_own_count() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.crash(0);
    lab.get_to_know_voters(1);
    let mut known = lab.participants[1].known[0].unwrap();
    let instance = known.memory.instance;
    let waited = known.memory.waited;
    let count =
        Operation::Join { instance, floor: None, add: TTL, waited, ttl: TTL, unused_for: Duration::ZERO };
    lab.pass(TTL);
    let counted = lab.moment(1);
    // The second one is a late duplicate.
    for _ in 0..2 {
        known.record_response(&count, &lab.ask_directly(0, count), lab.moment(1));
        assert_eq!((known.memory.waited, known.waited_since), (lab.observe(0).memory.waited, counted));
        lab.pass(TTL);
    }
}
