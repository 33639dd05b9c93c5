//! `pause` reaches only the server to which the address leads, while candidates may still use the other one.

use std::assert_matches;

use quorate_admin::pause::{self, PauseError, PauseOptions};
use quorate_sim::workloads::config;

use super::*;

const HOUR: Duration = Duration::from_hours(1);

async fn pause(world: &Arc<World>, duration: Duration) {
    time_operator_command(world, |process| operator::pause(process, duration)).await;
    assert!(world.history().pauses.last().unwrap().guaranteed.is_some());
}

#[test]
fn pause_fails_while_holder_stays_on_old_server() {
    for (is_copy, is_trusted) in [(false, false), (true, false), (true, true)] {
        run_checked(async |world| {
            if is_trusted {
                world.trust_servers(TrustServers::Data);
            }
            leader_and_standbys(world, 1).await;
            if is_copy {
                promote_replica(world);
            }
            move_address(world, None, NEVER);
            let result = result_of(world, OPERATOR_HOST, async |process| {
                let options = PauseOptions { all: false, is_dry_run: false };
                pause::pause(&config(&process), options, HOUR, None, |_| Ok(())).await
            })
            .await;
            assert_matches!(result, Err(PauseError::Reserved(_)));
            assert_eq!(workers(world), 1);
        });
    }
}

/// The standbys on the old server wait for an earlier pause, which ends during the second one.
#[test]
fn standby_on_old_server_obeys_pause_on_new_server() {
    run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        pause(world, 3 * TTL).await;
        move_address(world, None, NEVER);
        pause(world, HOUR).await;
        sleep(MINUTE + 3 * TTL).await;
        assert_eq!(holders(world), [0]);

        time_operator_command(world, operator::resume).await;
        sleep(TTL).await;
        assert_eq!(workers(world), 1);
    });
}

/// The leader leaves the old server, whose standby has never checked.
#[test]
fn standby_on_old_server_does_not_succeed_leader_that_has_followed() {
    run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, None, NEVER);
        candidate(world, 2);
        while holders(world).len() < 2 {
            sleep(100 * MS).await;
        }
        pause(world, HOUR).await;
        sleep(MINUTE + 3 * TTL).await;
        assert_eq!((holders(world).len(), workers(world)), (2, 0));
    });
}
