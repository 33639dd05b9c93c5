//! Trials of new revisions, under a Deployment.

use quorate_sim::oracles::Verdict;
use quorate_sim::workloads::rollouts::{Behavior, Deployment, Strategy};

use super::*;

pub const GOOD: Behavior = Behavior::ReadyAfter(SECOND);
pub const CRASHES: Behavior = Behavior::CrashesAfter(Duration::ZERO);

/// A Deployment whose first revision works.
pub async fn install_deployment(world: &Arc<World>, replicas: usize, strategy: Strategy) -> Deployment {
    install(Deployment::new(world, replicas, strategy)).await
}

/// The same with the default strategy, and with leases that have to expire after a crash.
async fn install_without_crash_release(world: &Arc<World>, replicas: usize) -> Deployment {
    let mut deployment = Deployment::new(world, replicas, Strategy::Default);
    deployment.turn_crash_release_off();
    install(deployment).await
}

async fn install(mut deployment: Deployment) -> Deployment {
    deployment.roll_out(GOOD);
    deployment.run(22 * SECOND).await;
    assert!(deployment.is_rolled_out());
    deployment
}

/// Asserts the revision of each lease, and that all oracles pass.
fn assert_led_by(revisions: &[usize], script: impl AsyncFnOnce(&Arc<World>)) {
    let history = run(script);
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty(), "{verdict:?}");
    assert_eq!(history.tenures.iter().filter_map(|tenure| tenure.revision).collect::<Vec<_>>(), revisions);
}

#[test]
fn rollout_with_leader_readiness_hands_over_once() {
    assert_led_by(&[0, 1], async |world| {
        let mut deployment = install_deployment(world, 2, Strategy::LeaderOnly).await;
        deployment.roll_out(GOOD);
        deployment.run(2 * TTL).await;
    });
}

/// Kubernetes keeps a pod of each old revision until the second new pod is available.
#[test]
fn two_old_revisions_leave_work_with_new_revision() {
    assert_led_by(&[0, 1, 2], async |world| {
        let mut deployment = install_deployment(world, 3, Strategy::LeaderOnly).await;
        deployment.roll_out(GOOD);
        deployment.run(2 * TTL).await;
        deployment.roll_back(0);
        deployment.run(6 * SECOND).await;

        deployment.set_strategy(Strategy::Default);
        deployment.roll_out(GOOD);
        deployment.run(2 * SECOND).await;
        deployment.pull_image(6 * TTL);
        deployment.run(8 * TTL).await;
    });
}

/// Kubernetes has deleted no old pod yet, so it starts none for the rollback.
#[test]
fn rollback_to_leader_readiness_during_trial_completes() {
    assert_led_by(&[0, 1, 0], async |world| {
        let mut deployment = install_deployment(world, 2, Strategy::LeaderOnly).await;
        deployment.set_strategy(Strategy::Default);
        deployment.roll_out(GOOD);
        while holders(world).len() < 2 {
            deployment.run(SECOND).await;
        }
        deployment.set_strategy(Strategy::LeaderOnly);
        deployment.roll_back(0);
        deployment.run(7 * TTL).await;
        assert!(deployment.is_rolled_out());
    });
}

#[test]
#[ignore = "tier 3"]
fn hung_revision_gets_one_trial_and_rollback_keeps_leader() {
    assert_led_by(&[0, 1, 0], async |world| {
        let mut deployment = install_deployment(world, 2, Strategy::Default).await;
        deployment.roll_out(Behavior::NeverReady);
        deployment.run(7 * TTL).await;
        deployment.roll_back(0);
        deployment.run(TTL).await;
    });
}

#[test]
#[ignore = "tier 3"]
fn killed_trial_counts_as_failed_until_operator_retries() {
    for releases in [false, true] {
        assert_led_by(&[0, 1, 0, 1], async |world| {
            let mut deployment = if releases {
                install_deployment(world, 1, Strategy::Default).await
            } else {
                install_without_crash_release(world, 1).await
            };
            deployment.roll_out(Behavior::ReadyAfter(TTL));
            deployment.run(8 * SECOND).await;
            Fault::Kill(1).inject(world, MS);
            deployment.run(4 * SECOND).await;
            assert_eq!(holders(world).len(), 2 + usize::from(releases));
            deployment.run(6 * TTL).await;
            assert!(!deployment.is_rolled_out());
            deployment.retry();
            deployment.run(2 * TTL).await;
        });
    }
}

#[test]
#[ignore = "tier 3"]
fn trial_result_survives_container_and_voter_restarts() {
    assert_led_by(&[0, 1, 0, 0], async |world| {
        let mut deployment = install_deployment(world, 1, Strategy::Default).await;
        deployment.roll_out(CRASHES);
        deployment.run(2 * TTL).await;
        (0..2).for_each(|host| Fault::Kill(host).inject(world, MS));
        (0..3).for_each(|voter| restart_empty(world, voter));
        deployment.run(6 * TTL).await;
    });
}

#[test]
fn rollout_after_leader_crash_does_not_delay_failover() {
    assert_led_by(&[0, 0, 1], async |world| {
        let mut deployment = install_without_crash_release(world, 2).await;
        Fault::Kill(holders(world)[0]).inject(world, MS);
        deployment.run(3 * SECOND).await;
        deployment.roll_out(GOOD);
        deployment.run(8 * SECOND).await;
        assert!(holders(world).len() > 1, "nobody has taken over");
        deployment.run(2 * TTL).await;
    });
}

#[test]
fn dead_trial_pod_does_not_delay_failover() {
    run(async |world| {
        let mut deployment = install_deployment(world, 2, Strategy::Default).await;
        deployment.roll_out(GOOD);
        tokio::select! {
            () = deployment.run(TTL) => panic!("no trial was requested"),
            _ = world.network.next_request(Links::ALL, "switchover orders") => {}
        }
        sleep(20 * MS).await;
        for host in [holders(world)[0], 2] {
            Fault::Kill(host).inject(world, MS);
        }
        sleep(TTL + SECOND).await;
        assert_eq!(holders(world).len(), 2);
    });
}

#[test]
#[ignore = "tier 3"]
fn concurrent_trial_requests_cause_one_trial() {
    // Both ask only if the one that should go first is the second to announce that.
    for seed in 0..4 {
        World::run(seed, 3, async |world| {
            world.network.set_one_way_ms(1);
            let mut deployment = install_deployment(world, 3, Strategy::LeaderOnly).await;
            deployment.pull_image(TTL);
            deployment.roll_out(Behavior::NeverReady);
            deployment.run(7 * TTL).await;
            assert_eq!(holders(world).len(), 3, "seed {seed}");
        });
    }
}

/// The pod cannot withdraw its request, so the former leader has to drop it.
#[test]
fn proven_revision_leads_again_after_trial_pod_is_deleted_during_outage() {
    assert_led_by(&[0, 0], async |world| {
        let mut deployment = install_deployment(world, 1, Strategy::Default).await;
        deployment.roll_out(GOOD);
        tokio::select! {
            () = deployment.run(TTL) => panic!("no trial was requested"),
            _ = world.network.next_request(Links::ALL, "release") => {}
        }
        break_links(world, Links::ALL, LinkFault::Reset, 2 * TTL);
        deployment.roll_back(0);
        deployment.run(4 * TTL).await;
    });
}

/// After the outage the old pod may win. The trial has then not been used up.
#[test]
fn good_rollout_completes_after_outage_at_start_of_trial() {
    for is_new_pod_late in [false, true] {
        let history = run(async |world| {
            let mut deployment = install_deployment(world, 1, Strategy::Default).await;
            deployment.roll_out(GOOD);
            tokio::select! {
                () = deployment.run(TTL) => panic!("no trial was requested"),
                _ = world.network.next_request(Links::ALL, "release") => {}
            }
            break_links(world, Links::ALL, LinkFault::Reset, TTL);
            if is_new_pod_late {
                break_links(world, links(1, None), LinkFault::Reset, TTL + 3 * SECOND);
            }
            deployment.run(8 * TTL).await;
            assert!(deployment.is_rolled_out(), "{:?}", holders(world));
            assert!(!is_new_pod_late || holders(world) == [0, 0, 1], "{:?}", holders(world));
        });
        let verdict = Verdict::of(&history);
        assert!(verdict.violations.is_empty(), "{verdict:?}");
    }
}

#[test]
fn proven_revision_leads_again_after_trial_during_outage() {
    assert_led_by(&[0, 1, 0], async |world| {
        let mut deployment = install_deployment(world, 1, Strategy::Default).await;
        deployment.roll_out(Behavior::CrashesAfter(3 * SECOND));
        let outage = async {
            while holders(world).len() < 2 {
                sleep(MS).await;
            }
            break_links(world, links(None, None), LinkFault::Partition, TTL);
        };
        tokio::join!(deployment.run(3 * TTL), outage);
    });
}
