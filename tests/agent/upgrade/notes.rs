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
