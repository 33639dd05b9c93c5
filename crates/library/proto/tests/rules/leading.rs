//! Rules 6, 8, 12 and the trip-wires.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::{
    Action, Bug, CandidateSettings, Cooldown, EndReason, Event, Mutation, Operation, leader_validity,
};

use super::lab::{Link, ONE_WAY_DELAY, Simulator, TTL};

#[test]
fn a_leader_with_its_voters_leads_on_and_on() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.advance(20 * TTL);
    assert_eq!(sim.terms(0).len(), 1);
    assert!(sim.remaining(0) > TTL / 2);
    assert_eq!(sim.voters_held_by(0), 5);
}

#[test]
fn renewals_come_about_every_fifth_of_the_ttl_and_observations_every_twentieth() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    let since = sim.now();
    sim.advance(10 * TTL);
    let confirms =
        sim.count_requests(since, |_, voter, op| voter == 0 && matches!(op, Operation::Confirm { .. }));
    let observes =
        sim.count_requests(since, |_, voter, op| voter == 0 && matches!(op, Operation::Observe { .. }));
    assert!((48..=52).contains(&confirms), "{confirms}");
    assert!((190..=210).contains(&observes), "{observes}");
}

#[test]
fn while_one_voter_is_away_the_others_are_renewed_no_more_often() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.set_links(0, [2], Link::Refused);
    let since = sim.now();
    sim.advance(10 * TTL);
    let confirms = |sim: &Simulator, of: usize| {
        sim.count_requests(since, |_, voter, op| voter == of && matches!(op, Operation::Confirm { .. }))
    };
    assert!((48..=52).contains(&confirms(&sim, 0)), "{}", confirms(&sim, 0));
    sim.set_links(0, [2], Link::Up);
    sim.advance(TTL / 10);
    let before = confirms(&sim, 2);
    assert!(before <= 52, "{before}");
    assert_eq!(sim.voters_held_by(0), 3, "it is renewed as soon as it is back");
}

#[test]
fn one_of_thousands_of_elections_renews_as_often_as_any_and_after_an_outage_in_its_turn() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    let settings =
        CandidateSettings { timing: sim.settings().timing.for_election_count(10_000), ..sim.settings() };
    let mut turns = BTreeSet::new();
    for _ in 0..8 {
        sim.crash(0);
        sim.start_with(0, settings);
        sim.advance(3 * TTL);
        assert!(sim.leads(0));
        for _ in 0..2 {
            let since = sim.now();
            sim.advance(5 * TTL);
            let renewals = sim
                .count_requests(since, |_, voter, op| voter == 0 && matches!(op, Operation::Confirm { .. }));
            assert!((24..=26).contains(&renewals), "{renewals}");
            sim.set_links(0, [2], Link::Cut);
            sim.advance(TTL / 2);
            sim.set_links(0, [2], Link::Up);
            sim.advance(TTL / 2);
        }
        let is_renewal = |requests: &&(_, _, _, Operation)| matches!(requests.3, Operation::Confirm { .. });
        let (last, ..) = sim.requests.iter().rev().find(is_renewal).unwrap();
        turns.insert(last.as_millis() / (TTL / 20).as_millis() % 4);
    }
    assert!(turns.len() > 1, "{turns:?}");
}

#[test]
fn a_renewal_counts_from_when_it_was_sent() {
    let remaining = |planted| {
        let mut sim = Simulator::with_leader(3, 1, planted);
        sim.set_links(0, 0..3, Link::ResponsesHeld);
        sim.advance(TTL / 4);
        sim.set_links(0, 0..3, Link::Cut);
        sim.advance(TTL / 4);
        sim.deliver_held(0);
        sim.remaining(0)
    };
    let honest = remaining(Mutation::none());
    assert!(honest <= leader_validity(TTL) - TTL / 4, "{honest:?}");
    let wishful = remaining(Mutation::bug(Bug::ValidityFromReply));
    assert!(wishful > leader_validity(TTL) - TTL / 10, "{wishful:?}");
}

#[test]
fn one_frozen_voter_of_five_costs_nothing() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, [3], Link::Cut);
    sim.advance(10 * TTL);
    assert!(sim.leads(0) && sim.terms(0).len() == 1);
    assert!(sim.remaining(0) > TTL / 2);
}

#[test]
fn a_blip_of_the_majority_is_survived() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, 0..4, Link::Cut);
    sim.advance(TTL / 2);
    sim.set_links(0, 0..4, Link::Up);
    sim.advance(TTL / 2);
    assert!(sim.leads(0) && sim.terms(0).len() == 1 && sim.end_reasons(0).is_empty());
}

#[test]
fn a_quorum_that_says_lost_ends_the_leadership_at_once() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.restart_empty(0);
    sim.restart_empty(1);
    sim.advance(TTL / 10);
    assert!(!sim.leads(0));
    assert_eq!(sim.end_reasons(0), [EndReason::Lost]);
}

#[test]
fn verification_needs_q_confirms_sent_after_the_request() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.send_event(0, Event::Verify { request: 1 });
    sim.advance(2 * ONE_WAY_DELAY);
    let term = sim.terms(0)[0];
    assert_eq!(sim.participants[0].reported.last(), Some(&Action::Verified { request: 1, term: Some(term) }));
    sim.set_links(0, [0, 1], Link::ResponsesHeld);
    sim.advance(Duration::from_millis(1));
    sim.send_event(0, Event::Verify { request: 2 });
    assert!(!sim.participants[0].reported.contains(&Action::Verified { request: 2, term: Some(term) }));
    sim.advance(TTL / 10);
    assert!(
        sim.participants[0].reported.contains(&Action::Verified { request: 2, term: None }),
        "unknown, in time"
    );
}

#[test]
fn a_standby_verifies_nothing() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    sim.start(0);
    sim.send_event(0, Event::Verify { request: 7 });
    assert!(sim.participants[0].reported.contains(&Action::Verified { request: 7, term: None }));
}

#[test]
fn a_wall_clock_that_leaves_the_boot_clock_makes_the_leader_step_down_and_be_elected_again() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.participants[0].wall_ahead = Duration::from_millis(300);
    sim.advance(TTL / 10);
    assert_eq!(sim.end_reasons(0), [EndReason::ClockDiverged]);
    sim.advance(TTL / 10);
    assert!(sim.leads(0), "it released and was elected again");
}

#[test]
fn a_leader_whose_own_clock_stood_still_finds_out_from_the_voters() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.advance(TTL);
    // The voters' clocks count 4 s that the host's clocks do not.
    sim.servers.iter_mut().for_each(|server| server.time_us += 4_000_000);
    sim.advance(TTL / 10);
    assert_eq!(sim.end_reasons(0), [EndReason::ClockStood]);
}

#[test]
fn one_voter_whose_clock_steps_is_not_a_reason_to_step_down() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.servers[1].time_us += 60_000_000;
    sim.advance(3 * TTL);
    assert!(sim.leads(0) && sim.end_reasons(0).is_empty());
}

#[test]
fn a_voter_whose_last_acknowledgement_has_lapsed_holds_nothing() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, [4], Link::Cut);
    sim.advance(TTL / 2);
    assert_eq!(sim.voters_held_by(0), 5, "it may still be relied on");
    sim.advance(TTL);
    assert_eq!(sim.voters_held_by(0), 4);
    assert!(sim.leads(0));
}

/// Each of two voters loses its data, denies a renewal, and is adopted before that response arrives.
#[test]
fn what_voters_denied_before_they_confirmed_again_is_not_a_loss() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    for voter in [0, 1] {
        sim.restart_empty(voter);
        sim.set_links(0, [voter], Link::ResponsesHeld);
        sim.send_event(0, Event::Verify { request: 1 });
        sim.advance(2 * ONE_WAY_DELAY);
        sim.set_links(0, [voter], Link::Up);
        sim.advance(TTL / 2);
        assert_eq!(sim.voters_held_by(0), 3);
    }
    sim.deliver_held(0);
    sim.advance(TTL / 2);
    assert_eq!(sim.end_reasons(0), []);
    assert_eq!((sim.leaders(), sim.voters_held_by(0)), (vec![0], 3));
}

#[test]
fn what_a_voter_confirmed_to_an_earlier_ballot_does_not_make_it_this_one_s() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.set_links(0, [2], Link::ResponsesHeld);
    sim.send_event(0, Event::Verify { request: 1 });
    sim.advance(2 * ONE_WAY_DELAY);
    sim.set_links(0, [2], Link::Cut);
    sim.resign(0, Cooldown::For(Duration::ZERO));
    sim.advance(TTL / 20);
    assert_eq!((sim.terms(0).len(), sim.voters_held_by(0)), (2, 2));
    sim.deliver_held(0);
    assert_eq!(sim.voters_held_by(0), 2);
}

#[test]
fn a_grant_is_not_a_confirm_where_confirms_are_counted() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, [4], Link::OnlyObserve);
    sim.restart_empty(4);
    sim.advance(TTL / 4);
    // Two voters confirm, two are silent, and one that lost its data is adopted.
    sim.set_links(0, 2..5, Link::NoConfirm);
    let mut requests = 0;
    while sim.observe(4).seen.holder.is_none() {
        assert!(requests < 100, "it is never adopted");
        requests += 1;
        sim.send_event(0, Event::Verify { request: requests });
        sim.advance(TTL / 200);
    }
    sim.advance(TTL / 10);
    for request in 1..=requests {
        assert!(
            sim.participants[0].reported.contains(&Action::Verified { request, term: None }),
            "{request}"
        );
    }
}
