//! `Election::lead`: work that runs whenever the program leads.

use std::future::pending;
use std::time::Duration;

use quorate::{Election, EndReason};
use quorate_testkit::candidate::Voters as Servers;
use tokio::sync::mpsc::unbounded_channel;

use crate::{LONG_TTL, block_on, connect, elected, soon};

/// Nothing that waits for its lease to expire ends within a test.
fn lasting(identity: &str, servers: &Servers) -> Election {
    Election::builder("orders").ttl(LONG_TTL).identity(identity).start(&connect(servers)).unwrap()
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
