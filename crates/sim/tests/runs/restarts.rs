//! Voters and candidates that are restarted.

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
            assert_eq!(world.redis(voter, &["EXISTS", "quorate:{orders}:lease"]), ":1\r\n");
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
