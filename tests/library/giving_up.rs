//! How a leadership ends: the lease is released only after the work has stopped.

use quorate::{EndReason, Error, Leadership, Phase};
use quorate_testkit::candidate::{Voters as Servers, boot, is_held, since};

use crate::{TTL, block_on, candidate, connect, elected, soon};

/// Two programs, the first of which leads, and the campaign of the second.
struct Pair {
    servers: Servers,
    first: quorate::Election,
    leadership: Leadership,
    second: tokio::task::JoinHandle<(quorate::Election, Leadership)>,
}

impl Pair {
    async fn new(servers: Servers) -> Self {
        let mut first = candidate("first").start(&connect(&servers)).unwrap();
        let leadership = elected(&mut first).await;
        let mut second = candidate("second").start(&connect(&servers)).unwrap();
        let second = tokio::spawn(async move {
            let leadership = second.campaign().await.unwrap();
            (second, leadership)
        });
        Self { servers, first, leadership, second }
    }
}

#[test]
fn the_lease_is_released_when_the_last_part_of_the_work_has_let_go_and_not_before() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let Pair { servers, leadership, second, first } = Pair::new(servers).await;
        let term = leadership.term();
        let part = leadership.clone();
        let resigning = tokio::spawn(leadership.resign());
        assert_eq!(soon(part.wait()).await, EndReason::Resigned);

        // Longer than any lease lasts without renewal.
        let begun = boot();
        tokio::time::sleep(TTL * 3 / 2).await;
        assert!(part.holds() && !part.remaining().is_zero(), "renewed while the work stops");
        assert!(!resigning.is_finished() && !second.is_finished());
        assert!(is_held(&servers.servers[0]));

        let let_go = boot();
        drop(part);
        soon(resigning).await.unwrap();
        assert_eq!(first.status().phase, Phase::Resigned);
        let (_second, next) = soon(second).await.unwrap();
        assert!(next.term() > term);
        assert!(since(let_go) < since(begun));
        soon(next.resign()).await;
    });
}

/// As in a program that blocks its only thread: nobody is there to take the leadership back.
#[test]
fn without_voters_and_without_a_runtime_it_holds_no_longer_than_it_said() {
    let servers = Servers::experienced(3, TTL);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (_election, leadership) = runtime.block_on(async {
        let mut election = candidate("alone").start(&connect(&servers)).unwrap();
        let leadership = elected(&mut election).await;
        (election, leadership)
    });
    let end = boot() + leadership.remaining();
    assert!(leadership.holds());
    while boot() < end {
        std::thread::sleep(TTL / 100);
    }
    assert!(!leadership.holds() && leadership.remaining().is_zero());
}

#[test]
fn a_record_that_is_not_ours_is_an_error_that_names_both() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let urls = servers.urls().into_iter().zip(["x", "y", "z"]).map(|((_, url), name)| (name, url));
        let voters = quorate::Voters::new(urls).unwrap();
        let mut election = candidate("stranger").start(&voters).unwrap();
        let error = soon(election.campaign()).await.unwrap_err();
        let theirs = "a,b,c".to_owned();
        let ours = "x,y,z".to_owned();
        assert_eq!(error, Error::OtherVoters { theirs, ours });

        for server in &servers.servers {
            server.command(&["HSET", "quorate:memory", ":format", "3"]).unwrap();
        }
        let mut election = candidate("old").start(&connect(&servers)).unwrap();
        let error = soon(election.campaign()).await.unwrap_err();
        assert_eq!(error, Error::OtherFormat { theirs: "3".to_owned() });
    });
}
