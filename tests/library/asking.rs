//! What a program can query while it leads, and while it waits.

use std::time::Duration;

use quorate::{EndReason, Error};
use quorate_testkit::candidate::{Voters as Servers, eventually};

use crate::{LONG_TTL, TTL, block_on, candidate, connect, elected, soon, with_long_timeouts};

#[test]
fn work_that_asks_before_each_act_is_told_in_time_and_for_good() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        // Twice the time to be told in: the machine may be busy.
        let mut election = candidate("alone").ttl(TTL * 2).start(&connect(&servers)).unwrap();
        let leadership = elected(&mut election).await;
        assert!(leadership.may_work());
        servers.stop(1..3);
        eventually("the work must stop", || !leadership.may_work());
        assert!(leadership.holds(), "there is time to stop in");
        servers.resume(1..3);
        assert_eq!(soon(leadership.wait()).await, EndReason::Lapsed);
        assert!(!leadership.may_work());
    });
}

#[test]
fn a_campaign_that_ends_at_its_limit_says_who_leads_and_the_next_one_shows_it_meanwhile() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let mut first = with_long_timeouts(candidate("first")).start(&connect(&servers)).unwrap();
        let leadership = elected(&mut first).await;
        let mut second = with_long_timeouts(candidate("second")).start(&connect(&servers)).unwrap();
        eventually("it has read the voters", || second.leader().is_some());
        let Error::Locked { lock, holder } = soon(second.campaign_within(TTL / 3)).await.unwrap_err() else {
            panic!("somebody leads");
        };
        assert_eq!((lock.as_str(), holder.unwrap().term), ("orders", leadership.term()));

        let onlooker = second.onlooker();
        let campaign =
            tokio::spawn(async move { second.campaign_within(TTL * 5).await.map(|next| next.term()) });
        assert_eq!(onlooker.leader().unwrap().identity.as_deref(), Some("first"));
        assert_eq!(onlooker.status().identity, "second");
        let term = leadership.term();
        leadership.resign().await;
        assert!(soon(campaign).await.unwrap().unwrap() > term);
    });
}

#[test]
fn a_campaign_without_time_is_one_try() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let mut first = with_long_timeouts(candidate("first")).start(&connect(&servers)).unwrap();
        let leadership = soon(first.campaign_within(Duration::ZERO)).await.unwrap();
        let mut second = with_long_timeouts(candidate("second")).start(&connect(&servers)).unwrap();
        let refused = soon(second.campaign_within(Duration::ZERO)).await.unwrap_err();
        assert!(matches!(refused, Error::Locked { .. }), "{refused}");
        leadership.resign().await;
    });
}

#[test]
fn a_lock_is_kept_for_each_part_of_the_work() {
    let servers = Servers::experienced(3, TTL);
    block_on(async {
        let voters = connect(&servers);
        let lock = soon(voters.lock("parts").ttl(LONG_TTL).take()).await.unwrap();
        let part = lock.leadership();
        let releasing = tokio::spawn(lock.release());
        assert_eq!(soon(part.wait()).await, EndReason::Resigned);
        assert!(part.holds() && !part.may_work() && !releasing.is_finished());
        drop(part);
        soon(releasing).await.unwrap();
    });
}
