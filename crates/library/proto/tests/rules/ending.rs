//! Rules 9 and 10: how a leadership ends, and when there may be another.

use std::time::Duration;

use quorate_proto::{Action, Bug, Cooldown, EndReason, Event, Mutation, Operation, leader_validity};

use super::assert_only_with_bug;
use super::lab::{Link, Simulator, TTL};

#[test]
fn without_a_quorum_of_renewals_the_leadership_ends_at_its_until_and_not_later() {
    assert_only_with_bug(Bug::LeadershipIsAFlag, |planted| {
        let mut sim = Simulator::with_leader(5, 1, planted);
        sim.set_links(0, 0..3, Link::Cut);
        let left = sim.remaining(0).min(leader_validity(TTL));
        sim.advance(left - Duration::from_millis(1));
        assert!(sim.leads(0), "errors and silence are not loss");
        sim.advance(Duration::from_millis(2));
        sim.leads(0)
    });
}

#[test]
fn a_leader_that_slept_through_its_validity_does_not_use_the_answer_it_wakes_up_with() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.set_links(0, 0..3, Link::ResponsesHeld);
    sim.advance(TTL / 4);
    sim.set_links(0, 0..3, Link::Up);
    sim.advance_with_paused(0, TTL);
    sim.deliver_held(0);
    assert!(!sim.leads(0));
    assert_eq!(sim.end_reasons(0), [EndReason::Lapsed]);
}

#[test]
fn after_a_loss_the_candidate_campaigns_again() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.set_links(0, 0..3, Link::Cut);
    sim.advance(2 * TTL);
    assert!(!sim.leads(0));
    sim.set_links(0, 0..3, Link::Up);
    sim.advance(TTL + TTL / 2);
    assert!(sim.leads(0));
    assert!(sim.terms(0)[1] > sim.terms(0)[0]);
}

#[test]
fn a_lapsed_lease_is_released_only_after_the_work_has_stopped() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.ignore_stop_requests(0);
    sim.set_links(0, 0..2, Link::Cut);
    sim.advance(2 * TTL);
    assert_eq!(sim.end_reasons(0), [EndReason::Lapsed]);
    let released = |sim: &Simulator| {
        sim.count_requests(Duration::ZERO, |_, _, op| matches!(op, Operation::Release { .. }))
    };
    assert_eq!(released(&sim), 0);
    sim.set_links(0, 0..2, Link::Up);
    sim.advance(2 * TTL);
    assert_eq!((released(&sim), sim.leads(0)), (0, false), "nor does it campaign while the old work runs");
    sim.send_event(0, Event::WorkStopped);
    assert!(released(&sim) >= 3);
    sim.advance(TTL);
    assert!(sim.leads(0));
}

#[test]
fn a_resigning_leader_renews_until_its_work_has_stopped_and_then_releases() {
    assert_only_with_bug(Bug::ReleaseBeforeStop, |planted| {
        let mut sim = Simulator::with_leader(3, 1, planted);
        sim.ignore_stop_requests(0);
        sim.resign(0, Cooldown::Indefinite);
        sim.advance(3 * TTL);
        let early =
            sim.count_requests(Duration::ZERO, |_, _, op| matches!(op, Operation::Release { .. })) > 0;
        if !early {
            assert!(sim.leads(0), "the drain may be longer than the ttl");
            assert!(sim.participants[0].reported.contains(&Action::StopWork { reason: EndReason::Resigned }));
            sim.send_event(0, Event::WorkStopped);
            assert!(!sim.leads(0));
        }
        early
    });
}

#[test]
fn a_candidate_that_stands_back_leaves_the_lease_to_others_for_so_long() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.resign(0, Cooldown::For(2 * TTL));
    sim.advance(2 * TTL - Duration::from_millis(1));
    assert!(!sim.leads(0));
    sim.advance(TTL / 10);
    assert!(sim.leads(0));
}

#[test]
fn of_several_times_to_stand_back_the_longest_counts() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.ignore_stop_requests(0);
    sim.resign(0, Cooldown::For(2 * TTL));
    sim.resign(0, Cooldown::For(Duration::ZERO));
    sim.send_event(0, Event::WorkStopped);
    sim.resign(0, Cooldown::For(TTL / 2));
    sim.advance(2 * TTL - Duration::from_millis(1));
    assert!(!sim.leads(0));
    sim.advance(TTL / 10);
    assert!(sim.leads(0));
}

#[test]
fn a_candidate_that_withdrew_only_polls_until_it_is_told_to_campaign_again() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    let since = sim.now();
    sim.advance(3 * TTL);
    let is_proposal = |op: &Operation| !matches!(op, Operation::Observe { .. } | Operation::Release { .. });
    assert_eq!(sim.count_requests(since, |_, _, op| is_proposal(op)), 0);
    assert!(!sim.leads(0));
    sim.send_event(0, Event::Campaign);
    sim.advance(TTL / 10);
    assert!(sim.leads(0), "a released lease is taken at once, by who has watched it all the time");
}

#[test]
fn cooldown_can_be_limited_before_and_after_the_release() {
    let limit = Event::LimitCooldown { to: TTL };
    for events in [[limit, Event::WorkStopped], [Event::WorkStopped, limit]] {
        let mut sim = Simulator::with_leader(3, 1, Mutation::none());
        sim.send_event(0, limit);
        assert!(sim.leads(0));
        sim.ignore_stop_requests(0);
        sim.resign(0, Cooldown::For(100 * TTL));
        for event in events {
            sim.send_event(0, event);
        }
        sim.advance(TTL * 9 / 10);
        assert!(!sim.leads(0));
        sim.advance(TTL / 5);
        assert!(sim.leads(0));
    }
}
