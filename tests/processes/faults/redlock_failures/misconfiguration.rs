//! Candidates and voters that do not belong together: reported once, with both sides, and harmless.

use std::time::Duration;

use quorate_testkit::Version;
use quorate_testkit::candidate::{Launch, Voters, count, eventually, log_lines, memory_field};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::leader_sampler::LeaderSampler;

use super::{LONG_TTL, TTL, candidate};

/// A server listed twice has two votes in every Redlock library tried.
#[test]
#[ignore = "tier 2"]
fn duplicate_server_gets_no_vote_and_is_logged_once() {
    let voters = Voters::new(2);
    // By its address alone it is another server.
    let duplicate = Forwarder::to(voters.servers[0].port());
    // Not before the duplicate was seen: with two servers there would be a quorum.
    let other = Forwarder::to(voters.servers[1].port());
    other.cut();
    let urls = [("a", voters.servers[0].url()), ("b", other.url()), ("c", duplicate.url())];

    let only = candidate("only", &urls);
    eventually("it tells", || count(&only.log(), "two configured voters are the same server") > 0);
    other.heal();

    let sampler = LeaderSampler::watch(&[&only]);
    std::thread::sleep(TTL * 2);
    assert_eq!(sampler.finish().len(), 0, "one server and its duplicate are not a quorum of three");

    let reported = log_lines(&only.log(), "two configured voters are the same server");
    assert_eq!(reported.len(), 1, "{reported:?}");
    let mut names = [reported[0]["voter"].as_str().unwrap(), reported[0]["other"].as_str().unwrap()];
    names.sort_unstable();
    assert_eq!(names, ["a", "c"]);

    // A timeout is shown instead, until the next response.
    eventually("the status tells", || only.status()["voter"][0]["error"].to_string().contains("same server"));

    // Whatever else asks hears the same.
    assert_eq!(only.code("/readyz?role=any"), 503);
    let up = |voter| only.metric(&format!("quorate_voter_up{{voter=\"{voter}\"}}")) > 0.0;
    eventually("the other server is up", || up("b"));
    assert_eq!((up("a"), up("c")), (false, false));
    for voter in ["a", "c"] {
        assert!(
            only.metric(&format!("quorate_voter_errors_total{{voter=\"{voter}\",kind=\"duplicate\"}}")) > 1.0
        );
    }
    let status = only.status();
    let reported = status["lastTransitions"].as_array().unwrap();
    assert_eq!(reported.last().unwrap()["event"], "no-quorum", "{reported:?}");
}

/// Two sets of voters are two separate elections: anyone who reads a record of the other keeps still.
#[test]
fn voter_list_mismatch_makes_candidate_inert() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = candidate("leader", &voters.urls());
    eventually("all three held", || leader.holds(3));
    let term = leader.term();

    let another = Version::Redis70.start();
    let mut urls = voters.urls();
    urls[2] = ("d", another.url());
    let misconfigured = candidate("misfit", &urls);
    eventually("it says that it is inert", || count(&misconfigured.log(), "inert") > 0);

    std::thread::sleep(TTL);
    leader.assert_still_leads(term);
    assert!(!misconfigured.leads());

    assert_eq!(leader.terminate().0, Some(0));
    std::thread::sleep(TTL);
    let reported = log_lines(&misconfigured.log(), "inert");
    assert_eq!(reported.len(), 1, "{reported:?}");
    assert_eq!(
        (reported[0]["theirs"].as_str(), reported[0]["ours"].as_str()),
        (Some("1 a,b,c"), Some("1 a,b,d"))
    );
    let message = reported[0]["message"].as_str().unwrap();
    assert!(
        message.contains("another list of voters") && message.contains("`quorate status`"),
        "the way out: {message}"
    );
    assert_eq!(
        (misconfigured.leads(), count(&misconfigured.log(), "elected")),
        (false, 0),
        "until restarted"
    );
    assert_eq!(memory_field(&another, ":floor"), "", "not even the voter that only it knows may vote");
}

/// Anyone who cannot read a record must not write one.
#[test]
fn storage_format_mismatch_makes_candidate_inert() {
    let voters = Voters::warmed_up(3, TTL);
    for server in &voters.servers[1..] {
        server.command(&["HSET", "quorate:memory", ":format", "3"]).unwrap();
    }

    let misconfigured = candidate("misfit", &voters.urls());
    eventually("it says that it is inert", || count(&misconfigured.log(), "inert") > 0);
    let reported = log_lines(&misconfigured.log(), "inert");
    // Whichever of the two responds first.
    assert!(
        matches!(reported[0]["voter"].as_str(), Some("b" | "c")) && reported[0]["theirs"] == "3",
        "{reported:?}"
    );
    let message = reported[0]["message"].as_str().unwrap();
    assert!(message.contains("format") && !message.contains("another list of voters"), "{message}");

    let error =
        || log_lines(&misconfigured.log(), "voter error").into_iter().find(|line| line["kind"] != "timeout");
    eventually("the voter's error is logged", || error().is_some());
    let error = error().unwrap();
    let message = error["message"].as_str().unwrap();
    assert!(message.contains("format there: 3, here: 2") && !message.contains("electorate"), "{message}");

    eventually("the status tells", || {
        let status = misconfigured.status();
        let reported = status["lastTransitions"]
            .as_array()
            .unwrap()
            .iter()
            .find(|reported| reported["event"] == "inert");
        reported.is_some_and(|reported| reported["reason"] == "format")
    });
}

/// protocol.md §3.4: a lock that never ends costs a voter, until somebody deletes it; nobody must have to
/// guess why.
#[test]
fn foreign_key_without_ttl_is_reported_and_tolerated() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let key = "quorate:{orders}:lease";
    let series = "quorate_voter_foreign_key{voter=\"b\"}";
    voters.servers[1].command(&["SET", key, "redlock"]).unwrap();
    let agent = Launch::new("one", voters.urls(), LONG_TTL).start();
    eventually("a leader of the two others", || agent.leads());
    eventually("the metric", || agent.metric(series) > 0.0);
    assert!(agent.metric("quorate_voter_foreign_key{voter=\"a\"}") < 1.0);
    assert_eq!(agent.status()["voter"][1]["foreignKey"], serde_json::json!({"ttlMs": null}));
    voters.servers[1].command(&["PEXPIRE", key, "600000"]).unwrap();
    eventually("it will end by itself", || agent.metric(series) < 1.0);
    voters.servers[1].command(&["DEL", key]).unwrap();
    eventually("all three held", || agent.holds(3));
    agent.wait_for_log("the lease key without ttl is gone");
    let log = agent.log();
    let reported = log_lines(&log, "the lease key at this voter");
    assert_eq!((reported.len(), reported[0]["voter"].as_str()), (1, Some("b")), "{log}");
    assert_eq!(count(&log, "the lease key without ttl is gone"), 1, "{log}");
}

/// Leaders and standbys that differ in ttl by more than two cannot exclude each other through a reset.
#[test]
#[ignore = "tier 2"]
fn ttl_mismatch_makes_candidate_inert_while_leader_runs() {
    const LONG: Duration = Duration::from_secs(7);
    let voters = Voters::warmed_up(3, TTL);
    let leader = candidate("leader", &voters.urls());
    eventually("all three held", || leader.holds(3));

    let misconfigured = Launch::new("misfit", voters.urls(), LONG).start();
    eventually("it says that it is inert", || count(&misconfigured.log(), "inert") > 0);
    let sampler = LeaderSampler::watch(&[&leader, &misconfigured]);
    std::thread::sleep(TTL);

    let reported = log_lines(&misconfigured.log(), "inert");
    assert_eq!(reported.len(), 1, "{reported:?}");
    assert_eq!(
        (reported[0]["theirs_ms"].as_u64(), reported[0]["ours_ms"].as_u64()),
        (Some(3_000), Some(7_000))
    );
    let (code, ready) = misconfigured.send_request("/readyz?role=any");
    assert!(code == 200 && ready.contains("inert") && !ready.contains("able to take part"), "{ready}");
    let inert = || misconfigured.metric("quorate_inert{reason=\"ttl\"}");
    assert!(inert() > 0.0);

    assert_eq!(leader.terminate().0, Some(0));
    eventually("without that leader it may", || misconfigured.leads());
    assert_eq!(misconfigured.wait_for_log("no longer inert").len(), 1);
    assert!(inert() < 1.0);

    let seen = sampler.finish();
    assert!(seen.iter().any(|sample| sample.identity == "leader"));
}
