//! Preferred candidates, and failback.

use std::assert_matches;

use quorate_sim::workloads::work;

use super::*;

const FAILBACK: Duration = Duration::from_secs(15);

fn preferred(world: &Arc<World>, host: usize) -> Arc<Process> {
    world.start(host, |process| elections::candidate(process, 100))
}

/// Starts the leader on host 0.
async fn leader_with_failback(world: &Arc<World>, after: Duration) {
    world.start(0, async move |process| {
        let builder = Election::builder(NAME).identity(process.identity()).priority(100);
        let mut election = builder.failback_after(after).start(&connect(&process)).unwrap();
        loop {
            let leadership = election.campaign().await.unwrap();
            work(&process, &leadership, NEVER).await;
            leadership.resign().await;
        }
    });
    sleep(VOTER_JOIN_TIME).await;
}

#[test]
fn lower_priority_leads_only_without_higher_priority() {
    run(async |world| {
        let mut leader = preferred(world, 0);
        sleep(VOTER_JOIN_TIME).await;
        candidate(world, 4);
        candidate(world, 5);
        for host in 1..=3 {
            let next = preferred(world, host);
            // The others read its note once per ttl.
            sleep(TTL + SECOND).await;
            std::mem::replace(&mut leader, next).shutdown.cancel();
            sleep(SECOND / 2).await;
            assert_eq!(holders(world), (0..=host).collect::<Vec<_>>(), "it waits for nobody");
        }
        leader.shutdown.cancel();
        sleep(2 * SECOND).await;
        assert_matches!(holders(world)[4..], [4 | 5], "nobody waits for one that has said that it stops");
    });
}

/// This is the default behaviour, without `failback`.
#[test]
fn returning_higher_priority_waits_for_handover() {
    run(async |world| {
        preferred(world, 0);
        sleep(VOTER_JOIN_TIME).await;
        let low = candidate(world, 1);
        sleep(SECOND).await;
        Fault::Kill(0).inject(world, MS);
        sleep(TTL + 3 * SECOND).await;
        preferred(world, 0);
        sleep(3 * TTL).await;
        assert_eq!(holders(world), [0, 1]);
        low.shutdown.cancel();
        sleep(SECOND).await;
        assert_eq!(holders(world), [0, 1, 0]);
    });
}

/// Moving the work back and forth would do more harm than leaving it where it is.
#[test]
#[ignore = "tier 3"]
fn failback_waits_until_flapping_site_is_stable() {
    run(async |world| {
        let stay_away = async |duration| {
            break_links(world, links(0, None), LinkFault::Reset, duration);
            sleep(duration).await;
        };
        leader_with_failback(world, FAILBACK).await;
        candidate(world, 1);
        sleep(SECOND).await;
        stay_away(2 * TTL).await;
        for _ in 0..4 {
            sleep(FAILBACK / 2).await;
            stay_away(TTL / 2).await;
        }
        sleep(FAILBACK.saturating_sub(SECOND)).await;
        assert_eq!(holders(world), [0, 1]);
        sleep(4 * TTL).await;
        assert_eq!(holders(world), [0, 1, 0]);
        assert!(world.history().tenures[1..].iter().all(|tenure| tenure.loss.is_none()));
    });
}

/// The crashed leader's last heartbeat stays at the voters for a while.
#[test]
fn no_failback_to_crashed_preferred_leader() {
    let history = run(async |world| {
        leader_with_failback(world, SECOND).await;
        candidate(world, 1);
        sleep(2 * TTL).await;
        Fault::Kill(0).inject(world, MS);
        sleep(3 * TTL + 3 * SECOND).await;
        assert_eq!(holders(world), [0, 1]);
    });
    assert_eq!(history.tenures[1].span.end, NEVER);
}

/// Otherwise the maintenance of the preferred site would be undone at once.
#[test]
fn failback_does_not_undo_switchover() {
    run(async |world| {
        leader_with_failback(world, SECOND).await;
        let low = candidate(world, 1);
        sleep(SECOND).await;
        time_operator_command(world, |process| operator::switch_over(process, 1)).await;
        sleep(3 * TTL).await;
        assert_eq!(holders(world), [0, 1]);
        low.shutdown.cancel();
        sleep(SECOND).await;
        assert_eq!(holders(world), [0, 1, 0]);
    });
}

#[test]
fn delayed_candidate_note_does_not_override_newer_note() {
    run(async |world| {
        preferred(world, 0);
        sleep(VOTER_JOIN_TIME).await;
        candidate(world, 1);
        sleep(SECOND).await;
        // Its note that it is handing over is held, and the later ones are not sent there.
        world.start(OPERATOR_HOST, |process| operator::pause(process, 6 * TTL));
        world.network.next_request(links(0, None), "release").await;
        break_links(world, links(0, 2), LinkFault::RequestsHeld, 4 * SECOND);
        sleep(4 * SECOND + 10 * MS).await;
        break_links(world, links(0, None), LinkFault::Slow(20 * MS), NEVER);
        time_operator_command(world, operator::resume).await;
        sleep(SECOND).await;
        assert_eq!(holders(world), [0, 0]);
    });
}
