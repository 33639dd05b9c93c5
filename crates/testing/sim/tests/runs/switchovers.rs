//! `switchover` reports what has happened.

use quorate_admin::switchover::{SwitchoverOptions, switch_over};
use quorate_sim::workloads::config;

use super::*;

#[test]
fn failed_attempt_of_target_is_not_reported_as_leadership() {
    run(async |world| {
        leader_and_standbys(world, 2).await;
        let stalling = async {
            let voter = world.network.next_request(links(1, None), "confirm").await.voter;
            break_links(world, links(1, voter), LinkFault::RequestsHeld, NEVER);
        };
        let switching = result_of(world, OPERATOR_HOST, async |process| {
            let options = SwitchoverOptions { to: "host-1", is_dry_run: false, ready_timeout: TTL };
            switch_over(&config(&process), options, |_| {}).await.unwrap()
        });
        let (report, ()) = tokio::join!(switching, stalling);
        let expected = format!("host-1 leads term {},", world.history().tenures[1].term);
        assert!(report.is_done && report.message.starts_with(&expected), "{report:?}");
    });
}

/// Switches over to the host, and returns the message of success or failure.
async fn switch_to(world: &Arc<World>, host: usize) -> String {
    result_of(world, OPERATOR_HOST, async move |process| {
        let options =
            SwitchoverOptions { to: &format!("host-{host}"), is_dry_run: false, ready_timeout: TTL };
        let result = switch_over(&config(&process), options, |_| {}).await;
        result.map_or_else(|failure| failure.to_string(), |report| report.message)
    })
    .await
}

#[test]
fn switchover_reaches_host_restarted_after_crash() {
    // Host 0 leads. Host 1 is back before the command, or while the command waits for it.
    for (host, down_for) in [(0, SECOND), (1, SECOND), (1, 3 * SECOND)] {
        run(async |world| {
            leader_and_standbys(world, 2).await;
            Fault::Kill(host).inject(world, MS);
            let restarting = async {
                sleep(down_for).await;
                candidate(world, host);
            };
            let switching = async {
                sleep(2 * SECOND).await;
                switch_to(world, host).await
            };
            let (message, ()) = tokio::join!(switching, restarting);
            assert!(message.starts_with(&format!("host-{host} leads term")), "{message}");
            assert_eq!(switch_to(world, host).await, format!("host-{host} leads already"));
            assert_eq!(holders(world), [0, host]);
        });
    }
}

/// The command waits for the target's crashed namesake, and meanwhile the crashed leader's lease expires.
#[test]
fn switchover_survives_failover_during_check_of_target() {
    let mut has_rival_led = false;
    for seconds in 4..8 {
        run(async |world| {
            leader_and_standbys(world, 2).await;
            Fault::Kill(0).inject(world, MS);
            Fault::Kill(1).inject(world, MS);
            sleep(2 * SECOND).await;
            candidate(world, 1);
            sleep(seconds * SECOND).await;
            let message = switch_to(world, 1).await;
            assert!(message.starts_with("host-1 leads term"), "{message}");
            has_rival_led |= holders(world) == [0, 2, 1];
        });
    }
    assert!(has_rival_led);
}

#[test]
fn switchover_rejects_duplicate_identity() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        candidate(world, 1);
        sleep(SECOND).await;
        assert!(switch_to(world, 1).await.starts_with("2 candidates are called host-1"));
    });
}
