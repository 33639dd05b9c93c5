//! Rules 9 and 10: how a leadership ends, and when there may be another.

use std::time::Duration;

use quorate_proto::{Action, Bug, Cooldown, EndReason, Event, Mutation, Operation, leader_validity};

use super::assert_only_with_bug;
use super::simulator::{Link, Simulator, TTL};

#[test]
fn unrenewed_leadership_ends_exactly_at_lease_expiry() {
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
fn resumed_leader_ignores_renewal_response_after_expiry() {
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
fn candidate_campaigns_again_after_losing_lease() {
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
fn expired_lease_is_released_only_after_work_stops() {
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
fn resigning_leader_renews_until_work_stops() {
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
fn resigned_candidate_does_not_campaign_during_cooldown() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.resign(0, Cooldown::For(2 * TTL));
    sim.advance(2 * TTL - Duration::from_millis(1));
    assert!(!sim.leads(0));
    sim.advance(TTL / 10);
    assert!(sim.leads(0));
}

#[test]
fn longest_requested_cooldown_applies() {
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
fn withdrawn_candidate_only_polls_until_campaign_resumes() {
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
