//! Work with a health check is not ready until the check first passes.

use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Agent, boot_time, count, eventually, leader_and_standby, throughout};

use crate::LONG_TTL;
use crate::harness::ExecFixture;
use crate::health::lifecycle::{file_probe, is_ready_leader};
use crate::health::trials::{SHORT_MIN_READY, pod, start_ready};

const WORK_SCRIPT: &str = "exec sleep 600";
/// No regular check falls within the test.
const LONG_HEALTH_INTERVAL: &str = "--health-interval=1h";
const LONG_HEALTH_TIMEOUT: &str = "--health-timeout=1m";

/// A check that passes while the file `well` exists, and adds a line to `checks`.
fn check(fixture: &ExecFixture) -> String {
    format!("--health-cmd=echo >> {}; test -e {}", fixture.file("checks"), fixture.file("well"))
}

fn is_starting(agent: &Agent) -> bool {
    agent.status()["work"] == "starting" && !is_ready_leader(agent)
}

fn recover(fixture: &ExecFixture, agent: &Agent) {
    fs::write(fixture.path("well"), "").unwrap();
    eventually("it serves", || is_ready_leader(agent));
}

#[test]
fn early_health_checks_set_readiness_without_counting_failures() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = [
        &check(&fixture),
        LONG_HEALTH_INTERVAL,
        LONG_HEALTH_TIMEOUT,
        "--health-failures=1",
        "--health-start-period=0",
    ];
    let agent = fixture.exec("one", &options, WORK_SCRIPT);
    eventually("two checks have failed", || fixture.read_file("checks").lines().count() > 2);
    assert!(is_starting(&agent) && agent.code("/readyz") == 503);
    recover(&fixture, &agent);
    assert_eq!(count(&agent.log(), "health check failed"), 0);
}

#[test]
fn early_health_pass_does_not_end_start_period() {
    let fixture = ExecFixture::new(LONG_TTL);
    let passes_once = format!("--health-cmd=mkdir {}", fixture.file("checked"));
    let options = [
        &passes_once,
        LONG_HEALTH_TIMEOUT,
        "--health-interval=4s",
        "--health-failures=1",
        "--health-start-period=1h",
    ];
    let agent = fixture.exec("one", &options, WORK_SCRIPT);
    agent.wait_for_log("health check failed");
    throughout(Duration::from_millis(300), || assert_eq!(agent.status()["work"], "ready"));
}

#[test]
fn hung_early_check_does_not_delay_regular_check() {
    let fixture = ExecFixture::new(LONG_TTL);
    let hangs_once = format!("--health-cmd=! mkdir {} || sleep 600", fixture.file("checked"));
    let agent =
        fixture.exec("one", &[&hangs_once, "--health-timeout=1h", "--health-interval=4s"], WORK_SCRIPT);
    fixture.wait_for_file("checked");
    eventually("it serves", || is_ready_leader(&agent));
}

#[test]
fn readiness_needs_health_check_despite_probe_or_promotion() {
    let fixture = ExecFixture::new(LONG_TTL);
    let probe = file_probe(&fixture, "", 1);
    for ([first, second], message) in [
        (["--readiness-probe", &probe], "the work is ready"),
        (["--promote=true", "--demote=true"], "command promoted"),
    ] {
        let agent = fixture.exec(
            "one",
            &[&check(&fixture), LONG_HEALTH_INTERVAL, LONG_HEALTH_TIMEOUT, first, second],
            WORK_SCRIPT,
        );
        agent.wait_for_log(message);
        throughout(Duration::from_millis(200), || assert!(is_starting(&agent), "{first}"));
        assert_eq!(agent.code("/readyz"), 503, "{first}");
        recover(&fixture, &agent);
        agent.terminate();
        fs::remove_file(fixture.path("well")).unwrap();
    }
}

#[test]
fn readiness_needs_probe_despite_passing_health_check() {
    let fixture = ExecFixture::new(LONG_TTL);
    fs::write(fixture.path("well"), "").unwrap();
    let probe = file_probe(&fixture, "ready", 1);
    let options =
        [&check(&fixture), "--health-interval=100ms", LONG_HEALTH_TIMEOUT, "--readiness-probe", &probe];
    let agent = fixture.exec("one", &options, WORK_SCRIPT);
    eventually("checks have passed", || fixture.read_file("checks").lines().count() > 2);
    assert!(is_starting(&agent) && agent.metric("quorate_work_not_ready_seconds") > 0.0);
    fs::write(fixture.path("ready"), "").unwrap();
    eventually("it serves", || is_ready_leader(&agent));
}

#[test]
#[ignore = "tier 2"]
fn early_checks_of_cheap_command_stay_frequent() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _agent =
        fixture.exec("one", &[&check(&fixture), LONG_HEALTH_INTERVAL, LONG_HEALTH_TIMEOUT], WORK_SCRIPT);
    // If the delay kept doubling, the last check alone would take 102 s.
    for checks in 1..=12 {
        eventually("it checks again", || fixture.read_file("checks").lines().count() >= checks);
    }
}

fn start_shards(fixture: &ExecFixture, options: &[&str], work: &str) -> Agent {
    let options = [options, &[LONG_HEALTH_INTERVAL, LONG_HEALTH_TIMEOUT]].concat();
    fixture.launch("one", &options, work).election("shard-{0..2}").start()
}

fn are_shards_ready(agent: &Agent) -> bool {
    (0..3).all(|shard| agent.code(&format!("/readyz?role=leader&election=shard-{shard}")) == 200)
}

#[test]
fn set_runs_network_health_checks_early() {
    let fixture = ExecFixture::new(LONG_TTL);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let check = format!("--health-tcp={}", listener.local_addr().unwrap());
    let agent = start_shards(&fixture, &[&check], WORK_SCRIPT);
    eventually("all are ready", || are_shards_ready(&agent));
}

#[test]
#[ignore = "tier 2"]
fn set_runs_at_most_one_early_health_command_per_second() {
    let fixture = ExecFixture::new(LONG_TTL);
    let started_at = boot_time();
    let agent = start_shards(&fixture, &[&check(&fixture)], WORK_SCRIPT);
    eventually("six checks have run", || fixture.read_file("checks").lines().count() >= 6);
    assert!(boot_time() >= started_at + Duration::from_secs(5));

    fs::write(fixture.path("well"), "").unwrap();
    eventually("all are ready", || are_shards_ready(&agent));
}

#[test]
#[ignore = "tier 2"]
fn restart_in_set_does_not_await_health_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    fs::write(fixture.path("well"), "").unwrap();
    let work = "until rm end-$QUORATE_ELECTION 2>/dev/null; do sleep 0.05; done";
    let agent = start_shards(&fixture, &[&check(&fixture), "--on-exit=restart"], work);
    eventually("all are ready", || are_shards_ready(&agent));

    fs::remove_file(fixture.path("well")).unwrap();
    fs::write(fixture.path("end-shard-0"), "").unwrap();
    eventually("it runs again", || count(&agent.log(), "command started") == 4);
    eventually("all are ready again", || are_shards_ready(&agent));
}

#[test]
fn restart_awaits_health_check_unless_last_run_never_passed() {
    let fixture = ExecFixture::new(LONG_TTL);
    let work = "until rm end 2>/dev/null; do sleep 0.05; done";
    let agent = fixture.exec(
        "one",
        &[&check(&fixture), LONG_HEALTH_INTERVAL, LONG_HEALTH_TIMEOUT, "--on-exit=restart"],
        work,
    );
    let restart = |runs| {
        fs::write(fixture.path("end"), "").unwrap();
        eventually("it runs again", || count(&agent.log(), "command started") == runs);
    };
    recover(&fixture, &agent);
    fs::remove_file(fixture.path("well")).unwrap();
    restart(2);
    eventually("it waits", || is_starting(&agent));
    throughout(Duration::from_millis(200), || assert!(is_starting(&agent)));
    assert_eq!(agent.code("/readyz"), 200, "a restart makes the candidate unready");
    restart(3);
    eventually("it serves", || is_ready_leader(&agent));
}

#[test]
#[ignore = "tier 2"]
fn start_period_suppresses_handover_and_unready_metric() {
    let fixture = ExecFixture::new(LONG_TTL);
    let closed = ReservedPort::new().unwrap();
    let check = format!("--health-tcp={}", closed.address());
    let options = [&check, "--health-start-period=1h", "--trial-timeout=1s", "--unready-timeout=1s"];
    let [leader, _standby] = leader_and_standby(|name| fixture.launch(name, &options, WORK_SCRIPT));
    leader.wait_for_log("command started");
    throughout(Duration::from_secs(6), || {
        assert!(is_starting(&leader), "handed over, or ready");
        assert!(leader.metric("quorate_work_not_ready_seconds") <= 0.0, "paged for");
    });
}

#[test]
#[ignore = "tier 2"]
fn exit_0_before_first_health_pass_proves_revision() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], WORK_SCRIPT));
    start_ready(pod(&fixture, "new", &["--health-cmd=false", LONG_HEALTH_INTERVAL], "true"));
}

/// A check that consumes a heartbeat would fail if it came right after another. Here the early check passes
/// halfway through the first interval.
#[test]
#[ignore = "tier 2"]
fn regular_check_waits_whole_interval_after_passed_early_check() {
    const INTERVAL: Duration = Duration::from_secs(3);
    let fixture = ExecFixture::new(LONG_TTL);
    let check = format!("--health-cmd=sleep 1.5; cut -d ' ' -f 1 /proc/uptime >> {}", fixture.file("checks"));
    let _agent = fixture.exec("one", &[&check, LONG_HEALTH_TIMEOUT, "--health-interval=3s"], WORK_SCRIPT);
    eventually("two checks have ended", || fixture.read_file("checks").lines().count() > 1);

    let ends: Vec<f64> = fixture.read_file("checks").lines().map(|line| line.parse().unwrap()).collect();
    let pause = ends[1] - ends[0] - 1.5;
    assert!(pause > INTERVAL.as_secs_f64() - 0.1, "the second check began {pause} s after the first");
}
