//! The names of a set are spread over programs that start, stop and crash.

use quorate_api::{Balance, Elections, ElectionsBuilder};
use tokio::sync::watch;

use super::*;

fn member(
    world: &Arc<World>,
    host: usize,
    shards: usize,
    configure: fn(ElectionsBuilder) -> ElectionsBuilder,
) -> Arc<Process> {
    let names: Vec<_> = (0..shards).map(|number| format!("shard-{number}")).collect();
    world.start(host, async move |process| {
        let builder = Elections::builder(names.clone()).each(|each| each.identity(process.identity()));
        let names = watch::Sender::new(names);
        elections::lead_assignments(process, configure(builder), names.subscribe()).await;
    })
}

fn shares<const N: usize>(world: &World, hosts: [usize; N]) -> [usize; N] {
    let history = world.history();
    hosts.map(|host| history.tenures.iter().filter(|one| one.host == host && one.span.end == NEVER).count())
}

/// Returns how many names have moved meanwhile.
async fn moves_until<const N: usize>(world: &World, hosts: [usize; N], expected: [usize; N]) -> usize {
    let before = holders(world).len();
    while shares(world, hosts) != expected {
        sleep(100 * MS).await;
    }
    holders(world).len() - before
}

#[test]
#[ignore = "tier 3"]
fn shards_rebalance_after_join_shutdown_and_crash() {
    let history = run(async |world| {
        let start = |host| member(world, host, 12, |set| set);
        let [first, ..] = [0, 1, 2].map(start);
        moves_until(world, [0, 1, 2], [4, 4, 4]).await;
        start(3);
        assert_eq!(moves_until(world, [0, 1, 2, 3], [3, 3, 3, 3]).await, 3);

        first.shutdown.cancel();
        sleep(TTL / 2).await;
        assert_eq!(shares(world, [1, 2, 3]).iter().sum::<usize>(), 12, "nobody waits for an expiry");
        moves_until(world, [1, 2, 3], [4, 4, 4]).await;

        Fault::Kill(2).inject(world, MS);
        assert_eq!(moves_until(world, [1, 3], [6, 6]).await, 4);
        let settled = holders(world);
        sleep(2 * TTL).await;
        assert_eq!((holders(world), shares(world, [1, 3])), (settled, [6, 6]));

        Fault::Shutdown(1).inject(world, MS);
        Fault::Shutdown(3).inject(world, MS);
        sleep(4 * TTL).await;
        let keys = world.redis(0, &["SCAN", "0", "COUNT", "1000"]);
        let mut keys = keys.lines().filter(|line| line.starts_with("quorate:"));
        assert_eq!(keys.find(|key| *key != "quorate:memory" && !key.contains(":notes:history")), None);
    });
    assert_no_loss(&history);
}

#[test]
fn double_weight_gets_twice_as_many_shards() {
    run(async |world| {
        member(world, 0, 6, |set| set.weight(2));
        member(world, 1, 6, |set| set);
        timeout(3 * TTL, moves_until(world, [0, 1], [4, 2])).await.unwrap();
    });
}

#[test]
fn first_member_leads_all_shards_without_balancing() {
    run(async |world| {
        let start = |host| member(world, host, 2, |set| set.balance(Balance::None));
        let first = start(0);
        sleep(VOTER_JOIN_TIME).await;
        start(1);
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0, 0]);
        first.shutdown.cancel();
        sleep(SECOND).await;
        assert_eq!(holders(world), [0, 0, 1, 1]);
    });
}

#[test]
fn switchover_finds_members_despite_stale_list_at_one_voter() {
    let [one, two, other_two] = [&[NAME][..], &[NAME, "a"], &[NAME, "b"]];
    for (before, after) in [(two, other_two), (other_two, two), (two, one)] {
        run(async |world| {
            let owned = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
            let names = watch::Sender::new(owned(before));
            let start =
                |host| world.start(host, |process| elections::set_member(process, 0, names.subscribe()));
            start(0);
            sleep(VOTER_JOIN_TIME).await;
            start(1);
            sleep(SECOND).await;
            Fault::VoterError(2, "BUSY with a script").inject(world, SECOND);
            names.send_replace(owned(after));
            sleep(2 * SECOND).await;
            let took = time_operator_command(world, |process| operator::switch_over(process, 1)).await;
            let holder = world.history().tenures.iter().rfind(|tenure| tenure.name == NAME).unwrap().host;
            assert!(holder == 1 && took < 3 * SECOND, "{before:?}, {after:?}: host {holder} after {took:?}");
        });
    }
}

/// Most leaders sleep between their renewals, so the restarts fall at different times after a renewal.
fn restart_only_voter_under(shards: usize, restarts: u32) {
    let history = run_with_voters(1, async |world| {
        world.network.set_one_way_ms(5);
        for host in 0..2 {
            member(world, host, shards, |set| set);
        }
        moves_until(world, [0, 1], [shards / 2; 2]).await;
        sleep(TTL / 2).await;
        let before = holders(world);
        for restart in 0..restarts {
            Fault::VoterRestart(0, RestartData::Lost).inject(world, 3500 * MS);
            sleep(2 * TTL + restart * 500 * MS).await;
            assert_eq!(holders(world).len(), before.len(), "restart {restart}");
        }
    });
    assert_no_loss(&history);
}

#[test]
fn single_voter_restart_moves_no_shard() {
    restart_only_voter_under(8, 4);
}

#[test]
#[ignore = "tier 3"]
fn shards_recover_while_waiting_in_request_queue_after_voter_restart() {
    restart_only_voter_under(600, 1);
}
