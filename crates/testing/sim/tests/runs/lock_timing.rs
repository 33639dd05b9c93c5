//! When a plain lock is taken, refused and lost.

use std::assert_matches;
use std::cell::Cell;

use futures_util::future::join_all;
use quorate_api::Error;
use quorate_host::task;
use quorate_proto::EndReason;

use super::*;

#[test]
fn single_lock_attempt_succeeds_with_high_latency_voters() {
    run_program_on_joined_voters(async |process| {
        // Meanwhile the voters show the attempt's own grants.
        process.world.network.set_one_way_ms(20);
        let voters = connect(&process);
        for number in 0..10 {
            let name = format!("free {number}");
            let mut election = Election::builder(&name).start(&voters).unwrap();
            election.campaign_within(Duration::ZERO).await.unwrap().resign().await;
            voters.lock(&name).try_take().await.unwrap().release().await;
        }
    });
}

/// The process may end as soon as the release returns, and what it has not sent by then is lost.
#[test]
fn release_quorum_excludes_voter_with_lease_key_from_other_program() {
    run_program_on_joined_voters(async |process| {
        let world = &process.world;
        set_foreign_key(world, 2, NAME);
        let lock = connect(&process).lock(NAME).take().await.unwrap();
        sleep(200 * MS).await;
        break_links(world, links(None, 1), LinkFault::Slow(150 * MS), NEVER);
        lock.release().await;
        assert!(!has_lease_key(world, 1));
    });
}

#[test]
fn waiter_acquires_immediately_after_release_or_drop() {
    run_program(async |process| {
        let mut held = connect(&process).lock(NAME).take().await.unwrap();
        for is_released in [true, false] {
            let waiter = task::spawn(connect(&process).lock(NAME).take());
            sleep(1200 * MS).await;
            assert!(!waiter.is_finished());
            let begun = time::now();
            if is_released {
                held.release().await;
            } else {
                drop(held);
            }
            held = waiter.await.unwrap().unwrap();
            assert!(since(begun) < 50 * MS, "it has waited for a poll: {:?}", since(begun));
        }
    });
}

#[test]
fn quorum_loss_names_missing_voters_and_ends_lock() {
    run_program(async |process| {
        let voters = connect(&process);
        let held = voters.lock(NAME).take().await.unwrap();
        stall_majority(&process.world, NEVER);
        let refused =
            timeout(2 * SECOND, voters.lock("free").wait(SECOND).take()).await.unwrap().unwrap_err();
        assert_matches!(&refused, Error::VotersMissing { missing, .. } if missing.keys().eq(["b", "c"]));
        assert_eq!(held.lost().await, EndReason::Lapsed);
        assert!(held.remaining() > TTL / 5, "there is time to stop in");
        sleep(TTL * 36 / 100).await;
        assert!(!held.holds());
    });
}

#[test]
fn voter_within_timeout_is_not_reported_missing() {
    run_program(async |process| {
        break_links(&process.world, links(None, 0), LinkFault::RequestsHeld, NEVER);
        for voter in 1..3 {
            break_links(&process.world, links(None, voter), LinkFault::Reset, NEVER);
        }
        let refused = connect(&process).lock(NAME).wait(300 * MS).take().await.unwrap_err();
        assert_matches!(&refused, Error::VotersMissing { missing, .. } if missing.keys().eq(["b", "c"]));
    });
}

#[test]
fn on_newly_started_voters_try_take_fails_but_take_waits() {
    run_program(async |process| {
        let voters = connect(&process);
        let refused = timeout(100 * MS, voters.lock(NAME).try_take_explained()).await.unwrap().unwrap_err();
        assert_eq!(refused.error, Error::VotersStarted { lock: NAME.to_owned() });
        assert!(refused.retry_in.unwrap() > TTL.saturating_sub(100 * MS), "{refused}");
        assert!(refused.to_string().contains("their data: a try can succeed in "), "{refused}");
        assert!(voters.lock(NAME).wait(VOTER_JOIN_TIME).take().await.is_ok());
    });
}

#[test]
fn newly_silent_voter_does_not_delay_error() {
    run_program(async |process| {
        let taking = task::spawn(connect(&process).lock(NAME).wait(3 * SECOND).take());
        sleep(2950 * MS).await;
        break_links(&process.world, links(None, 2), LinkFault::RequestsHeld, NEVER);
        let refused = timeout(300 * MS, taking).await.unwrap().unwrap().unwrap_err();
        assert_eq!(refused, Error::VotersStarted { lock: NAME.to_owned() });
    });
}

#[test]
fn busy_lock_does_not_starve_others_in_group() {
    let group = quorate_proto::hash_bucket_of("busy");
    let mut names = (0..1_000_000).map(|number| format!("free-{number}"));
    let free = names.find(|name| quorate_proto::hash_bucket_of(name) == group).unwrap();
    run(async |world| {
        let_voters_join(world).await;
        world.start(0, async |process| {
            let voters = connect(&process);
            loop {
                voters.lock("busy").take().await.unwrap().release().await;
            }
        });
        // The busy name changes several times within each of its round trips.
        break_links(world, links(1, None), LinkFault::Slow(30 * MS), NEVER);
        result_of(world, 1, async |process| connect(&process).lock(free).try_take().await.map(drop))
            .await
            .unwrap();
    });
}

#[test]
fn burst_of_lock_attempts_survives_process_stall() {
    // From some point on nobody queues any more.
    for stalls_after in [20, 40, 70] {
        run_program_on_joined_voters(async move |process| {
            process.world.network.set_one_way_ms(20);
            let voters = connect(&process);
            let ended = Cell::new(0);
            let try_one = async |number| {
                let tried = voters.lock(format!("name-{number}")).try_take().await;
                if ended.replace(ended.get() + 1) == stalls_after {
                    process.block_for(TTL / 4);
                }
                tried.err()
            };
            let refusals: Vec<_> = join_all((0..100).map(try_one)).await.into_iter().flatten().collect();
            assert_eq!(refusals.first(), None, "{} after {stalls_after}", refusals.len());
        });
    }
}

#[test]
fn single_lock_attempt_survives_process_stall() {
    run_program_on_joined_voters(async |process| {
        let granting = process.world.network.next_request(Links::ALL, "grant");
        let stalling = async {
            granting.await;
            process.block_for(TTL / 4);
        };
        tokio::join!(stalling, connect(&process).lock(NAME).try_take()).1.unwrap().release().await;
    });
}

/// The process runs for 60 ms at a time. Each stall is longer than a voter timeout, so it fails the
/// attempts that are under way.
#[test]
fn burst_of_lock_attempts_survives_repeated_stalls() {
    run_program_on_joined_voters(async |process| {
        let voters = connect(&process);
        let try_one = async |number| voters.lock(format!("name-{number}")).try_take().await.err();
        let stalling = async {
            loop {
                process.block_for(700 * MS);
                sleep(760 * MS).await;
            }
        };
        process.set_poll_duration(Duration::from_micros(200));
        let refusals: Vec<_> = tokio::select! {
            biased;
            tried = join_all((0..150).map(try_one)) => tried.into_iter().flatten().collect(),
            () = stalling => unreachable!(),
        };
        assert_eq!(refusals.first(), None, "{}", refusals.len());
    });
}
