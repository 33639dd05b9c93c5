//! This version and an earlier one, in any mixture.

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Launch, eventually, memory_field, record, throughout};

use crate::upgrade::harness::Program::{Current, PreRelease1, PreRelease2};
use crate::upgrade::harness::{LONG_TTL, MEMORY_KEY, Program, Rollout, TTL, with_releases};

fn replace_forward_and_back(mut rollout: Rollout, released: Program) {
    for _ in 0..3 {
        rollout.start(released);
    }
    rollout.await_leader();
    for program in [Current, released, Current] {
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
with_releases!(rolling_upgrade_and_rollback_hand_over_promptly, v0_1_0_pre2: PreRelease2);

#[test]
#[ignore = "needs a released program"]
fn rolling_upgrade_works_on_records_of_v0_1_0_pre1() {
    let Some(mut rollout) = Rollout::new(LONG_TTL) else { return };
    rollout.lead(PreRelease1);
    rollout.end_all();
    replace_forward_and_back(rollout, PreRelease2);
}

fn failover_between_versions_waits_for_lease_expiry(release: Program) {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.lead(release);
    for program in [Current, release, Current] {
        rollout.start(program);
        let until = rollout.crash();
        rollout.await_successor(until);
    }
    rollout.end_all();
}
with_releases!(failover_between_versions_waits_for_lease_expiry, v0_1_0_pre2: PreRelease2);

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
    keeps_leading_while_voters_restart(release, Current);
}
with_releases!(old_version_leader_survives_voter_restarts_and_hands_over, v0_1_0_pre2: PreRelease2);

fn current_version_leader_survives_voter_restarts_and_hands_over(release: Program) {
    keeps_leading_while_voters_restart(Current, release);
}
with_releases!(current_version_leader_survives_voter_restarts_and_hands_over, v0_1_0_pre2: PreRelease2);

#[test]
#[ignore = "needs a released program"]
fn records_are_converted_while_v0_1_0_pre2_leads() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.lead(PreRelease1);
    rollout.end_all();
    rollout.lead(PreRelease2);
    rollout.start(PreRelease2);
    assert_eq!(rollout.records_of_format_1(), 3);
    rollout.start(Current);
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
    // The standby of 0.1.0-pre2 has seen the record move, too.
    rollout.terminate(2);
    let until = rollout.crash();
    rollout.await_successor(until);
    rollout.end_all();
}

#[test]
#[ignore = "needs a released program"]
fn wait_marks_orphaned_by_v0_1_0_pre2_are_removed() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    let has =
        |rollout: &Rollout, name| rollout.redis(&["HEXISTS", MEMORY_KEY, name]).iter().any(|is| is == "1");
    rollout.lead(Current);
    rollout.start(PreRelease2);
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
