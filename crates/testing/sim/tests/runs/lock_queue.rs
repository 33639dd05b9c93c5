//! Programs that wait for a lock take turns.

use std::cell::RefCell;

use futures_util::future::join_all;
use quorate_api::{LockBuilder, Voters};
use quorate_sim::workloads::work;

use super::*;

fn lock(process: &Process, voters: &Voters) -> LockBuilder {
    voters.lock(NAME).identity(process.identity())
}

async fn take_once(process: &Process, lock: LockBuilder) {
    let lock = lock.take().await.unwrap();
    work(process, &lock.leadership(), MS).await;
    lock.release().await;
}

/// Host 0 holds all slots, and so many others wait. At its shutdown it releases the first slot, and wants one
/// again at once.
async fn holder_and_waiters(world: &Arc<World>, limit: usize, waiters: usize) -> Arc<Process> {
    let holder = world.start(0, async move |process| {
        let voters = connect(&process);
        let mut slots = Vec::new();
        for _ in 0..limit {
            slots.push(lock(&process, &voters).limit(limit).take().await.unwrap());
        }
        process.shutdown.cancelled().await;
        slots.remove(0).release().await;
        take_once(&process, lock(&process, &voters).limit(limit)).await;
    });
    sleep(VOTER_JOIN_TIME).await;
    start_waiters(world, waiters).await;
    holder
}

pub async fn start_waiters(world: &Arc<World>, waiters: usize) {
    for host in 1..=waiters {
        start_waiter(world, host);
        sleep(SECOND / 2).await;
    }
}

pub fn start_waiter(world: &Arc<World>, host: usize) {
    world.start(host, async |process| {
        let voters = connect(&process);
        take_once(&process, lock(&process, &voters)).await;
        sleep(NEVER).await;
    });
}

#[test]
fn waiters_acquire_in_fifo_order_even_without_first_voter() {
    for keeper in 0..2 {
        run(async |world| {
            if keeper == 1 {
                break_links(world, links(None, 0), LinkFault::Reset, NEVER);
            }
            holder_and_waiters(world, 1, 7).await.shutdown.cancel();
            sleep(2 * SECOND).await;
            assert_eq!(holders(world), [1, 2, 3, 4, 5, 6, 7, 0]);
            for pair in world.history().tenures.windows(2) {
                assert!(pair[1].span.start < pair[0].span.end + 50 * MS, "a turn was lost: {pair:?}");
            }
            assert_eq!(world.redis(keeper, &["PTTL", "quorate:{orders}:queue"]), ":-2\r\n");
        });
    }
}

#[test]
fn only_first_two_waiters_subscribe_to_releases() {
    run(async |world| {
        let listeners = || world.redis(0, &["PUBSUB", "NUMSUB", "quorate:{orders}:hint"]);
        let holder = holder_and_waiters(world, 1, 5).await;
        assert!(listeners().ends_with(":2\r\n"), "{}", listeners());
        holder.shutdown.cancel();
        sleep(2 * SECOND).await;
        assert!(listeners().ends_with(":0\r\n"), "{}", listeners());
    });
}

#[test]
fn reacquiring_holder_does_not_overtake_distant_waiter() {
    for limit in [1, 2] {
        run(async |world| {
            break_links(world, links(1, None), LinkFault::Slow(15 * MS), NEVER);
            holder_and_waiters(world, limit, 1).await.shutdown.cancel();
            sleep(2 * SECOND).await;
            assert_eq!(holders(world), [1, 0]);
        });
    }
}

#[test]
fn tasks_queue_locally_in_order_and_see_holder() {
    run_program(async |process| {
        let held = connect(&process).lock(NAME).identity("another").take().await.unwrap();
        let voters = connect(&process);
        let order = RefCell::new(Vec::new());
        let take = async |number: u32| {
            sleep(number * MS).await;
            let lock = voters.lock(NAME).take().await.unwrap();
            order.borrow_mut().push(number);
            lock.release().await;
        };
        let giving_up = async {
            timeout(30 * MS, take(20)).await.unwrap_err();
            sleep(SECOND).await;
            let refused = voters.lock(NAME).wait(50 * MS).take().await.unwrap_err();
            assert!(refused.to_string().contains("is locked by another"), "{refused}");
            let queue = process.world.redis(0, &["GET", "quorate:{orders}:queue"]);
            assert_eq!(queue.matches(' ').count(), 1, "one of them has a place: {queue}");
            held.release().await;
        };
        tokio::join!(join_all((0..20).map(take)), giving_up);
        assert!(order.take().into_iter().eq(0..20));
    });
}

#[test]
fn dead_waiter_is_skipped_despite_non_quorate_key_on_queue_server() {
    for fault in [Fault::Kill(1), Fault::Stall(1)] {
        run(async |world| {
            set_foreign_key(world, 0, NAME);
            let holder = holder_and_waiters(world, 1, 2).await;
            fault.inject(world, NEVER);
            holder.shutdown.cancel();
            sleep(3 * SECOND).await;
            assert!(holders(world).contains(&2), "{fault:?}");
        });
    }
}

#[test]
fn stalled_waiter_is_skipped_despite_stale_key_on_queue_server() {
    run(async |world| {
        let holder = holder_and_waiters(world, 1, 2).await;
        world.redis(0, &["SET", "quorate:{orders}:lease", "quorate2:1", "PX", "600000"]);
        Fault::Stall(1).inject(world, NEVER);
        holder.shutdown.cancel();
        sleep(3 * SECOND).await;
        assert!(holders(world).contains(&2));
    });
}

#[test]
fn waiters_keep_order_when_holder_cannot_reach_voter_storing_queue() {
    run(async |world| {
        break_links(world, links(0, 0), LinkFault::Reset, NEVER);
        let holder = holder_and_waiters(world, 1, 7).await;
        sleep(2 * SECOND).await;
        let queue = world.redis(0, &["GET", "quorate:{orders}:queue"]);
        assert_eq!(queue.matches(' ').count(), 7, "each has kept its place: {queue}");
        holder.shutdown.cancel();
        sleep(2 * SECOND).await;
        let waiters: Vec<_> = holders(world).into_iter().filter(|&host| host != 0).collect();
        assert_eq!(waiters, [1, 2, 3, 4, 5, 6, 7]);
    });
}

#[test]
fn new_waiter_evicts_nobody_when_holder_cannot_reach_voter_storing_queue() {
    for max_wait in 1..8 {
        run(async |world| {
            break_links(world, links(0, 0), LinkFault::Reset, NEVER);
            holder_and_waiters(world, 1, 1).await;
            // It gives up before it checks on the first waiter again.
            world.start(2, async move |process| {
                let voters = connect(&process);
                timeout(max_wait * 30 * MS, lock(&process, &voters).take()).await.unwrap_err();
                sleep(NEVER).await;
            });
            sleep(SECOND).await;
            start_waiter(world, 3);
            sleep(SECOND).await;
            let queue = world.redis(0, &["GET", "quorate:{orders}:queue"]);
            assert_eq!(queue.matches(' ').count(), 2, "{max_wait}: each has kept its place: {queue}");
        });
    }
}

/// A first waiter that is stalled costs a check and the grace, however lately the others have polled.
#[test]
fn stalled_waiter_is_skipped_soon_after_release() {
    for (waiters, later) in [2, 7].into_iter().flat_map(|waiters| (0..8).map(move |later| (waiters, later))) {
        run(async |world| {
            // It does not queue again: as a newcomer it would pass over the first itself.
            let holder = world.start(0, async |process| {
                let voters = connect(&process);
                let held = lock(&process, &voters).take().await.unwrap();
                process.shutdown.cancelled().await;
                held.release().await;
                sleep(NEVER).await;
            });
            sleep(VOTER_JOIN_TIME).await;
            start_waiters(world, waiters).await;
            Fault::Stall(1).inject(world, NEVER);
            sleep(later * 100 * MS).await;
            holder.shutdown.cancel();
            sleep(400 * MS).await;
            assert!(holders(world).contains(&2), "{waiters} waiters, {later}");
        });
    }
}

#[test]
fn hung_subscription_does_not_block_waiter() {
    run_program_on_joined_voters(async |process| {
        let world = &process.world;
        // At one of these instants the waiter is about to subscribe.
        for delay in 0..8 {
            let [voters, rivals] = [(); 2].map(|()| connect(&process));
            // A connection that is opened for a long TTL waits long for a subscription.
            drop(voters.lock("other").ttl(10 * TTL).try_take().await);
            let held = lock(&process, &rivals).take().await.unwrap();
            let began = time::now();
            let breaking = async {
                sleep(delay * MS).await;
                break_links(world, links(0, None), LinkFault::Forgotten, MS);
                held.release().await;
            };
            tokio::join!(take_once(&process, lock(&process, &voters)), breaking);
            assert!(since(began) < 4 * SECOND, "{delay}: {:?}", since(began));
        }
    });
}
