//! How a leadership or a campaign ends without success. crates/testing/sim tests the order of events.

use quorate::{EndReason, Error};
use quorate_testkit::candidate::{Voters as Servers, boot_time, eventually};

use crate::{TTL, block_on, candidate, connect, elected, with_timeout};

#[test]
fn may_work_turns_permanently_false_before_lease_ends() {
    let servers = Servers::warmed_up(3, TTL);
    block_on(async {
        // Twice the time to be told in: the machine may be busy.
        let mut election = candidate("alone").ttl(TTL * 2).start(&connect(&servers)).unwrap();
        let leadership = elected(&mut election).await;
        assert!(leadership.may_work());
        servers.stop(1..3);
        eventually("the work must stop", || !leadership.may_work());
        assert!(leadership.holds(), "there is time to stop in");
        servers.resume(1..3);
        assert_eq!(with_timeout(leadership.wait()).await, EndReason::Lapsed);
        assert!(!leadership.may_work());
    });
}

/// If a program blocks its only thread, no task can run to revoke the leadership.
#[test]
fn leadership_expires_while_runtime_is_blocked() {
    let servers = Servers::warmed_up(3, TTL);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (_election, leadership) = runtime.block_on(async {
        let mut election = candidate("alone").start(&connect(&servers)).unwrap();
        let leadership = elected(&mut election).await;
        (election, leadership)
    });
    let end = boot_time() + leadership.remaining();
    assert!(leadership.holds());
    while boot_time() < end {
        std::thread::sleep(TTL / 100);
    }
    assert!(!leadership.holds() && leadership.remaining().is_zero());
}

#[test]
fn campaign_reports_mismatched_voter_list_or_format() {
    let servers = Servers::warmed_up(3, TTL);
    block_on(async {
        let urls = servers.urls().into_iter().zip(["x", "y", "z"]).map(|((_, url), name)| (name, url));
        let voters = quorate::Voters::new(urls).unwrap();
        let mut election = candidate("stranger").start(&voters).unwrap();
        let error = with_timeout(election.campaign()).await.unwrap_err();
        let theirs = "a,b,c".to_owned();
        let ours = "x,y,z".to_owned();
        assert_eq!(error, Error::OtherVoters { theirs, ours });

        for server in &servers.servers {
            server.command(&["HSET", "quorate:memory", ":format", "3"]).unwrap();
        }
        let mut election = candidate("old").start(&connect(&servers)).unwrap();
        let error = with_timeout(election.campaign()).await.unwrap_err();
        assert_eq!(error, Error::OtherFormat { theirs: "3".to_owned() });
    });
}
