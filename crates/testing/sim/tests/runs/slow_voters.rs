//! Elections and commands succeed up to a round trip of 1 s, and a dead voter delays neither.

use quorate_admin::status::ElectionPoller;
use quorate_sim::workloads::config;

use super::*;

const ONE_SECOND_AWAY: LinkFault = LinkFault::Slow(Duration::from_millis(500));

/// Returns how long it took until there had been `count` leases.
async fn wait_for_leases(world: &World, count: usize) -> Duration {
    let begun = time::now();
    while holders(world).len() < count {
        sleep(10 * MS).await;
    }
    since(begun)
}

#[test]
fn handover_and_failover_succeed_with_slow_voters() {
    for (standbys, end, limit) in [(1, Fault::Shutdown(0), TTL), (3, Fault::Kill(0), 3 * TTL)] {
        assert_no_loss(&run(async |world| {
            leader_and_standbys(world, standbys).await;
            break_links(world, Links::ALL, ONE_SECOND_AWAY, NEVER);
            sleep(5 * SECOND).await;
            end.inject(world, MS);
            let took = wait_for_leases(world, 2).await;
            assert!(took < limit, "{took:?} after {end:?}");
            sleep(TTL).await;
        }));
    }
}

#[test]
fn election_and_pause_succeed_with_slow_voters() {
    assert_no_loss(&run(async |world| {
        break_links(world, Links::ALL, ONE_SECOND_AWAY, NEVER);
        candidate(world, 0);
        let took = wait_for_leases(world, 1).await;
        assert!(took < 3 * TTL, "{took:?}");
        time_operator_command(world, |process| operator::pause(process, 10 * TTL)).await;
        assert!(world.history().pauses[0].guaranteed.is_some());
    }));
}

#[test]
fn lock_succeeds_with_slow_voters() {
    run_program_on_joined_voters(async |process| {
        break_links(&process.world, Links::ALL, ONE_SECOND_AWAY, NEVER);
        let voters = connect(&process);
        for _ in 0..2 {
            timeout(2 * TTL, voters.lock(NAME).take()).await.unwrap().unwrap().release().await;
        }
    });
}

#[test]
fn handover_succeeds_with_slow_and_dead_voter() {
    run(async |world| {
        let leader = leader_and_standbys(world, 1).await;
        break_links(world, links(None, 0), LinkFault::Partition, NEVER);
        break_links(world, links(None, 1), ONE_SECOND_AWAY, NEVER);
        sleep(5 * SECOND).await;
        leader.shutdown.cancel();
        assert!(wait_for_leases(world, 2).await < TTL);
    });
}

#[test]
fn voter_failure_during_attempt_costs_one_timeout() {
    run(async |world| {
        let leader = leader_and_standbys(world, 1).await;
        // The timeout has backed off, and has to return.
        break_links(world, Links::ALL, ONE_SECOND_AWAY, 5 * SECOND);
        sleep(TTL).await;
        leader.shutdown.cancel();
        let voter = world.network.next_request(links(1, None), "confirm").await.voter;
        break_links(world, links(None, voter), LinkFault::Partition, NEVER);
        let took = wait_for_leases(world, 2).await;
        assert!(took < 700 * MS, "{took:?}");
    });
}

#[test]
fn status_waits_for_slow_but_not_dead_voters() {
    for (affected, fault, responding, limit) in [
        (Links::ALL, ONE_SECOND_AWAY, 3, TTL),
        (links(None, 2), ONE_SECOND_AWAY, 3, TTL),
        (links(None, 2), LinkFault::Partition, 2, 2 * SECOND),
        (Links::ALL, LinkFault::RequestsHeld, 0, 3 * SECOND),
    ] {
        run(async |world| {
            break_links(world, affected, fault, NEVER);
            let took = time_operator_command(world, async move |process| {
                let voters = ElectionPoller::new(&config(&process)).poll_voters().await.voter;
                let heard = voters.iter().filter(|voter| voter.round_trip_ms.is_some());
                assert_eq!(heard.count(), responding, "{voters:?}");
            })
            .await;
            assert!(took < limit, "{took:?} with {fault:?}");
        });
    }
}
