//! Two clocks that diverge: a leader uses the faster one, an observer the slower.

use quorate_fakes::VoterModel;
use quorate_proto::{EndReason, Mutation};

use super::simulator::{Link, Simulator, TTL};

/// The participant's `CLOCK_BOOTTIME` advances by a ttl, and `CLOCK_MONOTONIC_RAW` does not.
fn suspend(sim: &mut Simulator, participant: usize) {
    sim.participants[participant].ahead += TTL;
    sim.participants[participant].suspended += TTL;
}

#[test]
fn lease_expires_while_leader_host_is_suspended() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    suspend(&mut sim, 0);
    sim.advance(TTL / 20);
    assert_eq!(sim.end_reasons(0), [EndReason::Lapsed]);
}

#[test]
fn standby_waits_for_expiry_on_both_clocks() {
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
fn suspended_time_does_not_add_to_voter_data_age() {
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
