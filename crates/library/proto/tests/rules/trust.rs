//! What changes if the servers are trusted (protocol.md §10).

use std::time::Duration;

use quorate_proto::{Mutation, TrustServers, observer_wait};

use super::simulator::{Link, Simulator, TTL};

const SHORT: Duration = Duration::from_millis(100);

/// Candidate 0 leads at one voter.
fn with_leader(trust: TrustServers) -> Simulator {
    let mut sim = Simulator::new(1, 2, Mutation::none()).trusting(trust);
    sim.start(0);
    sim.advance_until(2 * TTL, |sim| sim.leads(0));
    sim
}

#[test]
fn trust_data_standby_restarts_expiry_wait_after_poll_error() {
    let mut sim = with_leader(TrustServers::Data);
    sim.start(1);
    sim.advance(TTL / 2);
    sim.set_links(0, [0], Link::Cut);
    sim.advance(TTL / 10);
    let file = sim.voters[0].clone();
    // Renewals that the standby does not see, and that the server then loses.
    sim.set_links(0, [0], Link::Up);
    sim.set_links(1, [0], Link::Cut);
    sim.advance(2 * TTL);
    sim.set_links(0, [0], Link::Cut);
    sim.voters[0] = file;
    sim.restart_with_data(0);
    sim.set_links(1, [0], Link::Up);
    assert!(sim.leads(0));
    sim.advance_until(2 * TTL, |sim| sim.leads(1));
    assert!(!sim.leads(0));
}

#[test]
fn trust_data_ignores_wait_time_from_restored_snapshot() {
    let mut sim = with_leader(TrustServers::Data);
    sim.participants[1].clock = sim.participants[0].clock;
    sim.set_links(0, [0], Link::Cut);
    assert_eq!(sim.try_lock(1, TTL, SHORT), None);
    let file = sim.voters[0].clone();
    sim.set_links(0, [0], Link::Up);
    sim.advance(2 * TTL);
    sim.set_links(0, [0], Link::Cut);
    sim.voters[0] = file;
    assert_eq!(sim.try_lock(1, TTL, SHORT), None);
    assert!(sim.leads(0));
}

#[test]
fn trust_data_accumulates_wait_across_short_lock_attempts() {
    let mut sim = Simulator::new(3, 2, Mutation::none()).trusting(TrustServers::Data);
    assert_eq!(sim.try_lock(1, TTL, SHORT), None);
    sim.advance(observer_wait(TTL));
    assert!(sim.try_lock(1, TTL, SHORT).is_some());
    sim.start(0);
    sim.advance_until(TTL, |sim| sim.leads(0));
    sim.crash(0);
    sim.advance(observer_wait(TTL));
    assert_eq!(sim.try_lock(1, TTL, SHORT), None);
    sim.advance(observer_wait(TTL));
    assert!(sim.try_lock(1, TTL, SHORT).is_some());
}

#[test]
fn trust_all_new_candidate_leads_when_lease_key_expires() {
    let mut sim = with_leader(TrustServers::All);
    sim.crash(0);
    sim.advance(TTL / 2 + Duration::from_millis(77));
    sim.start(1);
    sim.advance(SHORT);
    let wait_estimate = sim.participants[1].candidate.as_ref().unwrap().wait_estimate(sim.moment(1)).unwrap();
    let took = sim.advance_until(TTL / 2, |sim| sim.leads(1));
    assert!(
        took > TTL / 3 && wait_estimate.wait.abs_diff(took) < Duration::from_millis(20),
        "{wait_estimate:?}, {took:?}"
    );
}
