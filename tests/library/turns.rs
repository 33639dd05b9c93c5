//! Those who wait for a lock take turns: programs, tasks of one program, and `exec`.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use nix::sys::signal::{Signal, kill};
use quorate::{Error, Lock, LockBuilder, Voters};
use quorate_local::LocalServer;
use quorate_testkit::candidate::{Agent, LETTERS, Launch, Voters as Servers, children};
use quorate_testkit::forwarder::Forwarder;
use tokio::task::JoinHandle;

use crate::{WAIT_TIMEOUT, block_on, connect, soon};

/// So long that neither a poll nor the end of a lease comes in time to hide a turn that is lost.
const TTL: Duration = Duration::from_mins(10);

fn lock(voters: &Voters) -> LockBuilder {
    voters.lock("orders").ttl(TTL).wait(WAIT_TIMEOUT)
}

/// How many are in the queues at these voters. On a busy machine a waiter may have gone on to the second one.
fn queued(servers: &[LocalServer]) -> usize {
    let queue = |server: &LocalServer| server.command(&["GET", "quorate:{orders}:queue"]).unwrap();
    servers.iter().map(|server| queue(server).matches(' ').count()).sum()
}

async fn until(condition: impl Fn() -> bool) {
    soon(async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
}

/// Takes the lock once, and returns its term.
fn waiter(lock: LockBuilder) -> JoinHandle<u64> {
    tokio::spawn(async move {
        let lock = lock.take().await.unwrap();
        let term = lock.term();
        lock.release().await;
        term
    })
}

async fn terms(waiters: Vec<JoinHandle<u64>>) -> Vec<u64> {
    futures_util::future::try_join_all(waiters).await.unwrap()
}

/// A busy machine may keep a waiter from running for so long that the next one passes it. So the order has to be right
/// in one of a few rounds.
async fn in_one_of_some_rounds(round: impl AsyncFn() -> bool) {
    for _ in 0..4 {
        if round().await {
            return;
        }
    }
    panic!("the order was wrong in every round");
}

async fn programs_take_turns(servers: &Servers, live: &[LocalServer]) {
    in_one_of_some_rounds(async || {
        let holder = connect(servers);
        let others = [(); 7].map(|()| connect(servers));
        let held = lock(&holder).take().await.unwrap();
        let mut waiters = Vec::new();
        for other in &others {
            waiters.push(waiter(lock(other)));
            until(|| queued(live) >= waiters.len()).await;
        }
        held.release().await;
        // The holder wants it again at once, and is the last.
        waiters.push(waiter(lock(&holder)));
        let terms = terms(waiters).await;
        until(|| queued(live) == 0).await;
        terms.is_sorted()
    })
    .await;
}

#[test]
fn programs_get_a_lock_in_the_order_in_which_they_began_to_wait() {
    let servers = Servers::experienced(3, TTL);
    block_on(programs_take_turns(&servers, &servers.servers));
}

#[test]
fn without_the_first_voter_the_next_one_keeps_the_queue() {
    let mut servers = Servers::experienced(3, TTL);
    servers.servers[0].kill();
    block_on(programs_take_turns(&servers, &servers.servers[1..]));
}

#[test]
fn the_first_two_waiters_listen_for_releases_and_no_other() {
    let servers = Servers::experienced(3, TTL);
    let listeners = || {
        let counted = servers.servers[0].command(&["PUBSUB", "NUMSUB", "quorate:{orders}:hint"]).unwrap();
        counted.split_whitespace().last().unwrap().parse::<usize>().unwrap()
    };
    block_on(in_one_of_some_rounds(async || {
        let held = lock(&connect(&servers)).take().await.unwrap();
        let mut waiters = Vec::new();
        for _ in 0..5 {
            waiters.push(waiter(lock(&connect(&servers))));
            until(|| queued(&servers.servers) >= waiters.len()).await;
        }
        until(|| listeners() >= 2).await;
        let are_two = listeners() == 2;
        held.release().await;
        terms(waiters).await;
        until(|| listeners() == 0).await;
        are_two
    }));
}

#[test]
fn a_program_that_takes_a_lock_again_does_not_pass_a_waiter_that_is_further_away() {
    let servers = Servers::experienced(3, TTL);
    let far = |server: &LocalServer| Forwarder::slow(server.port(), Duration::from_millis(15));
    let links: Vec<_> = servers.servers.iter().map(far).collect();
    let round = async |limit| {
        let holder = connect(&servers);
        let other = Voters::new(LETTERS.into_iter().zip(links.iter().map(Forwarder::url))).unwrap();
        let mut slots = Vec::new();
        for _ in 0..limit {
            slots.push(lock(&holder).limit(limit).take().await.unwrap());
        }
        let first = waiter(lock(&other));
        until(|| queued(&servers.servers) >= 1).await;
        slots.remove(0).release().await;
        let terms = terms(vec![first, waiter(lock(&holder).limit(limit))]).await;
        futures_util::future::join_all(slots.into_iter().map(Lock::release)).await;
        until(|| queued(&servers.servers) == 0).await;
        terms.is_sorted()
    };
    for limit in [1, 2] {
        block_on(in_one_of_some_rounds(async || round(limit).await));
    }
}

#[test]
fn tasks_of_one_program_wait_in_that_program_in_their_order_and_are_told_who_holds() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let voters = connect(&servers);
        let held = lock(&connect(&servers)).identity("another").take().await.unwrap();
        let order = Arc::new(Mutex::new(Vec::new()));
        let work = async |number: usize| {
            let lock: Lock = lock(&voters).take().await.unwrap();
            order.lock().unwrap().push(number);
            lock.release().await;
        };
        let mut tasks = Vec::new();
        let given_up = Box::pin(work(99));
        for number in 0..50 {
            let mut task = Box::pin(work(number));
            assert!(task.as_mut().now_or_never().is_none());
            tasks.push(task);
        }
        assert!(tokio::time::timeout(Duration::from_millis(1), given_up).await.is_err());
        until(|| queued(&servers.servers) >= 1).await;
        let is_notified = async || {
            let refused = lock(&voters).wait(Duration::from_millis(50)).take().await.unwrap_err();
            matches!(refused, Error::Locked { holder: Some(holder), .. } if holder.identity.as_deref() == Some("another"))
        };
        soon(async { while !is_notified().await {} }).await;
        assert!(queued(&servers.servers) <= servers.servers.len(), "one of them has a place");
        held.release().await;
        soon(futures_util::future::join_all(tasks)).await;
        assert_eq!(*order.lock().unwrap(), (0..50).collect::<Vec<_>>());
    });
}

fn exec(servers: &Servers, identity: &str, ttl: Duration) -> Agent {
    let options = ["--acquire-timeout", "5m", "--on-exit", "exit"];
    Launch::exec(identity, servers.urls(), ttl, &options, &["true"]).start()
}

fn signal_all(agent: &Agent, signal: Signal) {
    for pid in children(agent.pid()).into_iter().chain([agent.pid()]) {
        // It may have ended with another one.
        let _ = kill(pid, signal);
    }
}

#[test]
fn a_waiter_that_is_stopped_or_killed_is_passed_over_and_the_stopped_one_still_gets_the_lock() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let held = lock(&connect(&servers)).take().await.unwrap();
        let stopped = exec(&servers, "stopped", TTL);
        until(|| queued(&servers.servers) >= 1).await;
        let killed = exec(&servers, "killed", TTL);
        until(|| queued(&servers.servers) >= 2).await;
        let last = waiter(lock(&connect(&servers)));
        until(|| queued(&servers.servers) >= 3).await;
        signal_all(&stopped, Signal::SIGSTOP);
        killed.crash();
        held.release().await;
        let taken = last.await;
        signal_all(&stopped, Signal::SIGCONT);
        taken.unwrap();
        assert_eq!(stopped.ended().0, Some(0));
    });
}

#[test]
fn a_lease_key_at_the_voter_of_the_queue_alone_does_not_hide_a_stopped_or_killed_waiter() {
    // A stopped one is noticed by polls.
    for (signal, ttl) in [(Signal::SIGKILL, TTL), (Signal::SIGSTOP, Duration::from_secs(20))] {
        let servers = Servers::experienced(3, ttl);
        servers.servers[0].command(&["SET", "quorate:{orders}:lease", "another"]).unwrap();
        block_on(async {
            let held = lock(&connect(&servers)).ttl(ttl).take().await.unwrap();
            let first = exec(&servers, "first", ttl);
            until(|| queued(&servers.servers) >= 1).await;
            let second = waiter(lock(&connect(&servers)).ttl(ttl));
            until(|| queued(&servers.servers) >= 2).await;
            signal_all(&first, signal);
            held.release().await;
            let taken = second.await;
            signal_all(&first, Signal::SIGKILL);
            taken.unwrap();
        });
    }
}

#[test]
fn without_the_rights_for_a_queue_waiters_race() {
    let servers = Servers::experienced(3, TTL);
    for server in &servers.servers {
        server.command(&["ACL", "SETUSER", "default", "resetchannels", "&*:hint"]).unwrap();
    }
    block_on(async {
        let held = lock(&connect(&servers)).take().await.unwrap();
        let waiters = [(); 3].map(|()| waiter(lock(&connect(&servers))));
        let listeners =
            || servers.servers[0].command(&["PUBSUB", "NUMSUB", "quorate:{orders}:hint"]).unwrap();
        until(|| listeners().ends_with('3')).await;
        held.release().await;
        terms(waiters.into()).await;
    });
}
