//! Locks of the agent and of the Rust library.

use std::assert_matches;
use std::time::Duration;

use quorate::{Election, Error, Voters};
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Agent, Launch, boot_time, eventually, since};
use quorate_testkit::lease_client::{Client, Lease};
use serde_json::{Value, json};

use super::fixture::{Fixture, PASSWORD, Target, is_reserved};
use super::{FOLLOWS, MOVED, SETTLING_TIME, TIME_TO_WIN, TTL, assert_logged, side_by_side};

/// An agent that is connected to the server to which the address leads now.
fn start_agent(fixture: &Fixture, identity: &str) -> (Agent, Client) {
    let agent = fixture.configure(Launch::agent(identity, [("a", fixture.address.url())], TTL)).start();
    let client = Client::Tcp(agent.address);
    client.take(&lock(identity, 2 * TEST_TIMEOUT)).delete();
    (agent, client)
}

fn lock(name: &str, wait: Duration) -> Value {
    json!({ "name": name, "waitMs": quorate_proto::whole_ms(wait) })
}

/// Keeps the lease, which must stay valid, while `other` tries to take the name and is refused.
#[track_caller]
fn assert_refused_while_held(held: &mut Lease, other: &Client, duration: Duration) {
    let begun = boot_time();
    while since(begun) < duration {
        let response = other.try_take(&lock("orders", TTL / 10));
        assert_ne!(response.code, 200, "two hold the lock");
        assert_eq!((held.keep(TTL / 50).code, &held.reason), (200, &None));
    }
}

#[test]
#[ignore = "tier 2"]
fn held_lock_is_refused_on_new_server_until_released() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let fixture = Fixture::new(target);
        let (holder, client) = start_agent(&fixture, "holder");
        let mut held = client.take(&lock("orders", TEST_TIMEOUT));
        fixture.move_address();
        // The design leaves a lock on an unused server open until the first check.
        eventually("the name is reserved", || {
            held.keep(Duration::ZERO).code == 200 && is_reserved(&fixture.new, "orders")
        });
        let newcomer =
            fixture.configure(Launch::agent("newcomer", [("a", fixture.address.url())], TTL)).start();
        let other = Client::Tcp(newcomer.address);
        assert_refused_while_held(&mut held, &other, TIME_TO_WIN);

        let term = held.term;
        held.delete();
        assert!(other.take(&lock("orders", 2 * TEST_TIMEOUT)).term > term);
        assert_logged(&holder, [(MOVED, 1), (FOLLOWS, 0)]);
        fixture.assert_acl_sufficed();
    });
}

#[test]
#[ignore = "tier 2"]
fn idle_agent_follows_when_it_asks_for_lock_held_on_new_server() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let fixture = Fixture::new(target);
        let (idle, client) = start_agent(&fixture, "idle");
        fixture.move_address();
        let (_newcomer, other) = start_agent(&fixture, "newcomer");
        let mut held = other.take(&lock("orders", TEST_TIMEOUT));
        let begun = boot_time();
        eventually("the agent has been idle for a TTL", || {
            held.keep(TTL / 10).code == 200 && since(begun) > TTL
        });
        assert_logged(&idle, [(MOVED, 0)]);

        assert_refused_while_held(&mut held, &client, TTL);
        let term = held.term;
        held.delete();
        assert!(client.take(&lock("orders", TEST_TIMEOUT)).term > term);
        assert_logged(&idle, [(MOVED, 1), (FOLLOWS, 1)]);
    });
}

/// The agent on the old server follows with a short lock, and that ends its long lock, too.
#[test]
#[ignore = "tier 3"]
fn short_locks_on_both_servers_never_overlap_and_end_on_new_server() {
    let fixture = Fixture::new(Target::Replica);
    let (former, client) = start_agent(&fixture, "former");
    let mut long = client.take(&lock("long", TEST_TIMEOUT));
    let moved_at = boot_time();
    fixture.move_address();
    let newcomer = fixture.configure(Launch::agent("newcomer", [("a", fixture.address.url())], TTL)).start();
    let other = Client::Tcp(newcomer.address);

    let mut last_term = 0;
    let mut has_newcomer_locked = false;
    while !has_newcomer_locked {
        assert!(since(moved_at) < SETTLING_TIME + 3 * TEST_TIMEOUT, "the newcomer never gets the lock");
        for (taker, rival) in [(&client, &other), (&other, &client)] {
            if long.reason.is_none() && long.keep(Duration::ZERO).code != 200 {
                long.reason = Some("gone".to_owned());
            }
            let response = taker.try_take(&lock("orders", TTL / 10));
            let Some(held) = (response.code == 200).then(|| taker.begin(response)).flatten() else {
                continue;
            };
            assert!(held.term > last_term);
            last_term = held.term;
            assert_ne!(rival.try_take(&lock("orders", TTL / 10)).code, 200, "two hold the lock");
            held.delete();
            has_newcomer_locked |= std::ptr::eq(taker, &raw const other);
        }
    }

    assert!(since(moved_at) > SETTLING_TIME);
    assert_logged(&former, [(MOVED, 1), (FOLLOWS, 1)]);
    let successor = other.take(&lock("long", 2 * TEST_TIMEOUT));
    assert!(successor.term > long.term && !long.may_work());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "tier 2"]
async fn library_reserves_all_names_of_two_key_prefixes() {
    const LOCKS: [(&str, &str); 3] =
        [("quorate", "invoices"), ("quorate", "mails"), ("quorate:shop", "stock")];
    let fixture = Fixture::unused(Target::Replica, quorate_testkit::Version::Redis70);
    let url = fixture.address.url().replace("://", &format!("://quorate:{PASSWORD}@"));
    let connect = || Voters::from_url(&url).unwrap();
    let campaign =
        |voters| Election::builder("orders").ttl(TTL).voter_timeout(TTL / 5).start(voters).unwrap();
    let lock = |voters: &Voters, (prefix, name): (&str, &str)| voters.lock(name).key_prefix(prefix).ttl(TTL);

    let holder = connect();
    let mut election = campaign(&holder);
    let leadership = election.campaign().await.unwrap();
    let mut held = Vec::new();
    for name in LOCKS {
        held.push(lock(&holder, name).take().await.unwrap());
    }
    fixture.move_address();

    let newcomer = connect();
    let mut rival = campaign(&newcomer);
    let tries = LOCKS.map(|name| tokio::spawn(lock(&newcomer, name).wait(TIME_TO_WIN).take()));
    assert!(tokio::time::timeout(TIME_TO_WIN, rival.campaign()).await.is_err(), "two lead");
    for (attempt, (_, name)) in tries.into_iter().zip(LOCKS) {
        let outcome = attempt.await.unwrap();
        assert_matches!(outcome, Err(Error::Reserved { .. }), "{name}: {outcome:?}");
        assert!(is_reserved(&fixture.new, name), "{name}");
    }
    assert!(leadership.holds() && held.iter().all(quorate::Lock::holds));

    for (own, name) in held.into_iter().zip(LOCKS) {
        let term = own.term();
        own.release().await;
        assert!(lock(&newcomer, name).wait(2 * TEST_TIMEOUT).take().await.unwrap().term() > term);
    }
}
