//! Everything that shows or waits for the leader answers from the state of its work.

use std::fs;
use std::io::{Write, read_to_string};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use quorate_testkit::candidate::{eventually, leader_and_standby, throughout};
use quorate_testkit::process::outcome;

use crate::STEADY;
use crate::harness::{Stage, tolerant_quorate};
use crate::lifecycle::{WORK, needs, serves};

fn await_ability(stage: &Stage, to: &str) {
    let mut rehearsal =
        tolerant_quorate(&["switchover", "--election=orders", "--dry-run", "--to", to], &stage.voters);
    eventually("it could lead", || rehearsal.output().unwrap().status.success());
}

/// Waits until the candidate is able to lead. Returns the exit code of a switchover to it, and all that this printed.
pub fn switch_over(stage: &Stage, to: &str, more: &[&str]) -> (Option<i32>, String) {
    let mut command = tolerant_quorate(&["switchover", "--election=orders", "--to", to], &stage.voters);
    await_ability(stage, to);
    let output = command.args(more).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn post_switchover(address: SocketAddr, to: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "POST /switchover?to={to} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        .unwrap();
    read_to_string(stream).unwrap()
}

#[test]
fn status_and_metrics_show_the_state_of_the_work() {
    let stage = Stage::new(STEADY);
    let agent = stage.exec("one", &["--readiness-probe", &needs(&stage, "ready", 1)], WORK);
    let status = |format| {
        let mut command = tolerant_quorate(&["status", "--election=orders", "-o", format], &stage.voters);
        outcome(command.output().unwrap()).unwrap_or_else(|text| text).replace(' ', "")
    };
    let shows = |state: &str| {
        eventually(state, || {
            agent.status()["work"] == state
                && agent.metric(&format!("quorate_work_state{{state=\"{state}\"}}")) > 0.0
                && status("json").contains(&format!("\"work\":\"{state}\""))
                && status("table").contains(&format!("\nwork{state}\n"))
        });
    };
    shows("starting");
    fs::write(stage.path("ready"), "").unwrap();
    shows("ready");
    fs::remove_file(stage.path("ready")).unwrap();
    shows("unready");
    assert!(agent.metric("quorate_work_state{state=\"ready\"}") < 1.0);
}

#[test]
#[ignore = "slow"]
fn a_switchover_fails_if_the_promotion_does() {
    let stage = Stage::new(STEADY);
    let options = ["--promote=test $QUORATE_IDENTITY = leader || { sleep 3; false; }", "--demote=true"];
    let [leader, _standby] = leader_and_standby(|name| stage.launch(name, &options, WORK));
    eventually("it serves", || serves(&leader));
    let (code, message) = switch_over(&stage, "standby", &[]);
    assert!(code == Some(75) && message.contains("its leadership has ended already"), "{message}");

    eventually("it serves again", || serves(&leader));
    await_ability(&stage, "standby");
    let response = post_switchover(leader.address, "standby");
    assert!(response.starts_with("HTTP/1.1 409") && response.contains("has ended already"), "{response}");
}

#[test]
#[ignore = "slow"]
fn a_switchover_waits_for_ready_work_until_its_timeout() {
    let stage = Stage::new(STEADY);
    fs::write(stage.path("leader"), "").unwrap();
    let [leader, _standby] =
        leader_and_standby(|name| stage.launch(name, &["--readiness-probe", &needs(&stage, name, 1)], WORK));
    let (code, message) = switch_over(&stage, "standby", &["--ready-timeout=1s"]);
    assert!(code == Some(75) && message.contains("its work is still starting"), "{message}");
    let (code, message) = switch_over(&stage, "standby", &["--ready-timeout=1s"]);
    assert!(
        code == Some(75) && message.contains("leads already; but its work is still starting"),
        "{message}"
    );
    for _ in 0..2 {
        let (code, message) = switch_over(&stage, "leader", &[]);
        assert!(code == Some(0) && serves(&leader), "{message}");
    }
}

#[test]
#[ignore = "takes long"]
fn a_switchover_over_http_is_only_accepted_while_the_work_starts() {
    let stage = Stage::new(STEADY);
    let [leader, _standby] =
        leader_and_standby(|name| stage.launch(name, &["--readiness-probe", &needs(&stage, name, 1)], WORK));
    await_ability(&stage, "standby");
    let response = post_switchover(leader.address, "leader");
    assert!(response.starts_with("HTTP/1.1 202") && response.contains("still starting"), "{response}");
    fs::write(stage.path("leader"), "").unwrap();
    let response = post_switchover(leader.address, "leader");
    assert!(response.starts_with("HTTP/1.1 200") && serves(&leader), "{response}");
}

#[test]
#[ignore = "slow"]
fn work_that_stays_unready_moves_to_a_standby() {
    let stage = Stage::new(STEADY);
    let [leader, standby] = leader_and_standby(|name| {
        fs::write(stage.path(name), "").unwrap();
        stage.launch(name, &["--readiness-probe", &needs(&stage, name, 1), "--unready-timeout=1s"], WORK)
    });
    eventually("it serves", || serves(&leader));
    fs::remove_file(stage.path("leader")).unwrap();
    eventually("the standby serves", || serves(&standby));
    leader.logged("the work has not been ready for --unready-timeout");
}

#[test]
#[ignore = "slow"]
fn a_job_that_never_gets_ready_is_not_handed_over() {
    let stage = Stage::new(STEADY);
    let never = needs(&stage, "never", 1);
    let options =
        ["--readiness-probe", &never, "--trial-timeout=1s", "--unready-timeout=1s", "--on-exit=exit"];
    let _both = leader_and_standby(|name| stage.launch(name, &options, WORK));
    await_ability(&stage, "standby");
    eventually("it runs", || !stage.text("events").is_empty());
    throughout(Duration::from_secs(4), || assert_eq!(stage.text("events"), "start\n"));
}
