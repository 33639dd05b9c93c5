//! The debug log alone explains why nobody leads.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use quorate_local_redis::LocalServer;

use quorate_testkit::candidate::{Launch, Voters, boot_time, count, eventually, log_lines, since};
use quorate_testkit::manual::missing_lines;
use quorate_testkit::process::{self, Process, stdout_of};
use quorate_testkit::{TEST_TIMEOUT, TTL, poll_interval};
use serde_json::Value;
use tempfile::NamedTempFile;

const PASSWORD: &str = "hunter2-of-the-voters";

const MAJORITY_DOWN: &[&str] = &[
    "… DEBUG candidate{election=orders}: request failed voter=\"b\" operation=\"observe\" \
     outcome=\"refused\" took_ms=0.6 error=nothing listens…",
    "… DEBUG candidate{election=orders}: request failed voter=\"c\" operation=\"observe\" \
     outcome=\"refused\" took_ms=0.7 error=nothing listens…",
    "… DEBUG candidate{election=orders}: request ended voter=\"a\" operation=\"observe\" \
     outcome=\"free\" took_ms=2.1",
    "… DEBUG candidate{election=orders}: not attempting: too few eligible voters: eligible [a], failing \
     [b, c]",
];
const LEADER_CRASHED: &[&str] = &[
    "… DEBUG candidate{election=orders}: request ended voter=\"a\" operation=\"observe\" outcome=\"held \
     with term 1798539122356\" took_ms=1.9",
    "… DEBUG candidate{election=orders term=1798539122356}: not attempting: held by ballot …",
    "… DEBUG candidate{election=orders term=1798539122356}: waiting for a lease to expire: its holder \
     has stopped renewing renewed_ago_ms=5012 wait_ms=5140",
];
const PAUSED: &[&str] = &[
    "… DEBUG candidate{election=orders}: request ended voter=\"a\" operation=\"observe\" \
     outcome=\"free\" took_ms=1.7",
    "…  WARN paused: nobody leads until then, or until `quorate resume` …",
    "… DEBUG candidate{election=orders}: asked to defer to others without a limit",
    "… DEBUG candidate{election=orders}: not attempting: paused, or deferring to others without a limit",
];

/// Voters whose URLs contain [`PASSWORD`].
fn voters_with_password(ttl: Duration) -> (Voters, Vec<(&'static str, String)>) {
    let voters = Voters::warmed_up(3, ttl);
    for server in &voters.servers {
        let password = format!(">{PASSWORD}");
        server.command(&["ACL", "SETUSER", "quorate", "on", &password, "~*", "&*", "+@all"]).unwrap();
    }
    let login = format!("redis://quorate:{PASSWORD}@");
    let urls = voters.urls().into_iter().map(|(name, url)| (name, url.replace("redis://", &login))).collect();
    (voters, urls)
}

/// Starts a candidate at level `debug`, and waits until it has logged each expected line.
fn assert_log_explains(expected: &[&str], urls: Vec<(&str, String)>) {
    let file = NamedTempFile::new().unwrap();
    let arguments =
        ["run", "--election=orders", "--listen=127.0.0.1:0", "--log-level=debug", "--log-format=plain"];
    let mut command = process::quorate(&arguments, urls);
    command.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s").stderr(file.reopen().unwrap());
    let _candidate = Process(command.spawn().unwrap());

    let begun = boot_time();
    loop {
        std::thread::sleep(poll_interval(since(begun)));
        let log = fs::read_to_string(file.path()).unwrap();
        assert!(!log.contains(PASSWORD), "{log}");
        let missing = missing_lines(expected.iter().copied(), &log);
        if missing.is_empty() {
            break;
        }
        assert!(since(begun) < 2 * TEST_TIMEOUT, "{missing:#?} are not in\n{log}");
    }
}

#[test]
fn debug_log_explains_missing_quorum() {
    let (mut voters, urls) = voters_with_password(TTL);
    voters.servers[1..].iter_mut().for_each(LocalServer::kill);
    assert_log_explains(MAJORITY_DOWN, urls);
}

#[test]
#[ignore = "tier 2"]
fn debug_log_explains_unexpired_lease_of_crashed_leader() {
    let (_voters, urls) = voters_with_password(TTL);
    let leader = Launch::new("web-1", urls.clone(), TTL).start();
    eventually("it holds all voters", || leader.holds(3));
    leader.crash();
    assert_log_explains(LEADER_CRASHED, urls);
}

#[test]
fn debug_log_explains_pause() {
    let (_voters, urls) = voters_with_password(TTL);
    let mut pause =
        process::quorate(&["pause", "--election=orders", "--for=1h", "--allow-unused"], urls.clone());
    stdout_of(pause.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s"));
    assert_log_explains(PAUSED, urls);
}

#[test]
fn renewals_log_at_trace_level_and_info_level_omits_spans() {
    const TTL: Duration = Duration::from_secs(5);
    let (_voters, urls) = voters_with_password(TTL);
    let launch = Launch::new("web-1", urls, TTL).without("--log-level").without("info");
    let leader = launch.flag("--log-level", "trace").start();
    let is_traced_renewal = |line: &Value| line["level"] == "TRACE" && line["operation"] == "confirm";
    eventually("a renewal is traced", || {
        log_lines(&leader.log(), "request ended").iter().any(is_traced_renewal)
    });

    let log = leader.log();
    assert!(!log.contains(PASSWORD), "{log}");
    assert!(count(&log, "attempt began") > 0 && count(&log, "the quorum verified") > 0, "{log}");

    let mut last_outcomes = BTreeMap::new();
    for line in log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        if !matches!(line["level"].as_str().unwrap(), "DEBUG" | "TRACE") {
            assert!(line.get("span").is_none(), "{line}");
        } else if line["operation"] == "observe" && line["outcome"].is_string() {
            let before = last_outcomes.insert(line["voter"].to_string(), line["outcome"].clone());
            assert_eq!(line["level"] == "TRACE", before.as_ref() == Some(&line["outcome"]), "{line}");
        } else if is_traced_renewal(&line) {
            assert!(line["span"]["election"] == "orders" && line["span"]["term"].is_u64(), "{line}");
        }
    }
    assert!(!last_outcomes.is_empty(), "{log}");
}

#[test]
fn unchanged_wait_reason_is_logged_once() {
    const TTL: Duration = Duration::from_secs(5);
    let mut voters = Voters::warmed_up(3, TTL);
    voters.servers[1..].iter_mut().for_each(LocalServer::kill);
    let launch = Launch::new("web-1", voters.urls(), TTL).without("--log-level").without("info");
    let candidate = launch.flag("--log-level", "trace").start();
    eventually("it has polled again and again", || count(&candidate.log(), "request failed") >= 8);
    let log = candidate.log();
    let waits = log_lines(&log, "not attempting");
    assert!(!waits.is_empty(), "{log}");
    assert!(waits.windows(2).all(|pair| pair[0]["message"] != pair[1]["message"]), "{log}");
}
