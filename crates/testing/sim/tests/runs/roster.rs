//! The list of candidates does not show a crashed leader as a standby.

use futures_util::FutureExt;
use quorate_admin::status::{ElectionPoller, StatusReport};
use quorate_sim::workloads::config;

use super::*;

/// The candidates that `quorate status` marks as silent.
async fn silent_candidates(world: &Arc<World>) -> Vec<String> {
    result_of(world, OPERATOR_HOST, async |process| {
        let StatusReport::One(report) = ElectionPoller::new(&config(&process)).poll().await else {
            unreachable!("one election is configured")
        };
        report.candidates.into_iter().filter(|one| one.silent_ms.is_some()).map(|one| one.identity).collect()
    })
    .await
}

/// The leader writes its status once per TTL, and may crash right after that.
#[test]
fn crashed_leader_is_silent_from_the_takeover_on() {
    for seconds in 0..10 {
        run(async |world| {
            let leader = leader_and_standbys(world, 1).await;
            sleep(TTL + seconds * SECOND).await;
            Fault::Kill(0).inject(world, MS);
            let notification = world.network.next_request(links(1, None), "notes orders");
            while holders(world) != [0, 1] {
                sleep(100 * MS).await;
            }
            sleep(100 * MS).await;
            assert_eq!(silent_candidates(world).await, [leader.identity()], "after {seconds} s");
            assert!(notification.now_or_never().is_some(), "other standbys read the list at once");
        });
    }
}

#[test]
fn leader_that_hands_over_or_loses_its_lease_is_not_silent() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        sleep(TTL + 5 * SECOND).await;
        time_operator_command(world, |process| operator::switch_over(process, 1)).await;
        sleep(100 * MS).await;
        assert_eq!(silent_candidates(world).await, [""; 0]);

        break_links(world, links(1, None), LinkFault::Reset, TTL + 2 * SECOND);
        sleep(TTL + 5 * SECOND).await;
        assert_eq!(holders(world), [0, 1, 0]);
        assert_eq!(silent_candidates(world).await, [""; 0]);
    });
}
