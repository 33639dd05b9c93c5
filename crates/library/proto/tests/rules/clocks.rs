//! Two clocks that diverge: a leader uses the faster one, an observer the slower.

use quorate_fakes::VoterModel;
use quorate_proto::{EndReason, Mutation};

use super::lab::{Link, Simulator, TTL};

/// Its `CLOCK_BOOTTIME` advances by a ttl, and `CLOCK_MONOTONIC_RAW` does not.
fn suspend(sim: &mut Simulator, participant: usize) {
    sim.participants[participant].ahead += TTL;
    sim.participants[participant].suspended += TTL;
}

#[test]
fn a_leader_that_was_suspended_does_not_believe_the_clock_that_stood_still() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    suspend(&mut sim, 0);
    sim.advance(TTL / 20);
    assert_eq!(sim.end_reasons(0), [EndReason::Lapsed]);
}

#[test]
fn an_observer_waits_until_both_of_its_clocks_have_counted_o() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.start(1);
    sim.advance(TTL);
    sim.crash(0);
    sim.voters.iter_mut().for_each(VoterModel::drop_keys);
    suspend(&mut sim, 1);
    sim.advance(TTL / 2);
    assert_eq!(sim.leaders(), [] as [usize; 0], "the boot clock alone has counted enough");
    sim.advance(TTL);
    assert_eq!(sim.leaders(), [1]);
}

#[test]
fn of_the_time_that_a_memory_has_existed_for_only_what_both_clocks_counted_is_added() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    sim.set_links(0, [4], Link::Cut);
    sim.restart_empty(4);
    let restarted = sim.now();
    sim.advance(TTL / 10);
    suspend(&mut sim, 1);
    sim.advance(TTL / 2);
    let waited = sim.observe(4).memory.waited;
    assert!(waited > TTL / 4 && waited <= sim.now() - restarted, "{waited:?}");
}
