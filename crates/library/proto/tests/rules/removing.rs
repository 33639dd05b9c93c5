//! Records that a voter removes, because their lease was released or their holder crashed: what it still knows of them.

use std::time::Duration;

use quorate_proto::{Bug, Cooldown, GrantTerm, Mutation, Operation, VoterResponse};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::names::{come_and_go, grant, other_names};
use super::{only_with, only_without};

#[test]
fn a_released_name_leaves_no_record_and_is_not_a_loss_of_data() {
    let instance_stays = |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.pass(10 * TTL);
        let before = lab.observe(0).memory.instance;
        lab.resign(0, Cooldown::ForGood);
        lab.pass(12 * ONE_WAY);
        lab.resign(1, Cooldown::ForGood);
        lab.pass(TTL / 10);
        assert!(lab.voters.iter().all(|voter| voter.records() == 0));
        (lab.terms(1).len(), lab.observe(0).memory.instance) == (1, before)
    };
    assert!(instance_stays(Mutation::none()));
    assert!(
        !instance_stays(Mutation::bug(Bug::RemovedVersionForgotten)),
        "a caller that saw more sees a rollback"
    );
}

#[test]
fn a_lease_that_is_released_in_a_young_memory_is_taken_at_once() {
    only_without(Bug::RemovedTooEarly, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        for voter in 0..3 {
            lab.restart_empty(voter);
            lab.pass(TTL / 4);
        }
        assert!(lab.leads(0) && lab.held_by(0) == 3);
        lab.resign(0, Cooldown::ForGood);
        lab.pass(TTL / 100);
        lab.leads(1)
    });
}

#[test]
fn the_next_leader_s_term_is_larger_than_that_of_a_removed_record() {
    only_without(Bug::RemovedTermForgotten, |planted| {
        let mut lab = Lab::with_leader(3, 1, planted);
        lab.resign(0, Cooldown::ForGood);
        lab.pass(TTL / 10);
        let before = lab.terms(0)[0];
        let seen = lab.observe(0).seen;
        let VoterResponse::Granted { term, .. } = lab.ask_directly(0, grant(2, seen, GrantTerm::Proposed(1)))
        else {
            panic!("not granted")
        };
        term > before
    });
}

/// The voter that has kept its data still knows the ttl of a leader whose record it has removed.
#[test]
fn the_ttl_of_a_removed_record_is_waited_for_where_others_lost_their_data() {
    only_with(Bug::RemovedTtlForgotten, |planted| {
        let mut lab = Lab::with_leader(3, 3, planted);
        lab.resign(0, Cooldown::For(TTL / 100));
        lab.pass(ONE_WAY * 10);
        lab.cut(0, [2], Link::Cut);
        lab.pass(TTL / 5);
        assert_eq!((lab.leads(0), lab.voters[2].records()), (true, 0));
        lab.cut(0, 0..3, Link::Cut);
        (0..2).for_each(|voter| lab.restart_empty(voter));
        // A process of another election, which cannot reach that voter, gives the other two a floor.
        lab.cut(2, [2], Link::Cut);
        lab.participants[2].election = "another";
        lab.start_with_ttl(2, TTL / 2);
        lab.pass(TTL / 20);
        assert_eq!(lab.floors(2).len(), 2);
        lab.crash(2);
        lab.start_with_ttl(1, TTL / 2);
        lab.pass(TTL * 3 / 4);
        lab.leaders() == [0, 1]
    });
}

/// Removed records of one group share their numbers.
#[test]
fn what_is_left_of_another_name_costs_no_round_trip() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let [other, _] = other_names();
    for voter in 0..5 {
        (0..=voter).for_each(|_| come_and_go(&mut lab, &other, voter));
    }
    lab.resign(0, Cooldown::ForGood);
    lab.pass(10 * ONE_WAY);
    assert!(lab.leads(1));
}

#[test]
fn a_memory_is_as_large_as_the_names_that_are_held_no_matter_who_crashed_or_came_when_it_was_young() {
    only_without(Bug::ClearedUpUnseen, |planted| {
        let mut lab = Lab::with_leader(3, 2, planted);
        lab.restart_empty(0);
        lab.pass(TTL / 2);
        for number in 0..1000 {
            let name = format!("lock-{number}");
            if number % 2 == 0 {
                come_and_go(&mut lab, &name, 0);
            } else {
                let seen = lab.observe_about(&name, 0).seen;
                lab.ask_about(&name, 0, grant(number, seen, GrantTerm::Adopt(1)));
            }
        }
        assert_eq!(lab.voters[0].records(), 1001);
        lab.pass(20 * TTL);
        (lab.terms(0).len(), lab.held_by(0), lab.voters[0].records()) == (1, 3, 1)
    });
}

#[test]
fn what_a_living_leader_holds_is_not_cleared_up_between_two_renewals() {
    only_without(Bug::ClearedUpTooSoon, |planted| {
        let mut lab = Lab::with_leader(3, 2, planted);
        let instance = lab.observe(0).memory.instance;
        for _ in 0..3 {
            let waited = lab.observe(0).memory.waited;
            let add = Duration::from_millis(1);
            let ttl = TTL;
            lab.ask_about(
                "another",
                0,
                Operation::Join { instance, floor: None, add, waited, ttl, unused_for: Duration::ZERO },
            );
        }
        !lab.observe(0).seen.released
    });
}

/// The first count began before the holder's last renewal, and arrives after its version was noted.
#[test]
fn time_that_began_before_a_version_was_noted_clears_nothing_up() {
    only_without(Bug::NoteCountedAtOnce, |planted| {
        let mut lab = Lab::with_leader(3, 1, planted);
        lab.crash(0);
        // So that the server's clock does not show how recent the renewal is.
        lab.servers[0].time_us += 3_600_000_000;
        let seen = lab.observe_about("clears up", 0).seen;
        lab.ask_about("clears up", 0, grant(31, seen, GrantTerm::Proposed(1)));
        let instance = seen.instance;
        let waited = lab.observe(0).memory.waited;
        let count = Operation::Join {
            instance,
            floor: None,
            add: 3 * TTL,
            waited,
            ttl: TTL,
            unused_for: Duration::ZERO,
        };
        lab.ask_about("another", 0, count);
        !lab.observe(0).seen.released
    });
}

#[test]
fn a_leader_takes_back_a_voter_that_has_cleared_up_its_record() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.start_in(1, "new");
    lab.pass(TTL / 10);
    lab.cut(0, [2], Link::Cut);
    lab.pass(20 * TTL);
    assert_eq!((lab.leads(0), lab.voters[2].records()), (true, 1), "that of the other election");
    lab.cut(0, [2], Link::Up);
    lab.pass(TTL);
    assert_eq!((lab.terms(0).len(), lab.held_by(0)), (1, 3));
}
