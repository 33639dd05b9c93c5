//! The debug log alone explains why nobody leads. The lines that it must have are those of docs/troubleshooting.md.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use quorate_local::LocalServer;

use quorate_testkit::candidate::{Launch, Voters, boot, count, eventually, lines, since};
use quorate_testkit::process::{self, Process, said};
use quorate_testkit::{TEST_TIMEOUT, TTL, poll_interval};
use serde_json::Value;
use tempfile::NamedTempFile;

const PASSWORD: &str = "hunter2-of-the-voters";

/// Voters whose URLs contain [`PASSWORD`].
fn voters_with_password(ttl: Duration) -> (Voters, Vec<(&'static str, String)>) {
    let voters = Voters::experienced(3, ttl);
    for server in &voters.servers {
        let password = format!(">{PASSWORD}");
        server.command(&["ACL", "SETUSER", "quorate", "on", &password, "~*", "&*", "+@all"]).unwrap();
    }
    let login = format!("redis://quorate:{PASSWORD}@");
    let urls = voters.urls().into_iter().map(|(name, url)| (name, url.replace("redis://", &login))).collect();
    (voters, urls)
}

/// The lines of the example below this heading of the page.
fn documented_lines(heading: &str) -> Vec<String> {
    let page = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/troubleshooting.md")).unwrap();
    let (_, section) = page.split_once(&format!("\n### {heading}\n")).unwrap();
    let (_, example) = section.split_once("```text\n").unwrap();
    example.lines().take_while(|&line| line != "```").map(str::to_owned).collect()
}

/// A line without what differs from run to run: durations, terms and ballots.
fn without_numbers(line: &str) -> String {
    let is_number = |word: &str| word.len() > 3 && word.chars().all(|digit| digit.is_ascii_hexdigit());
    let mut before = "";
    let words = line.split_inclusive([' ', '=', '}', '"']).map(|piece| {
        let word = piece.trim_end_matches([' ', '=', '}', '"']);
        let varies = std::mem::replace(&mut before, piece).ends_with("_ms=") || is_number(word);
        if varies { piece.replacen(word, "#", 1) } else { piece.to_owned() }
    });
    // Whether a line has a term depends on which voter responds first.
    words.collect::<String>().replace(" term=#}", "}")
}

/// Starts a candidate as the page says, and waits until it has logged each line below the heading. A line of the page
/// may end early, with `…`.
fn assert_log_explains(heading: &str, urls: Vec<(&str, String)>) {
    let file = NamedTempFile::new().unwrap();
    let arguments =
        ["run", "--election=orders", "--listen=127.0.0.1:0", "--log-level=debug", "--log-format=plain"];
    let mut command = process::quorate(&arguments, urls);
    command.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s").stderr(file.reopen().unwrap());
    let _candidate = Process(command.spawn().unwrap());

    let mut missing = documented_lines(heading);
    assert!(missing.len() > 1, "{heading} has no example");
    let begun = boot();
    while !missing.is_empty() {
        std::thread::sleep(poll_interval(since(begun)));
        let log = fs::read_to_string(file.path()).unwrap();
        assert!(!log.contains(PASSWORD), "{log}");
        let logged = without_numbers(&log.replace('\n', " \n"));
        missing.retain(|line| !logged.contains(without_numbers(line).trim_end_matches('…')));
        assert!(missing.is_empty() || since(begun) < 2 * TEST_TIMEOUT, "{missing:#?} are not in\n{log}");
    }
}

#[test]
fn the_debug_log_explains_that_a_majority_of_voters_is_down() {
    let (mut voters, urls) = voters_with_password(TTL);
    voters.servers[1..].iter_mut().for_each(LocalServer::kill);
    assert_log_explains("A majority of the voters is down", urls);
}

#[test]
fn the_debug_log_explains_that_the_lease_of_a_crashed_leader_has_not_expired() {
    let (_voters, urls) = voters_with_password(TTL);
    let leader = Launch::new("web-1", urls.clone(), TTL).start();
    eventually("it holds all voters", || leader.holds(3));
    leader.crash();
    assert_log_explains("The leader has crashed", urls);
}

#[test]
fn the_debug_log_explains_that_the_election_is_paused() {
    let (_voters, urls) = voters_with_password(TTL);
    let mut pause = process::quorate(&["pause", "--election=orders", "--for=1h"], urls.clone());
    said(pause.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s"));
    assert_log_explains("The election is paused", urls);
}

#[test]
fn what_repeats_is_left_out_of_the_debug_log_and_other_levels_have_no_span() {
    const TTL: Duration = Duration::from_secs(5);
    let (_voters, urls) = voters_with_password(TTL);
    let launch = Launch::new("web-1", urls, TTL).without("--log-level").without("info");
    let leader = launch.flag("--log-level", "trace").start();
    let is_traced_renewal = |line: &Value| line["level"] == "TRACE" && line["operation"] == "confirm";
    eventually("a renewal is traced", || lines(&leader.log(), "request ended").iter().any(is_traced_renewal));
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
fn a_reason_to_wait_is_logged_once_for_as_long_as_it_lasts() {
    const TTL: Duration = Duration::from_secs(5);
    let mut voters = Voters::experienced(3, TTL);
    voters.servers[1..].iter_mut().for_each(LocalServer::kill);
    let launch = Launch::new("web-1", voters.urls(), TTL).without("--log-level").without("info");
    let candidate = launch.flag("--log-level", "trace").start();
    eventually("it has polled again and again", || count(&candidate.log(), "request failed") >= 8);
    let log = candidate.log();
    let waits = lines(&log, "not attempting");
    assert!(!waits.is_empty(), "{log}");
    assert!(waits.windows(2).all(|pair| pair[0]["message"] != pair[1]["message"]), "{log}");
}
