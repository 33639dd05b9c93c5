//! Rule 10: a restarted process releases the ballot of its dead predecessor.

use std::time::Duration;

use quorate_fakes::BallotStoreModel;
use quorate_proto::{Ballot, Bug, Event, Mutation, Operation};

use super::assert_only_without_bug;
use super::promises::{MAX_HANDOVER_TIME, promise};
use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

fn holder(sim: &mut Simulator) -> Ballot {
    sim.observe(0).seen.holder.unwrap()
}

/// Kills participant 0, and starts its next process.
fn restart(sim: &mut Simulator) {
    sim.crash(0);
    sim.start(0);
}

/// The voters to which participant 0 has sent a release of this ballot.
fn released_at(sim: &Simulator, dead: Ballot) -> Vec<usize> {
    let is_released_at = |&voter: &usize| {
        sim.count_requests(Duration::ZERO, |sender, to, operation| {
            (sender, to) == (0, voter)
                && matches!(*operation, Operation::Release { ballot } if ballot == dead)
        }) > 0
    };
    (0..sim.voters.len()).filter(is_released_at).collect()
}

/// How long it takes until anybody leads.
fn failover(sim: &mut Simulator) -> Duration {
    sim.advance_until(2 * TTL, |sim| !sim.leaders().is_empty())
}

#[test]
fn dead_ballot_is_released_at_once_where_already_observed() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    let ballot = holder(&mut sim);
    restart(&mut sim);
    sim.advance(TTL / 10);
    assert_eq!(released_at(&sim, ballot), [0; 0]);

    sim.send_event(0, Event::PredecessorDied { ballot });
    assert_eq!(released_at(&sim, ballot), [0, 1, 2]);
    assert!(failover(&mut sim) < MAX_HANDOVER_TIME);
}

#[test]
fn dead_ballot_is_released_later_where_poll_shows_it() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    let ballot = holder(&mut sim);
    sim.set_links(0, 0..3, Link::Refused);
    restart(&mut sim);
    sim.send_event(0, Event::PredecessorDied { ballot });
    sim.advance(TTL / 10);
    assert_eq!(released_at(&sim, ballot), [0; 0]);

    sim.set_links(0, [2], Link::Up);
    sim.advance(TTL / 5);
    assert_eq!(released_at(&sim, ballot), [2]);

    sim.set_links(0, 0..3, Link::Up);
    assert!(failover(&mut sim) < TTL / 5);
}

#[test]
fn dead_ballot_release_leaves_later_leader_alone() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    let ballot = holder(&mut sim);
    sim.crash(0);
    failover(&mut sim);
    let restarted = sim.now();
    sim.start(0);
    sim.advance(4 * ONE_WAY_DELAY);

    sim.send_event(0, Event::PredecessorDied { ballot });
    sim.advance(2 * TTL);
    let later = holder(&mut sim);
    let releases = sim.count_requests(
        restarted,
        |_, _, operation| matches!(*operation, Operation::Release { ballot } if ballot == later),
    );
    assert_eq!((releases, sim.leaders(), sim.terms(1).len()), (0, vec![1], 1));
}

#[test]
fn promised_time_survives_restart_of_crashed_leader() {
    assert_only_without_bug(Bug::StoredBallotSurvivesPromise, |planted| {
        let mut sim = Simulator::with_standby(3, planted);
        let mut store = BallotStoreModel::default();
        store.on_elected(holder(&mut sim));
        store.on_promise(sim.settings().planted);
        let promised = promise(&mut sim, TTL / 2).unwrap();

        restart(&mut sim);
        if let Some(ballot) = store.on_restart() {
            sim.send_event(0, Event::PredecessorDied { ballot });
        }
        failover(&mut sim) > promised
    });
}
