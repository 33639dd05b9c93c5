//! Tries of a name that the process has held before, and how many requests they cost the voters.

use futures_util::future::join_all;
use quorate_api::Voters;
use quorate_proto::hash_bucket_of;

use super::*;

/// A client that has just released the lock, on voters that are past their first ten minutes.
async fn previous_holder(process: &Process) -> Voters {
    for voter in 0..3 {
        process.world.redis(voter, &["HSET", "quorate:memory", ":waited", "86400000"]);
    }
    let voters = connect(process);
    requests_of_try(&process.world, &voters, NAME).await;
    voters
}

/// Takes and releases a lock, and returns how many requests each voter got.
async fn requests_of_try(world: &World, voters: &Voters, name: &str) -> [usize; 3] {
    let before = [0, 1, 2].map(|voter| world.script_calls(voter));
    let lock = voters.lock(name).wait(Duration::ZERO).take().await.unwrap();
    sleep(5 * MS).await;
    lock.release().await;
    sleep(5 * MS).await;
    [0, 1, 2].map(|voter| world.script_calls(voter) - before[voter])
}

/// A client whose last release of the lock had a listener.
async fn contending_holder(process: &Process) -> Voters {
    let voters = previous_holder(process).await;
    let lock = voters.lock(NAME).take().await.unwrap();
    let other = connect(process);
    let releasing = async {
        sleep(100 * MS).await;
        lock.release().await;
    };
    let (next, ()) = tokio::join!(other.lock(NAME).take(), releasing);
    next.unwrap().release().await;
    sleep(100 * MS).await;
    voters
}

/// The electing quorum gets a grant, a confirm and a release.
#[test]
fn try_skips_poll_for_new_and_reused_names() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        for name in [NAME, "new", NAME, NAME] {
            assert_eq!(requests_of_try(&process.world, &voters, name).await, [3, 3, 0]);
        }
    });
}

#[test]
fn try_polls_first_until_release_is_not_heard() {
    run_program_on_joined_voters(async |process| {
        let voters = contending_holder(&process).await;
        assert_eq!(requests_of_try(&process.world, &voters, NAME).await, [4, 4, 3]);
        assert_eq!(requests_of_try(&process.world, &voters, NAME).await, [3, 3, 0]);
    });
}

#[test]
fn reused_lock_ends_up_on_all_voters() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        let lock = voters.lock(NAME).try_take().await.unwrap();
        sleep(25 * MS).await;
        assert!((0..3).all(|voter| has_lease_key(&process.world, voter)));
        lock.release().await;
    });
}

/// Terms are milliseconds, so that of a busy name runs ahead of the clock.
#[test]
fn reused_lock_needs_no_poll_if_its_term_is_ahead_of_clock() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        let lock = voters.lock(NAME).take().await.unwrap();
        let ahead = (lock.term() + 200).to_string();
        lock.release().await;
        for voter in 0..3 {
            process.world.redis(voter, &["HSET", "quorate:memory", ":floor", &ahead, ":highest", &ahead]);
        }
        requests_of_try(&process.world, &voters, NAME).await;
        assert_eq!(requests_of_try(&process.world, &voters, NAME).await, [3, 3, 0]);
    });
}

#[test]
fn try_only_polls_after_it_has_seen_another_holder() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        let _held = connect(&process).lock(NAME).take().await.unwrap();
        voters.lock(NAME).try_take().await.unwrap_err();
        sleep(5 * MS).await;
        tokio::select! {
            biased;
            _ = process.world.network.next_request(Links::ALL, "grant") => panic!("it has asked for a grant"),
            refused = voters.lock(NAME).try_take() => drop(refused.unwrap_err()),
        }
    });
}

#[test]
fn concurrent_locks_at_distant_voter_do_not_wait_for_each_other() {
    run_with_voters(1, async |world| {
        world.network.set_one_way_ms(15);
        let_voters_join(world).await;
        result_of(world, 0, async |process| {
            let voters = connect(&process);
            voters.lock(NAME).take().await.unwrap().release().await;
            let time_to_take = async |task: u32| {
                sleep(task * MS).await;
                let began = time::now();
                let _lock = voters.lock(format!("task-{task}")).take().await.unwrap();
                since(began)
            };
            let longest = join_all((0..8).map(time_to_take)).await.into_iter().max().unwrap();
            assert!(longest < 40 * MS, "a round trip takes 30 ms: {longest:?}");
        })
        .await;
    });
}

/// A dropped lock is released by another task, which may run later than that of the next try.
#[test]
fn try_succeeds_right_after_lock_was_dropped() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        for _ in 0..5 {
            drop(voters.lock(NAME).try_take().await.unwrap());
        }
        let before = process.world.script_calls(0);
        drop(voters.lock(NAME).try_take().await.unwrap());
        assert_eq!(
            process.world.script_calls(0) - before,
            3,
            "the release, a grant and a confirm, but no poll"
        );
    });
}

#[test]
fn try_does_not_wait_for_own_holder_that_has_overrun() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        let lock = voters.lock(NAME).hold_at_most(100 * MS).take().await.unwrap();
        lock.lost().await;
        sleep(10 * MS).await;
        let began = time::now();
        voters.lock(NAME).try_take().await.unwrap_err();
        assert!(since(began) < 20 * MS, "{:?}", since(began));
    });
}

#[test]
fn tries_with_dropped_guards_let_near_waiter_in() {
    for (voter_count, tasks) in [(1, 1), (3, 1), (1, 4), (3, 4)] {
        run_with_voters(voter_count, async |world| {
            let_voters_join(world).await;
            world.start(0, async move |process| {
                let voters = connect(&process);
                let trying = async |_| {
                    while !process.shutdown.is_cancelled() {
                        let lock = voters.lock(NAME).try_take().await;
                        sleep(if lock.is_ok() { 10 * MS } else { MS }).await;
                    }
                };
                join_all((0..tasks).map(trying)).await;
            });
            sleep(SECOND).await;
            result_of(world, 1, async |process| {
                connect(&process).lock(NAME).wait(200 * MS).take().await.unwrap().release().await;
            })
            .await;
        });
    }
}

#[test]
fn voter_with_slow_clock_keeps_nothing_of_new_names() {
    for voter_count in [1, 3] {
        run_with_voters(voter_count, async |world| {
            let_voters_join(world).await;
            Fault::VoterClockStep(0, -5_000_000).inject(world, NEVER);
            result_of(world, 0, async |process| {
                let voters = connect(&process);
                for number in 0..100 {
                    voters.lock(format!("new-{number}")).try_take().await.unwrap().release().await;
                }
                sleep(10 * MS).await;
                let records = (0..100).map(|number| format!("=new-{number}"));
                let is_kept =
                    |field: &String| process.world.redis(0, &["HGET", "quorate:memory", field]).contains(' ');
                assert_eq!(records.filter(is_kept).count(), 0);
            })
            .await;
        });
    }
}

#[test]
fn repeated_try_does_not_back_off_after_release_in_its_group() {
    run_program_on_joined_voters(async |process| {
        let voters = contending_holder(&process).await;
        let mut names = (0..).map(|number| format!("name-{number}"));
        let neighbour = names.find(|name| hash_bucket_of(name) == hash_bucket_of(NAME)).unwrap();
        let neighbour = connect(&process).lock(neighbour).take().await.unwrap();

        // The release arrives between the try's poll and its grant.
        let releasing = async {
            sleep(MS).await;
            neighbour.release().await;
        };
        let began = time::now();
        let (lock, ()) = tokio::join!(voters.lock(NAME).try_take(), releasing);
        assert!(since(began) < 8 * 2 * MS, "a backoff alone takes eight round trips: {:?}", since(began));
        lock.unwrap().release().await;
    });
}

#[test]
fn repeated_tries_alone_readmit_restarted_voter() {
    for restarted in [0, 2] {
        run_program_on_joined_voters(async move |process| {
            let voters = previous_holder(&process).await;
            restart_empty(&process.world, restarted);
            let began = time::now();
            // No try is under way at an instant at which the process polls.
            let mut ticks = tokio::time::interval(500 * MS);
            while since(began) < VOTER_JOIN_TIME {
                ticks.tick().await;
                requests_of_try(&process.world, &voters, NAME).await;
            }

            break_links(&process.world, links(None, 1), LinkFault::RequestsHeld, TTL);
            voters.lock(NAME).try_take().await.unwrap().release().await;
        });
    }
}

/// The connection stays open, and the last voter is not needed for a quorum.
#[test]
fn few_short_locks_give_floor_to_flushed_last_voter() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        process.world.redis(2, &["FLUSHALL"]);
        for _ in 0..4 {
            sleep(2 * SECOND).await;
            voters.lock(NAME).try_take().await.unwrap().release().await;
        }
        sleep(100 * MS).await;
        assert!(!process.world.redis(2, &["HMGET", "quorate:memory", ":floor"]).contains('_'));
    });
}

#[test]
fn repeated_try_polls_again_at_once_after_reset() {
    run_program_on_joined_voters(async |process| {
        let voters = contending_holder(&process).await;
        let resetting = async {
            process.world.network.next_request(Links::ALL, "observe").await;
            break_links(&process.world, Links::ALL, LinkFault::Reset, MS / 10);
        };
        let began = time::now();
        let (lock, ()) = tokio::join!(voters.lock(NAME).try_take(), resetting);
        assert!(since(began) < 30 * MS, "it has waited for the next round of polls: {:?}", since(began));
        lock.unwrap().release().await;
    });
}
