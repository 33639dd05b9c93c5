//! Locks that are refused although nobody works: the holder has crashed, or the server forbids the name.

use std::assert_matches;
use std::time::Duration;

use quorate::{Error, NotAcquired, Voters};
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Launch, Voters as Servers, boot_time, eventually, since};

use crate::{LONG_TTL, TTL, block_on, connect, with_timeout};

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
    assert_matches!(refused.error, Error::Locked { holder: Some(_), .. }, "{refused}");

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
    assert_matches!(refused.error, Error::Locked { holder: Some(_), .. }, "{refused}");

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

#[test]
#[ignore = "tier 2"]
fn forbidden_lock_stops_sending_requests() {
    let servers = Servers::warmed_up(1, TTL);
    let server = &servers.servers[0];
    let user = "ACL SETUSER shop on >secret ~quorate:memory* ~quorate:check* ~quorate:unchecked ~quorate:{shop* \
                &quorate:* +@all";
    server.command(&user.split_whitespace().collect::<Vec<_>>()).unwrap();
    let refusals = || {
        let statistics = server.command(&["INFO", "errorstats"]).unwrap();
        statistics.lines().find(|line| line.contains("NOPERM")).map(str::to_owned)
    };

    block_on(async {
        let voters = Voters::from_url(server.url().replace("//", "//shop:secret@")).unwrap();
        let allowed = voters.lock("shop-1").ttl(TTL);
        // After a first lock, the next one begins with a grant, which has to be released if it fails.
        with_timeout(allowed.clone().take()).await.unwrap().release().await;
        voters.lock("billing-1").ttl(TTL).wait(Duration::from_secs(1)).take().await.unwrap_err();
        assert!(refusals().is_some());

        let mut last_change = (refusals(), boot_time());
        eventually("the server has refused nothing for a TTL", || {
            let count = refusals();
            if count != last_change.0 {
                last_change = (count, boot_time());
            }
            since(last_change.1) > TTL
        });
        with_timeout(allowed.take()).await.unwrap().release().await;
    });
}
