//! Records that a voter removes, because their lease was released or their holder crashed: what it still
//! knows of them.

use std::time::Duration;

use quorate_proto::{Bug, Cooldown, GrantTerm, Mutation, Operation, VoterResponse};

use super::names::{acquire_and_release, grant, other_names};
use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};
use super::{assert_only_with_bug, assert_only_without_bug};

#[test]
fn release_removes_record_without_appearing_as_data_loss() {
    let instance_stays = |planted| {
        let mut sim = Simulator::with_standby(3, planted);
        sim.advance(10 * TTL);
        let before = sim.observe(0).memory.instance;
        sim.resign(0, Cooldown::Indefinite);
        sim.advance(12 * ONE_WAY_DELAY);
        sim.resign(1, Cooldown::Indefinite);
        sim.advance(TTL / 10);
        assert!(sim.voters.iter().all(|voter| voter.records() == 0));
        (sim.terms(1).len(), sim.observe(0).memory.instance) == (1, before)
    };
    assert!(instance_stays(Mutation::none()));
    assert!(
        !instance_stays(Mutation::bug(Bug::RemovedVersionForgotten)),
        "a caller that saw more sees a rollback"
    );
}

#[test]
fn handover_is_immediate_at_recently_restarted_voters() {
    assert_only_without_bug(Bug::RemovedTooEarly, |planted| {
        let mut sim = Simulator::with_standby(3, planted);
        for voter in 0..3 {
            sim.restart_empty(voter);
            sim.advance(TTL / 4);
        }
        assert!(sim.leads(0) && sim.voters_held_by(0) == 3);
        sim.resign(0, Cooldown::Indefinite);
        sim.advance(TTL / 100);
        sim.leads(1)
    });
}

#[test]
fn next_term_exceeds_term_of_removed_record() {
    assert_only_without_bug(Bug::RemovedTermForgotten, |planted| {
        let mut sim = Simulator::with_leader(3, 1, planted);
        sim.resign(0, Cooldown::Indefinite);
        sim.advance(TTL / 10);
        let before = sim.terms(0)[0];
        let seen = sim.observe(0).seen;
        let VoterResponse::Granted { term, .. } =
            sim.send_directly(0, grant(2, seen, GrantTerm::Proposed(1)))
        else {
            panic!("not granted")
        };
        term > before
    });
}

/// The voter that has kept its data still knows the ttl of a leader whose record it has removed.
#[test]
fn wait_after_data_loss_covers_ttl_of_removed_record() {
    assert_only_with_bug(Bug::RemovedTtlForgotten, |planted| {
        let mut sim = Simulator::with_leader(3, 3, planted);
        sim.resign(0, Cooldown::For(TTL / 100));
        sim.advance(ONE_WAY_DELAY * 10);
        sim.set_links(0, [2], Link::Cut);
        sim.advance(TTL / 5);
        assert_eq!((sim.leads(0), sim.voters[2].records()), (true, 0));
        sim.set_links(0, 0..3, Link::Cut);
        (0..2).for_each(|voter| sim.restart_empty(voter));
        // A process of another election, which cannot reach that voter, gives the other two a floor.
        sim.set_links(2, [2], Link::Cut);
        sim.participants[2].election = "another";
        sim.start_with_ttl(2, TTL / 2);
        sim.advance(TTL / 20);
        assert_eq!(sim.floors(2).len(), 2);
        sim.crash(2);
        sim.start_with_ttl(1, TTL / 2);
        sim.advance(TTL * 3 / 4);
        sim.leaders() == [0, 1]
    });
}

/// Removed records of one group share their numbers.
#[test]
fn removed_record_in_same_bucket_does_not_slow_handover() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let [other, _] = other_names();
    for voter in 0..5 {
        (0..=voter).for_each(|_| acquire_and_release(&mut sim, &other, voter));
    }
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(10 * ONE_WAY_DELAY);
    assert!(sim.leads(1));
}

#[test]
fn cleanup_keeps_only_records_of_live_holders() {
    assert_only_without_bug(Bug::ClearedUpUnseen, |planted| {
        let mut sim = Simulator::with_leader(3, 2, planted);
        sim.restart_empty(0);
        sim.advance(TTL / 2);
        for number in 0..1000 {
            let name = format!("lock-{number}");
            if number % 2 == 0 {
                acquire_and_release(&mut sim, &name, 0);
            } else {
                let seen = sim.observe_election(&name, 0).seen;
                sim.send_for_election(&name, 0, grant(number, seen, GrantTerm::Adopt(1)));
            }
        }
        assert_eq!(sim.voters[0].records(), 1001);
        sim.advance(20 * TTL);
        (sim.terms(0).len(), sim.voters_held_by(0), sim.voters[0].records()) == (1, 3, 1)
    });
}

#[test]
fn cleanup_keeps_live_record_between_renewals() {
    assert_only_without_bug(Bug::ClearedUpTooSoon, |planted| {
        let mut sim = Simulator::with_leader(3, 2, planted);
        let instance = sim.observe(0).memory.instance;
        for _ in 0..3 {
            let waited = sim.observe(0).memory.waited;
            let add = Duration::from_millis(1);
            let ttl = TTL;
            sim.send_for_election(
                "another",
                0,
                Operation::Join { instance, floor: None, add, waited, ttl, unused_for: Duration::ZERO },
            );
        }
        !sim.observe(0).seen.released
    });
}

/// The first count began before the holder's last renewal, and arrives after its version was stored.
#[test]
fn record_cleanup_does_not_count_time_waited_before_last_renewal() {
    assert_only_without_bug(Bug::StoredVersionCountedAtOnce, |planted| {
        let mut sim = Simulator::with_leader(3, 1, planted);
        sim.crash(0);
        // So that the server's clock does not show how recent the renewal is.
        sim.servers[0].time_us += 3_600_000_000;
        let seen = sim.observe_election("clears up", 0).seen;
        sim.send_for_election("clears up", 0, grant(31, seen, GrantTerm::Proposed(1)));
        let instance = seen.instance;
        let waited = sim.observe(0).memory.waited;
        let count = Operation::Join {
            instance,
            floor: None,
            add: 3 * TTL,
            waited,
            ttl: TTL,
            unused_for: Duration::ZERO,
        };
        sim.send_for_election("another", 0, count);
        !sim.observe(0).seen.released
    });
}

#[test]
fn leader_regains_voter_after_record_cleanup() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.start_in(1, "new");
    sim.advance(TTL / 10);
    sim.set_links(0, [2], Link::Cut);
    sim.advance(20 * TTL);
    assert_eq!((sim.leads(0), sim.voters[2].records()), (true, 1), "that of the other election");
    sim.set_links(0, [2], Link::Up);
    sim.advance(TTL);
    assert_eq!((sim.terms(0).len(), sim.voters_held_by(0)), (1, 3));
}
