//! A release reaches every voter.

use quorate_sim::workloads::agent;

use super::*;

#[test]
fn lock_release_is_retried_after_connection_reset() {
    run(async |world| {
        let holder = world.start(0, async |process| {
            let lock = connect(&process).lock(NAME).identity(process.identity()).take().await.unwrap();
            process.shutdown.cancelled().await;
            lock.release().await;
            sleep(NEVER).await;
        });
        sleep(VOTER_JOIN_TIME).await;
        candidate(world, 1);
        sleep(SECOND).await;
        assert!(holders(world).is_empty());
        break_links(world, links(0, None), LinkFault::Reset, SECOND / 2);
        holder.shutdown.cancel();
        sleep(2 * SECOND).await;
        assert_eq!(holders(world), [1]);
    });
}

/// The other host has not watched the lease, so its age counts for nothing there.
#[test]
fn lock_release_is_retried_after_long_outage() {
    run_program(async |process| {
        let voters = connect(&process);
        let lock = voters.lock(NAME).take().await.unwrap();
        break_links(&process.world, Links::ALL, LinkFault::Reset, 3 * TTL);
        lock.release().await;
        sleep(3 * TTL).await;
        let next = async |process: Arc<Process>| {
            connect(&process).lock(NAME).wait(2 * SECOND).take().await.map(drop)
        };
        result_of(&process.world, 1, next).await.unwrap();
    });
}

#[test]
fn release_is_not_retried_at_retired_voter() {
    run_with_voters(5, async |world| {
        world.set_voter_lists(0..3, 2..5);
        world.start(0, async |process| {
            let voters = connect(&process);
            loop {
                let lock = voters.lock(NAME).take().await.unwrap();
                sleep(3 * SECOND).await;
                lock.release().await;
            }
        });
        sleep(VOTER_JOIN_TIME).await;
        world.network.next_request(links(0, 0), "release").await;
        break_links(world, links(0, 0), LinkFault::Reset, 3 * TTL);
        assert!(time_operator_command(world, operator::change_voters).await < 2 * TTL);
        let repeat = world.network.next_request(links(0, 0), "release");
        assert!(timeout(4 * TTL, repeat).await.is_err());
    });
}

#[test]
fn release_retries_stop_one_ttl_after_dropping_voters() {
    for fault in [LinkFault::Reset, LinkFault::Partition, LinkFault::RequestsHeld] {
        run_program(async move |process| {
            let lock = connect(&process).lock(NAME).take().await.unwrap();
            break_links(&process.world, Links::ALL, fault, NEVER);
            lock.release().await;
            sleep(TTL / 2).await;
            assert!(process.tasks() > 1);
            sleep(TTL).await;
            assert_eq!(process.tasks(), 1, "{fault:?}");
        });
    }
}

#[test]
fn voter_stalled_during_handover_can_replace_failed_voter() {
    let history = run(async |world| {
        let leader = leader_and_standbys(world, 1).await;
        world.network.next_request(links(0, 2), "confirm").await;
        break_links(world, links(None, 2), LinkFault::RequestsHeld, 4 * SECOND);
        sleep(1500 * MS).await;
        leader.shutdown.cancel();
        sleep(5 * SECOND).await;
        break_links(world, links(None, 0), LinkFault::Reset, NEVER);
        sleep(TTL).await;
        assert_eq!(holders(world), [0, 1]);
    });
    assert_no_loss(&history);
}

#[test]
fn shutdown_retries_release_until_quorum() {
    run(async |world| {
        let leader = leader_and_standbys(world, 1).await;
        break_links(world, links(0, None), LinkFault::Reset, 1500 * MS);
        leader.shutdown.cancel();
        sleep(2 * SECOND).await;
        assert_eq!(holders(world), [0, 1]);
    });
}

#[test]
fn shutdown_is_bounded_with_dead_voters() {
    for (dead, limit) in [(Some(0), SECOND / 2), (None, 2500 * MS)] {
        run(async |world| {
            let leader = leader_and_standbys(world, 0).await;
            break_links(world, links(None, dead), LinkFault::Reset, NEVER);
            leader.shutdown.cancel();
            timeout(limit, leader.ended.cancelled()).await.unwrap();
        });
    }
}

/// How long after the second voter a leader that ends releases the third.
async fn delay_of_last_release(world: &World, leader: &Process) -> Duration {
    let released = async |voter| {
        world.network.next_request(links(0, voter), "release").await;
        time::now()
    };
    leader.shutdown.cancel();
    let (second, third) = tokio::join!(released(1), released(2));
    third.saturating_sub(second)
}

#[test]
fn release_goes_to_quorum_before_remaining_voters_despite_temporary_latency() {
    run(async |world| {
        world.network.set_one_way_ms(0);
        let leader = leader_and_standbys(world, 0).await;
        break_links(world, Links::ALL, LinkFault::Slow(10 * MS), NEVER);
        sleep(3 * SECOND).await;
        assert!(delay_of_last_release(world, &leader).await >= 4 * MS);
    });
}

#[test]
fn distant_voter_does_not_delay_nearby_release() {
    run(async |world| {
        world.network.set_one_way_ms(0);
        break_links(world, links(None, 0), LinkFault::Slow(10 * MS), NEVER);
        let leader = leader_and_standbys(world, 0).await;
        assert!(delay_of_last_release(world, &leader).await <= MS);
    });
}

#[test]
fn agent_shutdown_retries_lock_releases() {
    run(async |world| {
        let agent = world.start(0, |process| agent::agent(process, true));
        sleep(VOTER_JOIN_TIME).await;
        while world.history().tenures.last().is_none_or(|tenure| tenure.span.end != NEVER) {
            sleep(10 * MS).await;
        }
        candidate(world, 1);
        break_links(world, links(0, None), LinkFault::Reset, SECOND);
        agent.shutdown.cancel();
        timeout(2500 * MS, agent.ended.cancelled()).await.unwrap();
        sleep(SECOND / 2).await;
        assert_eq!(holders(world).last(), Some(&1));
    });
}

/// The release with its notification, a poll, the grant, and the confirmation with its read of the pauses.
#[test]
fn handover_takes_four_round_trips() {
    let history = run(async |world| {
        world.network.set_one_way_ms(50);
        leader_and_standbys(world, 1).await.shutdown.cancel();
        sleep(SECOND).await;
    });
    let gap = history.tenures[1].span.start.saturating_sub(history.tenures[0].span.end);
    assert!(gap < 450 * MS, "{gap:?}");
}
