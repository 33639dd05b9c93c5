//! How a leadership of the library ends: the lease is released only after the work has stopped.

use std::cell::RefCell;
use std::future::pending;

use futures_util::FutureExt;
use quorate_api::Error;
use quorate_host::{clock, task};
use quorate_proto::{EndReason, Moment};
use quorate_runtime::Phase;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::*;

/// The next leader's term, and when it was elected.
async fn successor(mut election: Election) -> (u64, Moment) {
    let leadership = election.campaign().await.unwrap();
    let elected = (leadership.term(), clock::now().at);
    sleep(TTL).await;
    elected
}

#[test]
fn release_waits_for_last_leadership_clone() {
    run_program(async |process| {
        let (first, leadership) = elect_leader(&process).await;
        let second = task::spawn(successor(election(&process, "second")));
        let term = leadership.term();
        let part = leadership.clone();
        let resigning = task::spawn(leadership.resign());
        assert_eq!(part.wait().await, EndReason::Resigned);
        sleep(TTL * 3 / 2).await;
        assert!(part.holds() && !resigning.is_finished(), "it is renewed while the work stops");

        let let_go = clock::now().at;
        drop(part);
        resigning.await.unwrap();
        assert_eq!(first.status().phase, Phase::Resigned);
        let (next_term, elected) = second.await.unwrap();
        assert!(next_term > term && let_go.is_before(elected) && elected.is_before(let_go.plus(100 * MS)));
    });
}

#[test]
fn dropped_leadership_is_kept_until_promised_deadline() {
    run_program(async |process| {
        let (mut first, leadership) = elect_leader(&process).await;
        let second = task::spawn(successor(election(&process, "second")));
        let term = leadership.term();
        let promised = clock::now().at.plus(leadership.remaining());
        drop(leadership);
        sleep(TTL + SECOND).await;
        let waiting = timeout(TTL / 4, first.campaign()).await;
        assert!(waiting.is_err(), "it may campaign again, and waits its turn: {waiting:?}");
        let (next_term, elected) = second.await.unwrap();
        assert!(promised.is_at_or_before(elected) && next_term > term);
    });
}

#[test]
fn new_campaign_requires_resigning_and_raises_term() {
    run_program(async |process| {
        let (mut election, leadership) = elect_leader(&process).await;
        let term = leadership.term();
        assert_eq!(election.campaign().await.unwrap_err(), Error::StillHeld { term });
        assert!(leadership.holds() && leadership.verify().await, "asking in vain changes nothing");
        leadership.resign().await;
        let next = election.campaign().await.unwrap();
        assert!(next.term() > term);
        assert_eq!(election.leader().unwrap().term, next.term());
    });
}

#[test]
fn failed_renewals_stop_work_early_and_permanently() {
    run_program(async |process| {
        let (mut election, leadership) = elect_leader(&process).await;
        stall_majority(&process.world, 7 * SECOND);
        assert!(!leadership.verify().await, "silence is not agreement");
        assert_eq!(leadership.wait().await, EndReason::Lapsed);
        let left = leadership.remaining();
        assert!(TTL / 5 < left && left <= TTL * 35 / 100, "{left:?}");
        while leadership.holds() && !leadership.verify().await {
            sleep(100 * MS).await;
        }
        assert_ne!(election.status().phase, Phase::Leading, "renewals land again, and bring nothing back");
        assert_eq!(leadership.wait().await, EndReason::Lapsed, "told again to anyone who asks late");
        let term = leadership.term();
        drop(leadership);
        assert!(election.campaign().await.unwrap().term() > term);
    });
}

#[test]
fn majority_data_loss_ends_leadership_immediately() {
    run_program(async |process| {
        let (mut election, leadership) = elect_leader(&process).await;
        // Until it holds all three: it cannot lose a voter that it never had.
        sleep(100 * MS).await;
        for voter in 0..2 {
            process.world.redis(voter, &["FLUSHALL"]);
        }
        assert_eq!(timeout(TTL / 4, leadership.wait()).await, Ok(EndReason::Lost));
        assert!(!leadership.holds());
        let term = leadership.term();
        leadership.resign().await;
        assert!(election.campaign().await.unwrap().term() > term);
    });
}

/// However a campaign is given up, nothing stays behind that would keep others from leading.
#[test]
fn cancelled_campaign_does_not_block_other_candidates() {
    run_program(async |process| {
        let (mut fickle, leadership) = elect_leader(&process).await;
        leadership.resign().await;
        let mut won = 0;
        // Down to a timeout that nobody is elected in, so that the last thing is to give up.
        for step in (0..40).rev() {
            if let Ok(leadership) = timeout(step * MS, fickle.campaign()).await {
                won += 1;
                leadership.unwrap().resign().await;
            }
        }
        assert!(0 < won && won < 40, "{won}");
        let mut steady = election(&process, "steady");
        let leadership = timeout(2 * SECOND, steady.campaign()).await.unwrap().unwrap();
        sleep(SECOND).await;
        assert_eq!(fickle.leader().unwrap().term, leadership.term());
        assert_eq!(fickle.status().phase, Phase::Resigned);
    });
}

#[test]
fn dropped_election_keeps_leadership_until_resign() {
    run_program(async |process| {
        let (first, leadership) = elect_leader(&process).await;
        let second = task::spawn(successor(election(&process, "second")));
        drop(first);
        assert!(leadership.holds() && leadership.verify().await, "what is held goes on");
        let begun = clock::now().at;
        leadership.resign().await;
        assert!(second.await.unwrap().1.is_before(begun.plus(SECOND)), "it waited for the lease to expire");
    });
}

/// Reports, when the work is dropped, whether the program still leads.
struct DropReporter(Leadership, UnboundedSender<bool>);

impl Drop for DropReporter {
    fn drop(&mut self) {
        let _ = self.1.send(self.0.holds());
    }
}

#[test]
fn lead_cancels_work_before_expiry_and_restarts_next_term() {
    run_program(async |process| {
        let mut election = election(&process, "alone");
        let (begin, mut terms) = unbounded_channel();
        let (end, mut ends) = unbounded_channel();
        task::spawn(async move {
            let work = |leadership: Leadership| {
                begin.send(leadership.term()).unwrap();
                let working = DropReporter(leadership, end.clone());
                async move {
                    let _working = working;
                    pending::<()>().await;
                }
            };
            election.lead(work).await
        });
        let term = terms.recv().await.unwrap();
        stall_majority(&process.world, 7 * SECOND);
        assert_eq!(ends.recv().await, Some(true));
        assert!(terms.recv().await.unwrap() > term);
    });
}

#[test]
fn lead_releases_and_returns_only_after_uninterrupted_work() {
    run_program(async |process| {
        let mut calls = 0;
        let work = |leadership: Leadership| {
            calls += 1;
            let call = calls;
            async move {
                if call == 1 {
                    // A request to stop, which this work notices before anything else does.
                    leadership.clone().resign().now_or_never();
                    assert!(!leadership.may_work());
                }
                call
            }
        };
        assert_eq!(election(&process, "alone").lead(work).await, Ok(2));
        for voter in 0..3 {
            assert!(!has_lease_key(&process.world, voter));
        }
    });
}

#[test]
fn lead_does_not_poll_work_after_stop_request() {
    run_program(async |process| {
        let mut calls = 0;
        let work = |leadership: Leadership| {
            calls += 1;
            // Often, because `select!` polls in a random order.
            let has_to_stop = calls <= 20;
            async move {
                if has_to_stop {
                    task::spawn(leadership.clone().resign());
                    loop {
                        tokio::task::yield_now().await;
                        assert!(leadership.may_work());
                    }
                }
            }
        };
        election(&process, "alone").lead(work).await.unwrap();
        assert_eq!(calls, 21);
    });
}

/// The caller may exit as soon as it has the result.
#[test]
fn lead_waits_for_clone_that_outlives_work() {
    run_program(async |process| {
        let mut election = election(&process, "alone");
        let kept = RefCell::new(None);
        let work = |leadership: Leadership| {
            kept.replace(Some(leadership));
            async {}
        };
        let mut leading = Box::pin(election.lead(work));
        assert!(timeout(VOTER_JOIN_TIME + SECOND, &mut leading).await.is_err());
        drop(kept.take().unwrap());
        timeout(SECOND, leading).await.unwrap().unwrap();
    });
}
