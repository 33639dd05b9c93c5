//! A holder that reaches a majority keeps its lease.

use super::*;

#[test]
fn responses_after_voter_timeout_still_renew() {
    for one_way in [300 * MS, SECOND] {
        assert_no_loss(&run(async |world| {
            leader_and_standbys(world, 0).await;
            break_links(world, Links::ALL, LinkFault::Slow(one_way), NEVER);
            sleep(2 * TTL).await;
        }));
    }
}

#[test]
fn lease_survives_latency_spike_at_renewal() {
    assert_no_loss(&run(async |world| {
        leader_and_standbys(world, 0).await;
        sleep(TTL).await;
        world.network.next_request(links(0, 0), "confirm").await;
        sleep(1900 * MS).await;
        break_links(world, Links::ALL, LinkFault::Slow(995 * MS), NEVER);
        sleep(2 * TTL).await;
    }));
}

#[test]
fn renewal_on_dead_connection_is_resent() {
    assert_no_loss(&run(async |world| {
        leader_and_standbys(world, 0).await;
        world.network.next_request(links(0, 0), "confirm").await;
        sleep(100 * MS).await;
        break_links(world, Links::ALL, LinkFault::Forgotten, MS);
        break_links(world, Links::ALL, LinkFault::Reset, 4200 * MS);
        sleep(4200 * MS).await;
        let renewal = world.network.next_request(links(0, None), "confirm");
        assert!(timeout(1500 * MS, renewal).await.is_ok(), "the next regular one comes later");
        sleep(TTL).await;
    }));
}

/// The limit of the third promise: the holder cannot tell this term from that of a newer leader.
#[test]
fn leader_needs_reelection_if_quorum_depends_on_voter_with_higher_term() {
    let history = run(async |world| {
        let_voters_join(world).await;
        let confirm = world.network.next_request(Links::ALL, "confirm");
        candidate(world, 0);
        confirm.await;
        world.redis(2, &["HSET", "quorate:memory", "=orders", "2 1 1800000020000 10000 - "]);
        while holders(world).is_empty() {
            sleep(MS).await;
        }
        break_links(world, links(None, 1), LinkFault::Reset, NEVER);
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0, 0]);
    });
    assert_eq!(history.tenures[0].later_terms, [2], "{:?}", history.tenures);
    let verdict = quorate_sim::oracles::Verdict::of(&history);
    assert!(verdict.violations.is_empty(), "{verdict:?}");
}
