//! Voters and candidates that are restarted.

use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::candidate::{
    Launch, VOTER_NAMES, Voters, boot_time, count, eventually, has_lease, log_lines, since,
};
use quorate_testkit::leader_sampler::LeaderSampler;

use super::{TTL, candidate};

/// Other libraries never restore lost keys: redsync#147 and #149, rslock.
#[test]
fn leader_survives_rolling_voter_restarts() {
    let mut voters = Voters::warmed_up(3, TTL);
    let leader = candidate("leader", &voters.urls());
    eventually("all three held", || leader.holds(3));
    let term = leader.term();
    for (times, memory) in [(1.0, RestartData::Saved), (2.0, RestartData::Empty)] {
        for (server, name) in voters.servers.iter_mut().zip(VOTER_NAMES) {
            server.restart(memory).unwrap();
            let forgot = format!("quorate_voter_amnesia_total{{voter=\"{name}\"}}");
            eventually("the restart is noticed", || leader.metric(&forgot) >= times);
            eventually("the voter holds the lease again", || has_lease(server) && leader.holds(3));
            leader.assert_still_leads(term);
        }
    }
    assert_eq!(count(&leader.log(), "lost"), 0);
}

/// A cached identity is not leadership: client-go's `IsLeader()` compares identities only.
#[test]
fn restarted_candidate_with_same_identity_does_not_inherit_lease() {
    /// Long enough to start and query the next process.
    const TTL: Duration = Duration::from_secs(5);
    let voters = Voters::warmed_up(3, TTL);
    let start = || Launch::new("same", voters.urls(), TTL).start();
    let first = start();
    eventually("a leader", || first.leads());
    let term = first.term().unwrap();
    let asked = boot_time();
    let validity = Duration::from_millis(first.status()["validityRemainingMs"].as_u64().unwrap());
    first.crash();
    let second = start();
    eventually("it sees whom it succeeds", || second.sees_leader("same"));
    assert_eq!((second.code("/leaderz"), second.status()["role"].as_str()), (503, Some("standby")));
    assert_eq!(second.code(&format!("/verify?term={term}")), 503);
    eventually("it leads", || second.leads());
    assert!(since(asked) > validity, "before the old lease had ended");
    assert!(second.term().unwrap() > term);
}

/// The policy is for an election whose data was lost: it must neither prevent a first start nor be passed
/// over later.
#[test]
#[ignore = "tier 2"]
fn halt_policy_blocks_election_after_total_data_loss() {
    let mut voters = Voters::new(3);
    let start = |identity| {
        let launch = Launch::new(identity, voters.urls(), TTL);
        launch.environment("QUORATE_ON_EPOCH_RESET", "halt").start()
    };
    let one = start("one");
    let two = start("two");
    eventually("a first start is not a reset, and both know it", || {
        one.sees_leader("two") || two.sees_leader("one")
    });
    // Only voters that have had the lease end it by losing their data.
    eventually("the leader holds all voters", || one.holds(3) || two.holds(3));
    let sampler = LeaderSampler::watch(&[&one, &two]);

    // All gone before the first is back, or a leader that remembers might take it back.
    voters.servers.iter_mut().for_each(LocalServer::kill);
    std::thread::scope(|scope| {
        for server in &mut voters.servers {
            scope.spawn(|| server.restart(RestartData::Empty).unwrap());
        }
    });
    let agents = [&one, &two];
    eventually("both say that they halt", || agents.iter().all(|agent| count(&agent.log(), "halted") == 1));
    let halted = boot_time();
    std::thread::sleep(TTL * 2);

    let seen = sampler.finish();
    assert!(seen.iter().all(|sample| sample.sent < halted), "halted, and leads");
    for agent in agents {
        let log = agent.log();
        assert_eq!((count(&log, "halted"), count(&log, "epoch reset")), (1, 0), "{log}");
        assert_eq!(log_lines(&log, "halted")[0]["kind"], "forgotten");
        assert!(!agent.leads());
    }
}
