//! Voters and candidates that are restarted.

use quorate_sim::oracles::{Oracle, Verdict};

use super::*;

/// In every Redlock library that was tried, the quorum is silently gone at the third restart.
#[test]
fn five_voters_restarted_empty_one_after_another_cost_neither_leader_nor_term() {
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
fn a_leader_that_returns_does_not_take_leadership_back() {
    let history = run(async |world| {
        leader_and_standbys(world, 1).await.shutdown.cancel();
        sleep(SECOND).await;
        candidate(world, 0);
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0, 1]);
    });
    assert_eq!(history.tenures[1].span.end, NEVER);
}

/// The driver draws the proposal when it sends a poll, and a voter takes the first one as the name of its memory.
#[test]
fn each_new_memory_of_a_voter_gets_an_instance_of_its_own() {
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
fn the_name_of_a_crashed_leader_is_led_again_after_its_ttl_and_leaves_no_record_in_the_end() {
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
fn the_wait_of_an_emptied_voter_begins_when_a_stalled_candidate_runs_again() {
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
fn pause_stops_a_recovered_lease() {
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
