//! One of several voters on two servers: the other voters remember the new one (protocol.md §14, rules W1 to W4).

use std::time::Duration;

use quorate_proto::{Cooldown, Event, Mutation, Operation, PollOptions, Sighting};

use super::simulator::{ELECTION, Link, ONE_WAY_DELAY, Simulator, TTL};

/// Enough for an attempt that has to poll first.
const BRIEFLY: Duration = Duration::from_millis(20);
const OLD_SIDE: usize = 1;
const NEW_SIDE: usize = 2;

/// Candidate 0 has led and resigned, and the others have not started.
fn with_free_lease(voters: usize) -> Simulator {
    let mut sim = Simulator::with_leader(voters, 3, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(BRIEFLY);
    sim.crash(0);
    sim
}

/// Voter 0 has a new server for [`NEW_SIDE`], which polls it in another election until it can vote.
fn move_first_voter(sim: &mut Simulator) {
    sim.participants[NEW_SIDE].addresses = vec![sim.start_spare_server()];
    sim.start_in(NEW_SIDE, "other");
    sim.advance(TTL + TTL / 2);
}

/// Tells the other voters of newer data at voter 0 than any server has.
fn store_false_sighting(sim: &mut Simulator) {
    let began_us = sim.observe(0).memory.instance.time_us + 1;
    let options = PollOptions { sighting: Some(Sighting { voter: 0, began_us }), ..PollOptions::default() };
    for voter in 1..sim.voters.len() {
        sim.send_directly(voter, Operation::Observe { proposal: Some(1), options });
    }
}

fn assert_first_voter_is_sighted(sim: &mut Simulator) {
    let sighting = Sighting { voter: 0, began_us: sim.observe(0).memory.instance.time_us };
    assert_eq!([1, 2].map(|voter| sim.observe(voter).memory.sighting), [Some(sighting); 2]);
}

/// The voters at which the participant has verified or renewed its lease since this time.
fn confirmed_voters(sim: &Simulator, participant: usize, since: Duration) -> Vec<usize> {
    let confirms = |voter| {
        sim.count_requests(since, |from, to, operation| {
            (from, to) == (participant, voter) && matches!(operation, Operation::Confirm { .. })
        })
    };
    (0..sim.voters.len()).filter(|&voter| confirms(voter) > 0).collect()
}

#[test]
fn former_server_elects_nobody_once_new_server_can_vote() {
    for voters in [3, 5] {
        let mut sim = with_free_lease(voters);
        move_first_voter(&mut sim);
        let began = sim.now();
        sim.start(OLD_SIDE);
        sim.advance_until(BRIEFLY, |sim| sim.leads(OLD_SIDE));
        assert_eq!(confirmed_voters(&sim, OLD_SIDE, began), Vec::from_iter(1..=voters / 2 + 1));
    }
}

#[test]
fn lock_without_poll_learns_of_new_server_from_grant() {
    let mut sim = with_free_lease(3);
    sim.participants[OLD_SIDE].election = "lock";
    sim.warm_voter_cache(OLD_SIDE);
    move_first_voter(&mut sim);
    let began = sim.now();
    sim.start_with_cached_voters(OLD_SIDE);
    sim.advance_until(BRIEFLY, |sim| sim.leads(OLD_SIDE));
    assert_eq!(confirmed_voters(&sim, OLD_SIDE, began), [1, 2]);
}

#[test]
fn former_server_does_not_stand_in_for_voter_that_rival_holds() {
    let mut sim = with_free_lease(3);
    move_first_voter(&mut sim);
    sim.set_links(NEW_SIDE, [1], Link::Cut);
    sim.start_in(NEW_SIDE, ELECTION);
    sim.advance_until(TTL, |sim| sim.leads(NEW_SIDE));
    sim.start(OLD_SIDE);
    sim.advance(3 * TTL);
    assert_eq!(sim.leaders(), [NEW_SIDE]);
}

#[test]
fn leader_adopts_new_server_only_after_other_voters_know_of_it() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    let spare = sim.start_spare_server();
    sim.participants[0].addresses = vec![spare];
    sim.set_links(0, [1], Link::NoObserve);
    sim.advance(TTL / 4);
    assert_eq!(sim.voters[spare].held(), 0);
    sim.set_links(0, [1], Link::Up);
    sim.advance_until(TTL / 5, |sim| sim.voters[spare].held() > 0);
}

/// The lock's first polls are later than its process's knowledge of the new server, but carry no sighting.
#[test]
fn lock_gives_floor_to_known_server_only_after_other_voters_know_of_it() {
    let mut sim = with_free_lease(3);
    sim.restart_empty(0);
    sim.send_directly(0, Operation::observe(Some(1)));
    sim.warm_voter_cache(NEW_SIDE);
    sim.start_with_cached_voters(NEW_SIDE);
    sim.advance(ONE_WAY_DELAY);
    sim.set_links(NEW_SIDE, [1, 2], Link::NoObserve);
    sim.advance(BRIEFLY);
    assert!(!sim.observe(0).memory.has_floor);

    // A lock's second round of polls follows at once.
    sim.crash(NEW_SIDE);
    sim.set_links(NEW_SIDE, [1, 2], Link::Up);
    sim.start_with_cached_voters(NEW_SIDE);
    sim.advance(BRIEFLY);
    assert!(sim.observe(0).memory.has_floor);
    assert_first_voter_is_sighted(&mut sim);
}

#[test]
fn polls_before_response_of_new_server_is_handled_give_no_floor() {
    let mut sim = with_free_lease(3);
    sim.restart_empty(0);
    sim.set_links(NEW_SIDE, [0], Link::ResponsesHeld);
    sim.start(NEW_SIDE);
    sim.advance(BRIEFLY);
    let (id, response) = sim.participants[NEW_SIDE].held.remove(0);
    let received = sim.moment(NEW_SIDE);
    sim.advance(ONE_WAY_DELAY);
    sim.force_poll(NEW_SIDE, 1);
    sim.force_poll(NEW_SIDE, 2);
    sim.set_links(NEW_SIDE, [0], Link::Up);
    sim.set_links(NEW_SIDE, [1, 2], Link::NoObserve);
    sim.send_event(NEW_SIDE, Event::Response { id, received, response });
    sim.advance(BRIEFLY);
    assert!(!sim.observe(0).memory.has_floor);
}

/// A candidate only reads while the holder's TTL is incompatible with its own.
#[test]
fn read_only_polls_give_no_floor() {
    let mut sim = Simulator::with_leader(3, 3, Mutation::none());
    sim.set_links(0, [0], Link::Refused);
    sim.start_with_ttl(NEW_SIDE, 3 * TTL);
    sim.advance(TTL);
    sim.restart_empty(0);
    sim.send_directly(0, Operation::observe(Some(1)));
    sim.advance(TTL);

    sim.resign(0, Cooldown::Indefinite);
    let resigned = sim.now();
    while !sim.observe(0).memory.has_floor {
        assert!(sim.now() < resigned + TTL);
        sim.advance(ONE_WAY_DELAY);
    }
    assert_first_voter_is_sighted(&mut sim);
}

#[test]
fn leader_keeps_lease_that_relies_on_superseded_voter() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    store_false_sighting(&mut sim);
    sim.set_links(0, [2], Link::Cut);
    sim.advance(3 * TTL);
    assert!(sim.leads(0) && sim.end_reasons(0).is_empty());
}

#[test]
fn false_sighting_causes_no_outage_when_another_voter_fails() {
    for (voters, link) in [(3, Link::Refused), (3, Link::Cut), (5, Link::Refused)] {
        let mut sim = with_free_lease(voters);
        store_false_sighting(&mut sim);
        sim.set_links(OLD_SIDE, voters / 2 + 1..voters, link);
        sim.start(OLD_SIDE);
        sim.advance_until(TTL / 5, |sim| sim.leads(OLD_SIDE));
    }
}

#[test]
fn false_sighting_causes_no_outage_when_another_voter_refuses_writes() {
    let mut sim = with_free_lease(3);
    store_false_sighting(&mut sim);
    sim.set_links(OLD_SIDE, [2], Link::WritesFail);
    sim.start(OLD_SIDE);
    sim.advance_with_slow_responses(OLD_SIDE, BRIEFLY);
    assert!(sim.leads(OLD_SIDE));
}

#[test]
fn false_sighting_ends_after_ten_minutes() {
    let mut sim = with_free_lease(3);
    store_false_sighting(&mut sim);
    sim.advance(Duration::from_secs(599));
    assert!(sim.observe(1).memory.sighting.is_some());
    sim.advance(Duration::from_secs(1));
    assert_eq!(sim.observe(1).memory.sighting, None);
}

#[test]
fn restarted_voter_stands_in_for_voter_that_missed_release() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.restart_empty(0);
    sim.advance(2 * TTL);
    assert_eq!(sim.observe(1).memory.sighting.unwrap().voter, 0);
    sim.set_links(0, [2], Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(BRIEFLY, |sim| sim.leads(1));
}

#[test]
fn idle_process_polls_voter_that_has_restarted_since_its_last_poll() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.participants[1].election = "lock";
    sim.warm_voter_cache(1);
    let outdated = sim.participants[1].known[2];
    sim.restart_empty(2);
    sim.advance(2 * TTL);
    sim.warm_voter_cache(1);
    sim.participants[1].known[2] = outdated;

    let began = sim.now();
    sim.start_with_cached_voters(1);
    let polls = sim.count_requests(began, |from, to, operation| {
        (from, to) == (1, 2)
            && matches!(operation, Operation::Observe { options, .. } if options.address_check_ttl.is_some())
    });
    assert_eq!(polls, 1);
    sim.advance(4 * ONE_WAY_DELAY);
    assert!(sim.leads(1));
}
