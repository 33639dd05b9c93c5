//! Two clocks that diverge: a leader uses the faster one, an observer the slower.

use quorate_fakes::VoterModel;
use quorate_proto::{EndReason, Mutation};

use super::lab::{Lab, Link, TTL};

/// Its `CLOCK_BOOTTIME` advances by a ttl, and `CLOCK_MONOTONIC_RAW` does not.
fn suspend(lab: &mut Lab, participant: usize) {
    lab.participants[participant].ahead += TTL;
    lab.participants[participant].suspended += TTL;
}

#[test]
fn a_leader_that_was_suspended_does_not_believe_the_clock_that_stood_still() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    suspend(&mut lab, 0);
    lab.pass(TTL / 20);
    assert_eq!(lab.end_reasons(0), [EndReason::Lapsed]);
}

#[test]
fn an_observer_waits_until_both_of_its_clocks_have_counted_o() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.start(1);
    lab.pass(TTL);
    lab.crash(0);
    lab.voters.iter_mut().for_each(VoterModel::drop_keys);
    suspend(&mut lab, 1);
    lab.pass(TTL / 2);
    assert_eq!(lab.leaders(), [] as [usize; 0], "the boot clock alone has counted enough");
    lab.pass(TTL);
    assert_eq!(lab.leaders(), [1]);
}

#[test]
fn of_the_time_that_a_memory_has_existed_for_only_what_both_clocks_counted_is_added() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    lab.cut(0, [4], Link::Cut);
    lab.restart_empty(4);
    let restarted = lab.now();
    lab.pass(TTL / 10);
    suspend(&mut lab, 1);
    lab.pass(TTL / 2);
    let waited = lab.observe(4).memory.waited;
    assert!(waited > TTL / 4 && waited <= lab.now() - restarted, "{waited:?}");
}
