//! `Election::lead`: work that runs whenever the program leads.

use std::future::pending;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use quorate::{Election, EndReason, Leadership};
use quorate_testkit::candidate::{Voters as Servers, is_held};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::{LONG_TTL, TTL, block_on, candidate, connect, elected, soon};

/// Nothing that waits for its lease to expire ends within a test.
fn lasting(identity: &str, servers: &Servers) -> Election {
    Election::builder("orders").ttl(LONG_TTL).identity(identity).start(&connect(servers)).unwrap()
}

/// Reports, when the work is dropped, whether the program still leads.
struct Working(Leadership, UnboundedSender<bool>);

impl Drop for Working {
    fn drop(&mut self) {
        let _ = self.1.send(self.0.holds());
    }
}

#[test]
fn work_that_never_asks_is_dropped_while_the_lease_lasts_and_begun_again_in_a_larger_term() {
    let servers = Servers::experienced(3, TTL * 2);
    block_on(async {
        // Twice the time to be dropped in: the machine may be busy.
        let mut election = candidate("alone").ttl(TTL * 2).start(&connect(&servers)).unwrap();
        let (begin, mut terms) = unbounded_channel();
        let (end, mut ends) = unbounded_channel();
        tokio::spawn(async move {
            let work = |leadership: Leadership| {
                begin.send(leadership.term()).unwrap();
                let working = Working(leadership, end.clone());
                async move {
                    let _working = working;
                    pending::<()>().await;
                }
            };
            election.lead(work).await
        });
        let term = soon(terms.recv()).await.unwrap();
        servers.stop(1..3);
        assert_eq!(soon(ends.recv()).await, Some(true));
        servers.resume(1..3);
        assert!(soon(terms.recv()).await.unwrap() > term);
    });
}

#[test]
fn only_work_that_returns_by_itself_ends_it_and_the_lease_is_released_by_then() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let mut election = lasting("alone", &servers);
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
        assert_eq!(soon(election.lead(work)).await, Ok(2));
        assert!(!servers.servers.iter().any(is_held));
    });
}

#[test]
fn work_that_must_stop_is_not_polled_again() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let mut election = lasting("alone", &servers);
        let calls = &AtomicUsize::new(0);
        let work = |leadership: Leadership| async move {
            // Often, because `select!` polls in a random order.
            if calls.fetch_add(1, Ordering::SeqCst) < 20 {
                let stop = leadership.clone();
                tokio::spawn(stop.resign());
                loop {
                    tokio::task::yield_now().await;
                    if !leadership.may_work() {
                        // It may have become false since this poll began, but not before.
                        tokio::task::yield_now().await;
                        panic!("polled after it had to stop");
                    }
                }
            }
        };
        soon(election.lead(work)).await.unwrap();
        assert_eq!(calls.load(Ordering::SeqCst), 21);
    });
}

#[test]
fn when_it_is_dropped_or_panics_its_tasks_are_told_and_the_next_one_leads_as_soon_as_they_have_ended() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        for panics in [false, true] {
            let mut election = lasting("first", &servers);
            let (hand_out, mut parts) = unbounded_channel();
            let leading = tokio::spawn(async move {
                let hand_out = &hand_out;
                let work = |leadership| async move {
                    hand_out.send(leadership).unwrap();
                    assert!(!panics, "the work panics, as planned");
                    pending::<()>().await;
                };
                election.lead(work).await
            });
            let part = soon(parts.recv()).await.unwrap();
            if !panics {
                leading.abort();
            }
            assert_eq!(soon(leading).await.unwrap_err().is_panic(), panics);
            assert_eq!(soon(part.wait()).await, EndReason::Resigned);

            let mut second = lasting("second", &servers);
            assert!(second.campaign_within(Duration::from_millis(300)).await.is_err() && part.holds());
            drop(part);
            soon(elected(&mut second).await.resign()).await;
        }
    });
}

/// The caller may exit as soon as it has the result.
#[test]
fn the_result_waits_for_a_clone_that_outlives_the_work() {
    let servers = Servers::experienced(3, LONG_TTL);
    block_on(async {
        let mut election = lasting("alone", &servers);
        let kept = Arc::new(Mutex::new(Vec::new()));
        let work = |leadership: Leadership| {
            kept.lock().unwrap().push(leadership);
            async {}
        };
        let mut leading = Box::pin(election.lead(work));
        while kept.lock().unwrap().is_empty() {
            assert!(tokio::time::timeout(Duration::from_millis(300), &mut leading).await.is_err());
        }
        kept.lock().unwrap().clear();
        soon(leading).await.unwrap();
    });
}
