//! With a majority up, locks that make only short tries get a free name.

use std::time::Duration;

use quorate_proto::{
    Action, Bug, Cooldown, GrantTerm, MAX_TTL, Mutation, Operation, Refusal, ResetKind, Standing,
    VoterResponse, observer_wait,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::names::{come_and_go, grant, other_names};
use super::{only_with, only_without};

const ONE_TRY: Duration = Duration::from_millis(3);

/// Voters that have been in use for a little more than a ttl, by host 0. Nobody runs.
fn idle(candidates: usize, planted: Mutation) -> Lab {
    let mut lab = Lab::with_leader(3, candidates, planted);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 100);
    lab.crash(0);
    lab
}

fn count(lab: &mut Lab, voter: usize, add: Duration) {
    let memory = lab.observe(voter).memory;
    let instance = memory.instance;
    let waited = memory.waited;
    lab.ask_about(
        "counter",
        voter,
        Operation::Join { instance, floor: None, add, waited, ttl: TTL, unused_for: Duration::ZERO },
    );
}

/// Voter 0 is dead, and voter 1 got its floor by an unreadable reset.
fn after_an_unreadable_reset(planted: Mutation) -> Lab {
    let mut lab = idle(2, planted);
    lab.cut_for_all([0], Link::Cut);
    lab.restart_empty(1);
    assert!(lab.try_lock(1, TTL, 3 * TTL).is_some());
    lab
}

#[test]
fn after_a_flush_a_try_succeeds_a_ttl_after_the_first_one() {
    let mut lab = idle(1, Mutation::none());
    (0..3).for_each(|voter| lab.voters[voter].flush());
    assert_eq!(lab.try_lock(0, TTL, ONE_TRY), None);
    lab.pass(TTL);
    assert_eq!(lab.try_lock(0, TTL, ONE_TRY), None);
    lab.pass(TTL / 50);
    assert!(lab.try_lock(0, TTL, ONE_TRY).is_some());
}

#[test]
fn idle_time_counts_for_a_longer_ttl_than_any_before() {
    let mut lab = idle(2, Mutation::none());
    assert!(lab.try_lock(1, TTL, ONE_TRY).is_some());
    lab.pass(7 * TTL);
    assert!(lab.try_lock(1, 6 * TTL, ONE_TRY).is_some());
}

#[test]
fn short_tries_overcome_a_dead_voter_and_a_restarted_one() {
    for dead in [Link::Cut, Link::Refused] {
        only_without(Bug::LockWaitsForUnreadable, |planted| {
            let mut lab = idle(2, planted);
            lab.cut_for_all([0], dead);
            lab.restart_empty(1);
            let wait = Duration::from_millis(300);
            assert_eq!(lab.try_lock(1, TTL, wait), None);
            lab.pass(2 * TTL - 2 * wait);
            assert_eq!(lab.try_lock(1, TTL, wait), None);
            lab.pass(TTL / 20);
            lab.try_lock(1, TTL, wait).is_some() && lab.resets(1) == [ResetKind::Unreadable]
        });
    }
}

/// A name of the same group is taken and released within every round trip.
#[test]
fn a_busy_name_keeps_no_other_of_its_group_from_being_granted() {
    only_without(Bug::NoPin, |planted| {
        let mut lab = idle(2, planted);
        let [busy, _] = other_names();
        lab.start_lock(1, TTL);
        (0..2000).any(|_| {
            (0..3).for_each(|voter| come_and_go(&mut lab, &busy, voter));
            lab.pass(ONE_WAY);
            lab.leads(1)
        })
    });
}

/// Two of three voters are up, and the first attempt pins the name at only one of them.
#[test]
fn failed_attempts_keep_their_pins_until_a_quorum_has_one() {
    only_without(Bug::PinRemovedByRelease, |planted| {
        let mut lab = idle(2, planted);
        let [busy, _] = other_names();
        lab.cut_for_all([0], Link::Refused);
        lab.start_lock(1, TTL);
        (0..2000).any(|_| {
            let has_failed = lab.participants[1].reported.contains(&Action::AttemptFailed);
            (1..if has_failed { 3 } else { 2 }).for_each(|voter| come_and_go(&mut lab, &busy, voter));
            lab.pass(ONE_WAY);
            lab.leads(1)
        })
    });
}

#[test]
fn a_refused_adopt_does_not_make_a_name_free_in_a_young_memory() {
    only_with(Bug::PinInYoungMemory, |planted| {
        let mut lab = idle(1, planted);
        lab.restart_empty(0);
        lab.ask_directly(0, Operation::observe(Some(1)));
        lab.give_floor(0, 1);
        let mut seen = lab.observe(0).seen;
        seen.version += 1;
        lab.ask_directly(0, grant(1, seen, GrantTerm::Adopt(1)));
        lab.observe(0).standing == Standing::Member
    });
}

/// A grant may follow a notification, for which no candidate has checked the age of the memory.
#[test]
fn a_voter_grants_no_free_name_while_a_leader_with_a_longer_ttl_may_rely_on_it() {
    only_without(Bug::LostTtlNotChecked, |planted| {
        let mut lab = idle(1, planted);
        lab.restart_empty(0);
        lab.ask_directly(0, Operation::observe(Some(1)));
        let seen = lab.observe(0).seen;
        let instance = seen.instance;
        let waited = Duration::ZERO;
        let add = observer_wait(TTL);
        lab.ask_directly(
            0,
            Operation::Join {
                instance,
                floor: Some(1),
                add,
                waited,
                ttl: 2 * TTL,
                unused_for: Duration::ZERO,
            },
        );
        lab.ask_directly(0, grant(1, seen, GrantTerm::Proposed(1)))
            == VoterResponse::Refused(Refusal::Joining)
    });
}

#[test]
fn a_try_with_a_longer_ttl_makes_no_other_name_wait() {
    let mut lab = idle(2, Mutation::none());
    lab.participants[1].election = "long";
    assert_eq!(lab.try_lock(1, 5 * TTL, TTL / 5), None);
    assert!(lab.try_lock(0, TTL, ONE_TRY).is_some());
}

#[test]
fn a_leader_with_a_longer_ttl_that_came_after_the_floor_makes_no_other_name_wait() {
    only_without(Bug::LaterTtlsWaitedFor, |planted| {
        let mut lab = idle(1, planted);
        for voter in 0..3 {
            let seen = lab.observe_about("long", voter).seen;
            let Operation::Grant { ballot, term, .. } = grant(1, seen, GrantTerm::Adopt(1)) else { panic!() };
            lab.ask_about(
                "long",
                voter,
                Operation::Grant { ballot, ttl: 5 * TTL, seen, key_did_not_expire: false, term },
            );
        }
        lab.try_lock(0, TTL, ONE_TRY).is_some()
    });
}

#[test]
fn an_assumed_ttl_stays_as_long_as_a_leader_may_have_it_and_no_longer() {
    only_without(Bug::AssumedTtlForgottenEarly, |planted| {
        let mut lab = after_an_unreadable_reset(planted);
        count(&mut lab, 1, MAX_TTL / 2);
        let has_stayed = lab.observe(1).memory.longest_ttl == MAX_TTL;
        count(&mut lab, 1, MAX_TTL);
        assert!(lab.observe(1).memory.longest_ttl <= TTL);
        has_stayed
    });
}

#[test]
fn the_ttl_of_a_holder_stays_when_the_assumed_one_goes() {
    only_without(Bug::HeldTtlForgotten, |planted| {
        let mut lab = after_an_unreadable_reset(planted);
        lab.start(1);
        lab.pass(TTL / 100);
        count(&mut lab, 1, 2 * MAX_TTL);
        lab.observe(1).memory.longest_ttl == TTL
    });
}

#[test]
fn the_ttl_of_a_crashed_holder_is_reported_if_it_is_too_far_from_its_own() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    lab.crash(0);
    lab.pass(4 * TTL);
    assert!(lab.try_lock(0, 3 * TTL, ONE_TRY).is_some());
    let reports =
        lab.participants[0].reported.iter().filter(|&&action| action == Action::TtlsApart { theirs: TTL });
    assert_eq!(reports.count(), 1);
}

/// No process lives long enough to count time.
#[test]
fn an_assumed_ttl_goes_although_all_locks_are_short() {
    for without_floor in [3 * TTL, 2 * MAX_TTL] {
        let mut lab = idle(2, Mutation::none());
        lab.cut_for_all([0], Link::Cut);
        lab.restart_empty(1);
        assert_eq!(lab.try_lock(1, TTL, ONE_TRY), None);
        for pause in [without_floor, MAX_TTL] {
            lab.pass(pause);
            assert!(lab.try_lock(1, TTL, Duration::from_millis(300)).is_some());
        }
        assert_eq!(lab.observe(1).memory.longest_ttl, TTL, "{without_floor:?}");
    }
}
