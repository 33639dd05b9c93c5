//! Locks: short work on short-lived names.

use std::assert_matches;
use std::time::Duration;

use quorate::{Error, Lock, LockBuilder, Voters};
use quorate_testkit::candidate::{UNREACHABLE_VOTERS, Voters as Servers, boot_time, since};

use crate::{LONG_TTL, TTL, WAIT_TIMEOUT, block_on, connect, with_timeout};

const NAME: &str = "Rechnung 42/März";

fn lock(voters: &Voters, identity: &str) -> LockBuilder {
    voters.lock(NAME).ttl(TTL).identity(identity)
}

async fn acquire(lock: LockBuilder) -> Lock {
    with_timeout(lock.wait(WAIT_TIMEOUT).take()).await.unwrap()
}

fn holder(error: Error) -> Option<String> {
    match error {
        Error::Locked { lock, holder } if lock == NAME => holder?.identity,
        other => panic!("{other}"),
    }
}

#[test]
fn lock_is_exclusive_and_error_names_holder() {
    let servers = Servers::warmed_up(3, TTL);
    let lock = |voters: &Voters, identity: &str| lock(voters, identity).ttl(LONG_TTL);

    block_on(async {
        let one = connect(&servers);
        let another = connect(&servers);
        let first = acquire(lock(&one, "first")).await;
        assert!(first.holds() && !first.remaining().is_zero());

        let begun = boot_time();
        let refused = with_timeout(lock(&another, "second").try_take()).await.unwrap_err();
        let message = refused.to_string();
        assert!(
            message.starts_with(&format!("{NAME} is locked by first (term {}), last renewed ", first.term())),
            "{message}"
        );
        assert!(message.contains(" s ago; unless it is renewed, a try can succeed in "), "{message}");
        assert_eq!(holder(refused).unwrap(), "first");

        // The voters respond within this limit also on a busy machine.
        let limit = Duration::from_secs(2);
        let refused = with_timeout(lock(&another, "second").wait(limit).take()).await.unwrap_err();
        assert!(since(begun) < LONG_TTL / 20, "a limit is one: {:?}, {refused}", since(begun));
        assert_eq!(holder(refused).unwrap(), "first");
        drop(acquire(one.lock("another name").ttl(TTL)).await);

        let term = first.term();
        first.release().await;
        let second = with_timeout(lock(&another, "second").try_take()).await.unwrap();
        assert!(second.term() > term);
    });
}

/// However a lock is given up, nothing stays behind that would keep others from taking it.
#[test]
fn cancelled_take_leaves_lock_free() {
    // Waiting for it to lapse would take seconds also on a busy machine.
    const TTL: Duration = Duration::from_secs(20);
    let servers = Servers::warmed_up(3, TTL);
    let lock = |voters: &Voters, identity: &str| lock(voters, identity).ttl(TTL);
    block_on(async {
        let one = connect(&servers);
        let another = connect(&servers);
        drop(acquire(lock(&one, "first")).await);
        let mut has_given_up = false;
        for timeout in (0..20).map(|step| Duration::from_micros(step * 150)) {
            let taking = lock(&one, "first").take();
            has_given_up |= tokio::time::timeout(timeout, taking).await.is_err();
            let begun = boot_time();
            acquire(lock(&another, "second")).await.release().await;
            assert!(since(begun) < TTL / 2, "{:?}", since(begun));
        }
        assert!(has_given_up);
    });
}

#[test]
fn short_wait_reports_unreachable_voters() {
    let voters = Voters::new(UNREACHABLE_VOTERS).unwrap();
    // A voter has half a minute to respond.
    let lock = voters.lock(NAME).ttl(Duration::from_mins(10)).wait(Duration::from_secs(2));
    let refused = block_on(lock.take()).unwrap_err();
    assert_matches!(&refused, Error::VotersMissing { missing, .. } if missing.len() == 3);
}

#[test]
fn invalid_lock_name_is_rejected() {
    let voters = Voters::new([("a", "redis://one"), ("b", "redis://two"), ("c", "redis://x")]).unwrap();
    let long = "x".repeat(1_000);
    for (name, why) in [("", "must not be empty"), ("a\nb", "control character"), (&long, "must be at most")]
    {
        let refused = block_on(voters.lock(name).take()).unwrap_err().to_string();
        assert!(refused.contains(why), "{refused}");
    }
}
