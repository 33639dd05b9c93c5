//! A process next to the voters takes a lock for moments, which the polls of a distant process seldom show.

use quorate_api::Voters;
use quorate_sim::workloads::locks::Pace;

use super::lock_queue::{start_waiter, start_waiters};
use super::*;

const QUEUE: &str = "quorate:{orders}:queue";

/// Runs a program so far from the voters, in each direction, while host 0 takes the lock 50 times a second.
fn run_next_to_short_holds(
    voter_count: usize,
    distance: Duration,
    program: impl AsyncFnOnce(&Process, Voters) + 'static,
) {
    run_with_voters(voter_count, async |world| {
        let_voters_join(world).await;
        world.network.set_distance(1, distance);
        result_of(world, 1, async |process| {
            let voters = connect(&process);
            voters.lock("first").take().await.unwrap().release().await;
            process.world.start(0, |process| locks::short_holder(process, Pace::Steady));
            program(&process, voters).await;
        })
        .await;
    });
}

#[test]
fn short_holds_do_not_starve_distant_waiter() {
    for (voter_count, distance) in [(1, 15 * MS), (3, 15 * MS), (1, 75 * MS), (3, 40 * MS)] {
        run_next_to_short_holds(voter_count, distance, async move |_, voters| {
            for _ in 0..4 {
                sleep(300 * MS).await;
                let taken = voters.lock(NAME).wait(20 * 2 * distance).take().await;
                assert!(taken.is_ok(), "{voter_count} voters, {distance:?} away: {taken:?}");
                taken.unwrap().release().await;
            }
        });
    }
}

/// The first polls of a new, distant process time out. The next ones show the holder before the first voter responds.
#[test]
fn refused_waiter_moves_to_queue_of_voter_that_was_silent() {
    run(async |world| {
        let_voters_join(world).await;
        world.network.set_distance(1, 75 * MS);
        break_links(world, links(1, 0), LinkFault::Slow(5 * MS), NEVER);
        world.start(0, async |process| {
            let voters = connect(&process);
            let held = voters.lock(NAME).take().await.unwrap();
            sleep(3 * SECOND).await;
            assert!(
                process.world.redis(1, &["GET", QUEUE]).contains(' '),
                "the waiter uses the second voter"
            );
            held.release().await;
            locks::short_holder(process, Pace::Steady).await;
        });
        start_waiter(world, 1);
        sleep(3 * SECOND + 15 * 150 * MS).await;
        assert!(holders(world).contains(&1));
    });
}

#[test]
fn refused_tries_never_queue() {
    run_next_to_short_holds(1, 15 * MS, async |process, voters| {
        let next_request = |operation| process.world.network.next_request(links(1, None), operation);
        let trying = async {
            let mut refusals = 0;
            for _ in 0..3 {
                // A single try, and `onlyIfFree` with a time limit.
                for limit in [Duration::ZERO, SECOND] {
                    refusals += usize::from(voters.lock(NAME).wait(limit).try_take().await.is_err());
                }
            }
            refusals
        };
        tokio::select! {
            biased;
            _ = next_request(QUEUE) => panic!("a try has used the queue"),
            refusals = trying => assert!(refusals > 0),
        }
    });
}

/// For each of a waiter's attempts after the first three, whether a backoff has followed. A rival wins them all.
fn backoffs_of_refused_waiter(has_queue: bool) -> Vec<bool> {
    let mut backoffs = Vec::new();
    run_with_voters(1, async |world| {
        let refusal = "elseif string.find(who, 'host%-1') or not is_instance_seen or";
        world.plant_bug("elseif not is_instance_seen or", refusal);
        let_voters_join(world).await;
        world.network.set_distance(1, 15 * MS);
        if !has_queue {
            world.redis(0, &["HSET", QUEUE, "wrong", "type"]);
        }

        start_waiter(world, 1);
        for _ in 0..11 {
            let began = time::now();
            world.network.next_request(links(1, None), "grant").await;
            backoffs.push(since(began) >= 8 * 30 * MS);
        }
    });
    backoffs.split_off(3)
}

#[test]
fn refused_waiter_backs_off_after_every_fourth_attempt_or_without_queue() {
    assert_eq!(backoffs_of_refused_waiter(true).iter().filter(|&&is_late| is_late).count(), 2);
    assert_eq!(backoffs_of_refused_waiter(false), [true; 8]);
}

/// Tries take the lock ahead of the first waiter, while its first two grants are on their way.
#[test]
fn refused_first_waiter_keeps_its_place() {
    run_with_voters(1, async |world| {
        world.network.set_distance(1, 10 * MS);
        let_voters_join(world).await;
        result_of(world, 0, async |process| {
            let world = &process.world;
            let voters = connect(&process);
            let held = voters.lock(NAME).take().await.unwrap();
            start_waiters(world, 2).await;

            held.release().await;
            for _ in 0..8 {
                voters.lock(NAME).try_take().await.unwrap().release().await;
            }
            sleep(SECOND).await;
        })
        .await;
        assert_eq!(holders(world), [1, 2]);
    });
}
