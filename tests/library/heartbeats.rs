//! `heartbeat_timeout` hands over an election whose work hangs.

use std::assert_matches;
use std::time::Duration;

use quorate::{Assignment, Election, Elections, EndReason, Error, Leadership, Tenure};
use quorate_testkit::candidate::Voters as Servers;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::{LONG_TTL, block_on, candidate, connect, elected, with_long_timeouts, with_timeout};

/// Long enough for a busy machine to send a heartbeat in.
const TIMEOUT: Duration = Duration::from_secs(2);
const STEP: Duration = Duration::from_millis(20);

/// A candidate that releases the lease of hung work 1.1 s after the timeout.
fn watched(election: quorate::ElectionBuilder) -> quorate::ElectionBuilder {
    with_long_timeouts(election).stop_grace(Duration::from_millis(100)).heartbeat_timeout(TIMEOUT)
}

async fn beat_for(leadership: &Leadership, time: Duration) {
    let _ = timeout(time, async {
        loop {
            leadership.heartbeat();
            assert!(leadership.holds() && leadership.remaining() <= TIMEOUT);
            sleep(STEP).await;
        }
    })
    .await;
}

async fn ended_tenure(election: &Election, term: u64) -> Tenure {
    with_timeout(async {
        loop {
            let mut history = election.status().history.into_iter();
            if let Some(tenure) = history.find(|tenure| tenure.term == term && tenure.ended.is_some()) {
                return tenure;
            }
            sleep(STEP).await;
        }
    })
    .await
}

async fn next_lead(set: &mut Elections) -> Leadership {
    loop {
        if let Assignment::Lead(leadership) = set.next().await.unwrap() {
            return leadership;
        }
    }
}

#[test]
fn hung_leader_fails_and_campaigns_only_after_its_work_has_returned() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let mut first = watched(candidate("first")).start(&connect(&servers)).unwrap();
        let hung = elected(&mut first).await;
        beat_for(&hung, TIMEOUT * 3 / 2).await;
        assert!(hung.may_work());

        let mut second = with_long_timeouts(candidate("second")).start(&connect(&servers)).unwrap();
        let next = elected(&mut second).await;
        hung.heartbeat();
        assert!(!hung.may_work() && !hung.holds() && hung.remaining().is_zero());
        assert_eq!(hung.wait().await, EndReason::NoHeartbeat);
        let tenure = ended_tenure(&second, hung.term()).await;
        assert_eq!(tenure.ended.as_deref(), Some("failed"));
        assert_eq!(tenure.failure.as_deref(), Some("the work sent no heartbeat for 2 s"));

        next.resign().await;
        for limit in [Duration::ZERO, TIMEOUT / 2] {
            let refused = first.campaign_within(limit).await.unwrap_err();
            assert_eq!(refused, Error::StillHeld { term: hung.term() });
        }
        drop(hung);
        assert!(elected(&mut first).await.may_work());
    });
}

#[test]
fn late_heartbeat_revives_nothing_before_the_timer_has_run() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let builder = watched(candidate("alone")).heartbeat_timeout(Duration::from_millis(150));
        let mut election = builder.start(&connect(&servers)).unwrap();
        for is_checked in [true, false] {
            let leadership = elected(&mut election).await;
            let term = leadership.term();
            // Blocks the only thread, and so the timer.
            std::thread::sleep(Duration::from_millis(200));
            leadership.heartbeat();
            assert!(!is_checked || !leadership.may_work());
            leadership.resign().await;
            let tenure = ended_tenure(&election, term).await;
            assert_eq!(tenure.failure.as_deref(), Some("the work sent no heartbeat for 0.15 s"));
        }
    });
}

#[test]
fn work_that_hangs_while_stopping_delays_no_shutdown() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let mut election = watched(candidate("first")).start(&connect(&servers)).unwrap();
        let leadership = elected(&mut election).await;
        let work = leadership.clone();
        let shutdown = tokio::spawn(async {
            leadership.resign().await;
            election.end().await;
        });
        assert_eq!(work.wait().await, EndReason::Resigned);
        beat_for(&work, TIMEOUT * 2).await;
        assert!(!work.may_work() && !shutdown.is_finished(), "work that is stopping keeps its lease");

        with_timeout(shutdown).await.unwrap();
        let next = with_long_timeouts(candidate("second")).start(&connect(&servers)).unwrap();
        assert_eq!(ended_tenure(&next, work.term()).await.ended.as_deref(), Some("failed"));
    });
}

#[test]
fn lead_starts_no_work_next_to_a_hung_task() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let mut election = watched(candidate("alone")).start(&connect(&servers)).unwrap();
        let (started, mut works) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            let work = |leadership| {
                started.send(leadership).unwrap();
                std::future::pending::<()>()
            };
            election.lead(work).await
        });
        let hung = with_timeout(works.recv()).await.unwrap();
        assert!(timeout(TIMEOUT * 2, works.recv()).await.is_err());
        let term = hung.term();
        drop(hung);
        assert!(with_timeout(works.recv()).await.unwrap().term() > term);
    });
}

#[test]
fn hung_shard_moves_alone_and_delays_no_shutdown() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let mut set = Elections::builder(["a", "b"]).each(watched).start(&connect(&servers)).unwrap();
        let hung = with_timeout(next_lead(&mut set)).await;
        let healthy = with_timeout(next_lead(&mut set)).await;
        let work = healthy.clone();
        let beating = tokio::spawn(async move { beat_for(&work, LONG_TTL).await });
        let stop = with_timeout(set.next()).await.unwrap();
        assert_matches!(&stop, Assignment::Stop { election, reason: EndReason::NoHeartbeat, .. } if election == hung.election());

        let mut other =
            Elections::builder(["a", "b"]).each(with_long_timeouts).start(&connect(&servers)).unwrap();
        let moved = with_timeout(next_lead(&mut other)).await;
        assert_eq!(moved.election(), hung.election());
        assert!(healthy.may_work());

        beating.abort();
        healthy.resign().await;
        with_timeout(set.end()).await;
    });
}

#[test]
fn name_that_is_added_again_waits_for_its_hung_work() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let set = Elections::builder(["a"]).balance(quorate::Balance::None).each(watched);
        let mut set = set.start(&connect(&servers)).unwrap();
        let hung = with_timeout(next_lead(&mut set)).await;
        set.set_names([""; 0]).unwrap();
        hung.wait().await;
        set.set_names(["a"]).unwrap();
        assert!(timeout(TIMEOUT * 3, next_lead(&mut set)).await.is_err());
        drop(hung);
        assert!(with_timeout(next_lead(&mut set)).await.may_work());
    });
}

#[test]
fn heartbeat_does_not_prolong_a_lock() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let lock = connect(&servers).lock("invoice").ttl(LONG_TTL).hold_at_most(STEP * 10);
        let lock = with_timeout(lock.take()).await.unwrap();
        with_timeout(async {
            while lock.leadership().may_work() {
                lock.leadership().heartbeat();
                tokio::task::yield_now().await;
            }
        })
        .await;
        assert_eq!(lock.lost().await, EndReason::HeldTooLong);
    });
}

#[test]
fn heartbeat_timeout_is_at_least_100_ms_and_may_be_endless() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        for short in [Duration::ZERO, Duration::from_millis(99)] {
            let single = candidate("a").heartbeat_timeout(short).start(&voters).err();
            let set =
                Elections::builder(["a"]).each(|each| each.heartbeat_timeout(short)).start(&voters).err();
            assert_eq!(single, set);
            assert!(single.unwrap().to_string().contains("must be at least 100ms: choose a time"));
        }
        let mut endless = watched(candidate("a")).heartbeat_timeout(Duration::MAX).start(&voters).unwrap();
        let leadership = elected(&mut endless).await;
        leadership.heartbeat();
        sleep(STEP).await;
        assert!(leadership.may_work() && leadership.remaining() > TIMEOUT);
    });
}
