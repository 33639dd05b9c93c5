//! `switchover` reports what has happened.

use quorate_admin::switchover::{SwitchoverOptions, switch_over};
use quorate_host::task;
use quorate_runtime::{Cause, NoWork};
use quorate_sim::workloads::{agent, config};
use quorate_steering::{Preference, SwitchoverRequest};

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

/// Crashes the leader and host 1, restarts host 1, and returns shortly before the leader's lease expires. A
/// switchover to host 1 then waits for its crashed namesake, and meanwhile another process takes over.
async fn approach_failover(world: &Arc<World>) {
    Fault::Kill(0).inject(world, MS);
    Fault::Kill(1).inject(world, MS);
    sleep(2 * SECOND).await;
    candidate(world, 1);
    sleep(6 * SECOND).await;
    assert_eq!(holders(world), [0]);
}

#[test]
fn switchover_survives_failover_during_check_of_target() {
    run(async |world| {
        leader_and_standbys(world, 2).await;
        approach_failover(world).await;
        let message = switch_to(world, 1).await;
        assert!(message.starts_with("host-1 leads term"), "{message}");
        assert_eq!(holders(world), [0, 2, 1]);
    });
}

/// `POST /switchover` uses the queue.
#[test]
fn queued_switchover_survives_failover_during_check_of_target() {
    run(async |world| {
        leader_and_standbys(world, 2).await;
        let plan = result_of(world, 3, async |process| {
            let (node, _, settings) = agent::node(&process);
            let (joined, entry) =
                node.join_with_entry(settings, Preference::default(), Arc::new(())).unwrap();
            joined.task.control.stop_campaigning(Cause::Resigned);
            task::spawn(joined.run(NoWork, process.shutdown.clone()));
            approach_failover(&process.world).await;
            // A standby sees the next leader only at its next poll.
            sleep(SECOND).await;
            assert_eq!(holders(&process.world), [0]);
            let request =
                SwitchoverRequest { to: "host-1".to_owned(), by: "ann".to_owned(), is_dry_run: false };
            entry.switchovers.switch(&entry.handle, request).await.unwrap()
        });
        assert_eq!(plan.await.from.identity.unwrap(), "host-2");
        sleep(SECOND).await;
        assert_eq!(holders(world), [0, 2, 1]);
    });
}

#[test]
fn switchover_does_not_wait_for_lock_taken_during_check_of_target() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        world.start(2, async |process| {
            let _lock = connect(&process).lock(NAME).identity("host-2").take().await.unwrap();
            sleep(NEVER).await;
        });
        approach_failover(world).await;
        // A lock's waiter takes over later than a standby.
        sleep(600 * MS).await;
        let message = switch_to(world, 1).await;
        assert!(message.starts_with("host-1 did not take over in time: host-2 leads"), "{message}");
    });
}

#[test]
fn switchover_spares_new_leader_if_target_takes_slot_during_check() {
    run(async |world| {
        leader_and_standbys(world, 2).await;
        approach_failover(world).await;
        world.start(3, async |process| {
            sleep(500 * MS).await;
            let _slot = connect(&process).lock(NAME).identity("host-1").limit(2).take().await.unwrap();
            sleep(NEVER).await;
        });
        let message = switch_to(world, 1).await;
        assert!(message.starts_with("host-1 did not take over in time: host-2 leads"), "{message}");
        assert_eq!(holders(world), [0, 2]);
    });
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
