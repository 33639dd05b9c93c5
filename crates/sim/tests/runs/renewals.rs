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
