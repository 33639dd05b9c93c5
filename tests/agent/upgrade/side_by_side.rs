//! This version and an earlier one, in any mixture.

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Launch, eventually, memory_field, record, throughout};

use crate::upgrade::harness::Program::{Format1, Format2, Present};
use crate::upgrade::harness::{LONG_TTL, MEMORY_KEY, Program, Rollout, TTL, with_releases};

fn replace_forward_and_back(mut rollout: Rollout, released: Program) {
    for _ in 0..3 {
        rollout.start(released);
    }
    rollout.await_leader();
    for program in [Present, released, Present] {
        for _ in 0..3 {
            rollout.replace(program);
        }
    }
    rollout.end_all();
}

fn rolling_upgrade_and_rollback_hand_over_promptly(release: Program) {
    let Some(rollout) = Rollout::new(LONG_TTL) else { return };
    replace_forward_and_back(rollout, release);
}
with_releases!(rolling_upgrade_and_rollback_hand_over_promptly, of_8712a15: Format2);

#[test]
#[ignore = "needs a released program"]
fn rolling_upgrade_works_on_records_of_1723ee8() {
    let Some(mut rollout) = Rollout::new(LONG_TTL) else { return };
    rollout.lead(Format1);
    rollout.end_all();
    replace_forward_and_back(rollout, Format2);
}

fn failover_between_versions_waits_for_lease_expiry(release: Program) {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.lead(release);
    for program in [Present, release, Present] {
        rollout.start(program);
        let until = rollout.crash();
        rollout.await_successor(until);
    }
    rollout.end_all();
}
with_releases!(failover_between_versions_waits_for_lease_expiry, of_8712a15: Format2);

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

fn old_version_leader_survives_voter_restarts_and_hands_over(release: Program) {
    keeps_leading_while_voters_restart(release, Present);
}
with_releases!(old_version_leader_survives_voter_restarts_and_hands_over, of_8712a15: Format2);

fn current_version_leader_survives_voter_restarts_and_hands_over(release: Program) {
    keeps_leading_while_voters_restart(Present, release);
}
with_releases!(current_version_leader_survives_voter_restarts_and_hands_over, of_8712a15: Format2);

#[test]
#[ignore = "needs a released program"]
fn records_are_converted_while_8712a15_leads() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.lead(Format1);
    rollout.end_all();
    rollout.lead(Format2);
    rollout.start(Format2);
    assert_eq!(rollout.records_of_format_1(), 3);
    rollout.start(Present);
    let sampler = rollout.sampler();
    eventually("all are converted", || rollout.records_of_format_1() == 0);
    throughout(2 * TTL, || rollout.assert_same_term());
    eventually("all see the leader", || {
        rollout.agents.iter().all(|agent| agent.sees_leader(&rollout.agents[0].identity))
    });
    eventually("it holds all voters", || rollout.leader().holds(3));
    rollout.assert_same_term();
    assert_eq!(rollout.records_of_format_1(), 0);
    sampler.finish();
    // The standby of 8712a15 has seen the record move, too.
    rollout.terminate(2);
    let until = rollout.crash();
    rollout.await_successor(until);
    rollout.end_all();
}

#[test]
#[ignore = "needs a released program"]
fn wait_marks_orphaned_by_8712a15_are_removed() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    let has =
        |rollout: &Rollout, name| rollout.redis(&["HEXISTS", MEMORY_KEY, name]).iter().any(|is| is == "1");
    rollout.lead(Present);
    rollout.start(Format2);
    let until = rollout.crash();
    rollout.await_successor(until);
    rollout.end_all();
    eventually("the last voter has removed the record, too", || !has(&rollout, "=orders"));
    assert!(has(&rollout, "~orders"));
    // Nobody asks for that name again.
    let launch = Launch::new("other", rollout.voters.urls(), TTL);
    let _other = launch.election("billing").start();
    eventually("they are cleared up", || !has(&rollout, "~orders"));
}
