//! What proves a revision, where the proof is kept, and who shows why a trial has failed.

use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, eventually, throughout};
use quorate_testkit::manual::Shown;
use serde_json::{Value, json};

use crate::STEADY;
use crate::harness::{Stage, tolerant_quorate};
use crate::lifecycle::{hook, needs, serves};
use crate::work_state::switch_over;

pub const STAYS: &str = "exec sleep 600";
pub const QUICK: &str = "--min-ready=200ms";

/// A pod whose name begins with its revision. Each start of its work adds the revision to the file `runs`.
pub fn pod(stage: &Stage, name: &str, more: &[&str], line: &str) -> Launch {
    let revision = name.split('-').next().unwrap();
    let options = ["--workload=shop/deployment/billing", "--revision", revision];
    stage.launch(name, &[&options, more].concat(), &format!("echo {revision} >> runs; {line}"))
}

pub fn ready(launch: Launch) -> Agent {
    let agent = launch.start();
    eventually("it is Ready", || agent.code("/readyz") == 200);
    agent
}

pub fn status(stage: &Stage, format: &str) -> String {
    let mut command = tolerant_quorate(&["status", "--election=orders", "-o", format], &stage.voters);
    String::from_utf8(command.output().unwrap().stdout).unwrap()
}

fn is_unready_because(agent: &Agent, reason: &str) {
    eventually(reason, || matches!(agent.send_request("/readyz"), (503, text) if text.contains(reason)));
}

#[test]
#[ignore = "slow"]
fn one_crash_fails_a_revision_and_the_verdict_stays_while_its_pod_is_down() {
    const VERDICT: &str = "in 1 try (exit code 3). `quorate switchover --to 7c9d5b6f4-a` tries it again";
    let stage = Stage::new(STEADY);
    let old = ready(pod(&stage, "old", &[QUICK], STAYS));
    let volume = format!("--state-dir={}", stage.file(""));
    let options =
        ["--on-failure=exit", "--min-ready=1h", &volume, "--termination-log", &stage.file("message")];
    let broken = pod(&stage, "7c9d5b6f4-a", &options, "printf 'bad settings' > message; exit 3").start();
    assert_eq!(broken.ended().0, Some(3));
    let message = stage.text("message");
    assert!(message.starts_with("bad settings\nquorate: ") && message.contains(VERDICT), "{message}");

    let absent = json!([{"name": "7c9d5b6f4", "standing": "failed", "attempts": 1,
        "cause": {"kind": "exit", "code": 3}, "retry": "quorate switchover --to 7c9d5b6f4-a"}]);
    eventually("the JSON has the verdict", || {
        serde_json::from_str::<Value>(&status(&stage, "json"))
            .is_ok_and(|all| all["absentRevisions"] == absent)
    });
    Shown::on("kubernetes/rollouts.md", "failed").assert_becomes(|| status(&stage, "table"));
    eventually("the old pod serves it", || old.status()["absentRevisions"] == absent);

    // Here only its files know the verdict.
    let elsewhere = Stage::new(STEADY);
    let _old = ready(pod(&elsewhere, "old", &[QUICK], STAYS));
    is_unready_because(&pod(&elsewhere, "7c9d5b6f4-a", &options, STAYS).start(), VERDICT);
}

#[test]
#[ignore = "slow"]
fn the_verdict_names_the_probe_or_hook_that_failed() {
    let stage = Stage::new(STEADY);
    let _old = ready(pod(&stage, "old", &[QUICK], STAYS));
    for (name, flag, handler, cause) in [
        ("a", "--startup-probe", needs(&stage, "never", 1), "(the startup probe failed)"),
        ("b", "--liveness-probe", needs(&stage, "never", 1), "(the liveness probe failed)"),
        ("c", "--post-start", hook(&stage, "false"), "(the postStart hook failed)"),
    ] {
        let broken = pod(&stage, name, &["--min-ready=1h", flag, &handler], STAYS).start();
        is_unready_because(&broken, cause);
        broken.end();
    }
}

#[test]
#[ignore = "slow"]
fn a_revision_that_has_timed_out_is_tried_again_on_request() {
    let stage = Stage::new(STEADY);
    let _old = ready(pod(&stage, "old", &[QUICK], STAYS));
    let options = ["--readiness-probe", &needs(&stage, "never", 1), "--trial-timeout=1s"];
    let new = pod(&stage, "new", &options, STAYS).start();
    is_unready_because(&new, "in 1 try (timeout: not ready after 1 s)");
    eventually("the old one works again", || stage.text("runs").matches("old").count() == 2);
    assert_eq!(switch_over(&stage, "new", &[]).0, Some(75));
    is_unready_because(&new, "in 2 tries (timeout: not ready after 1 s)");
}

#[test]
fn a_flag_asks_for_up_to_three_trials() {
    let stage = Stage::new(STEADY);
    for flag in ["--trials=0", "--trials=4", "--trials=false"] {
        assert!(pod(&stage, "new", &[flag], STAYS).refused(2).contains("from 1 to 3"));
    }
    let _old = ready(pod(&stage, "old", &[QUICK], STAYS));
    let new = pod(&stage, "new", &["--trials=3", "--min-ready=1h"], "exit 3").start();
    is_unready_because(&new, "is not proven after 1 try (exit code 3), and waits for a trial");
}

#[test]
#[ignore = "slow"]
fn a_pod_that_is_deleted_before_it_leads_leaves_the_trial_to_the_next_one() {
    let stage = Stage::new(STEADY);
    let stops_slowly = "trap 'touch stopping' TERM; touch trapped; while :; do sleep 0.05; done";
    let old = pod(&stage, "old", &[QUICK], stops_slowly).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "5m");
    let _old = ready(old);
    stage.settled("trapped");
    let new = pod(&stage, "new", &[], STAYS).start();
    stage.settled("stopping");
    let (_, log) = new.end();
    assert!(!log.contains("this revision has failed"), "{log}");
    eventually("it gets another", || {
        status(&stage, "table").contains("waits for a trial. No pod of it runs now")
    });
}

#[test]
#[ignore = "slow"]
fn a_trial_gets_its_timeout_from_the_start_of_the_proven_work() {
    let stage = Stage::new(STEADY);
    let options = [QUICK, "--readiness-probe", &needs(&stage, "runs", 1)];
    // Work without a probe has no start time.
    let _first = ready(pod(&stage, "first", &[QUICK], STAYS));
    let pods = ["second", "third"].map(|name| ready(pod(&stage, name, &options, STAYS)));
    let timeouts =
        pods.each_ref().map(|one| one.logged("asking the leader to hand over")[0]["timeout_s"].as_u64());
    // Two minutes, and the probe's timeout.
    assert_eq!(timeouts, [Some(4 * 140), Some(140)]);
    assert!(pods.iter().all(|one| !one.log().contains("this revision has failed")));
}

#[test]
#[ignore = "slow"]
fn an_end_with_0_proves_a_revision_only_if_its_work_was_ready() {
    let stage = Stage::new(STEADY);
    let _old = ready(pod(&stage, "old", &[QUICK], STAYS));
    let usage = pod(&stage, "usage", &["--readiness-probe", &needs(&stage, "never", 1)], "true").start();
    eventually("the old one works again", || stage.text("runs").ends_with("usage\nold\n"));
    eventually("the trial was in vain", || {
        usage.send_request("/readyz").1.contains("(exit code 0 before it was ready)")
    });
    usage.end();
    ready(pod(&stage, "brief", &[], "true"));
}

#[test]
#[ignore = "slow"]
fn a_revision_is_proven_only_after_the_other_containers_of_its_pod_have_passed_their_probes() {
    let stage = Stage::new(STEADY);
    let _old = ready(pod(&stage, "old", &[QUICK], STAYS));
    let [up, down] =
        ["runs", "proxy"].map(|file| format!("--other-container-probe={}", needs(&stage, file, 1)));
    let broken = pod(&stage, "broken", &[QUICK, &up, &down, "--trial-timeout=2s"], STAYS).start();
    eventually("the old one works again", || {
        assert_ne!(broken.code("/readyz"), 200);
        stage.text("runs") == "old\nbroken\nold\n"
    });
    broken.end();
    std::fs::write(stage.path("proxy"), "").unwrap();
    ready(pod(&stage, "good", &[QUICK, &up, &down], STAYS));
}

#[test]
#[ignore = "slow"]
fn a_crash_keeps_the_proof_next_to_a_candidate_without_a_revision_that_may_be_in_another_cluster() {
    let stage = Stage::new(STEADY);
    let crashes_once = "while [ ! -e crash ]; do sleep 0.05; done; rm crash; exit 1";
    let east = pod(&stage, "billing-east", &[QUICK], crashes_once).environment("QUORATE_CLUSTER", "east");
    let east = ready(east.environment("QUORATE_PRIORITY", "1").environment("QUORATE_FAILBACK", "after 1s"));
    let west = stage.launch("billing-west", &[], "echo west >> runs; exec sleep 600");
    let _west = ready(west.environment("QUORATE_CLUSTER", "west"));
    // Afterwards each has read the other's note.
    for to in ["billing-west", "billing-east"] {
        assert_eq!(switch_over(&stage, to, &[]).0, Some(0));
    }
    std::fs::write(stage.path("crash"), "").unwrap();
    eventually("the work fails back", || stage.text("runs").lines().count() >= 5 && serves(&east));
}

#[test]
#[ignore = "slow"]
fn a_switchover_to_an_unproven_revision_fails_if_its_work_crashes_soon() {
    let stage = Stage::new(STEADY);
    // The priority keeps the new revision from asking for a trial itself.
    let _old = ready(pod(&stage, "old", &[QUICK], STAYS).environment("QUORATE_PRIORITY", "1"));
    let _new = pod(&stage, "new", &["--min-ready=1m"], "sleep 4; exit 1").start();
    let (code, message) = switch_over(&stage, "new", &[]);
    assert_eq!(code, Some(75), "{message}");
}

#[test]
fn with_leader_readiness_a_release_may_lower_the_priority() {
    let stage = Stage::new(STEADY);
    let options = [QUICK, "--readiness=leader"];
    let preferred = pod(&stage, "old", &options, STAYS).environment("QUORATE_PRIORITY", "1");
    let _old = ready(preferred.environment("QUORATE_FAILBACK", "after 1s"));
    let _new = ready(pod(&stage, "new", &options, STAYS));
    eventually("the work has moved once", || stage.text("runs") == "old\nnew\n");
}

#[test]
fn a_pause_warns_that_releases_get_no_trial() {
    let stage = Stage::new(STEADY);
    let _old = ready(pod(&stage, "old", &[QUICK], STAYS));
    let output =
        tolerant_quorate(&["pause", "--election=orders", "--for=1h"], &stage.voters).output().unwrap();
    let warning = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && warning.contains("gets no trial"), "{warning}");
    eventually("status warns, too", || status(&stage, "table").contains("gets no trial"));
}

#[test]
#[ignore = "slow"]
fn with_a_limit_one_slot_is_the_trial() {
    let stage = Stage::new(STEADY);
    let options = [QUICK, "--limit=2"];
    let old = ["old-1", "old-2"].map(|name| ready(pod(&stage, name, &options, STAYS)));
    eventually("both work", || stage.text("runs") == "old\nold\n");
    let _new = ready(pod(&stage, "new", &options, STAYS));
    eventually("one slot has moved", || stage.text("runs") == "old\nold\nnew\n");
    throughout(Duration::from_secs(1), || assert_eq!(stage.text("runs"), "old\nold\nnew\n"));
    eventually("one old pod works on", || old.iter().filter(|one| serves(one)).count() == 1);
}

#[test]
fn a_proof_outlives_the_process_and_the_voters_in_its_file_and_a_damaged_file_is_replaced() {
    let stage = Stage::new(STEADY);
    let volume = format!("--state-dir={}", stage.file(""));
    std::fs::write(stage.path("revisions.json"), "damaged").unwrap();
    let first = ready(pod(&stage, "one", &[QUICK, &volume], STAYS));
    first.logged("cannot read which revisions are proven");
    first.end();
    let other_voters = Stage::new(STEADY);
    ready(pod(&other_voters, "one", &["--min-ready=1h", &volume], STAYS));
}

#[test]
#[ignore = "slow"]
fn a_trial_between_two_runs_of_a_restarting_worker_counts() {
    let stage = Stage::new(STEADY);
    let options = [QUICK, "--on-exit=restart", "--readiness-probe", &needs(&stage, "up", 1)];
    let line = format!("test -e end && {STAYS}; touch up; until test -e end; do sleep 0.05; done; rm up");
    let _old = ready(pod(&stage, "old", &options, &line));
    std::fs::write(stage.path("end"), "").unwrap();
    eventually("it starts again", || {
        stage.text("runs").lines().count() == 2 && status(&stage, "table").contains("work       starting")
    });
    let new = pod(&stage, "new", &["--min-ready=1h"], "exit 3").start();
    is_unready_because(&new, "has failed: its work did not stay ready in 1 try");
}

#[test]
#[ignore = "slow"]
fn the_verdict_for_a_set_names_a_health_check_and_asks_for_one_election() {
    let stage = Stage::new(STEADY);
    let _old = ready(pod(&stage, "old", &[QUICK, "--election=others"], STAYS));
    let options = [
        "--min-ready=1h",
        "--election=others",
        "--health-cmd=false",
        "--health-interval=100ms",
        "--health-start-period=0",
    ];
    let _new = pod(&stage, "new", &options, STAYS).start();
    eventually("the verdict is shown", || {
        let status = stage.operate(&["status", "--election=others"]);
        status.contains(
            "(the health check failed). `quorate switchover --to new --election NAME` tries it again",
        )
    });
}
