//! A future that is dropped leaves no name locked, and a guard releases no lease but its own.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use futures_util::future::join_all;
use quorate_api::{Assignment, Balance, Elections, Voters};

use super::*;

/// The delay of each packet. A call is dropped while a request is on its way, or a response.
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
enum DropPoint {
    /// When the call is woken after this many polls, so that it never sees the result that it waited for.
    Woken(u32),
    /// After this multiple of [`DELAY`].
    Delays(u32),
}

impl Call {
    /// Makes the call. If it wins a name, it reports at once that no work has begun.
    async fn make(self, voters: &Voters, rival: &Voters, name: &str) {
        let election = || Election::builder(name).start(voters).unwrap();
        match self {
            Self::Take => voters.lock(name).take().await.unwrap().release().await,
            Self::TryTake => voters.lock(name).try_take().await.unwrap().release().await,
            Self::TakeFromHolder => {
                let held = rival.lock(name).take().await.unwrap();
                let releasing = async {
                    sleep(DELAY * 6).await;
                    held.release().await;
                };
                tokio::join!(async { drop(voters.lock(name).take().await.unwrap()) }, releasing);
            }
            Self::TakeSlot => voters.lock(name).limit(2).take().await.unwrap().release().await,
            Self::TakeAll => voters.lock_all(names(name)).take().await.unwrap().release().await,
            Self::Campaign => election().campaign().await.unwrap().resign().await,
            Self::Lead => election().lead(|_| sleep(DELAY * 2)).await.unwrap(),
            Self::Set => {
                let set = Elections::builder([name]).name(name).balance(Balance::None);
                if let Assignment::Lead(leadership) = set.start(voters).unwrap().next().await.unwrap() {
                    leadership.resign().await;
                }
            }
        }
    }
}

/// All names that a call may lock.
fn names(name: &str) -> [String; 2] {
    [name.to_owned(), format!("{name} #1")]
}

/// Returns whether the call was dropped before its end.
async fn drop_at(point: DropPoint, call: impl Future<Output = ()>) -> bool {
    match point {
        DropPoint::Delays(count) => timeout(DELAY * count + DELAY / 2, call).await.is_err(),
        DropPoint::Woken(mut polls) => {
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

/// Drops the call at later and later points, until it ends before that.
async fn drop_at_every_point(process: &Process, call: Call, point: fn(u32) -> DropPoint) {
    let [voters, rival] = [connect(process), connect(process)];
    for count in 1.. {
        let name = format!("{call:?} {:?}", point(count));
        let is_dropped = Box::pin(drop_at(point(count), call.make(&voters, &rival, &name))).await;
        sleep(2 * DELAY).await;
        rival.lock_all(names(&name)).wait(SECOND).take().await.unwrap().release().await;
        if !is_dropped {
            return assert!(count > 1, "{name} was never dropped");
        }
    }
}

#[test]
fn cancellation_at_any_await_leaks_no_lock() {
    use Call::{Campaign, Lead, Set, Take, TakeAll, TakeFromHolder, TakeSlot, TryTake};
    run_program_on_joined_voters(async |process| {
        process.world.network.set_one_way_ms(10);
        for call in [Take, TryTake, TakeFromHolder, TakeSlot, TakeAll, Campaign, Lead, Set] {
            drop_at_every_point(&process, call, DropPoint::Woken).await;
            drop_at_every_point(&process, call, DropPoint::Delays).await;
        }
    });
}

/// Drops concurrent calls, whose grants all voters refuse once with `error`. The grants of the later calls
/// share a command. Returns whether the calls were dropped before their end.
async fn drop_around_refused_grants(process: &Process, error: &'static str, point: DropPoint) -> bool {
    let world = &process.world;
    let [voters, rival] = [connect(process), connect(process)];
    let names = [1, 2, 3].map(|number| format!("{error} {point:?} {number}"));
    let granting = world.network.next_request(Links::ALL, "grant");
    let refusing = async {
        granting.await;
        (0..3).for_each(|voter| Fault::VoterError(voter, error).inject(world, DELAY + DELAY / 3));
    };
    let calls = join_all(names.iter().map(|name| Call::Take.make(&voters, &rival, name)));
    let is_dropped = Box::pin(drop_at(point, async { tokio::join!(biased; refusing, calls).0 })).await;
    sleep(8 * DELAY).await;
    for name in names {
        rival.lock(name).wait(SECOND).take().await.unwrap().release().await;
    }
    is_dropped
}

/// The release overtakes a grant that the server refuses, so that grant must not be repeated.
#[test]
fn cancellation_around_refused_grant_leaks_no_lock() {
    for error in ["NOPERM key", "NOSCRIPT lost", "CROSSSLOT keys"] {
        run_program_on_joined_voters(async move |process| {
            let world = &process.world;
            world.network.set_one_way_ms(10);
            let stored = world.redis(0, &["HGET", "quorate:memory", ":format"]);
            let ordinary_format = stored.lines().nth(1).unwrap();
            for point in [DropPoint::Woken, DropPoint::Delays] {
                for count in 1.. {
                    if !drop_around_refused_grants(&process, error, point(count)).await {
                        assert!(count > 1, "{error}: never dropped");
                        break;
                    }
                    // Otherwise the next connection would detect sharding before its grant.
                    sleep(8 * DELAY).await;
                    for voter in 0..3 {
                        world.redis(voter, &["HSET", "quorate:memory", ":format", ordinary_format]);
                    }
                }
            }
        });
    }
}

#[test]
fn stale_guard_does_not_release_next_holder() {
    run_program(async |process| {
        let voters = connect(&process);
        let stale = voters.lock(NAME).hold_at_most(MS).take().await.unwrap();
        let next = voters.lock(NAME).take().await.unwrap();
        assert!(!stale.holds());
        stale.release().await;
        assert!(next.verify().await && next.leadership().may_work());
    });
}
