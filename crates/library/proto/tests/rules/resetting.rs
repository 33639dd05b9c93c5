//! Rule 11: how a new epoch begins after voters lost their data.

use std::time::Duration;

use quorate_proto::{Action, Bug, CandidateSettings, Mutation, ResetKind, ResetPolicy, observer_wait};

use super::assert_only_with_bug;
use super::simulator::{Link, Simulator, TTL};

#[test]
fn majority_data_loss_starts_epoch_with_larger_terms() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    (0..3).for_each(|voter| sim.restart_empty(voter));
    sim.advance(3 * TTL);
    assert!(sim.leads(0));
    assert_eq!(sim.resets(0), [ResetKind::First, ResetKind::Forgotten]);
    assert!(sim.terms(0)[1] > sim.terms(0)[0]);
}

#[test]
fn single_voter_restart_blocks_takeover_for_one_ttl() {
    let mut sim = Simulator::with_standby(1, Mutation::none());
    sim.set_links(0, [0], Link::Cut);
    sim.restart_empty(0);
    let restarted = sim.now();
    sim.advance_until(3 * TTL, |sim| sim.leaders().is_empty());
    sim.advance_until(3 * TTL, |sim| !sim.leaders().is_empty());
    assert!(sim.now() - restarted >= observer_wait(TTL));
}

#[test]
fn dead_voter_plus_wiped_voter_cause_epoch_reset_after_two_ttls() {
    let reset = |planted, wait| {
        let mut sim = Simulator::with_standby(3, planted);
        sim.crash(0);
        sim.set_links_for_all([0], Link::Cut);
        sim.restart_empty(1);
        sim.advance(wait);
        (!sim.floors(1).is_empty(), sim.leads(1))
    };
    let twice = 2 * observer_wait(TTL);
    assert_eq!(reset(Mutation::none(), twice - TTL / 20), (false, false), "not before");
    assert_eq!(reset(Mutation::none(), twice + TTL / 2), (true, true));
    assert_eq!(reset(Mutation::bug(Bug::NoUnreadableReset), 10 * TTL), (false, false), "nobody leads, ever");
    assert_eq!(reset(Mutation::bug(Bug::UnreadableResetAtOnce), twice - TTL / 20), (true, false));
}

#[test]
fn candidate_pause_does_not_count_as_voter_outage() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.crash(0);
    sim.restart_empty(2);
    sim.advance(TTL / 10);
    sim.advance_with_paused(1, 5 * TTL);
    // The candidate wakes up. At first only the voter that lost its data responds.
    sim.set_links(1, [0, 1], Link::Cut);
    sim.advance(TTL / 10);
    assert_eq!(sim.resets(1), [] as [ResetKind; 0]);
}

#[test]
fn majority_loss_detection_ignores_unanswered_polls() {
    assert_only_with_bug(Bug::UnansweredPollCollected, |planted| {
        let mut sim = Simulator::with_standby(3, planted);
        sim.crash(0);
        // No voter with a floor can be read.
        sim.set_links(1, [1, 2], Link::Cut);
        sim.restart_empty(0);
        sim.advance(TTL / 10);
        // Voter 0 does not respond any more, neither before nor after voter 1 is seen to have lost its data.
        sim.set_links(1, [0], Link::ResponsesHeld);
        sim.advance(TTL / 10);
        sim.restart_empty(1);
        sim.set_links(1, [1], Link::Up);
        sim.advance(observer_wait(TTL) + TTL / 10);
        sim.resets(1).contains(&ResetKind::Forgotten)
    });
}

#[test]
fn halt_policy_applies_to_data_loss_not_first_start() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.start_with(0, settings);
    sim.advance(2 * TTL);
    assert!(sim.leads(0), "a first start is not a loss");
    (0..3).for_each(|voter| sim.restart_empty(voter));
    sim.advance(10 * TTL);
    assert!(!sim.leads(0));
    let halts = sim.participants[0].reported.iter().filter(|action| matches!(action, Action::Halted { .. }));
    assert_eq!(halts.count(), 1, "told once");
}

#[test]
fn halt_persists_after_epoch_reset_by_other_election() {
    let mut sim = Simulator::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.start_with(0, settings);
    sim.advance(2 * TTL);
    (0..3).for_each(|voter| sim.restart_empty(voter));
    sim.advance(2 * TTL);
    sim.start_in(1, "another");
    sim.advance(4 * TTL);
    assert_eq!(sim.leaders(), [1]);
    // An operator restarts the candidate.
    sim.crash(0);
    sim.start_with(0, settings);
    sim.advance(TTL / 10);
    assert_eq!(sim.leaders(), [0, 1]);
}

#[test]
fn sequential_data_losses_cause_no_epoch_reset() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.crash(0);
    sim.restart_empty(0);
    sim.force_poll(1, 0);
    // Voter 0 gets a floor before the next voter loses its data.
    let floor = sim.observe(2).term;
    sim.set_term_floor(0, floor);
    sim.restart_empty(1);
    sim.force_poll(1, 1);
    // The candidate wakes up long after, and decides before it has polled again.
    sim.advance_with_paused(1, 2 * TTL);
    sim.advance(TTL / 10);
    assert_eq!(sim.resets(1), [] as [ResetKind; 0]);
}

#[test]
fn epoch_reset_needs_reachable_quorum() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.crash(0);
    sim.set_links(1, [0, 2], Link::Cut);
    sim.restart_empty(1);
    sim.advance(10 * TTL);
    assert_eq!((sim.resets(1), sim.floors(1)), (vec![], vec![]));
}

#[test]
fn reset_term_floor_follows_median_voter_clock() {
    let hour = Duration::from_hours(1);
    let first_floor = |ahead: usize| {
        let mut sim = Simulator::new(3, 1, Mutation::none());
        let us = u64::try_from(hour.as_micros()).unwrap();
        sim.servers[..ahead].iter_mut().for_each(|server| server.time_us += us);
        sim.start(0);
        sim.advance(TTL / 5);
        sim.floors(0)[0].2
    };
    // Voters were read up to one interval before the candidate's own clock.
    let far = first_floor(0) + u64::try_from((hour - TTL / 10).as_millis()).unwrap();
    assert!(first_floor(2) > far, "the candidate's own clock is behind");
    assert!(first_floor(1) < far, "one voter's clock is not a reason");
}
