//! Locks of a program that has both lists of voters.

use std::assert_matches;

use quorate::{Error, Voters};
use quorate_testkit::candidate::{Voters as Servers, eventually, memory_field};

use crate::{TTL, WAIT_TIMEOUT, block_on, with_timeout};

#[test]
fn locks_stay_exclusive_and_available_through_voter_change() {
    let mut old = Servers::warmed_up(1, TTL);
    let new = Servers::new(3);
    let url = old.servers[0].url();
    let both = ["x", "y", "z"].into_iter().zip(&new.servers);
    let both = both.fold(Voters::builder(), |builder, (name, server)| builder.voter(name, server.url()));
    let both = both.former_voter("a", &url).build().unwrap();
    assert!(both.names().eq(["x", "y", "z"]));
    let former = Voters::from_url(&url).unwrap();

    block_on(async {
        let first = with_timeout(both.lock("invoice").ttl(TTL).take()).await.unwrap();
        let refused = with_timeout(former.lock("invoice").ttl(TTL).wait(WAIT_TIMEOUT).try_take()).await;
        assert_matches!(refused, Err(Error::Locked { .. }));
        eventually("new voters have a floor", || {
            new.servers.iter().all(|one| !memory_field(one, ":floor").is_empty())
        });
        let term = first.term();
        first.release().await;

        // As `quorate change-voters` leaves them.
        for server in &new.servers {
            server
                .command(&["HSET", "quorate:memory", ":voters", "3 x,y,z", ":floor", &term.to_string()])
                .unwrap();
        }
        old.servers[0].kill();
        assert!(with_timeout(both.lock("invoice").ttl(TTL).take()).await.unwrap().term() > term);
    });
}

#[test]
fn invalid_former_voters_are_rejected_with_remedy() {
    let builder = Voters::builder().voter("a", "redis://one").allow_single_voter();
    for (name, url, expected) in [
        ("a", "redis://one", "former_voters must differ from voters"),
        ("a", "redis://:hunter2@two", "give a new server a new name"),
        ("b", "redis://one/1", "b and a are both one:6379"),
        ("b", "http://:hunter2@two", "the URL of voter b has a scheme"),
    ] {
        let message = builder.clone().former_voter(name, url).build().unwrap_err().to_string();
        assert!(message.contains(expected) && !message.contains("hunter2"), "{message}");
    }
}
