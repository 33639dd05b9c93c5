//! Candidates that leave a free election to others: for a pause, a switchover or priorities.

use std::time::Duration;

use quorate_proto::{Cooldown, Event, Mutation, Operation, observer_wait};

use super::simulator::{ONE_WAY_DELAY, Simulator, TTL};

fn defer(sim: &mut Simulator, participant: usize, by: Duration) {
    sim.send_event(participant, Event::Defer { by });
}

#[test]
fn only_standby_without_campaign_delay_wins_handover() {
    for next in 1..=3 {
        let mut sim = Simulator::with_standbys(3, 3, Mutation::none());
        (0..=3).filter(|&other| other != next).for_each(|other| defer(&mut sim, other, TTL / 5));
        sim.resign(0, Cooldown::For(Duration::ZERO));
        let took = sim.advance_until(TTL, |sim| sim.leaders() == [next]);
        assert!(took <= Duration::from_millis(20), "{took:?}");
        sim.advance(TTL);
        assert_eq!(sim.leaders(), [next], "nobody takes it away");
    }
}

#[test]
fn deferring_standby_leads_if_preferred_standby_crashed() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    defer(&mut sim, 2, TTL / 5);
    sim.crash(1);
    sim.resign(0, Cooldown::Indefinite);
    let took = sim.advance_until(TTL, |sim| sim.leaders() == [2]);
    assert!(took >= TTL / 5 && took <= TTL / 4, "{took:?}");

    // After a crash the delay begins when the lease may be taken.
    sim.start(1);
    sim.advance(TTL / 2);
    defer(&mut sim, 1, TTL / 5);
    sim.crash(2);
    let took = sim.advance_until(2 * TTL, |sim| sim.leaders() == [1]);
    assert!(took >= TTL && took <= observer_wait(TTL) + TTL / 5 + TTL / 10, "{took:?}");
}

#[test]
fn paused_candidate_readmits_voters_but_does_not_campaign() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    defer(&mut sim, 0, Duration::MAX);
    sim.advance(TTL);
    assert!(sim.leads(0), "a leadership goes on");
    sim.resign(0, Cooldown::For(Duration::ZERO));
    sim.advance(TTL / 2);
    sim.restart_empty(2);
    sim.advance(3 * TTL);
    assert_eq!(sim.leaders(), [] as [usize; 0]);
    assert!(sim.observe(2).memory.has_floor, "it may vote again");
    defer(&mut sim, 0, Duration::ZERO);
    let took = sim.advance_until(TTL, |sim| sim.leads(0));
    assert!(took <= Duration::from_millis(20), "{took:?}");

    defer(&mut sim, 0, Duration::MAX);
    sim.resign(0, Cooldown::For(Duration::ZERO));
    sim.advance(TTL);
    defer(&mut sim, 0, TTL / 5);
    let took = sim.advance_until(TTL, |sim| sim.leads(0));
    assert!(took >= TTL / 5 && took <= TTL / 4, "those who go first have their time after that: {took:?}");
}

#[test]
fn queued_candidate_awaits_turn_and_polls_before_campaigning() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    sim.send_event(1, Event::Queued);
    sim.send_event(2, Event::Queued);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(TTL);
    assert_eq!(sim.leaders(), [] as [usize; 0]);
    // Each has seen the lease free. For the second one that is old news when its turn comes.
    let mut took = Vec::new();
    for next in [1, 2] {
        sim.send_event(next, Event::Turn { has_waited: true });
        took.push(sim.advance_until(TTL, |sim| sim.leaders() == [next]));
        sim.resign(next, Cooldown::Indefinite);
        sim.advance(Duration::from_millis(10));
    }
    assert_eq!(took[0], took[1], "no attempt has failed");
}

/// The time from a release until a waiter leads, if its turn comes `turn_after` after the release was sent.
fn handover_latency(turn_after: Duration) -> Duration {
    let mut sim = Simulator::with_standbys(3, 1, Mutation::none());
    sim.send_event(1, Event::Queued);
    let released = sim.now();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(turn_after);
    sim.send_event(1, Event::Turn { has_waited: true });
    while sim.leaders() != [1] {
        assert!(sim.now() < released + TTL);
        sim.advance(ONE_WAY_DELAY);
    }
    sim.now() - released
}

#[test]
fn next_waiter_leads_three_round_trips_after_release() {
    let round_trip = 2 * ONE_WAY_DELAY;
    assert_eq!(handover_latency(ONE_WAY_DELAY), 3 * round_trip);
    assert_eq!(handover_latency(round_trip), 3 * round_trip, "the notifications overtake the turn");
}

#[test]
fn queued_candidate_does_not_poll_on_release_notification() {
    let mut sim = Simulator::with_standbys(3, 1, Mutation::none());
    sim.send_event(1, Event::Queued);
    sim.requests.clear();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(20 * ONE_WAY_DELAY);
    assert!(sim.requests.iter().all(|&(_, participant, ..)| participant == 0), "{:?}", sim.requests);
}

#[test]
fn waiter_retries_without_backoff_after_stale_release_notification() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    sim.send_event(2, Event::Queued);
    sim.resign(0, Cooldown::Indefinite);
    // The waiter reads of this release only together with its turn, when another holds the lease.
    sim.advance_with_paused(2, 20 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [1]);
    sim.requests.clear();
    sim.send_event(2, Event::Turn { has_waited: true });
    sim.advance(2 * ONE_WAY_DELAY);
    assert!(sim.requests.iter().any(|requests| matches!(requests, (_, 2, _, Operation::Grant { .. }))));
    sim.resign(1, Cooldown::Indefinite);
    sim.advance(8 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [2]);
}
