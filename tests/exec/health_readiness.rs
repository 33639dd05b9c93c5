//! Work with a health check is not ready until the check first passes.

use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Agent, count, eventually, leader_and_standby, throughout};

use crate::STEADY;
use crate::harness::Stage;
use crate::lifecycle::{needs, serves};
use crate::trials::{QUICK, pod, ready};

const WORK: &str = "exec sleep 600";
/// No regular check falls within the test.
const ONLY_EARLY: &str = "--health-interval=1h";
const PATIENT: &str = "--health-timeout=1m";

/// A check that passes while the file `well` exists, and adds a line to `checks`.
fn check(stage: &Stage) -> String {
    format!("--health-cmd=echo >> {}; test -e {}", stage.file("checks"), stage.file("well"))
}

fn is_starting(agent: &Agent) -> bool {
    agent.status()["work"] == "starting" && !serves(agent)
}

fn recover(stage: &Stage, agent: &Agent) {
    fs::write(stage.path("well"), "").unwrap();
    eventually("it serves", || serves(agent));
}

#[test]
fn early_checks_make_the_work_ready_and_never_count_as_failures() {
    let stage = Stage::new(STEADY);
    let options = [&check(&stage), ONLY_EARLY, PATIENT, "--health-failures=1", "--health-start-period=0"];
    let agent = stage.exec("one", &options, WORK);
    eventually("two checks have failed", || stage.text("checks").lines().count() > 2);
    assert!(is_starting(&agent) && agent.code("/readyz") == 503);
    recover(&stage, &agent);
    assert_eq!(count(&agent.log(), "health check failed"), 0);
}

#[test]
fn an_early_pass_does_not_end_the_start_period() {
    let stage = Stage::new(STEADY);
    let passes_once = format!("--health-cmd=mkdir {}", stage.file("checked"));
    let options =
        [&passes_once, PATIENT, "--health-interval=4s", "--health-failures=1", "--health-start-period=1h"];
    let agent = stage.exec("one", &options, WORK);
    agent.logged("health check failed");
    throughout(Duration::from_millis(300), || assert_eq!(agent.status()["work"], "ready"));
}

#[test]
fn a_hung_early_check_does_not_delay_the_regular_one() {
    let stage = Stage::new(STEADY);
    let hangs_once = format!("--health-cmd=! mkdir {} || sleep 600", stage.file("checked"));
    let agent = stage.exec("one", &[&hangs_once, "--health-timeout=1h", "--health-interval=4s"], WORK);
    stage.settled("checked");
    eventually("it serves", || serves(&agent));
}

#[test]
fn a_probe_or_a_promotion_does_not_replace_the_health_check() {
    let stage = Stage::new(STEADY);
    let probe = needs(&stage, "", 1);
    for ([first, second], message) in [
        (["--readiness-probe", &probe], "the work is ready"),
        (["--promote=true", "--demote=true"], "command promoted"),
    ] {
        let agent = stage.exec("one", &[&check(&stage), ONLY_EARLY, PATIENT, first, second], WORK);
        agent.logged(message);
        throughout(Duration::from_millis(200), || assert!(is_starting(&agent), "{first}"));
        assert_eq!(agent.code("/readyz"), 503, "{first}");
        recover(&stage, &agent);
        agent.end();
        fs::remove_file(stage.path("well")).unwrap();
    }
}

#[test]
fn a_health_check_does_not_replace_a_probe() {
    let stage = Stage::new(STEADY);
    fs::write(stage.path("well"), "").unwrap();
    let probe = needs(&stage, "ready", 1);
    let options = [&check(&stage), "--health-interval=100ms", PATIENT, "--readiness-probe", &probe];
    let agent = stage.exec("one", &options, WORK);
    eventually("checks have passed", || stage.text("checks").lines().count() > 2);
    assert!(is_starting(&agent) && agent.metric("quorate_work_not_ready_seconds") > 0.0);
    fs::write(stage.path("ready"), "").unwrap();
    eventually("it serves", || serves(&agent));
}

#[test]
fn a_set_gets_early_requests_but_no_early_commands() {
    let stage = Stage::new(STEADY);
    let start =
        |check: &str| stage.launch("one", &[check, ONLY_EARLY], WORK).election("shard-{0..1}").start();
    let is_ready = |agent: &Agent| agent.code("/readyz?role=leader&election=shard-0") == 200;
    let agent = start(&check(&stage));
    eventually("both run", || count(&agent.log(), "command started") == 2);
    throughout(Duration::from_secs(1), || assert!(!is_ready(&agent) && !stage.path("checks").exists()));
    agent.end();

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let agent = start(&format!("--health-tcp={}", listener.local_addr().unwrap()));
    eventually("it is ready", || is_ready(&agent));
}

#[test]
fn a_restart_waits_for_the_check_unless_the_last_run_ended_without_a_pass() {
    let stage = Stage::new(STEADY);
    let work = "until rm end 2>/dev/null; do sleep 0.05; done";
    let agent = stage.exec("one", &[&check(&stage), ONLY_EARLY, PATIENT, "--on-exit=restart"], work);
    let restart = |runs| {
        fs::write(stage.path("end"), "").unwrap();
        eventually("it runs again", || count(&agent.log(), "command started") == runs);
    };
    recover(&stage, &agent);
    fs::remove_file(stage.path("well")).unwrap();
    restart(2);
    eventually("it waits", || is_starting(&agent));
    throughout(Duration::from_millis(200), || assert!(is_starting(&agent)));
    assert_eq!(agent.code("/readyz"), 200, "a restart makes the candidate unready");
    restart(3);
    eventually("it serves", || serves(&agent));
}

#[test]
#[ignore = "slow"]
fn work_in_its_start_period_is_neither_handed_over_nor_paged_for() {
    let stage = Stage::new(STEADY);
    let closed = ReservedPort::new().unwrap();
    let check = format!("--health-tcp={}", closed.address());
    let options = [&check, "--health-start-period=1h", "--trial-timeout=1s", "--unready-timeout=1s"];
    let [leader, _standby] = leader_and_standby(|name| stage.launch(name, &options, WORK));
    leader.logged("command started");
    throughout(Duration::from_secs(6), || {
        assert!(is_starting(&leader), "handed over, or ready");
        assert!(leader.metric("quorate_work_not_ready_seconds") <= 0.0, "paged for");
    });
}

#[test]
#[ignore = "slow"]
fn a_run_that_succeeds_before_its_first_pass_proves_its_revision() {
    let stage = Stage::new(STEADY);
    let _old = ready(pod(&stage, "old", &[QUICK], WORK));
    ready(pod(&stage, "new", &["--health-cmd=false", ONLY_EARLY], "true"));
}
