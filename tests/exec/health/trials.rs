//! What proves a revision, where the proof is kept, and who shows why a trial has failed.

use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, eventually, throughout};
use quorate_testkit::manual::DocumentedOutput;
use serde_json::{Value, json};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, quorate_with_long_timeout};
use crate::health::lifecycle::{file_probe, hook, is_ready_leader};
use crate::health::work_state::switch_over;

pub const SLEEP_SCRIPT: &str = "exec sleep 600";
const NEVER_STOPS_SCRIPT: &str = "trap 'touch stopping' TERM; touch trapped; while :; do sleep 0.05; done";
pub const SHORT_MIN_READY: &str = "--min-ready=200ms";

/// A pod whose name begins with its revision. Each start of its work adds the revision to the file `runs`.
pub fn pod(fixture: &ExecFixture, name: &str, more: &[&str], line: &str) -> Launch {
    let revision = name.split('-').next().unwrap();
    let options = ["--workload=shop/deployment/billing", "--revision", revision];
    fixture.launch(name, &[&options, more].concat(), &format!("echo {revision} >> runs; {line}"))
}

pub fn start_ready(launch: Launch) -> Agent {
    let agent = launch.start();
    eventually("it is Ready", || agent.code("/readyz") == 200);
    agent
}

pub fn status(fixture: &ExecFixture, format: &str) -> String {
    let mut command =
        quorate_with_long_timeout(&["status", "--election=orders", "-o", format], &fixture.voters);
    String::from_utf8(command.output().unwrap().stdout).unwrap()
}

fn wait_for_unready_reason(agent: &Agent, reason: &str) {
    eventually(reason, || matches!(agent.send_request("/readyz"), (503, text) if text.contains(reason)));
}

#[test]
#[ignore = "tier 2"]
fn one_crash_fails_revision_and_verdict_outlives_pod() {
    const VERDICT: &str = "in 1 try (exit code 3). `quorate switchover --to 7c9d5b6f4-a` tries it again";
    let fixture = ExecFixture::new(LONG_TTL);
    let old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let volume = format!("--state-dir={}", fixture.file(""));
    let options =
        ["--on-failure=exit", "--min-ready=1h", &volume, "--termination-log", &fixture.file("message")];

    let broken = pod(&fixture, "7c9d5b6f4-a", &options, "printf 'bad settings' > message; exit 3").start();
    assert_eq!(broken.wait_for_exit().0, Some(3));
    let message = fixture.read_file("message");
    assert!(message.starts_with("bad settings\nquorate: ") && message.contains(VERDICT), "{message}");

    let absent = json!([{"name": "7c9d5b6f4", "standing": "failed", "attempts": 1,
        "cause": {"kind": "exit", "code": 3}, "retry": "quorate switchover --to 7c9d5b6f4-a"}]);
    eventually("the JSON has the verdict", || {
        serde_json::from_str::<Value>(&status(&fixture, "json"))
            .is_ok_and(|all| all["absentRevisions"] == absent)
    });
    DocumentedOutput::on("kubernetes/rollouts.md", "failed")
        .assert_eventually_matches(|| status(&fixture, "table"));
    let table = status(&fixture, "table");
    assert!(table.contains("(exit code 3). No pod of it runs now") && !table.contains("--to"), "{table}");
    eventually("the old pod serves it", || old.status()["absentRevisions"] == absent);

    // Here only its files know the verdict.
    let elsewhere = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&elsewhere, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    wait_for_unready_reason(&pod(&elsewhere, "7c9d5b6f4-a", &options, SLEEP_SCRIPT).start(), VERDICT);
}

#[test]
#[ignore = "tier 2"]
fn status_names_switchover_that_ends_wait_after_cluster_is_set() {
    for (readiness, waits) in [("leader", true), ("candidate", false)] {
        let fixture = ExecFixture::new(LONG_TTL);
        let launch = |name: &str, more: &[&str]| {
            pod(&fixture, name, more, SLEEP_SCRIPT).environment("QUORATE_READINESS", readiness)
        };
        let _old = start_ready(launch("old", &[SHORT_MIN_READY]));
        let _new = launch("new", &[SHORT_MIN_READY, "--cluster=east"]).start();
        eventually("it is untried", || status(&fixture, "table").contains("revision new is untried"));
        let table = status(&fixture, "table");
        for advice in ["the rollout waits", "`quorate switchover --to new` ends the wait"] {
            assert_eq!(table.contains(advice), waits, "{table}");
        }
        assert_eq!(switch_over(&fixture, "new", &[]).0, Some(0));
        eventually("it is proven", || status(&fixture, "table").contains("revision new is proven"));
    }
}

#[test]
#[ignore = "tier 2"]
fn trial_verdict_names_failed_probe_or_hook() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    for (name, flag, handler, cause) in [
        ("a", "--startup-probe", file_probe(&fixture, "never", 1), "(the startup probe failed)"),
        ("b", "--liveness-probe", file_probe(&fixture, "never", 1), "(the liveness probe failed)"),
        ("c", "--post-start", hook(&fixture, "false"), "(the postStart hook failed)"),
    ] {
        let broken = pod(&fixture, name, &["--min-ready=1h", flag, &handler], SLEEP_SCRIPT).start();
        wait_for_unready_reason(&broken, cause);
        broken.terminate();
    }
}

#[test]
#[ignore = "tier 2"]
fn switchover_retries_timed_out_revision() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let options = ["--readiness-probe", &file_probe(&fixture, "never", 1), "--trial-timeout=1s"];
    let new = pod(&fixture, "new", &options, SLEEP_SCRIPT).start();
    wait_for_unready_reason(&new, "in 1 try (timeout: not ready after 1 s)");
    eventually("the old one works again", || fixture.read_file("runs").matches("old").count() == 2);
    assert_eq!(switch_over(&fixture, "new", &[]).0, Some(75));
    wait_for_unready_reason(&new, "in 2 tries (timeout: not ready after 1 s)");
}

#[test]
fn trials_flag_sets_number_of_attempts_from_one_to_three() {
    let fixture = ExecFixture::new(LONG_TTL);
    for flag in ["--trials=0", "--trials=4", "--trials=false"] {
        assert!(pod(&fixture, "new", &[flag], SLEEP_SCRIPT).assert_refused(2).contains("from 1 to 3"));
    }
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let new = pod(&fixture, "new", &["--trials=3", "--min-ready=1h"], "exit 3").start();
    wait_for_unready_reason(&new, "is not proven after 1 try (exit code 3), and waits for a trial");
}

#[test]
#[ignore = "tier 2"]
fn pod_deleted_before_leading_does_not_fail_trial() {
    let fixture = ExecFixture::new(LONG_TTL);
    let old = pod(&fixture, "old", &[SHORT_MIN_READY], NEVER_STOPS_SCRIPT)
        .environment("QUORATE_TIMING_DRAIN_TIMEOUT", "5m");
    let _old = start_ready(old);
    fixture.wait_for_file("trapped");
    let new = pod(&fixture, "new", &[], SLEEP_SCRIPT).start();
    fixture.wait_for_file("stopping");
    let (_, log) = new.terminate();
    assert!(!log.contains("this revision has failed"), "{log}");
    eventually("it gets another", || {
        status(&fixture, "table").contains("waits for a trial. No pod of it runs now")
    });
}

#[test]
#[ignore = "tier 2"]
fn revision_has_not_failed_while_old_work_stops() {
    assert_awaited_trial_is_no_failure("ready");
}

#[test]
#[ignore = "tier 2"]
fn revision_has_not_failed_while_unready_old_work_stops() {
    assert_awaited_trial_is_no_failure("starting");
}

fn assert_awaited_trial_is_no_failure(old_work: &str) {
    let fixture = ExecFixture::new(LONG_TTL);
    let probe = file_probe(&fixture, if old_work == "ready" { "trapped" } else { "never" }, 1);
    let old = pod(&fixture, "old", &[SHORT_MIN_READY, "--readiness-probe", &probe], NEVER_STOPS_SCRIPT)
        .environment("QUORATE_TIMING_DRAIN_TIMEOUT", "5m")
        .start();
    fixture.wait_for_file("trapped");
    eventually("the old work is known", || {
        status(&fixture, "table").contains(&format!("work       {old_work}"))
    });

    let asking = pod(&fixture, "new-b", &[], SLEEP_SCRIPT).start();
    fixture.wait_for_file("stopping");
    let other = pod(&fixture, "new-a", &[], SLEEP_SCRIPT).start();
    eventually("both publish the attempt", || {
        let status = old.status();
        status["candidates"].as_array().unwrap().iter().filter(|one| one["revision"]["attempts"] == 1).count()
            == 2
    });
    assert_eq!([&asking, &other].map(|one| one.metric("quorate_revision_failed") > 0.0), [false; 2]);
    let table = status(&fixture, "table");
    assert!(table.contains("revision new waits for its trial"), "{table}");

    asking.crash();
    eventually("a killed trial has failed", || other.metric("quorate_revision_failed") > 0.0);
}

#[test]
#[ignore = "tier 2"]
fn trial_timeout_derives_from_proven_startup_time() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = [SHORT_MIN_READY, "--readiness-probe", &file_probe(&fixture, "runs", 1)];
    // Work without a probe has no start time.
    let _first = start_ready(pod(&fixture, "first", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let pods = ["second", "third"].map(|name| start_ready(pod(&fixture, name, &options, SLEEP_SCRIPT)));
    let timeouts = pods
        .each_ref()
        .map(|one| one.wait_for_log("asking the leader to hand over")[0]["timeout_s"].as_u64());
    // Two minutes, and the probe's timeout.
    assert_eq!(timeouts, [Some(4 * 140), Some(140)]);
    assert!(pods.iter().all(|one| !one.log().contains("this revision has failed")));
}

#[test]
#[ignore = "tier 2"]
fn exit_0_proves_revision_only_after_readiness() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let usage =
        pod(&fixture, "usage", &["--readiness-probe", &file_probe(&fixture, "never", 1)], "true").start();
    eventually("the old one works again", || fixture.read_file("runs").ends_with("usage\nold\n"));
    eventually("the trial was in vain", || {
        usage.send_request("/readyz").1.contains("(exit code 0 before it was ready)")
    });
    usage.terminate();
    start_ready(pod(&fixture, "brief", &[], "true"));
}

#[test]
#[ignore = "tier 2"]
fn trial_waits_for_probes_of_other_containers() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let [up, down] =
        ["runs", "proxy"].map(|file| format!("--other-container-probe={}", file_probe(&fixture, file, 1)));
    let broken =
        pod(&fixture, "broken", &[SHORT_MIN_READY, &up, &down, "--trial-timeout=2s"], SLEEP_SCRIPT).start();
    eventually("the old one works again", || {
        assert_ne!(broken.code("/readyz"), 200);
        fixture.read_file("runs") == "old\nbroken\nold\n"
    });
    broken.terminate();
    std::fs::write(fixture.path("proxy"), "").unwrap();
    start_ready(pod(&fixture, "good", &[SHORT_MIN_READY, &up, &down], SLEEP_SCRIPT));
}

#[test]
#[ignore = "tier 2"]
fn revision_stays_proven_after_crash_with_other_cluster_standby() {
    let fixture = ExecFixture::new(LONG_TTL);
    let crashes_once = "while [ ! -e crash ]; do sleep 0.05; done; rm crash; exit 1";
    let east = pod(&fixture, "billing-east", &[SHORT_MIN_READY], crashes_once)
        .environment("QUORATE_CLUSTER", "east");
    let east =
        start_ready(east.environment("QUORATE_PRIORITY", "1").environment("QUORATE_FAILBACK", "after 1s"));
    let west = fixture.launch("billing-west", &[], "echo west >> runs; exec sleep 600");
    let _west = start_ready(west.environment("QUORATE_CLUSTER", "west"));
    // Afterwards each has read the other's note.
    for to in ["billing-west", "billing-east"] {
        assert_eq!(switch_over(&fixture, to, &[]).0, Some(0));
    }
    std::fs::write(fixture.path("crash"), "").unwrap();
    eventually("the work fails back", || {
        fixture.read_file("runs").lines().count() >= 5 && is_ready_leader(&east)
    });
}

#[test]
#[ignore = "tier 2"]
fn switchover_to_crashing_unproven_revision_fails() {
    let fixture = ExecFixture::new(LONG_TTL);
    // The priority keeps the new revision from asking for a trial itself.
    let _old = start_ready(
        pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT).environment("QUORATE_PRIORITY", "1"),
    );
    let _new = pod(&fixture, "new", &["--min-ready=1m"], "sleep 4; exit 1").start();
    let (code, message) = switch_over(&fixture, "new", &[]);
    assert_eq!(code, Some(75), "{message}");
}

#[test]
fn leader_readiness_allows_rollout_to_lower_priority() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = [SHORT_MIN_READY, "--readiness=leader"];
    let preferred = pod(&fixture, "old", &options, SLEEP_SCRIPT).environment("QUORATE_PRIORITY", "1");
    let _old = start_ready(preferred.environment("QUORATE_FAILBACK", "after 1s"));
    let _new = start_ready(pod(&fixture, "new", &options, SLEEP_SCRIPT));
    eventually("the work has moved once", || fixture.read_file("runs") == "old\nnew\n");
}

#[test]
fn pause_warns_that_rollouts_skip_trials() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let output = quorate_with_long_timeout(&["pause", "--election=orders", "--for=1h"], &fixture.voters)
        .output()
        .unwrap();
    let warning = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && warning.contains("gets no trial"), "{warning}");
    eventually("status warns, too", || status(&fixture, "table").contains("gets no trial"));
}

#[test]
#[ignore = "tier 2"]
fn trial_with_limit_moves_only_one_slot() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = [SHORT_MIN_READY, "--limit=2"];
    let old = ["old-1", "old-2"].map(|name| start_ready(pod(&fixture, name, &options, SLEEP_SCRIPT)));
    eventually("both work", || fixture.read_file("runs") == "old\nold\n");
    let _new = start_ready(pod(&fixture, "new", &options, SLEEP_SCRIPT));
    eventually("one slot has moved", || fixture.read_file("runs") == "old\nold\nnew\n");
    throughout(Duration::from_secs(1), || assert_eq!(fixture.read_file("runs"), "old\nold\nnew\n"));
    eventually("one old pod works on", || old.iter().filter(|one| is_ready_leader(one)).count() == 1);
}

#[test]
fn proven_revision_is_persisted_over_corrupt_state_file() {
    let fixture = ExecFixture::new(LONG_TTL);
    let volume = format!("--state-dir={}", fixture.file(""));
    std::fs::write(fixture.path("revisions.json"), "damaged").unwrap();
    let first = start_ready(pod(&fixture, "one", &[SHORT_MIN_READY, &volume], SLEEP_SCRIPT));
    first.wait_for_log("cannot read which revisions are proven");
    first.terminate();
    let other_voters = ExecFixture::new(LONG_TTL);
    start_ready(pod(&other_voters, "one", &["--min-ready=1h", &volume], SLEEP_SCRIPT));
}

#[test]
#[ignore = "tier 2"]
fn rollout_trial_counts_even_while_old_revision_restarts_worker() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = [SHORT_MIN_READY, "--on-exit=restart", "--readiness-probe", &file_probe(&fixture, "up", 1)];
    let line =
        format!("test -e end && {SLEEP_SCRIPT}; touch up; until test -e end; do sleep 0.05; done; rm up");
    let _old = start_ready(pod(&fixture, "old", &options, &line));
    std::fs::write(fixture.path("end"), "").unwrap();
    eventually("it starts again", || {
        fixture.read_file("runs").lines().count() == 2
            && status(&fixture, "table").contains("work       starting")
    });
    let new = pod(&fixture, "new", &["--min-ready=1h"], "exit 3").start();
    wait_for_unready_reason(&new, "has failed: its work did not stay ready in 1 try");
}

#[test]
#[ignore = "tier 2"]
fn failed_trial_of_election_set_reports_health_check_and_retry_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY, "--election=others"], SLEEP_SCRIPT));
    let options = [
        "--min-ready=1h",
        "--election=others",
        "--health-cmd=false",
        "--health-interval=100ms",
        "--health-start-period=0",
    ];
    let _new = pod(&fixture, "new", &options, SLEEP_SCRIPT).start();
    eventually("the verdict is shown", || {
        let status = fixture.run_cli(&["status", "--election=others"]);
        status.contains(
            "(the health check failed with exit code 1). `quorate switchover --to new --election NAME` tries it again",
        )
    });
}
