//! Those who wait for a lock take turns: programs, tasks of one program, and `exec`. crates/sim tests the order of programs.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use nix::sys::signal::{Signal, kill};
use quorate::{Error, Lock, LockBuilder, Voters};
use quorate_local::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, Voters as Servers, children};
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
