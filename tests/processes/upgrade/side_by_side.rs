//! This version and the last release, in any mixture.

use nix::sys::signal::Signal;
use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Launch, Voters, eventually, leader_and_standby, memory_field, record};

use crate::safety::verify::{assert_takes_over_by_release, promised_end};
use crate::upgrade::harness::Program::{Current, Last};
use crate::upgrade::harness::{LONG_TTL, Program, Rollout, TTL};

#[test]
#[ignore = "tier 2"]
fn rolling_upgrade_and_rollback_hand_over_promptly() {
    let Some(mut rollout) = Rollout::new(LONG_TTL) else { return };
    for _ in 0..3 {
        rollout.start(Last);
    }
    rollout.await_leader();
    for program in [Current, Last, Current] {
        for _ in 0..3 {
            rollout.replace(program);
        }
    }
    rollout.end_all();
}

#[test]
#[ignore = "tier 2"]
fn failover_between_versions_waits_for_lease_expiry() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.lead(Last);
    for program in [Current, Last, Current] {
        rollout.start(program);
        let until = rollout.crash();
        rollout.await_successor(until);
    }
    rollout.end_all();
}

fn keeps_leading_while_voters_restart(leader: Program, standby: Program) {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.lead(leader);
    rollout.start(standby);
    let sampler = rollout.sampler();
    for (index, data) in [RestartData::Empty, RestartData::Saved, RestartData::Empty].into_iter().enumerate()
    {
        let before = memory_field(&rollout.voters.servers[index], ":instance");
        rollout.voters.servers[index].restart(data).unwrap();
        let server = &rollout.voters.servers[index];
        eventually("it has rejoined", || {
            memory_field(server, ":instance") != before
                && !memory_field(server, ":floor").is_empty()
                && record(server).is_some()
                && rollout.leader().holds(3)
        });
        rollout.assert_same_term();
    }
    rollout.terminate(0);
    rollout.await_leader();
    sampler.finish();
    rollout.end_all();
}

#[test]
#[ignore = "tier 2"]
fn last_release_leader_survives_voter_restarts_and_hands_over() {
    keeps_leading_while_voters_restart(Last, Current);
}

#[test]
#[ignore = "tier 2"]
fn current_version_leader_survives_voter_restarts_and_hands_over() {
    keeps_leading_while_voters_restart(Current, Last);
}

#[test]
#[ignore = "tier 2"]
fn last_release_standby_waits_for_verify_promise() {
    let Some(program) = Last.built() else { return };
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [leader, standby] = leader_and_standby(|identity| {
        let launch = Launch::new(identity, voters.urls(), LONG_TTL);
        if identity == "leader" { launch } else { launch.with_program(program) }
    });
    let end = promised_end(&leader, leader.term().unwrap(), "&forMs=1500");
    leader.signal(Signal::SIGTERM);
    assert_takes_over_by_release(&standby, end);
}
