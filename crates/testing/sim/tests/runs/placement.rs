//! The work goes where it was sent.

use quorate_api::{ElectionBuilder, Elections};
use tokio::sync::watch;

use super::*;

#[test]
fn switchover_survives_timeout_of_first_poll() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        break_links(world, links(OPERATOR_HOST, None), LinkFault::ResponsesHeld, SECOND * 3 / 2);
        time_operator_command(world, |process| operator::switch_over(process, 1)).await;
        assert_eq!(holders(world), [0, 1]);
    });
}

#[test]
fn switchover_survives_failed_first_attempt() {
    run(async |world| {
        leader_and_standbys(world, 4).await;
        world.start(OPERATOR_HOST, |process| operator::switch_over(process, 1));
        let route = world.network.next_request(links(1, None), "confirm").await;
        break_links(world, links(1, route.voter), LinkFault::ResponsesHeld, SECOND);
        sleep(3 * SECOND).await;
        assert_eq!(holders(world), [0, 1]);
    });
}

/// A candidate gives a voter the requests that it lacked at the last read. That write may arrive much later.
#[test]
fn delayed_old_request_does_not_overwrite_newer_request() {
    run(async |world| {
        let stored = || world.redis(0, &["GET", "quorate:memory:notes:wishes"]);
        leader_and_standbys(world, 0).await;
        time_operator_command(world, |process| operator::pause(process, 6 * TTL)).await;
        time_operator_command(world, operator::resume).await;
        sleep(SECOND).await;
        break_links(world, links(0, 2), LinkFault::ResponsesHeld, NEVER);
        world.redis(0, &["DEL", "quorate:memory:notes:wishes"]);
        world.redis(0, &["PUBLISH", "quorate:{}:hint", "notes"]);
        // The copy follows when the silent voter has timed out.
        sleep(100 * MS).await;
        break_links(world, links(0, 0), LinkFault::RequestsHeld, SECOND);
        sleep(600 * MS).await;
        world.start(OPERATOR_HOST, |process| operator::pause(process, 6 * TTL));
        sleep(200 * MS).await;
        for _ in 0..1000 {
            assert!(stored().contains(r#"wish\":{"#), "{}", stored());
            sleep(MS).await;
        }
    });
}

#[test]
fn added_shard_goes_to_highest_priority() {
    // Only after a long delay the other site stands in.
    for (delay, expected) in [(3 * SECOND, vec![0, 0]), (2 * TTL, vec![0, 1, 0])] {
        run(async |world| {
            let files = [(); 2].map(|()| watch::Sender::new(vec![NAME.to_owned()]));
            for (host, priority) in [(0, 100), (1, 0)] {
                world
                    .start(host, |process| elections::set_member(process, priority, files[host].subscribe()));
                sleep(VOTER_JOIN_TIME).await;
            }
            for file in files.iter().rev() {
                file.send_modify(|names| names.push("new".to_owned()));
                sleep(delay).await;
            }
            assert_eq!(holders(world), expected);
        });
    }
}

/// The higher priority has left the list of candidates before the lower one reads the new name.
#[test]
fn added_shard_goes_to_highest_priority_despite_skipped_update() {
    run(async |world| {
        let files = [(); 2].map(|()| watch::Sender::new(vec![NAME.to_owned()]));
        for (host, priority) in [(0, 100), (1, 0)] {
            world.start(host, |process| elections::set_member(process, priority, files[host].subscribe()));
            sleep(VOTER_JOIN_TIME).await;
        }
        for (host, name) in [(0, "skipped"), (1, "new"), (0, "new")] {
            files[host].send_replace(vec![name.to_owned()]);
            sleep(2 * TTL).await;
        }
        assert_eq!(holders(world)[3..], [1, 0], "the holders of the new name");
    });
}

#[test]
fn crashed_switchover_target_does_not_delay_failover() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        world.start(OPERATOR_HOST, |process| operator::switch_over(process, 1));
        world.network.next_request(links(1, None), "confirm").await;
        Fault::Kill(1).inject(world, MS);
        sleep(TTL + 2 * SECOND).await;
        assert_eq!(holders(world), [0, 0]);
    });
}

#[test]
fn member_with_different_shards_respects_switchover() {
    run(async |world| {
        let names = watch::Sender::new(vec![NAME.to_owned()]);
        let other_names = watch::Sender::new(vec![NAME.to_owned(), "other".to_owned()]);
        let start = |host, names: &watch::Sender<_>| {
            world.start(host, |process| elections::set_member(process, 0, names.subscribe()))
        };
        start(0, &names);
        sleep(VOTER_JOIN_TIME).await;
        start(1, &names);
        start(2, &other_names);
        break_links(world, links(1, None), LinkFault::Slow(10 * MS), NEVER);
        sleep(2 * SECOND).await;
        time_operator_command(world, |process| operator::switch_over(process, 1)).await;
        assert_eq!(holders(world), [0, 2, 1]);
    });
}

#[test]
fn shard_returns_to_higher_priority_member_that_lists_shard_again() {
    let both = || vec![NAME.to_owned(), "other".to_owned()];
    run(async |world| {
        let files = [(); 2].map(|()| watch::Sender::new(both()));
        for (host, priority) in [(0, 100), (1, 0)] {
            world.start(host, |process| elections::set_member(process, priority, files[host].subscribe()));
            sleep(VOTER_JOIN_TIME).await;
        }
        files[0].send_replace(vec![NAME.to_owned()]);
        sleep(TTL).await;
        assert_eq!(holders(world), [0, 0, 1]);
        files[0].send_replace(both());
        sleep(TTL).await;
        assert_eq!(holders(world), [0, 0, 1, 0]);
    });
}

/// No poll has shown the name free in between, so the higher priority is the last leader that it has seen.
#[test]
fn shard_acquired_on_release_notification_returns_to_higher_priority_member() {
    let names = |names: &[&str]| names.iter().map(ToString::to_string).collect::<Vec<_>>();
    run(async |world| {
        let files = [(); 2].map(|()| watch::Sender::new(names(&[NAME, "other", "old"])));
        for (host, priority) in [(0, 100), (1, 0)] {
            world.start(host, |process| elections::set_member(process, priority, files[host].subscribe()));
            sleep(VOTER_JOIN_TIME).await;
        }
        files[1].send_replace(names(&[NAME, "other"]));
        sleep(SECOND / 2).await;
        files[0].send_replace(names(&[NAME]));
        sleep(4 * SECOND).await;
        assert_eq!(holders(world), [0, 0, 0, 1]);
        files[0].send_replace(names(&[NAME, "other"]));
        sleep(TTL).await;
        assert_eq!(holders(world), [0, 0, 0, 1, 0]);
    });
}

#[test]
fn lower_priority_keeps_shards_won_after_shutdown() {
    run(async |world| {
        let names = watch::Sender::new(vec![NAME.to_owned(), "other".to_owned()]);
        let start = |host, priority| {
            world.start(host, |process| elections::set_member(process, priority, names.subscribe()))
        };
        let preferred = start(0, 100);
        sleep(VOTER_JOIN_TIME).await;
        start(1, 0);
        sleep(3 * SECOND).await;
        preferred.shutdown.cancel();
        sleep(TTL / 2).await;
        start(0, 100);
        sleep(TTL).await;
        assert_eq!(holders(world), [0, 0, 1, 1]);
    });
}

/// The note of a crashed member expires long before such a lease.
#[test]
#[ignore = "tier 3"]
fn lower_priority_keeps_long_ttl_shard_won_after_crash() {
    run(async |world| {
        let start = |host, priority| {
            world.start(host, async move |process| {
                let each = |election: ElectionBuilder| election.identity(process.identity()).ttl(6 * TTL);
                let set = Elections::builder([NAME]).each(|election| each(election).priority(priority));
                let names = watch::Sender::new(vec![NAME.to_owned()]);
                elections::lead_assignments(process, set, names.subscribe()).await;
            })
        };
        start(0, 100);
        start(1, 0);
        sleep(7 * TTL).await;
        Fault::Kill(0).inject(world, MS);
        sleep(7 * TTL).await;
        start(0, 100);
        sleep(5 * TTL).await;
        assert_eq!(holders(world), [0, 1]);
    });
}

#[test]
fn restarted_switchover_target_takes_over_promptly() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        let request = world.network.next_request(links(OPERATOR_HOST, 0), "switchover orders");
        world.start(OPERATOR_HOST, |process| operator::switch_over(process, 1));
        request.await;
        Fault::Kill(1).inject(world, MS);
        sleep(SECOND).await;
        candidate(world, 1);
        sleep(2 * SECOND).await;
        assert_eq!(holders(world), [0, 1]);
    });
}
