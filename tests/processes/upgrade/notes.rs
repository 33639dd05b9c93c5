//! Pauses and the history next to the last release.

use std::path::Path;
use std::process::Command;

use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::Value;

use super::harness::{LONG_TTL, Program};

#[test]
#[ignore = "tier 2"]
fn mixed_versions_share_pauses_and_history() {
    let Some(old) = Program::Last.built() else { return };
    let new = Path::new(env!("CARGO_BIN_EXE_quorate"));
    let voters = Voters::warmed_up(3, LONG_TTL);
    let run = |program: &Path, words: &[&str]| -> Value {
        let mut line = Command::new(program);
        line.env_clear().env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
        serde_json::from_str(&stdout_of(
            line.args(quorate(words, voters.urls()).get_args()).arg("--output=json"),
        ))
        .unwrap()
    };

    let agent = Launch::new("old", voters.urls(), LONG_TTL).with_program(old).start();
    eventually("it leads", || agent.leads());
    run(old, &["pause", "--election=orders", "--for=1h"]);

    run(old, &["pause", "--all", "--for=1h"]);
    run(old, &["resume", "--all"]);

    for program in [old, new] {
        assert!(run(program, &["status", "--election=orders"])["pause"].is_object());
        // The leader writes the end of its term just after its release.
        eventually("the history has the pause", || {
            run(program, &["history", "--election=orders"])[0]["ended"] == "pause"
        });
    }
    assert_eq!(run(new, &["resume", "--election=orders"])["leader"]["identity"], "old");
}

#[test]
#[ignore = "tier 2"]
fn mixed_versions_switch_over_and_show_same_history() {
    let Some(old) = Program::Last.built() else { return };
    let voters = Voters::warmed_up(3, LONG_TTL);
    let earlier = Launch::new("old", voters.urls(), LONG_TTL).with_program(old).start();
    eventually("it leads", || earlier.leads());
    let later = Launch::new("new", voters.urls(), LONG_TTL).start();
    for to in ["--to=new", "--to=old"] {
        let mut switchover = quorate(&["switchover", "--election=orders", to], voters.urls());
        eventually(to, || switchover.output().unwrap().status.success());
    }
    for agent in [&earlier, &later] {
        eventually("it shows all three", || {
            let status = agent.status();
            status["history"].as_array().unwrap().iter().map(|one| &one["identity"]).eq(["old", "new", "old"])
        });
    }
}

#[test]
#[ignore = "tier 2"]
fn mixed_versions_read_each_others_failures() {
    let Some(old) = Program::Last.built() else { return };
    let voters = Voters::warmed_up(3, LONG_TTL);
    let options = ["--health-cmd=exit 7", "--health-interval=100ms", "--health-start-period=0"];
    let launch = |identity| Launch::exec(identity, voters.urls(), LONG_TTL, &options, &["sleep", "600"]);
    let earlier = launch("old").with_program(old).start();
    let later = launch("new").start();

    let failure_of = |history: &Value, identity: &str| {
        let mut all = history.as_array().into_iter().flatten();
        all.find(|led| led["identity"] == identity && led["ended"] == "failed").cloned()
    };
    for agent in [&earlier, &later] {
        eventually("it shows both failures", || {
            let status = agent.status();
            ["old", "new"].iter().all(|identity| failure_of(&status["history"], identity).is_some())
        });
    }

    let history = later.status()["history"].take();
    let [of_old, of_new] = ["old", "new"].map(|identity| failure_of(&history, identity).unwrap());
    let failure = serde_json::json!({"kind": "healthCheck", "detail": {"kind": "exit", "code": 7}});
    for led in [&of_old, &of_new] {
        assert_eq!(led["cause"], serde_json::json!({"kind": "work", "failure": failure}));
        assert_eq!(led["failure"], "the health check failed with exit code 7");
    }

    let mut line = Command::new(old);
    line.env_clear().env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    line.args(quorate(&["history", "--election=orders", "--output=json"], voters.urls()).get_args());
    let read_by_old = failure_of(&stdout_of(&mut line).parse().unwrap(), "new").unwrap();
    assert_eq!((&read_by_old["term"], &read_by_old["to"]), (&of_new["term"], &of_new["to"]));
    assert_eq!(read_by_old["failure"], of_new["failure"]);
}
