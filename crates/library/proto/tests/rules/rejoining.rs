//! Rule 11: voters that lost their data one by one, and how candidates notice it.

use std::time::Duration;

use quorate_proto::{
    Ballot, Bug, Cooldown, GrantTerm, Mutation, Operation, RecordVersion, Standing, Term, observer_wait,
};

use super::lab::{Lab, Link, TTL};
use super::{only_with, only_without};

#[test]
fn a_voter_that_lost_its_data_gets_a_floor_at_once_above_the_terms_of_all_elections() {
    let floor = |planted| {
        let mut lab = Lab::with_standby(5, planted);
        let far = 1_900_000_000_000;
        for voter in 0..3 {
            let seen = lab.observe_about("another", voter).seen;
            lab.ask_about("another", voter, grant(Ballot(9), seen, far));
        }
        // Only the standby reaches the voter that lost its data.
        lab.cut(0, [4], Link::Cut);
        lab.restart_empty(4);
        lab.pass(TTL / 5);
        (lab.floors(1)[0].2, far)
    };
    let (given, largest) = floor(Mutation::none());
    assert_eq!(given, largest);
    let (given, largest) = floor(Mutation::bug(Bug::FloorOfOneElection));
    assert!(given < largest);
}

#[test]
fn a_voter_that_lost_its_data_elects_nobody_as_long_as_a_leader_may_count_on_it() {
    only_with(Bug::NoQuarantine, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.cut(0, 0..3, Link::Cut);
        (0..2).for_each(|voter| lab.restart_empty(voter));
        lab.pass(TTL / 2);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn a_floor_does_not_rest_on_what_was_read_before_the_loss_was_seen() {
    only_with(Bug::EarlyReseedReads, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.crash(0);
        lab.cut(1, [0, 1], Link::Cut);
        lab.restart_empty(2);
        // Too short for a reset because of unreadable voters.
        lab.pass(observer_wait(TTL) + TTL / 10);
        !lab.floors(1).is_empty()
    });
}

/// How long nobody leads after all voters have lost their data, if the last leader had twice the ttl.
fn waited_for_longer_ttl(planted: Mutation, lose: fn(&mut Lab, usize), is_seen: bool) -> Duration {
    let mut lab = Lab::new(3, 2, planted);
    lab.start_with_ttl(0, 2 * TTL);
    lab.pass(3 * TTL);
    assert!(lab.leads(0));
    if is_seen {
        lab.start(1);
        lab.pass(TTL / 10);
    }
    lab.crash(0);
    (0..3).for_each(|voter| lose(&mut lab, voter));
    if !is_seen {
        lab.start(1);
    }
    lab.pass_until(10 * TTL, |lab| lab.leads(1))
}

#[test]
fn a_lost_memory_is_waited_for_as_long_as_the_longest_ttl_that_was_ever_seen() {
    only_without(Bug::LongestTtlWithoutMemory, |planted| {
        waited_for_longer_ttl(planted, Lab::restart_empty, true) >= observer_wait(2 * TTL)
    });
}

#[test]
fn a_ttl_kept_as_a_hint_by_a_voter_that_restarted_with_data_counts() {
    only_without(Bug::LongestTtlWithoutHints, |planted| {
        waited_for_longer_ttl(planted, Lab::restart_with_data, false) >= observer_wait(2 * TTL)
    });
}

#[test]
fn a_voter_that_was_rolled_back_is_found_out_by_a_candidate_that_saw_it_further() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    let before = lab.voters[1].clone();
    lab.pass(TTL);
    lab.voters[1] = before;
    let since = lab.now();
    lab.pass(TTL / 2);
    let adopted = lab.count_asked(since, |_, voter, op| voter == 1 && matches!(op, Operation::Grant { .. }));
    assert!(adopted > 0, "it counts as having forgotten, and is adopted as a joining voter");
    assert_eq!(lab.observe(1).standing, Standing::Member);
}

#[test]
fn a_fail_over_there_and_back_is_an_amnesia_although_the_process_is_the_same() {
    only_without(Bug::RunWithoutReplid, |planted| {
        let mut lab = Lab::with_leader(3, 1, planted);
        let since = lab.now();
        lab.servers[1].run.history = [99; 20];
        lab.pass(TTL / 2);
        lab.count_asked(since, |_, voter, op| voter == 1 && matches!(op, Operation::Grant { .. })) > 0
    });
}

#[test]
fn a_replica_is_silence() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    lab.servers[0].primary = false;
    lab.servers[1].primary = false;
    lab.pass(2 * TTL);
    assert!(!lab.leads(0));
}

#[test]
fn a_voter_is_told_the_longest_ttl_that_anybody_may_rely_on() {
    let mut lab = Lab::new(5, 2, Mutation::none());
    lab.start_with_ttl(0, 2 * TTL);
    lab.pass(3 * TTL);
    assert!(lab.leads(0));
    lab.start(1);
    lab.pass(TTL / 10);
    lab.cut(0, [4], Link::Cut);
    lab.restart_empty(4);
    lab.pass(TTL / 2);
    // Candidates that have never seen the leader learn its ttl from this voter.
    assert_eq!(lab.observe(4).memory.longest_ttl, 2 * TTL);
}

#[test]
fn an_inert_candidate_joins_no_voter() {
    let mut lab = Lab::new(5, 2, Mutation::none());
    lab.start_with_ttl(0, 3 * TTL);
    lab.pass(4 * TTL);
    lab.start(1);
    lab.pass(TTL / 10);
    lab.cut(0, [4], Link::Cut);
    // The candidate is inert and proposes no instance, so the test does.
    lab.restart_empty(4);
    lab.ask_directly(4, Operation::observe(Some(1)));
    lab.pass(10 * TTL);
    assert_eq!((lab.observe(4).standing, lab.floors(1)), (Standing::Joining, vec![]));
    assert!(lab.leads(0));
}

#[test]
fn a_leader_lets_a_voter_that_lost_its_data_vote_in_other_elections_too() {
    let mut lab = Lab::with_leader(5, 1, Mutation::none());
    let term = lab.terms(0)[0];
    lab.restart_empty(4);
    lab.pass(observer_wait(TTL) + TTL / 2);
    let memory = lab.observe(4).memory;
    assert!(memory.has_floor && memory.highest == term && memory.waited >= observer_wait(TTL), "{memory:?}");
    assert_eq!((lab.leads(0), lab.terms(0).len()), (true, 1));
}

fn grant(ballot: Ballot, seen: RecordVersion, term: Term) -> Operation {
    Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term: GrantTerm::Adopt(term) }
}

/// A leader with a long ttl is cut off, one voter loses its data, and a process of another election, which does not
/// know that ttl, gives it a floor. Whether another candidate leads next to the old leader.
fn led_twice_after_one_loss(planted: Mutation, is_one_dead: bool) -> bool {
    let mut lab = Lab::new(3, 3, planted);
    // The memories are old, and know only a shorter ttl.
    lab.start(1);
    lab.pass(4 * TTL);
    lab.resign(1, Cooldown::ForGood);
    lab.pass(TTL / 10);
    lab.crash(1);
    lab.cut(0, [2], Link::Cut);
    lab.start_with_ttl(0, 2 * TTL);
    lab.pass(TTL);
    assert!(lab.leads(0));
    lab.cut(0, 0..3, Link::Cut);
    if is_one_dead {
        lab.cut_for_all([0], Link::Cut);
    } else {
        lab.cut(1, [0], Link::Cut);
    }
    lab.restart_empty(1);
    lab.participants[2].election = "other";
    lab.start_with_ttl(2, TTL / 10);
    lab.start(1);
    let begun = lab.now();
    while lab.leads(0) && !lab.leads(1) {
        lab.pass(Duration::from_millis(10));
    }
    let is_led_twice = lab.leads(0);
    lab.pass(4 * TTL - (lab.now() - begun).min(3 * TTL));
    assert!(lab.leads(1), "it is led again");
    is_led_twice
}

#[test]
fn a_candidate_that_lets_a_voter_vote_again_tells_it_the_longest_ttl_that_the_others_know() {
    only_with(Bug::LongestTtlNotPassedOn, |planted| led_twice_after_one_loss(planted, false));
}

#[test]
fn if_too_few_can_be_read_somebody_may_have_any_ttl() {
    only_with(Bug::UnreadableTtlIgnored, |planted| led_twice_after_one_loss(planted, true));
}

/// As in a first installation in which one server takes longer to start.
#[test]
fn voters_that_come_up_one_after_the_other_for_the_first_time_are_told_no_ttl_that_nobody_has() {
    let mut lab = Lab::new(3, 2, Mutation::none());
    lab.cut_for_all([0, 1], Link::Cut);
    (0..2).for_each(|candidate| lab.start(candidate));
    lab.pass(3 * TTL);
    lab.cut_for_all([1], Link::Up);
    lab.pass(2 * TTL);
    assert_eq!(lab.leaders().len(), 1);
    assert!((1..3).all(|voter| lab.observe(voter).memory.longest_ttl == TTL));
}
