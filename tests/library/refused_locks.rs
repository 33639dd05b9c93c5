//! Locks that are refused although nobody works: the holder has crashed, or the server forbids the name.

use quorate::{Error, NotAcquired};
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Launch, Voters as Servers, eventually};

use crate::{LONG_TTL, block_on, connect, with_timeout};

const LEASE_KEY: &str = "quorate:{orders}:lease";

/// Three servers with the unreleased record of `orders`. A candidate has to watch that record for minutes.
fn after_crash() -> Servers {
    let servers = Servers::warmed_up(3, LONG_TTL);
    let holder = Launch::new("crashed", servers.urls(), LONG_TTL).start();
    eventually("it holds all", || holder.holds(3));
    holder.crash();
    servers
}

fn expire_lease(servers: &[LocalServer]) {
    for server in servers {
        server.command(&["PEXPIRE", LEASE_KEY, "0"]).unwrap();
    }
}

fn try_once(servers: &Servers) -> NotAcquired {
    block_on(async { connect(servers).lock("orders").ttl(LONG_TTL).try_take_explained().await.unwrap_err() })
}

#[track_caller]
fn assert_names_expired_holder(refused: &NotAcquired) {
    let Error::Undecided { holder: Some(holder), .. } = &refused.error else { panic!("{refused}") };
    assert_eq!(holder.identity.as_deref(), Some("crashed"));
    assert!(refused.retry_in.is_some() && holder.retry_in == refused.retry_in, "{refused:?}");
    let text = refused.to_string();
    assert!(
        text.contains("its last holder crashed (term ") && text.contains("try again on this host in "),
        "{text}"
    );
}

#[test]
fn crashed_holder_counts_as_locked_only_until_its_lease_expires() {
    let servers = after_crash();
    let refused = try_once(&servers);
    assert!(matches!(refused.error, Error::Locked { holder: Some(_), .. }), "{refused}");

    expire_lease(&servers.servers);
    assert_names_expired_holder(&try_once(&servers));

    for server in &servers.servers {
        server.command(&["SET", LEASE_KEY, "another client", "PX", "600000"]).unwrap();
    }
    assert_eq!(try_once(&servers).error, Error::Locked { lock: "orders".to_owned(), holder: None });
}

#[test]
fn lease_at_one_voter_counts_as_locked_if_silent_voter_may_complete_its_quorum() {
    let servers = after_crash();
    expire_lease(&servers.servers[..1]);
    servers.stop(2..3);
    let refused = try_once(&servers);
    assert!(matches!(refused.error, Error::Locked { holder: Some(_), .. }), "{refused}");

    expire_lease(&servers.servers[1..2]);
    assert_names_expired_holder(&try_once(&servers));
}

#[test]
fn slot_with_expired_holder_does_not_count_as_locked() {
    let servers = after_crash();
    expire_lease(&servers.servers);
    block_on(async {
        let slots = connect(&servers).lock("orders").ttl(LONG_TTL).limit(2);
        let second = with_timeout(slots.clone().try_take()).await.unwrap();
        assert_eq!(second.slot(), 1);
        assert_names_expired_holder(&slots.try_take_explained().await.unwrap_err());
    });
}
