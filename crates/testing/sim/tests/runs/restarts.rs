//! Voters and candidates that are restarted.

use quorate_sim::oracles::{Oracle, Verdict};

use super::*;

/// In every Redlock library that was tried, the quorum is silently gone at the third restart.
#[test]
fn rolling_voter_restart_keeps_leader_and_term() {
    let history = World::run(0, 5, async |world| {
        leader_and_standbys(world, 1).await;
        for voter in 0..5 {
            restart_empty(world, voter);
            sleep(TTL).await;
        }
        assert_eq!(holders(world), [0]);
        for voter in 0..5 {
            assert!(has_lease_key(world, voter));
        }
    });
    assert_eq!(history.tenures[0].span.end, NEVER);
}

/// Automatic failback doubles the outage and flaps: kubeblocks#3213, metallb#800.
#[test]
fn restarted_leader_does_not_reclaim_leadership() {
    let history = run(async |world| {
        leader_and_standbys(world, 1).await.shutdown.cancel();
        sleep(SECOND).await;
        candidate(world, 0);
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0, 1]);
    });
    assert_eq!(history.tenures[1].span.end, NEVER);
}

/// The driver draws the proposal when it sends a poll, and a voter takes the first one as the name of its
/// memory.
#[test]
fn each_empty_restart_gets_new_instance_id() {
    run(async |world| {
        candidate(world, 0);
        let next_instance = async || {
            restart_empty(world, 0);
            sleep(2 * SECOND).await;
            world.redis(0, &["HGET", "quorate:memory", ":instance"])
        };
        let [first, second] = [next_instance().await, next_instance().await];
        assert!(first.starts_with('$') && second.starts_with('$') && first != second, "{first}, {second}");
    });
}

#[test]
fn failover_then_shutdown_leaves_no_record() {
    let history = run(async |world| {
        leader_and_standbys(world, 0).await;
        Fault::Kill(0).inject(world, MS);
        let next = candidate(world, 1);
        sleep(TTL + 3 * SECOND).await;
        assert_eq!(holders(world), [0, 1]);
        next.shutdown.cancel();
        sleep(SECOND).await;
        for voter in 0..3 {
            let fields = world.redis(voter, &["HKEYS", "quorate:memory"]);
            assert!(!has_lease_key(world, voter) && !fields.contains(NAME), "{fields}");
        }
    });
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty() && verdict.applied.contains_key(&Oracle::OneHolder), "{verdict:?}");
}

#[test]
fn voter_rejoin_wait_starts_when_stalled_candidate_resumes() {
    let history = run(async |world| {
        leader_and_standbys(world, 0).await;
        break_links(world, links(None, 1), LinkFault::Reset, NEVER);
        Fault::Stall(0).inject(world, 2 * TTL);
        restart_empty(world, 0);
        sleep(4 * TTL).await;
        assert_eq!(holders(world), [0]);
        sleep(3 * SECOND).await;
        assert_eq!(holders(world), [0, 0]);
    });
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty(), "{verdict:?}");
}

#[test]
fn pause_ends_leadership_that_survived_restart_of_only_voter() {
    let history = run_with_voters(1, async |world| {
        leader_and_standbys(world, 1).await;
        restart_empty(world, 0);
        sleep(2 * SECOND).await;
        assert_eq!(world.history().tenures[0].span.end, NEVER);
        time_operator_command(world, |process| operator::pause(process, 6 * TTL)).await;
        assert_ne!(world.history().tenures[0].span.end, NEVER);
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0]);
    });
    assert_no_loss(&history);
}

/// Nobody polls the restarted voter for a TTL, so its wait begins only with the next lock.
#[test]
fn wait_for_restarted_voter_counts_from_first_try() {
    let history = run(async |world| {
        let first = world.start(0, |process| locks::worker(process, 1, 1));
        sleep(3 * TTL).await;
        first.shutdown.cancel();
        sleep(2 * TTL).await;
        restart_empty(world, 0);
        break_links(world, links(None, 1), LinkFault::Reset, NEVER);
        sleep(TTL).await;

        let earlier = holders(world).len();
        world.start(1, |process| locks::worker(process, 1, 1));
        sleep(2 * TTL + SECOND).await;
        assert!(holders(world).len() > earlier);
    });
    let verdict = quorate_sim::oracles::Verdict::of(&history);
    assert!(verdict.violations.is_empty(), "{verdict:?}");
}

/// Seed 17991776140434. The last candidate ends before its next poll, and a release does not start the wait.
#[test]
fn wait_for_restarted_voter_does_not_count_from_candidate_that_ends_at_once() {
    let history = run(async |world| {
        let leader = leader_and_standbys(world, 0).await;
        sleep(2 * TTL).await;
        Fault::VoterRestart(0, RestartData::Lost).inject(world, SECOND);
        sleep(SECOND + MS).await;
        break_links(world, links(None, 1), LinkFault::Reset, NEVER);
        leader.shutdown.cancel();
        sleep(2 * TTL).await;

        candidate(world, 1);
        sleep(TTL).await;
        assert_eq!(holders(world), [0]);
        sleep(TTL + 2 * SECOND).await;
        assert_eq!(holders(world), [0, 1]);
    });
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty(), "{verdict:?}");
}
