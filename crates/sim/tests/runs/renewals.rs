//! A holder that reaches a majority keeps its lease.

use super::*;

#[test]
fn responses_that_come_after_the_voter_timeout_still_renew() {
    for one_way in [300 * MS, SECOND] {
        assert_no_loss(&run(async |world| {
            leader_and_standbys(world, 0).await;
            break_links(world, Links::ALL, LinkFault::Slow(one_way), NEVER);
            sleep(2 * TTL).await;
        }));
    }
}

#[test]
fn the_lease_is_kept_if_a_renewal_is_the_first_request_that_is_slow() {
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
fn a_renewal_that_waits_on_a_dead_connection_moves_to_a_new_one() {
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
