//! Trials next to the last release.

use std::path::Path;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};

use super::harness::{LONG_TTL, Program};

const QUICK: &str = "--min-ready=200ms";
const PROBE: &str =
    r#"--readiness-probe={"exec": {"command": ["true"]}, "periodSeconds": 1, "timeoutSeconds": 20}"#;

/// A pod that is named like its revision.
fn pod(voters: &Voters, revision: &str, more: &[&str], command: &[&str]) -> Launch {
    let options = [&["--workload=shop/deployment/billing", "--revision", revision, PROBE], more].concat();
    // With these variables, the present version adds a mark of its cluster to its note.
    Launch::exec(revision, voters.urls(), LONG_TTL, &options, command)
        .environment("POD_NAME", revision)
        .environment("POD_NAMESPACE", "shop")
        .environment("KUBERNETES_SERVICE_HOST", "127.0.1.1")
}

pub fn good(voters: &Voters, revision: &str) -> Launch {
    pod(voters, revision, &[QUICK], &["sleep", "600"])
}

pub fn crashing(voters: &Voters, revision: &str, volume: &Path) -> Launch {
    pod(voters, revision, &[&format!("--state-dir={}", volume.display()), "--min-ready=1h"], &["false"])
}

pub fn start_until_readyz_contains(launch: Launch, text: &str) -> Agent {
    let agent = launch.start();
    eventually(text, || agent.send_request("/readyz").1.contains(text));
    agent
}

pub fn start_proven(launch: Launch) -> Agent {
    let agent = launch.start();
    eventually("it leads, and is Ready", || agent.leads() && agent.code("/readyz") == 200);
    agent
}

#[test]
#[ignore = "tier 2"]
fn trials_and_verdicts_work_across_versions() {
    let Some(program) = Program::Last.built() else { return };
    let voters = Voters::warmed_up(3, LONG_TTL);
    let volumes = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let crashing =
        |voters: &Voters, number: usize| crashing(voters, &format!("broken{number}"), volumes[number].path());

    let old = start_proven(good(&voters, "old").with_program(program));
    let broken =
        start_until_readyz_contains(crashing(&voters, 0), "did not stay ready in 1 try (exit code 1)");
    // Two minutes and the probe's timeout.
    assert_eq!(broken.wait_for_log("asking the leader to hand over")[0]["timeout_s"], 140);
    eventually("the released one leads again, and reads the verdict", || {
        old.leads() && old.status()["candidates"][0]["revision"]["standing"] == "failed"
    });
    broken.terminate();

    let new = start_proven(good(&voters, "new"));
    old.terminate();
    let term = new.term();
    let broken =
        start_until_readyz_contains(crashing(&voters, 1).with_program(program), "did not stay ready");
    eventually("the present one leads again", || new.term() > term);
    broken.terminate();
    start_proven(good(&voters, "back").with_program(program));

    // Here only the files know of the trials, and the priority prevents further ones.
    let elsewhere = Voters::warmed_up(3, LONG_TTL);
    let _leader = start_proven(good(&elsewhere, "leader").environment("QUORATE_PRIORITY", "1"));
    start_until_readyz_contains(crashing(&elsewhere, 0).with_program(program), "has failed");
    start_until_readyz_contains(crashing(&elsewhere, 1), "has failed");
}
