//! Rule 11: how a new epoch begins after voters lost their data.

use std::time::Duration;

use quorate_proto::{Action, Bug, CandidateSettings, Mutation, ResetKind, ResetPolicy, observer_wait};

use super::lab::{Lab, Link, TTL};
use super::only_with;

#[test]
fn a_quorum_that_lost_its_data_at_once_begins_a_new_epoch_with_larger_terms() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    (0..3).for_each(|voter| lab.restart_empty(voter));
    lab.pass(3 * TTL);
    assert!(lab.leads(0));
    assert_eq!(lab.resets(0), [ResetKind::First, ResetKind::Forgotten]);
    assert!(lab.terms(0)[1] > lab.terms(0)[0]);
}

#[test]
fn one_voter_keeps_everybody_from_leading_until_o_has_passed_after_its_restart() {
    let mut lab = Lab::with_standby(1, Mutation::none());
    lab.cut(0, [0], Link::Cut);
    lab.restart_empty(0);
    let restarted = lab.now();
    lab.pass_until(3 * TTL, |lab| lab.leaders().is_empty());
    lab.pass_until(3 * TTL, |lab| !lab.leaders().is_empty());
    assert!(lab.now() - restarted >= observer_wait(TTL));
}

#[test]
fn a_voter_dead_and_another_without_data_are_overcome_after_twice_the_wait() {
    let reset = |planted, wait| {
        let mut lab = Lab::with_standby(3, planted);
        lab.crash(0);
        lab.cut_for_all([0], Link::Cut);
        lab.restart_empty(1);
        lab.pass(wait);
        (!lab.floors(1).is_empty(), lab.leads(1))
    };
    let twice = 2 * observer_wait(TTL);
    assert_eq!(reset(Mutation::none(), twice - TTL / 20), (false, false), "not before");
    assert_eq!(reset(Mutation::none(), twice + TTL / 2), (true, true));
    assert_eq!(reset(Mutation::bug(Bug::NoUnreadableReset), 10 * TTL), (false, false), "nobody leads, ever");
    assert_eq!(reset(Mutation::bug(Bug::UnreadableResetAtOnce), twice - TTL / 20), (true, false));
}

#[test]
fn a_candidate_that_was_asleep_does_not_mistake_its_own_silence_for_the_members() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.crash(0);
    lab.restart_empty(2);
    lab.pass(TTL / 10);
    lab.pass_without(1, 5 * TTL);
    // The candidate wakes up. At first only the voter that lost its data responds.
    lab.cut(1, [0, 1], Link::Cut);
    lab.pass(TTL / 10);
    assert_eq!(lab.resets(1), [] as [ResetKind; 0]);
}

#[test]
fn a_double_collect_counts_only_polls_that_were_answered() {
    only_with(Bug::UnansweredPollCollected, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.crash(0);
        // No voter with a floor can be read.
        lab.cut(1, [1, 2], Link::Cut);
        lab.restart_empty(0);
        lab.pass(TTL / 10);
        // Voter 0 does not respond any more, neither before nor after voter 1 is seen to have lost its data.
        lab.cut(1, [0], Link::AnswersHeld);
        lab.pass(TTL / 10);
        lab.restart_empty(1);
        lab.cut(1, [1], Link::Up);
        lab.pass(observer_wait(TTL) + TTL / 10);
        lab.resets(1).contains(&ResetKind::Forgotten)
    });
}

#[test]
fn halt_waits_for_an_operator_but_never_at_the_first_start() {
    let mut lab = Lab::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.start_with(0, settings);
    lab.pass(2 * TTL);
    assert!(lab.leads(0), "a first start is not a loss");
    (0..3).for_each(|voter| lab.restart_empty(voter));
    lab.pass(10 * TTL);
    assert!(!lab.leads(0));
    let halts = lab.participants[0].reported.iter().filter(|action| matches!(action, Action::Halted { .. }));
    assert_eq!(halts.count(), 1, "told once");
}

#[test]
fn a_halt_lasts_although_another_election_begins_anew_on_the_same_voters() {
    let mut lab = Lab::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.start_with(0, settings);
    lab.pass(2 * TTL);
    (0..3).for_each(|voter| lab.restart_empty(voter));
    lab.pass(2 * TTL);
    lab.start_in(1, "another");
    lab.pass(4 * TTL);
    assert_eq!(lab.leaders(), [1]);
    // An operator restarts the candidate.
    lab.crash(0);
    lab.start_with(0, settings);
    lab.pass(TTL / 10);
    assert_eq!(lab.leaders(), [0, 1]);
}

#[test]
fn voters_that_lost_their_data_one_after_the_other_are_not_a_quorum_that_lost_its_data_at_once() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.crash(0);
    lab.restart_empty(0);
    lab.look(1, 0);
    // Voter 0 gets a floor before the next voter loses its data.
    let floor = lab.observe(2).term;
    lab.give_floor(0, floor);
    lab.restart_empty(1);
    lab.look(1, 1);
    // The candidate wakes up long after, and decides before it has polled again.
    lab.pass_without(1, 2 * TTL);
    lab.pass(TTL / 10);
    assert_eq!(lab.resets(1), [] as [ResetKind; 0]);
}

#[test]
fn if_fewer_than_a_quorum_answer_nothing_is_reset() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.crash(0);
    lab.cut(1, [0, 2], Link::Cut);
    lab.restart_empty(1);
    lab.pass(10 * TTL);
    assert_eq!((lab.resets(1), lab.floors(1)), (vec![], vec![]));
}

#[test]
fn the_floor_of_a_reset_is_not_below_the_clocks_of_most_voters() {
    let hour = Duration::from_hours(1);
    let first_floor = |ahead: usize| {
        let mut lab = Lab::new(3, 1, Mutation::none());
        let us = u64::try_from(hour.as_micros()).unwrap();
        lab.servers[..ahead].iter_mut().for_each(|server| server.time_us += us);
        lab.start(0);
        lab.pass(TTL / 5);
        lab.floors(0)[0].2
    };
    // Voters were read up to one interval before the candidate's own clock.
    let far = first_floor(0) + u64::try_from((hour - TTL / 10).as_millis()).unwrap();
    assert!(first_floor(2) > far, "the candidate's own clock is behind");
    assert!(first_floor(1) < far, "one voter's clock is not a reason");
}
