//! What happens in one election costs the candidates of others nothing.

use super::rollouts::{GOOD, install_deployment};
use super::*;
use quorate_sim::workloads::rollouts::Strategy;

const BYSTANDER_HOST: usize = 5;
const REQUESTS_KEY: &str = "quorate:memory:notes:wishes";
const SWITCHOVER_KEY: &str = "quorate:{orders}:notes:switchover";
const CHANNEL_OF_PREFIX: &str = "quorate:{}:hint";

async fn start_bystander(world: &Arc<World>) {
    world.start(BYSTANDER_HOST, async |process| {
        let mut election = Election::builder("other").start(&connect(&process)).unwrap();
        let _leadership = election.campaign().await.unwrap();
        sleep(100 * TTL).await;
    });
    sleep(SECOND).await;
}

/// Whether the bystander reads the requests during an event, which has to end before its next regular read.
async fn wakes_bystander(world: &Arc<World>, event: impl Future) -> bool {
    let next_read = || world.network.next_request(links(BYSTANDER_HOST, 0), REQUESTS_KEY);
    next_read().await;
    sleep(100 * MS).await;
    let read = next_read();
    event.await;
    timeout(SECOND, read).await.is_ok()
}

#[test]
fn candidate_ignores_notifications_for_other_elections() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        start_bystander(world).await;

        assert!(
            !wakes_bystander(
                world,
                time_operator_command(world, |process| operator::switch_over(process, 1))
            )
            .await
        );
        assert!(
            !wakes_bystander(
                world,
                time_operator_command(world, |process| operator::pause(process, 6 * TTL))
            )
            .await
        );
        assert!(!wakes_bystander(world, time_operator_command(world, operator::resume)).await);

        for message in ["notes", "notes other"] {
            let hint = async { world.redis(0, &["PUBLISH", CHANNEL_OF_PREFIX, message]) };
            assert!(wakes_bystander(world, hint).await, "{message}");
        }
    });
}

#[test]
fn rollout_does_not_notify_other_elections() {
    run(async |world| {
        let mut deployment = install_deployment(world, 1, Strategy::Default).await;
        let hint =
            world.network.next_request(Links::ALL, &format!("{CHANNEL_OF_PREFIX}\r\n$12\r\nnotes orders"));
        deployment.roll_out(GOOD);
        deployment.run(2 * TTL).await;
        assert!(deployment.is_rolled_out());
        assert!(timeout(MS, hint).await.is_err());
        assert!(!world.redis(0, &["GET", REQUESTS_KEY]).contains("switchover orders"));
    });
}

#[test]
fn rollout_succeeds_with_full_shared_request_list() {
    run(async |world| {
        let request = r#"{"number":1,"wish":{"to":"1","identity":"a","term":7,"by":"ann"}}"#;
        let notes: Vec<_> =
            (0..100).map(|name| format!(r#"["switchover {name}",{request:?},1800003600000]"#)).collect();
        let mut deployment = install_deployment(world, 1, Strategy::Default).await;
        for voter in 0..3 {
            world.redis(voter, &["SET", REQUESTS_KEY, &format!("[{}]", notes.join(","))]);
        }
        deployment.roll_out(GOOD);
        deployment.run(2 * TTL).await;
        assert!(deployment.is_rolled_out());
    });
}

#[test]
fn deleted_rollout_switchover_request_is_rewritten_until_expiry() {
    run(async |world| {
        let mut deployment = install_deployment(world, 1, Strategy::Default).await;
        deployment.roll_out(GOOD);
        deployment.run(2 * TTL).await;
        world.redis(0, &["DEL", SWITCHOVER_KEY]);
        for (after, is_stored) in [(TTL, true), (4 * TTL, false)] {
            deployment.run(after).await;
            assert_eq!(world.redis(0, &["GET", SWITCHOVER_KEY]).contains("switchover orders"), is_stored);
        }
    });
}

const LEGACY_HISTORY_KEY: &str = "quorate:memory:notes:history";
const HISTORY_KEY: &str = "quorate:memory:notes:history:singles";

/// Stores the leaderships 7 to 16 as version 0.2.0 does.
fn store_legacy_history(world: &World) {
    let note = |term| {
        let tenure = format!(
            r#"{{"election":"orders","identity":"earlier","term":{term},"from":"2001-01-01T00:00:00.000Z","to":"2002-01-01T00:00:00.000Z"}}"#
        );
        format!(r#"["{term} orders",{tenure:?},9999999999999]"#)
    };
    let list = format!("[{}]", (7..=16).map(note).collect::<Vec<_>>().join(","));
    for voter in 0..3 {
        world.redis(voter, &["SET", LEGACY_HISTORY_KEY, &list]);
    }
}

#[test]
fn legacy_history_is_not_read_after_migration() {
    run(async |world| {
        store_legacy_history(world);
        leader_and_standbys(world, 1).await;
        sleep(TTL).await;
        assert!(world.redis(0, &["HGET", HISTORY_KEY, "=orders"]).contains("earlier"));
        let read = world.network.next_request(Links::ALL, LEGACY_HISTORY_KEY);
        candidate(world, 2);
        sleep(2 * SECOND).await;
        Fault::Kill(0).inject(world, MS);
        assert!(timeout(4 * TTL, read).await.is_err());
        assert_eq!(holders(world).len(), 2);
    });
}

#[test]
#[ignore = "tier 3"]
fn full_history_does_not_cause_repeated_writes() {
    run(async |world| {
        world.plant_bug("GROUPS, MAX_PER_GROUP = 64, 256", "GROUPS, MAX_PER_GROUP = 64, 10");
        store_legacy_history(world);
        leader_and_standbys(world, 0).await;
        sleep(TTL).await;
        assert!(!world.redis(0, &["HGET", HISTORY_KEY, "=orders"]).contains("\"7 orders"));
        assert!(timeout(13 * TTL, world.network.next_request(Links::ALL, "7 orders")).await.is_err());
    });
}

/// In a wave of rollouts, voters drop the end of a switchover before all bystanders have read it.
#[test]
fn candidate_does_not_restore_switchover_request_of_other_election() {
    run(async |world| {
        let request = r#"{"number":1,"wish":{"to":"1","identity":"a","term":7,"by":"ann"}}"#;
        let list = format!(
            r#"[["switchover orders",{request:?},1800003600000],["switchover other",{request:?},1800003600000]]"#
        );
        for voter in 0..3 {
            world.redis(voter, &["SET", REQUESTS_KEY, &list]);
        }
        start_bystander(world).await;
        for voter in 0..3 {
            world.redis(voter, &["DEL", REQUESTS_KEY]);
        }
        world.redis(0, &["PUBLISH", CHANNEL_OF_PREFIX, "notes"]);
        sleep(SECOND).await;
        let stored = world.redis(0, &["GET", REQUESTS_KEY]);
        assert!(stored.contains("switchover other") && !stored.contains("switchover orders"), "{stored}");
    });
}
