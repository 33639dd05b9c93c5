//! What a program can ask while it leads, and while it waits.

use std::assert_matches;

use quorate_api::Error;
use quorate_host::task;
use quorate_proto::EndReason;

use super::*;

#[test]
fn timed_out_and_pending_campaigns_report_leader() {
    run_program(async |process| {
        let (_first, leadership) = elect_leader(&process).await;
        let term = leadership.term();
        let mut second = election(&process, "second");
        let refused = second.campaign_within(SECOND).await.unwrap_err();
        assert_matches!(&refused, Error::Locked { lock, holder: Some(holder) } if lock == NAME && holder.term == term);

        let observer = second.observer();
        let campaign = task::spawn(async move { second.campaign_within(TTL).await.unwrap().term() });
        sleep(SECOND).await;
        assert_eq!(observer.leader().unwrap().identity.as_deref(), Some("first"));
        assert_eq!(observer.status().identity, "second");
        leadership.resign().await;
        assert!(campaign.await.unwrap() > term);
    });
}

#[test]
fn zero_timeout_campaign_tries_once() {
    run_program_on_joined_voters(async |process| {
        let mut first = election(&process, "first");
        let _leadership = first.campaign_within(Duration::ZERO).await.unwrap();
        let begun = time::now();
        let refused = election(&process, "second").campaign_within(Duration::ZERO).await.unwrap_err();
        assert!(matches!(refused, Error::Locked { .. }) && since(begun) < 100 * MS, "{refused}");
    });
}

#[test]
fn lock_release_waits_for_leadership_clones() {
    run_program(async |process| {
        let lock = connect(&process).lock(NAME).take().await.unwrap();
        let part = lock.leadership();
        let releasing = task::spawn(lock.release());
        assert_eq!(part.wait().await, EndReason::Resigned);
        sleep(SECOND).await;
        assert!(part.holds() && !part.may_work() && !releasing.is_finished());
        drop(part);
        timeout(100 * MS, releasing).await.unwrap().unwrap();
    });
}

#[test]
fn campaign_waits_while_mismatched_voter_shows_holder() {
    run_program_on_joined_voters(async |process| {
        let key = "quorate:{orders}:lease";
        process.world.redis(0, &["HSET", "quorate:memory", ":voters", "1 a"]);
        process.world.redis(0, &["SET", key, "quorate2:1"]);
        let mut election = election(&process, "waits");
        sleep(SECOND).await;
        let refused = election.campaign_within(SECOND).await.unwrap_err();
        assert_eq!(refused, Error::OtherVoters { theirs: "a".to_owned(), ours: "a,b,c".to_owned() });
        let waiting = task::spawn(async move { election.campaign().await.map(drop) });
        sleep(TTL / 2).await;
        assert!(!waiting.is_finished());
        process.world.redis(0, &["DEL", key]);
        timeout(TTL + SECOND, waiting).await.unwrap().unwrap().unwrap();
    });
}
