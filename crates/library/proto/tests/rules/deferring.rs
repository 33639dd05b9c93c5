//! Candidates that leave a free election to others: for a pause, a switchover or priorities.

use std::time::Duration;

use quorate_proto::{Cooldown, Event, Mutation, Operation, observer_wait};

use super::lab::{Lab, ONE_WAY, TTL};

fn defer(lab: &mut Lab, participant: usize, by: Duration) {
    lab.send_event(participant, Event::Defer { by });
}

#[test]
fn of_several_standbys_the_one_that_does_not_wait_is_the_next_leader() {
    for next in 1..=3 {
        let mut lab = Lab::with_standbys(3, 3, Mutation::none());
        (0..=3).filter(|&other| other != next).for_each(|other| defer(&mut lab, other, TTL / 5));
        lab.resign(0, Cooldown::For(Duration::ZERO));
        let took = lab.pass_until(TTL, |lab| lab.leaders() == [next]);
        assert!(took <= Duration::from_millis(20), "{took:?}");
        lab.pass(TTL);
        assert_eq!(lab.leaders(), [next], "nobody takes it away");
    }
}

#[test]
fn if_that_one_is_gone_another_leads_when_its_wait_is_over() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    defer(&mut lab, 2, TTL / 5);
    lab.crash(1);
    lab.resign(0, Cooldown::ForGood);
    let took = lab.pass_until(TTL, |lab| lab.leaders() == [2]);
    assert!(took >= TTL / 5 && took <= TTL / 4, "{took:?}");

    // After a crash the delay begins when the lease may be taken.
    lab.start(1);
    lab.pass(TTL / 2);
    defer(&mut lab, 1, TTL / 5);
    lab.crash(2);
    let took = lab.pass_until(2 * TTL, |lab| lab.leaders() == [1]);
    assert!(took >= TTL && took <= observer_wait(TTL) + TTL / 5 + TTL / 10, "{took:?}");
}

#[test]
fn a_candidate_that_defers_for_ever_does_not_lead_but_helps_voters_until_told_otherwise() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    defer(&mut lab, 0, Duration::MAX);
    lab.pass(TTL);
    assert!(lab.leads(0), "a leadership goes on");
    lab.resign(0, Cooldown::For(Duration::ZERO));
    lab.pass(TTL / 2);
    lab.restart_empty(2);
    lab.pass(3 * TTL);
    assert_eq!(lab.leaders(), [] as [usize; 0]);
    assert!(lab.observe(2).memory.has_floor, "it may vote again");
    defer(&mut lab, 0, Duration::ZERO);
    let took = lab.pass_until(TTL, |lab| lab.leads(0));
    assert!(took <= Duration::from_millis(20), "{took:?}");

    defer(&mut lab, 0, Duration::MAX);
    lab.resign(0, Cooldown::For(Duration::ZERO));
    lab.pass(TTL);
    defer(&mut lab, 0, TTL / 5);
    let took = lab.pass_until(TTL, |lab| lab.leads(0));
    assert!(took >= TTL / 5 && took <= TTL / 4, "those who go first have their time after that: {took:?}");
}

#[test]
fn a_queued_candidate_asks_only_in_its_turn_and_polls_first() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    lab.send_event(1, Event::Queued);
    lab.send_event(2, Event::Queued);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL);
    assert_eq!(lab.leaders(), [] as [usize; 0]);
    // Each has seen the lease free. For the second one that is old news when its turn comes.
    let mut took = Vec::new();
    for next in [1, 2] {
        lab.send_event(next, Event::Turn { has_waited: true });
        took.push(lab.pass_until(TTL, |lab| lab.leaders() == [next]));
        lab.resign(next, Cooldown::ForGood);
        lab.pass(Duration::from_millis(10));
    }
    assert_eq!(took[0], took[1], "no attempt has failed");
}

/// The time from a release until a waiter leads, if its turn comes so long after the release was sent.
fn passes_on_in(turn_after: Duration) -> Duration {
    let mut lab = Lab::with_standbys(3, 1, Mutation::none());
    lab.send_event(1, Event::Queued);
    let released = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(turn_after);
    lab.send_event(1, Event::Turn { has_waited: true });
    while lab.leaders() != [1] {
        assert!(lab.now() < released + TTL);
        lab.pass(ONE_WAY);
    }
    lab.now() - released
}

#[test]
fn a_waiter_in_its_turn_leads_three_round_trips_after_the_release() {
    let round_trip = 2 * ONE_WAY;
    assert_eq!(passes_on_in(ONE_WAY), 3 * round_trip);
    assert_eq!(passes_on_in(round_trip), 3 * round_trip, "the notifications overtake the turn");
}

#[test]
fn a_queued_candidate_does_not_poll_because_of_a_notification() {
    let mut lab = Lab::with_standbys(3, 1, Mutation::none());
    lab.send_event(1, Event::Queued);
    lab.asked.clear();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(20 * ONE_WAY);
    assert!(lab.asked.iter().all(|&(_, participant, ..)| participant == 0), "{:?}", lab.asked);
}

#[test]
fn a_waiter_that_relied_on_the_release_before_the_last_polls_again_without_a_pause() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    lab.send_event(2, Event::Queued);
    lab.resign(0, Cooldown::ForGood);
    // The waiter reads of this release only together with its turn, when another holds the lease.
    lab.pass_without(2, 20 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    lab.asked.clear();
    lab.send_event(2, Event::Turn { has_waited: true });
    lab.pass(2 * ONE_WAY);
    assert!(lab.asked.iter().any(|asked| matches!(asked, (_, 2, _, Operation::Grant { .. }))));
    lab.resign(1, Cooldown::ForGood);
    lab.pass(8 * ONE_WAY);
    assert_eq!(lab.leaders(), [2]);
}
