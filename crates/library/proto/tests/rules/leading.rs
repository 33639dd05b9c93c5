//! Leading (protocol.md, rules 6, 8 and 12, and the trip-wires).

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::{
    Action, Bug, CandidateSettings, Cooldown, EndReason, Event, Mutation, Operation, Timing, leader_validity,
};

use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

#[test]
fn leader_keeps_term_while_voters_are_healthy() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.advance(20 * TTL);
    assert_eq!(sim.terms(0).len(), 1);
    assert!(sim.remaining(0) > TTL / 2);
    assert_eq!(sim.voters_held_by(0), 5);
}

#[test]
fn leader_renews_and_polls_at_default_intervals() {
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
fn renew_interval_below_poll_interval_renews_once_per_poll() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    let timing = Timing { renew_interval: TTL / 50, ..sim.settings().timing };
    sim.start_with(0, CandidateSettings { timing, ..sim.settings() });
    sim.advance(2 * TTL);

    let since = sim.now();
    sim.advance(TTL);
    let confirms =
        sim.count_requests(since, |_, voter, op| voter == 0 && matches!(op, Operation::Confirm { .. }));
    assert!((19..=21).contains(&confirms), "{confirms}");
}

#[test]
fn unreachable_voter_does_not_increase_renewal_rate() {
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
fn many_elections_keep_renewal_rate_and_stagger_after_outage() {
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
fn renewal_validity_starts_at_send_time() {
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
fn leader_survives_one_frozen_voter_of_five() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, [3], Link::Cut);
    sim.advance(10 * TTL);
    assert!(sim.leads(0) && sim.terms(0).len() == 1);
    assert!(sim.remaining(0) > TTL / 2);
}

#[test]
fn leader_survives_brief_majority_outage() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, 0..4, Link::Cut);
    sim.advance(TTL / 2);
    sim.set_links(0, 0..4, Link::Up);
    sim.advance(TTL / 2);
    assert!(sim.leads(0) && sim.terms(0).len() == 1 && sim.end_reasons(0).is_empty());
}

#[test]
fn data_loss_at_majority_of_voters_ends_leadership_immediately() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.restart_empty(0);
    sim.restart_empty(1);
    sim.advance(TTL / 10);
    assert!(!sim.leads(0));
    assert_eq!(sim.end_reasons(0), [EndReason::Lost]);
}

#[test]
fn verification_succeeds_only_after_majority_reconfirms_lease() {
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
fn verification_fails_on_standby() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    sim.start(0);
    sim.send_event(0, Event::Verify { request: 7 });
    assert!(sim.participants[0].reported.contains(&Action::Verified { request: 7, term: None }));
}

#[test]
fn wall_clock_step_causes_step_down_and_reelection() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.participants[0].wall_ahead = Duration::from_millis(300);
    sim.advance(TTL / 10);
    assert_eq!(sim.end_reasons(0), [EndReason::ClockDiverged]);
    sim.advance(TTL / 10);
    assert!(sim.leads(0), "it released and was elected again");
}

#[test]
fn leader_detects_own_stopped_clock_from_voter_clocks() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.advance(TTL);
    // The voters' clocks count 4 s that the host's clocks do not.
    sim.servers.iter_mut().for_each(|server| server.time_us += 4_000_000);
    sim.advance(TTL / 10);
    assert_eq!(sim.end_reasons(0), [EndReason::ClockStood]);
}

#[test]
fn clock_step_at_one_voter_keeps_leader() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.servers[1].time_us += 60_000_000;
    sim.advance(3 * TTL);
    assert!(sim.leads(0) && sim.end_reasons(0).is_empty());
}

#[test]
fn clock_steps_at_two_of_five_voters_keep_leader() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, [3, 4], Link::Refused);
    sim.advance(TTL);
    sim.servers[..2].iter_mut().for_each(|server| server.time_us += 60_000_000);
    sim.advance(3 * TTL);
    assert!(sim.leads(0) && sim.end_reasons(0).is_empty());
}

#[test]
fn leader_stops_counting_voter_whose_last_renewal_expired() {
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
fn stale_renewal_denials_do_not_end_leadership() {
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
fn confirm_response_for_earlier_ballot_is_ignored() {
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
fn grant_does_not_count_towards_verification_quorum() {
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
