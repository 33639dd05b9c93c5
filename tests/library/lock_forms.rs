//! Locks with a longest hold, with several slots and on several names, and who has a lock.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use quorate::{EndReason, Error, LockBuilder, LocksBuilder, TrustServers, Voters};
use quorate_testkit::candidate::{NOWHERE, Voters as Servers, boot, since};
use tracing::instrument::WithSubscriber;

use crate::{LONG_TTL, TTL, WAIT_TIMEOUT, block_on, connect, soon};

fn lock(voters: &Voters, name: &str, who: &str) -> LockBuilder {
    voters.lock(name).ttl(LONG_TTL).identity(who)
}

fn all(voters: &Voters, names: &[&str]) -> LocksBuilder {
    voters.lock_all(names.iter().copied()).ttl(LONG_TTL).identity("all")
}

async fn until(condition: impl AsyncFn() -> bool) {
    soon(async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

#[test]
fn work_that_hangs_is_told_and_loses_its_lock_after_all_that_it_was_promised() {
    const MAX_HOLD: Duration = Duration::from_millis(200);
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let one = connect(&servers);
        let another = connect(&servers);
        let hung = soon(one.lock("job").ttl(TTL).hold_at_most(MAX_HOLD).take()).await.unwrap();
        let asked = boot();
        let promised = hung.remaining();
        assert!(promised <= MAX_HOLD + TTL * 35 / 100, "{promised:?}");
        let part = hung.leadership();

        let next = soon(another.lock("job").ttl(TTL).take()).await.unwrap();
        assert!(since(asked) >= promised.mul_f64(0.99), "{:?} of {promised:?}", since(asked));
        assert!(!hung.holds() && !part.holds() && !part.may_work() && hung.remaining().is_zero());
        assert_eq!(soon(hung.lost()).await, EndReason::HeldTooLong);
        drop(part);
        soon(hung.release()).await;
        // A late release is not that of the next holder. On a busy machine a request may time out.
        until(async || next.verify().await).await;

        let endless = soon(one.lock("other").ttl(TTL).hold_at_most(Duration::MAX).take()).await.unwrap();
        assert!(endless.holds() && endless.leadership().may_work());
    });
}

#[test]
fn work_that_stops_when_it_is_told_still_holds_its_lock() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        let longest = Duration::from_millis(20);
        let locks = soon(all(&voters, &["a", "b"]).hold_at_most(longest).take()).await.unwrap();
        assert_eq!(soon(locks.lost()).await, EndReason::HeldTooLong);
        assert!(locks.holds() && locks.verify().await);
        soon(locks.release()).await;
        drop(soon(all(&voters, &["a", "b"]).try_take()).await.unwrap());
    });
}

#[test]
fn a_limit_admits_so_many_and_a_waiter_gets_the_slot_that_is_released() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        let export = |who: &str| lock(&voters, "export", who).limit(3);
        // The plain lock is slot 0, and a user's name is not a slot.
        let plain = soon(lock(&voters, "export", "a").take()).await.unwrap();
        let _alike = soon(lock(&voters, "export #1", "x").try_take()).await.unwrap();
        let second = soon(export("b").try_take()).await.unwrap();
        assert!(!export("").is_locked().await.unwrap());
        let third = soon(export("c").take()).await.unwrap();
        assert_eq!([plain.slot(), second.slot(), third.slot()], [0, 1, 2]);
        assert_eq!([plain.name(), third.name()], ["export", "export\u{a0}#2"]);
        assert!(matches!(voters.lock(third.name()).take().await, Err(Error::Setting { .. })));
        assert!(export("").is_locked().await.unwrap());

        let a = plain.term();
        let b = second.term();
        let c = third.term();
        let expected =
            format!("all 3 slots of export are locked, by a (term {a}), b (term {b}), c (term {c})");
        // Two voters may show different holders while one is still being granted.
        let is_named = async |taker: LockBuilder| taker.take().await.unwrap_err().to_string() == expected;
        until(async || is_named(export("d").wait(Duration::ZERO)).await).await;
        until(async || is_named(export("d").wait(Duration::from_millis(200))).await).await;
        let smaller = soon(export("d").limit(2).try_take()).await.unwrap_err();
        assert!(matches!(&smaller, Error::AllLocked { holders, .. } if holders.len() == 2), "{smaller}");

        let mut waiter = tokio::spawn(export("d").take());
        assert!(tokio::time::timeout(Duration::from_millis(200), &mut waiter).await.is_err());
        second.release().await;
        let fourth = soon(waiter).await.unwrap().unwrap();
        assert!(fourth.slot() == 1 && fourth.term() > b);
        third.release().await;
        let holders = export("").holders().await.unwrap();
        let names: Vec<_> = holders.iter().map(|holder| holder.as_ref()?.identity.as_deref()).collect();
        assert_eq!(names, [Some("a"), Some("d"), None]);
    });
}

#[test]
fn as_many_tries_at_once_as_there_are_slots_all_succeed() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let programs: Vec<_> = (0..3).map(|_| connect(&servers)).collect();
        // Rarely the vote for a slot is split so that all pass it by.
        for name in ["export", "again", "once more"] {
            let tries = programs.iter().map(|voters| lock(voters, name, "one").limit(3).try_take());
            let locks: Vec<_> = soon(join_all(tries)).await.into_iter().flatten().collect();
            let mut slots: Vec<_> = locks.iter().map(quorate::Lock::slot).collect();
            slots.sort_unstable();
            if slots == [0, 1, 2] {
                return;
            }
        }
        panic!("a try failed in every round");
    });
}

#[test]
fn names_in_opposite_orders_do_not_deadlock_and_a_failure_keeps_none() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let transfers = [["a", "b"], ["b", "a"]].map(|names| {
            let voters = connect(&servers);
            tokio::spawn(async move {
                for _ in 0..10 {
                    all(&voters, &names).take().await.unwrap().release().await;
                }
            })
        });
        soon(join_all(transfers)).await.into_iter().for_each(Result::unwrap);

        let voters = connect(&servers);
        let locks = soon(all(&voters, &["e\u{301}", "b", "é", "b"]).take()).await.unwrap();
        assert_eq!(locks.iter().map(quorate::Lock::name).collect::<Vec<_>>(), ["b", "é"]);
        assert!(locks.get("e\u{301}").is_some() && locks.get("a").is_none());

        let refused = soon(all(&voters, &["b", "a"]).try_take()).await.unwrap_err();
        assert!(matches!(&refused, Error::Locked { lock, .. } if lock == "b"), "{refused}");
        assert_eq!(lock(&voters, "a", "").holder().await, Ok(None));
        soon(all(&voters, &["b", "a"]).wait(Duration::from_millis(200)).take()).await.unwrap_err();
        drop(soon(lock(&voters, "a", "next").take()).await.unwrap());
    });
}

#[test]
fn a_name_that_is_lost_while_the_next_is_awaited_is_taken_again() {
    let servers = Servers::experienced(3, TTL);
    let on_all =
        |command: &[&str]| servers.servers.iter().for_each(|server| drop(server.command(command).unwrap()));
    block_on(async {
        let voters = connect(&servers);
        let first = || voters.lock("a").ttl(TTL);
        on_all(&["SET", "quorate:{b}:lease", "another kind of lock"]);
        let waiter = tokio::spawn(all(&voters, &["a", "b"]).ttl(TTL).take());
        until(async || first().is_locked().await == Ok(true)).await;
        // Long enough for the grants to become a lock.
        tokio::time::sleep(TTL / 10).await;
        let before = first().ttl(LONG_TTL).holder().await.unwrap().map_or(0, |holder| holder.term);

        servers.stop(1..3);
        tokio::time::sleep(TTL).await;
        servers.resume(1..3);
        until(async || matches!(first().holder().await, Ok(Some(holder)) if holder.term > before)).await;
        on_all(&["DEL", "quorate:{b}:lease"]);
        let locks = soon(waiter).await.unwrap().unwrap();
        assert!(locks.holds() && locks.get("a").unwrap().term() > before);
    });
}

#[test]
fn the_holder_is_known_at_the_first_call_or_the_error_names_the_voters() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let send_request = async |name: &str| lock(&connect(&servers), name, "asker").holder().await;
        assert_eq!(send_request("job").await, Ok(None));
        let held = soon(lock(&connect(&servers), "job", "worker").take()).await.unwrap();
        let holder = send_request("job").await.unwrap().unwrap();
        assert_eq!((holder.identity.as_deref(), holder.term), (Some("worker"), held.term()));
        held.release().await;
        assert_eq!(send_request("job").await, Ok(None));

        let set =
            |voter: usize| servers.servers[voter].command(&["SET", "quorate:{old}:lease", "x"]).unwrap();
        set(0);
        assert_eq!(send_request("old").await, Ok(None));
        set(1);
        assert_eq!(send_request("old").await, Err(Error::Locked { lock: "old".to_owned(), holder: None }));
        assert_eq!(lock(&connect(&servers), "old", "").is_locked().await, Ok(true));

        // One voter is held and one is free: the third decides.
        servers.stop(1..2);
        let unknown = connect(&servers).lock("old").ttl(TTL).holder().await.unwrap_err();
        assert!(
            matches!(&unknown, Error::HolderUnknown { missing, .. } if missing.contains_key("b")),
            "{unknown}"
        );
        assert_eq!(soon(send_request("unused")).await, Ok(None));
        servers.resume(1..2);
    });
}

#[test]
fn asking_new_servers_for_the_holder_writes_nothing() {
    let servers = Servers::new(3);
    assert_eq!(block_on(lock(&connect(&servers), "job", "").is_locked()), Ok(false));
    assert!(servers.servers.iter().all(|server| server.command(&["DBSIZE"]).unwrap().trim() == "0"));
}

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl std::io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_task_that_waits_for_its_own_lock_is_warned_and_not_refused() {
    let servers = Servers::experienced(3, LONG_TTL);
    let log = Log::default();
    let warnings = || String::from_utf8_lossy(&log.0.lock().unwrap()).matches("possible deadlock").count();
    let writer = log.clone();
    let logger =
        tracing::Dispatch::new(tracing_subscriber::fmt().with_writer(move || writer.clone()).finish());
    block_on(async {
        let voters = connect(&servers);
        let job = || lock(&voters, "job", "me");
        let first = soon(job().take()).await.unwrap();
        let other_task = job().wait(Duration::from_millis(100)).take().with_subscriber(logger.clone());
        tokio::spawn(other_task).await.unwrap().unwrap_err();
        assert_eq!(warnings(), 0);

        let (second, ()) = tokio::join!(job().wait(WAIT_TIMEOUT).take().with_subscriber(logger), async {
            until(async || warnings() == 1).await;
            first.release().await;
        });
        assert!(second.unwrap().holds());
    });
}

#[test]
fn a_weaker_mode_of_trust_is_logged_as_a_warning() {
    let warnings = [TrustServers::None, TrustServers::Data, TrustServers::All].map(|trust| {
        let log = Log::default();
        let writer = log.clone();
        let logger = tracing_subscriber::fmt()
            .with_max_level(tracing::Level::WARN)
            .with_writer(move || writer.clone());
        let (name, url) = NOWHERE[0];
        let voters = Voters::builder().allow_single_voter().voter(name, url).trust_servers(trust);
        tracing::subscriber::with_default(logger.finish(), || voters.build().unwrap());
        String::from_utf8_lossy(&log.0.lock().unwrap()).matches("reduced safety: two may lead").count()
    });
    assert_eq!(warnings, [0, 1, 1]);
}

#[test]
fn limits_out_of_range_are_refused_before_any_voter_is_asked() {
    let voters = Voters::new(NOWHERE).unwrap();
    let many: Vec<_> = (0..1001).map(|number| number.to_string()).collect();
    block_on(async {
        for (refused, why) in [
            (voters.lock("x").limit(0).take().await.err(), "limit = \"0\" must be 1 to 64"),
            (voters.lock("x").limit(65).holder().await.err(), "limit = \"65\" must be 1 to 64"),
            (voters.lock("").limit(2).take().await.err(), "must not be empty"),
            (voters.lock("x").hold_at_most(Duration::ZERO).take().await.err(), "must be more than zero"),
            (all(&voters, &[]).take().await.err(), "names must be 1 to 1000, and are 0"),
            (voters.lock_all(many).take().await.err(), "and are 1001"),
            (all(&voters, &["a", "z\n"]).take().await.err(), "control character"),
        ] {
            let refused = refused.unwrap().to_string();
            assert!(refused.contains(why), "{refused}");
        }
    });
}
