//! Finished or frequent entries do not crowd other notes out of the voters.

use quorate_host::clock;
use quorate_testkit::candidate::{Launch, Voters, count, eventually};
use quorate_testkit::process;
use serde_json::{Value, json};

use super::{
    CliOutput, LONG_TTL, REQUESTS_KEY, quorate, run_cli, start_leader_and_standbys, wait_until_eligible,
};

const HISTORY: &str = "quorate:memory:notes:history";

/// Puts notes before those of every voter, as they are stored: name, text, and an end in an hour.
fn prepend_notes(voters: &Voters, key: &str, notes: impl Iterator<Item = (String, Value)>) {
    let end_ms = clock::now().wall_us / 1000 + 3_600_000;
    let notes: Vec<_> = notes.map(|(name, text)| json!([name, text.to_string(), end_ms])).collect();
    for server in &voters.servers {
        let before: Vec<Value> =
            serde_json::from_str(&server.command(&["GET", key]).unwrap()).unwrap_or_default();
        server.command(&["SET", key, &Value::from([&notes[..], &before].concat()).to_string()]).unwrap();
    }
}

fn tenant_pauses(count: usize, wish: &Value) -> impl Iterator<Item = (String, Value)> {
    (0..count).map(move |number| (format!("pause tenant-{number}"), json!({"number": 1, "wish": wish})))
}

fn run_for_election(election: &str, voters: &Voters, words: &[&str]) -> CliOutput {
    let mut line = process::quorate(words, voters.urls());
    line.args(["--election", election]).env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    run_cli(line)
}

#[test]
#[ignore = "tier 2"]
fn resumed_pauses_neither_block_requests_nor_evict_pauses() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    assert_eq!(run_for_election("reports", &voters, &["pause", "--for=1h", "--allow-unused"]).code, Some(0));
    prepend_notes(&voters, REQUESTS_KEY, tenant_pauses(250, &Value::Null));
    let _candidates = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    let paused = run_for_election("billing", &voters, &["pause", "--for=1h", "--allow-unused"]);
    assert_eq!(paused.code, Some(0), "{paused:?}");
    wait_until_eligible(&voters, "b");
    let switched = quorate("switchover", &voters, &["--to=b"]);
    assert_eq!(switched.code, Some(0), "{switched:?}");
    for election in ["reports", "billing"] {
        assert!(
            run_for_election(election, &voters, &["status", "--output=json"]).json()["pause"].is_object(),
            "{election}"
        );
    }
}

#[test]
#[ignore = "tier 2"]
fn pause_limit_still_allows_extension_and_switchover() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    prepend_notes(
        &voters,
        REQUESTS_KEY,
        tenant_pauses(90, &json!({"by": "ann", "reason": null, "since": "", "until": ""})),
    );
    let _candidates = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    let refused = run_for_election("billing", &voters, &["pause", "--for=1h"]);
    assert!(refused.code == Some(1) && refused.err.contains("the limit is 90"), "{refused:?}");
    assert_eq!(run_for_election("tenant-7", &voters, &["pause", "--for=2h", "--allow-unused"]).code, Some(0));
    wait_until_eligible(&voters, "b");
    assert_eq!(quorate("switchover", &voters, &["--to=b"]).code, Some(0));
}

#[test]
fn frequent_job_does_not_evict_other_history() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let run = |election: &str| {
        let job = Launch::exec("host", voters.urls(), LONG_TTL, &["--on-exit=exit"], &["true"]);
        assert_eq!(job.election(election).start().wait_for_exit().0, Some(0));
    };
    let entries = |election| run_for_election(election, &voters, &["history", "--output=json"]).json();
    let record = |election: &str, terms: std::ops::Range<u64>| {
        let tenure = |term| {
            let time = "2026-01-02T03:04:05.000Z";
            let text =
                json!({"election": election, "identity": "host", "term": term, "from": time, "to": time});
            (format!("{term} {election}"), text)
        };
        prepend_notes(&voters, HISTORY, terms.rev().map(tenure));
    };

    record("backup", 1..3);
    record("every-minute", 1..101);

    // A job that ends waits only briefly for its notes.
    eventually("a further run is recorded", || {
        run("every-minute");
        entries("every-minute").as_array().unwrap().last().unwrap()["term"].as_u64() > Some(100)
    });
    assert_eq!(entries("backup").as_array().unwrap().len(), 2);
}

#[test]
fn process_started_while_paused_warns_once() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    assert_eq!(quorate("pause", &voters, &["--for=1h", "--allow-unused", "--all"]).code, Some(0));
    let directory = tempfile::tempdir().unwrap();
    let names = directory.path().join("names");
    super::table::replace(&names, "shard-0");
    let launch = Launch::new("one", voters.urls(), LONG_TTL).without("--election=orders");
    let agent = launch.environment("QUORATE_ELECTION_FILE", names.to_str().unwrap()).start();
    assert_eq!(agent.wait_for_log("paused: nobody leads")[0]["all"], true);
    super::table::replace(&names, "shard-{0..9}");
    eventually("the new ones are paused", || {
        agent.send_request("/leaderz?election=shard-9").1.contains("paused by")
    });
    assert_eq!(count(&agent.log(), "paused: nobody leads"), 1);
}
