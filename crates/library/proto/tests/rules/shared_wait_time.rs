//! Candidates that each live for less than a ttl: one continues the wait that another has begun.

use std::time::Duration;

use quorate_proto::{Ballot, Bug, Cooldown, Mutation, Operation, Standing, observer_wait};

use super::simulator::{ONE_WAY_DELAY, Simulator, TTL};

#[test]
fn concurrent_candidates_do_not_double_count_wait_time() {
    let waited = |planted| {
        let mut sim = Simulator::new(3, 4, planted);
        (0..4).for_each(|candidate| sim.start(candidate));
        sim.advance_until(3 * TTL, |sim| !sim.leaders().is_empty())
    };
    let honest = waited(Mutation::none());
    assert!((observer_wait(TTL)..observer_wait(TTL) + TTL / 10).contains(&honest), "{honest:?}");
    assert!(waited(Mutation::bug(Bug::WaitingCountedTwice)) < observer_wait(TTL));
}

#[test]
fn short_lived_processes_accumulate_wait_time() {
    for voters in [1, 3] {
        let mut sim = Simulator::new(voters, 1, Mutation::none());
        let begun = sim.now();
        while !sim.leads(0) && sim.now() - begun < 3 * TTL {
            sim.crash(0);
            sim.participants[0].clock.0 += 1;
            sim.start(0);
            sim.advance(TTL / 3);
        }
        let took = sim.now() - begun;
        assert!((observer_wait(TTL)..2 * TTL).contains(&took), "{took:?}");
        sim.crash(0);
        sim.start_in(0, "new");
        sim.advance(10 * ONE_WAY_DELAY);
        assert!(sim.leads(0), "from then on at once");
    }
}

/// The voter is needed when another one is lost, but only short-lived processes have run since its restart.
#[test]
fn restarted_voter_rejoins_with_only_short_jobs() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(TTL);
    sim.restart_empty(2);
    let mut worked = Duration::ZERO;
    let is_free = |sim: &mut Simulator| sim.observe_election("new", 2).standing == Standing::Member;
    while worked < 3 * TTL && (worked.is_zero() || !is_free(&mut sim)) {
        // On a new host each time, so that no mark helps.
        sim.participants[0].clock.0 += 1;
        sim.start(0);
        sim.advance(TTL / 50);
        assert!(sim.leads(0));
        sim.resign(0, Cooldown::Indefinite);
        sim.advance(TTL / 500);
        sim.crash(0);
        sim.advance(TTL);
        worked += TTL / 50;
    }
    assert!((observer_wait(TTL)..2 * TTL).contains(&worked), "{worked:?}");
}

#[test]
fn restarted_voter_rejoins_with_only_short_locks() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.crash(0);
    sim.restart_empty(2);
    sim.send_directly(2, Operation::observe(Some(1)));
    let begun = sim.now();
    while sim.observe_election("new", 2).standing != Standing::Member {
        assert!(sim.now() - begun < 2 * TTL);
        sim.start_expecting_free(1, "new");
        sim.advance(TTL / 200);
        assert!(sim.leads(1));
        sim.resign(1, Cooldown::Indefinite);
        sim.advance(10 * ONE_WAY_DELAY);
        sim.crash(1);
    }
}

/// Each lock is over after a round trip, long before the next instant at which the process polls.
#[test]
fn restarted_voter_rejoins_with_only_sporadic_short_locks() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.crash(0);
    sim.restart_empty(2);
    sim.send_directly(2, Operation::observe(Some(1)));
    sim.set_term_floor(2, 1);
    let begun = sim.now();
    while sim.observe_election("new", 2).standing != Standing::Member {
        assert!(sim.now() - begun < 3 * TTL);
        sim.start_expecting_free(1, "new");
        sim.advance(6 * ONE_WAY_DELAY);
        assert!(sim.leads(1));
        sim.resign(1, Cooldown::Indefinite);
        sim.advance(2 * ONE_WAY_DELAY);
        sim.crash(1);
        sim.advance(TTL / 10);
    }
}

#[test]
fn lock_using_cached_voter_state_stores_no_wait_time_on_release() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.crash(0);
    sim.restart_empty(2);
    sim.send_directly(2, Operation::observe(Some(1)));
    sim.set_term_floor(2, 1);
    sim.start_expecting_free(1, "new");
    sim.advance(TTL / 100);
    sim.resign(1, Cooldown::Indefinite);
    sim.advance(TTL / 100);
    assert_eq!(sim.observe(2).memory.waited, Duration::ZERO);
}

#[test]
fn lock_polls_voter_whose_cached_state_shows_data_loss() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.crash(0);
    sim.participants[1].election = "new";
    sim.warm_voter_cache(1);
    sim.restart_empty(0);
    let release = Operation::Release { ballot: Ballot(1) };
    let response = sim.send_for_election("new", 0, release);
    let now = sim.moment(1);
    sim.participants[1].known[0].as_mut().unwrap().record_response(&release, &response, now);
    sim.start_with_cached_voters(1);
    sim.advance(ONE_WAY_DELAY);
    assert!(!sim.observe(0).memory.has_floor, "a new memory has begun");
}

#[test]
fn duplicate_join_response_does_not_change_cached_wait_time() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.crash(0);
    sim.warm_voter_cache(1);
    let mut known = sim.participants[1].known[0].unwrap();
    let instance = known.memory.instance;
    let waited = known.memory.waited;
    let count =
        Operation::Join { instance, floor: None, add: TTL, waited, ttl: TTL, unused_for: Duration::ZERO };
    sim.advance(TTL);
    let counted = sim.moment(1);
    // The second one is a late duplicate.
    for _ in 0..2 {
        known.record_response(&count, &sim.send_directly(0, count), sim.moment(1));
        assert_eq!((known.memory.waited, known.waited_since), (sim.observe(0).memory.waited, counted));
        sim.advance(TTL);
    }
}
