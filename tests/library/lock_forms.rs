//! Locks with a longest hold, with several slots and on several names, and who has a lock.

use std::assert_matches;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate::{EndReason, Error, LockBuilder, LocksBuilder, TrustServers, Voters};
use quorate_testkit::candidate::{UNREACHABLE_VOTERS, Voters as Servers};
use tracing::instrument::WithSubscriber;

use crate::{LONG_TTL, TTL, WAIT_TIMEOUT, block_on, connect, with_timeout};

fn lock(voters: &Voters, name: &str, identity: &str) -> LockBuilder {
    voters.lock(name).ttl(LONG_TTL).identity(identity)
}

fn lock_all(voters: &Voters, names: &[&str]) -> LocksBuilder {
    voters.lock_all(names.iter().copied()).ttl(LONG_TTL).identity("all")
}

async fn wait_until(condition: impl AsyncFn() -> bool) {
    with_timeout(async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

#[test]
fn lock_is_still_held_when_max_hold_signals_stop() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        let longest = Duration::from_millis(20);
        let locks = with_timeout(lock_all(&voters, &["a", "b"]).hold_at_most(longest).take()).await.unwrap();
        assert_eq!(with_timeout(locks.lost()).await, EndReason::HeldTooLong);
        assert!(locks.holds() && locks.verify().await);
        with_timeout(locks.release()).await;
        drop(with_timeout(lock_all(&voters, &["a", "b"]).try_take()).await.unwrap());
    });
}

#[test]
fn limit_caps_holders_and_waiter_gets_released_slot() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        let export = |identity: &str| lock(&voters, "export", identity).limit(3);
        // The plain lock is slot 0, and a user's name is not a slot.
        let plain = with_timeout(lock(&voters, "export", "a").take()).await.unwrap();
        let _alike = with_timeout(lock(&voters, "export #1", "x").try_take()).await.unwrap();

        let second = with_timeout(export("b").try_take()).await.unwrap();
        assert!(!export("").is_locked().await.unwrap());
        let third = with_timeout(export("c").take()).await.unwrap();
        assert_eq!([plain.slot(), second.slot(), third.slot()], [0, 1, 2]);
        assert_eq!([plain.name(), third.name()], ["export", "export\u{a0}#2"]);
        assert_matches!(voters.lock(third.name()).take().await, Err(Error::Setting { .. }));
        assert!(export("").is_locked().await.unwrap());

        let a = plain.term();
        let b = second.term();
        let c = third.term();
        let expected =
            format!("all 3 slots of export are locked, by a (term {a}), b (term {b}), c (term {c})");
        // Two voters may show different holders while one is still being granted.
        let is_named = async |taker: LockBuilder| taker.take().await.unwrap_err().to_string() == expected;
        wait_until(async || is_named(export("d").wait(Duration::ZERO)).await).await;
        wait_until(async || is_named(export("d").wait(Duration::from_millis(200))).await).await;
        let smaller = with_timeout(export("d").limit(2).try_take()).await.unwrap_err();
        assert_matches!(&smaller, Error::AllLocked { holders, .. } if holders.len() == 2);

        let mut waiter = tokio::spawn(export("d").take());
        assert!(tokio::time::timeout(Duration::from_millis(200), &mut waiter).await.is_err());
        second.release().await;
        let fourth = with_timeout(waiter).await.unwrap().unwrap();
        assert!(fourth.slot() == 1 && fourth.term() > b);
        third.release().await;
        let holders = export("").holders().await.unwrap();
        let names: Vec<_> = holders.iter().map(|holder| holder.as_ref()?.identity.as_deref()).collect();
        assert_eq!(names, [Some("a"), Some("d"), None]);
    });
}

#[test]
fn guard_dropped_on_other_thread_releases_only_own_slot() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let gpus = lock(&connect(&servers), "gpu", "worker").limit(2);
        let first = with_timeout(gpus.clone().take()).await.unwrap();
        let second = with_timeout(gpus.clone().take()).await.unwrap();
        let freed = first.slot();
        std::thread::spawn(move || drop(first)).join().unwrap();
        let theirs = with_timeout(lock(&connect(&servers), "gpu", "worker").limit(2).take()).await.unwrap();
        assert_eq!(theirs.slot(), freed);
        assert!(second.verify().await);
    });
}

#[test]
fn holder_query_returns_holder_or_names_missing_voters() {
    let servers = Servers::warmed_up(3, LONG_TTL);

    block_on(async {
        let send_request = async |name: &str| lock(&connect(&servers), name, "asker").holder().await;
        assert_eq!(send_request("job").await, Ok(None));
        let held = with_timeout(lock(&connect(&servers), "job", "worker").take()).await.unwrap();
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
        assert_matches!(&unknown, Error::HolderUnknown { missing, .. } if missing.contains_key("b"));
        assert_eq!(with_timeout(send_request("unused")).await, Ok(None));
        servers.resume(1..2);
    });
}

#[test]
fn holder_query_writes_nothing_to_new_servers() {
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
fn task_waiting_for_own_lock_gets_deadlock_warning() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    let log = Log::default();
    let warnings = || String::from_utf8_lossy(&log.0.lock().unwrap()).matches("possible deadlock").count();
    let writer = log.clone();
    let logger =
        tracing::Dispatch::new(tracing_subscriber::fmt().with_writer(move || writer.clone()).finish());
    block_on(async {
        let voters = connect(&servers);
        let job = || lock(&voters, "job", "me");
        let first = with_timeout(job().take()).await.unwrap();
        let other_task = job().wait(Duration::from_millis(100)).take().with_subscriber(logger.clone());
        tokio::spawn(other_task).await.unwrap().unwrap_err();
        assert_eq!(warnings(), 0);

        let (second, ()) = tokio::join!(job().wait(WAIT_TIMEOUT).take().with_subscriber(logger), async {
            wait_until(async || warnings() == 1).await;
            first.release().await;
        });
        assert!(second.unwrap().holds());
    });
}

#[test]
fn weaker_trust_mode_logs_warning() {
    let warnings = [TrustServers::None, TrustServers::Data, TrustServers::All].map(|trust| {
        let log = Log::default();
        let writer = log.clone();
        let logger = tracing_subscriber::fmt()
            .with_max_level(tracing::Level::WARN)
            .with_writer(move || writer.clone());
        let (name, url) = UNREACHABLE_VOTERS[0];
        let voters = Voters::builder().allow_single_voter().voter(name, url).trust_servers(trust);
        tracing::subscriber::with_default(logger.finish(), || voters.build().unwrap());
        String::from_utf8_lossy(&log.0.lock().unwrap()).matches("reduced safety: two may lead").count()
    });
    assert_eq!(warnings, [0, 1, 1]);
}

#[test]
fn out_of_range_limits_are_rejected_locally() {
    let voters = Voters::new(UNREACHABLE_VOTERS).unwrap();
    let many: Vec<_> = (0..1001).map(|number| number.to_string()).collect();
    block_on(async {
        for (refused, why) in [
            (voters.lock("x").limit(0).take().await.err(), "limit = \"0\" must be 1 to 64"),
            (voters.lock("x").limit(65).holder().await.err(), "limit = \"65\" must be 1 to 64"),
            (voters.lock("").limit(2).take().await.err(), "must not be empty"),
            (voters.lock("x").hold_at_most(Duration::ZERO).take().await.err(), "must be more than zero"),
            (lock_all(&voters, &[]).take().await.err(), "names must be 1 to 1000, and are 0"),
            (voters.lock_all(many).take().await.err(), "and are 1001"),
            (lock_all(&voters, &["a", "z\n"]).take().await.err(), "control character"),
        ] {
            let refused = refused.unwrap().to_string();
            assert!(refused.contains(why), "{refused}");
        }
    });
}
