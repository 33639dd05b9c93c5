//! A future that is dropped leaves no name locked, and a guard releases no lease but its own.
//!
//! The ttl is longer than any wait here, so a name that is only free once its lease has expired fails the test.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::join_all;
use quorate::{Assignment, Election, Elections, LockBuilder, Voters};
use quorate_testkit::candidate::{LETTERS, Voters as Servers};
use quorate_testkit::forwarder::Forwarder;

use crate::{LONG_TTL, TTL, block_on, connect, soon};

/// Of each packet. A call is dropped while a request is on its way, or a response.
const DELAY: Duration = Duration::from_millis(10);

/// A call that takes a name, and releases it if it gets that far.
#[derive(Clone, Copy, Debug)]
enum Call {
    Take,
    TryTake,
    TakeFromHolder,
    TakeSlot,
    TakeAll,
    Campaign,
    Lead,
    Set,
}

/// When a call is dropped.
#[derive(Clone, Copy, Debug)]
enum Point {
    /// When it is woken after so many polls: what it has waited for has happened, and it never learns that.
    Woken(u32),
    /// After so many delays.
    Delays(u32),
}

fn lock(voters: &Voters, name: &str) -> LockBuilder {
    voters.lock(name).ttl(LONG_TTL)
}

impl Call {
    /// What it does with what it has won is not the subject, so each says at once that no work has begun.
    async fn make(self, voters: &Voters, rival: &Voters, name: &str) {
        let election = || Election::builder(name).ttl(LONG_TTL).start(voters).unwrap();
        match self {
            Self::Take => lock(voters, name).take().await.unwrap().release().await,
            Self::TryTake => lock(voters, name).try_take().await.unwrap().release().await,
            Self::TakeFromHolder => {
                let held = lock(rival, name).take().await.unwrap();
                let releasing = async {
                    tokio::time::sleep(DELAY * 6).await;
                    held.release().await;
                };
                tokio::join!(async { drop(lock(voters, name).take().await.unwrap()) }, releasing);
            }
            Self::TakeSlot => lock(voters, name).limit(2).take().await.unwrap().release().await,
            Self::TakeAll => {
                voters.lock_all(names(name)).ttl(LONG_TTL).take().await.unwrap().release().await;
            }
            Self::Campaign => election().campaign().await.unwrap().resign().await,
            Self::Lead => election().lead(|_| tokio::time::sleep(DELAY * 2)).await.unwrap(),
            Self::Set => {
                let set = Elections::builder([name]).name(name).balance(quorate::Balance::None);
                let mut set = set.each(|each| each.ttl(LONG_TTL)).start(voters).unwrap();
                if let Assignment::Lead(leadership) = set.next().await.unwrap() {
                    leadership.resign().await;
                }
            }
        }
    }
}

/// All that a call may lock.
fn names(name: &str) -> [String; 2] {
    [name.to_owned(), format!("{name} #1")]
}

/// Returns whether the call was dropped before its end.
async fn drop_at(point: Point, call: impl Future<Output = ()>) -> bool {
    match point {
        Point::Delays(count) => tokio::time::timeout(DELAY * count + DELAY / 2, call).await.is_err(),
        Point::Woken(mut polls) => {
            let mut call = pin!(call);
            poll_fn(|context| {
                let Some(left) = polls.checked_sub(1) else { return Poll::Ready(true) };
                polls = left;
                call.as_mut().poll(context).map(|()| false)
            })
            .await
        }
    }
}

#[test]
fn a_call_that_is_dropped_at_any_await_leaves_no_name_locked() {
    use Call::{Campaign, Lead, Set, Take, TakeAll, TakeFromHolder, TakeSlot, TryTake};
    let servers = Servers::experienced(3, LONG_TTL);
    let links: Vec<_> = servers.servers.iter().map(|server| Forwarder::slow(server.port(), DELAY)).collect();
    let voters = Voters::new(LETTERS.into_iter().zip(links.iter().map(Forwarder::url))).unwrap();
    let rival = connect(&servers);
    let sweep = |call: Call, point: fn(u32) -> Point| {
        let voters = voters.clone();
        let rival = rival.clone();
        // A task of its own, so that only its call wakes it. It goes on until the call ends before it is dropped.
        tokio::spawn(async move {
            for count in 1.. {
                let name = format!("{call:?} {:?}", point(count));
                let is_dropped = soon(drop_at(point(count), call.make(&voters, &rival, &name))).await;
                // What was sent has arrived once a later request on the same connections is answered.
                soon(lock(&voters, &name).holder()).await.ok();
                let taking = rival.lock_all(names(&name)).ttl(LONG_TTL).wait(LONG_TTL / 4).take();
                taking.await.unwrap().release().await;
                if !is_dropped {
                    return count;
                }
            }
            0
        })
    };
    block_on(async {
        let calls = [Take, TryTake, TakeFromHolder, TakeSlot, TakeAll, Campaign, Lead, Set];
        let sweeps =
            calls.into_iter().flat_map(|call| [sweep(call, Point::Woken), sweep(call, Point::Delays)]);
        for points in join_all(sweeps).await {
            assert!(points.unwrap() > 1, "a call was never dropped");
        }
    });
}

#[test]
fn of_two_slots_from_one_builder_each_guard_releases_its_own_also_on_another_thread() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let gpus = lock(&connect(&servers), "gpu").limit(2);
        let first = soon(gpus.clone().take()).await.unwrap();
        let second = soon(gpus.clone().take()).await.unwrap();
        let freed = first.slot();
        std::thread::spawn(move || drop(first)).join().unwrap();
        let theirs = soon(lock(&connect(&servers), "gpu").limit(2).take()).await.unwrap();
        assert_eq!(theirs.slot(), freed);
        assert!(second.verify().await);
    });
}

#[test]
fn a_guard_whose_lock_has_ended_does_not_release_the_next_holder_of_its_program() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        let hanging = voters.lock("report").ttl(TTL).hold_at_most(Duration::from_millis(1));
        let stale = soon(hanging.take()).await.unwrap();
        let next = soon(voters.lock("report").ttl(TTL * 2).take()).await.unwrap();
        assert!(!stale.holds());
        soon(stale.release()).await;
        assert!(next.verify().await && next.leadership().may_work());
    });
}
