//! Switchovers and pauses that do not begin.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, VOTER_NAMES, Voters, eventually, throughout};
use quorate_testkit::forwarder::Forwarder;
use serde_json::{Value, json};

use super::{
    CliOutput, LONG_TTL, REQUESTS_KEY, TTL, candidate, has_operator_requests, quorate, quorate_with_rights,
    quorate_without_right, start_leader_and_standbys, wait_until_eligible,
};

/// Once a dry run gives one of these reasons, a switchover to this candidate is refused, too.
fn assert_switchover_refused(voters: &Voters, leader: &Agent, to: &str, reasons: &[&str]) {
    let term = leader.term();
    let is_refused = |done: &CliOutput, reasons: &[&str]| {
        done.code == Some(1) && reasons.iter().any(|reason| done.err.contains(reason))
    };
    eventually(reasons[0], || {
        is_refused(&quorate("switchover", voters, &["--to", to, "--dry-run"]), reasons)
    });
    let done = quorate("switchover", voters, &["--to", to]);
    // On a busy machine a voter timeout may have come in between.
    assert!(
        is_refused(&done, reasons) || is_refused(&done, &["does not reach a majority of the voters"]),
        "{done:?}"
    );
    leader.assert_still_leads(term);
}

/// A candidate with high latency would lose its leases.
#[test]
#[ignore = "tier 2"]
fn switchover_to_high_latency_candidate_is_refused() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let leader = candidate("leader", &voters, LONG_TTL);
    eventually("a leader", || leader.leads());
    let links: Vec<_> = voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let far =
        Launch::new("far", VOTER_NAMES.into_iter().zip(links.iter().map(Forwarder::url)), LONG_TTL).start();
    let delay = |ms| {
        for link in &links {
            link.delay(Duration::from_millis(ms));
        }
    };
    wait_until_eligible(&voters, "far");

    // There and back it takes more than half of the 1000 ms that a voter has, and far less than all.
    delay(260);
    // On a busy machine it may lose a connection, and is too far to open another in time. Then it is not
    // known any more.
    let reasons =
        ["far cannot lead now: it is too far from a majority of the voters", "no candidate is called far"];
    assert_switchover_refused(&voters, &leader, "far", &reasons);

    delay(0);
    wait_until_eligible(&voters, "far");
    assert_eq!(quorate("switchover", &voters, &["--to=far"]).code, Some(0));
    assert!(far.leads());
}

#[test]
#[ignore = "tier 2"]
fn switchover_to_unhealthy_candidate_is_refused() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let leader = candidate("leader", &voters, LONG_TTL);
    eventually("a leader", || leader.leads());
    let directory = tempfile::tempdir().unwrap();
    let ill = directory.path().join("ill");
    let check = format!("--health-cmd=test ! -e {}", ill.display());
    let eager = [check.as_str(), "--health-interval=100ms", "--health-start-period=0", "--health-backoff=2s"];
    let options = [&["--promote=true", "--demote=true"], &eager[..]].concat();
    let standby = Launch::exec("standby", voters.urls(), LONG_TTL, &options, &["sleep", "1000"]).start();
    wait_until_eligible(&voters, "standby");
    fs::write(&ill, "").unwrap();
    assert_switchover_refused(
        &voters,
        &leader,
        "standby",
        &["standby cannot lead now: its work failed there"],
    );
    fs::remove_file(&ill).unwrap();
    wait_until_eligible(&voters, "standby");
    assert_eq!(quorate("switchover", &voters, &["--to=standby"]).code, Some(0));
    assert!(standby.leads());
}

/// The user can still see who leads.
#[test]
#[ignore = "tier 2"]
fn read_only_user_cannot_pause_or_switch_over() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [leader, _standby] = start_leader_and_standbys(&voters, LONG_TTL, ["leader", "standby"]);
    wait_until_eligible(&voters, "standby");
    let term = leader.term();
    for rights in [&["+@read", "+@connection"][..], &["+@all", "-@write"], &["+@all", "-set"]] {
        for (command, more) in [("pause", "--for=1h"), ("switchover", "--to=standby")] {
            let refused = quorate_with_rights(rights, 3, command, &voters, &[more]);
            let reported = "a: the user lacks a right (NOPERM)";
            assert!(refused.code == Some(69) && refused.err.contains(reported), "{rights:?}: {refused:?}");
        }
    }
    assert!(!voters.servers.iter().any(has_operator_requests));
    leader.assert_still_leads(term);
}

#[test]
#[ignore = "tier 2"]
fn switchover_to_unknown_resigned_or_paused_candidate_is_refused() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    let term = a.term();
    wait_until_eligible(&voters, "b");
    let refused = |to: &str, reported: &str| {
        let done = quorate("switchover", &voters, &["--to", to]);
        assert!(done.code == Some(1) && done.err.contains(reported), "{reported}: {done:?}");
    };
    refused("x", "no candidate is called x; the candidates are a, b");
    b.resign(&["--for=1m"]);
    refused("b", "b cannot lead now: it was asked to resign, and campaigns again when");
    a.assert_still_leads(term);
    assert_eq!(quorate("pause", &voters, &["--for=1h"]).code, Some(0));
    refused("b", "the election is paused by ann@");
}

/// The candidate's last heartbeat stays at the voters for a while.
#[test]
#[ignore = "tier 2"]
fn switchover_to_unresponsive_candidate_is_refused() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    wait_until_eligible(&voters, "b");
    let term = a.term();
    b.signal(Signal::SIGSTOP);
    let done = quorate("switchover", &voters, &["--to=b"]);
    b.signal(Signal::SIGCONT);
    assert!(done.code == Some(1) && done.err.contains("b cannot lead now: it does not respond"), "{done:?}");
    a.assert_still_leads(term);
}

#[test]
#[ignore = "tier 2"]
fn switchover_that_could_evict_pause_is_refused() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, _b] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    wait_until_eligible(&voters, "b");
    let term = a.term();
    let ends_ms = clock::now().wall_us / 1000 + 3_600_000;
    let in_force = r#"{"number":1,"wish":{"by":"ann","reason":null,"since":"","until":""}}"#;
    let pause = |number| json!([format!("pause shard-{number}"), in_force, ends_ms]);
    let notes = (0..95).map(pause).collect::<Value>().to_string();
    for server in &voters.servers {
        assert_eq!(server.command(&["SET", REQUESTS_KEY, &notes]).unwrap(), "OK");
    }
    let refused = quorate("switchover", &voters, &["--to=b"]);
    assert!(
        refused.code == Some(1) && refused.err.contains("too many switchovers and pauses"),
        "{refused:?}"
    );
    a.assert_still_leads(term);
    let refused = quorate("pause", &voters, &["--for=1h"]);
    assert!(refused.code == Some(1) && refused.err.contains("give --all"), "{refused:?}");
    assert_eq!(quorate("pause", &voters, &["--for=1h", "--all"]).code, Some(0));
}

#[test]
#[ignore = "tier 2"]
fn switchover_without_write_quorum_is_withdrawn() {
    /// The leader must not lapse while it is stopped.
    const LONG_TTL: Duration = Duration::from_mins(1);
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    wait_until_eligible(&voters, "b");
    let term = a.term();
    // Or it may read the wish at the third voter before that is taken back, and hand over.
    a.signal(Signal::SIGSTOP);
    let refused = quorate_without_right((2, "set"), "switchover", &voters, &["--to=b"]);
    assert!(refused.code == Some(69) && refused.err.contains("it was withdrawn"), "{refused:?}");
    let is_over = |server: &LocalServer| {
        !has_operator_requests(server)
            || server.command(&["GET", REQUESTS_KEY]).unwrap().contains(r#"\"wish\":null"#)
    };
    eventually("no voter has the wish, which b may have copied", || voters.servers.iter().all(is_over));
    a.signal(Signal::SIGCONT);
    throughout(TTL, || assert!(!b.leads()));
    a.assert_still_leads(term);
}
