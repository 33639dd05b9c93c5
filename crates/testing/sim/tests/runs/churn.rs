//! The churn that pods export after rollouts and evictions.

use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::workloads::rollouts::{Deployment, Strategy};

use super::rollouts::{CRASHES, GOOD, install_deployment};
use super::*;

/// Evicts the leader `times` times, and waits for a scrape.
async fn evict(deployment: &mut Deployment, times: usize) {
    for _ in 0..times {
        deployment.evict_leader();
        deployment.pull_image(3 * SECOND);
        deployment.run(TTL).await;
    }
    deployment.run(2 * TTL).await;
}

/// Asserts the count of the last scrape, and that none was higher.
fn assert_churn(expected: usize, script: impl AsyncFnOnce(&Arc<World>)) {
    let history = run(script);
    assert_eq!(Verdict::of(&history).violations.get(&Oracle::Churn), None);
    let counts: Vec<_> = history.scrapes.iter().map(|scrape| scrape.changes.len()).collect();
    assert_eq!([counts.last(), counts.iter().max()], [Some(&expected); 2], "{:?}", history.scrapes);
}

#[test]
fn pod_evictions_count_as_churn_after_rollout_without_trials() {
    assert_churn(4, async |world| {
        let mut deployment = Deployment::new(world, 3, Strategy::Default);
        deployment.turn_trials_off();
        for _ in 0..2 {
            deployment.roll_out(GOOD);
            deployment.run(25 * SECOND).await;
            assert!(deployment.is_rolled_out());
        }
        evict(&mut deployment, 4).await;
    });
}

#[test]
#[ignore = "tier 3"]
fn stalled_rollout_counts_crash_and_evictions_as_churn() {
    assert_churn(1 + 3, async |world| {
        let mut deployment = install_deployment(world, 2, Strategy::Default).await;
        deployment.roll_out(CRASHES);
        deployment.run(2 * TTL).await;
        evict(&mut deployment, 3).await;
    });
}

/// Kills the first leader before it has written its entry of the history.
async fn crash_unrecorded_leader(world: &Arc<World>) {
    candidate(world, 0);
    while holders(world).is_empty() {
        sleep(50 * MS).await;
    }
    Fault::Kill(0).inject(world, MS);
}

#[test]
fn successor_counts_crash_of_unrecorded_leader() {
    assert_churn(1, async |world| {
        crash_unrecorded_leader(world).await;
        sleep(2 * TTL).await;
        candidate(world, 1);
        sleep(2 * TTL).await;
    });
}

/// The successor inherits the wait of an earlier process, so it never takes the lease for a live one.
#[test]
fn successor_that_need_not_wait_counts_crash_of_unrecorded_leader() {
    assert_churn(1, async |world| {
        crash_unrecorded_leader(world).await;
        candidate(world, 1);
        sleep(TTL * 8 / 10).await;
        Fault::Kill(1).inject(world, MS);
        sleep(TTL).await;
        candidate(world, 1);
        sleep(2 * TTL).await;
    });
}

#[test]
fn resigning_on_lease_expiry_counts_as_churn() {
    assert_churn(1, async |world| {
        leader_and_standbys(world, 1).await;
        break_links(world, links(0, None), LinkFault::RequestsHeld, 8 * SECOND);
        sleep(4 * TTL).await;
    });
}

#[test]
fn crash_while_renewing_at_minority_counts_as_churn() {
    assert_churn(1, async |world| {
        leader_and_standbys(world, 1).await;
        for voter in [1, 2] {
            break_links(world, links(0, Some(voter)), LinkFault::Partition, 2 * TTL);
        }
        sleep(TTL * 6 / 10).await;
        Fault::Kill(0).inject(world, MS);
        sleep(4 * TTL).await;
    });
}

/// The standby has seen the last renewal at only one voter. Another voter shows that renewal 7 s after the crash.
#[test]
fn crash_counts_as_churn_although_returning_voter_shows_old_renewal() {
    assert_churn(1, async |world| {
        leader_and_standbys(world, 1).await;
        break_links(world, links(0, Some(1)), LinkFault::Reset, NEVER);
        break_links(world, links(1, Some(2)), LinkFault::Reset, TTL / 2 + TTL * 7 / 10);
        sleep(TTL / 2).await;
        Fault::Kill(0).inject(world, MS);
        sleep(4 * TTL).await;
    });
}
