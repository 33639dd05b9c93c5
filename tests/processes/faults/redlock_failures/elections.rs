//! Elections, handovers, and what an election may cost.

use quorate_testkit::candidate::{Launch, Voters, count, eventually, has_lease, is_held};

use super::LONG_TTL;

/// In redlock-rs and redlock-py, one voter that is down makes acquisition fail, and orphans the keys on the
/// others.
#[test]
fn election_with_one_voter_down_leaves_no_orphan_keys() {
    let mut voters = Voters::warmed_up(5, LONG_TTL);
    voters.servers[0].kill();
    let only = Launch::new("only", voters.urls(), LONG_TTL).start();
    eventually("the four others held", || only.holds(4));
    assert!(only.leads());
    assert!(only.metric("quorate_voter_errors_total{voter=\"a\",kind=\"refused\"}") >= 1.0);
    let (code, log) = only.terminate();
    assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
    for server in &voters.servers[1..] {
        // A release waits for a quorum only. A record does not end by itself.
        eventually("no orphan", || !is_held(server));
        assert!(!has_lease(server), "an orphan");
    }
}
