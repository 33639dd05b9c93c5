//! Everything that shows or waits for the leader answers from the state of its work.

use std::fs;
use std::io::{Write, read_to_string};
use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, eventually, leader_and_standby, throughout};
use quorate_testkit::process::outcome;

use crate::LONG_TTL;
use crate::harness::{ExecFixture, quorate_with_long_timeout};
use crate::health::lifecycle::{WORK_SCRIPT, file_probe, is_ready_leader};

fn wait_until_eligible(fixture: &ExecFixture, to: &str) {
    let mut dry_run = quorate_with_long_timeout(
        &["switchover", "--election=orders", "--dry-run", "--to", to],
        &fixture.voters,
    );
    eventually("it could lead", || dry_run.output().unwrap().status.success());
}

/// Waits until the candidate is able to lead. Returns the exit code of a switchover to it, and all that this
/// printed.
pub fn switch_over(fixture: &ExecFixture, to: &str, more: &[&str]) -> (Option<i32>, String) {
    let mut command =
        quorate_with_long_timeout(&["switchover", "--election=orders", "--to", to], &fixture.voters);
    wait_until_eligible(fixture, to);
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
fn status_and_metrics_show_work_state() {
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = fixture.exec("one", &["--readiness-probe", &file_probe(&fixture, "ready", 1)], WORK_SCRIPT);
    let status = |format| {
        let mut command =
            quorate_with_long_timeout(&["status", "--election=orders", "-o", format], &fixture.voters);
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
    fs::write(fixture.path("ready"), "").unwrap();
    shows("ready");
    fs::remove_file(fixture.path("ready")).unwrap();
    shows("unready");
    assert!(agent.metric("quorate_work_state{state=\"ready\"}") < 1.0);
}

#[test]
#[ignore = "tier 2"]
fn switchover_fails_when_promotion_fails() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--promote=test $QUORATE_IDENTITY = leader || { sleep 3; false; }", "--demote=true"];
    let [leader, _standby] = leader_and_standby(|name| fixture.launch(name, &options, WORK_SCRIPT));
    eventually("it serves", || is_ready_leader(&leader));
    let (code, message) = switch_over(&fixture, "standby", &[]);
    assert!(code == Some(75) && message.contains("its leadership has ended already"), "{message}");

    eventually("it serves again", || is_ready_leader(&leader));
    wait_until_eligible(&fixture, "standby");
    let response = post_switchover(leader.address, "standby");
    assert!(response.starts_with("HTTP/1.1 409") && response.contains("has ended already"), "{response}");
}

#[test]
#[ignore = "tier 2"]
fn switchover_waits_for_ready_work_until_timeout() {
    let fixture = ExecFixture::new(LONG_TTL);
    fs::write(fixture.path("leader"), "").unwrap();
    let [leader, _standby] = leader_and_standby(|name| {
        fixture.launch(name, &["--readiness-probe", &file_probe(&fixture, name, 1)], WORK_SCRIPT)
    });
    let (code, message) = switch_over(&fixture, "standby", &["--ready-timeout=1s"]);
    assert!(code == Some(75) && message.contains("its work is still starting"), "{message}");
    let (code, message) = switch_over(&fixture, "standby", &["--ready-timeout=1s"]);
    assert!(
        code == Some(75) && message.contains("leads already; but its work is still starting"),
        "{message}"
    );
    for _ in 0..2 {
        let (code, message) = switch_over(&fixture, "leader", &[]);
        assert!(code == Some(0) && is_ready_leader(&leader), "{message}");
    }
}

#[test]
#[ignore = "tier 3"]
fn http_switchover_returns_202_while_work_starts() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [leader, _standby] = leader_and_standby(|name| {
        fixture.launch(name, &["--readiness-probe", &file_probe(&fixture, name, 1)], WORK_SCRIPT)
    });
    wait_until_eligible(&fixture, "standby");
    let response = post_switchover(leader.address, "leader");
    assert!(response.starts_with("HTTP/1.1 202") && response.contains("still starting"), "{response}");
    fs::write(fixture.path("leader"), "").unwrap();
    let response = post_switchover(leader.address, "leader");
    assert!(response.starts_with("HTTP/1.1 200") && is_ready_leader(&leader), "{response}");
}

#[test]
#[ignore = "tier 2"]
fn unready_timeout_hands_over_to_standby() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [leader, standby] = leader_and_standby(|name| {
        fs::write(fixture.path(name), "").unwrap();
        fixture.launch(
            name,
            &["--readiness-probe", &file_probe(&fixture, name, 1), "--unready-timeout=1s"],
            WORK_SCRIPT,
        )
    });
    eventually("it serves", || is_ready_leader(&leader));
    fs::remove_file(fixture.path("leader")).unwrap();
    eventually("the standby serves", || is_ready_leader(&standby));
    leader.wait_for_log("the work has not been ready for --unready-timeout");
}

#[test]
#[ignore = "tier 2"]
fn unready_job_is_not_handed_over() {
    let fixture = ExecFixture::new(LONG_TTL);
    let never = file_probe(&fixture, "never", 1);
    let options =
        ["--readiness-probe", &never, "--trial-timeout=1s", "--unready-timeout=1s", "--on-exit=exit"];
    let _both = leader_and_standby(|name| fixture.launch(name, &options, WORK_SCRIPT));
    wait_until_eligible(&fixture, "standby");
    eventually("it runs", || !fixture.read_file("events").is_empty());
    throughout(Duration::from_secs(4), || assert_eq!(fixture.read_file("events"), "start\n"));
}

/// Asserts that the command and the route refuse to move `election` from `leader` to `target`, also in a dry
/// run.
fn assert_refused(fixture: &ExecFixture, leader: &Agent, election: &str, reason: &str) {
    let post = |more| post_switchover(leader.address, &format!("target&election={election}{more}"));
    eventually("a dry run is refused", || post("&dryRun=true").contains(reason));
    let response = post("");
    assert!(response.starts_with("HTTP/1.1 409") && response.contains(reason), "{response}");

    for more in [&["--dry-run"][..], &[]] {
        let mut command = quorate_with_long_timeout(
            &["switchover", "--to=target", "--election", election],
            &fixture.voters,
        );
        let message = outcome(command.args(more).output().unwrap()).unwrap_err();
        assert!(message.contains(reason), "{message}");
    }
}

#[test]
#[ignore = "tier 2"]
fn switchover_refuses_holder_of_another_slot() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [leader, _target] = ["leader", "target"].map(|name| {
        let agent = fixture.exec(name, &["--limit=2"], WORK_SCRIPT);
        agent.wait_for_log("command started");
        agent
    });
    assert_refused(&fixture, &leader, "orders", "it holds slot 1");
    assert!(!leader.log().contains("command ended"));
}

#[test]
#[ignore = "tier 2"]
fn switchover_refuses_member_only_for_shard_in_backoff() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = [
        "--health-cmd=test $QUORATE_IDENTITY/$QUORATE_ELECTION != target/shard-0",
        "--health-interval=500ms",
        "--health-timeout=1m",
        "--health-start-period=0",
        "--health-backoff=1h",
    ];
    let start = |name| fixture.launch(name, &options, WORK_SCRIPT).election("shard-{0..3}").start();
    let target = start("target");
    target.wait_for_log("the work is unhealthy");
    let leader = start("leader");
    eventually("it takes the shard", || leader.code("/readyz?role=leader&election=shard-0") == 200);
    assert_refused(&fixture, &leader, "shard-0", "backoff");

    for to in ["leader", "target"] {
        eventually("another shard moves", || {
            post_switchover(leader.address, &format!("{to}&election=shard-1")).starts_with("HTTP/1.1 200")
        });
    }
}

#[test]
#[ignore = "tier 2"]
fn switchover_to_leader_ignores_status_of_crashed_namesake() {
    let fixture = ExecFixture::new(LONG_TTL);
    // A real crash would leave a random ID. This one is listed first.
    let crashed =
        serde_json::json!({"identity": "one", "heartbeat": 7, "leads": true, "work": {"leads": []}});
    let notes = serde_json::json!([["0", crashed.to_string(), 9_999_999_999_999_u64]]).to_string();
    for server in &fixture.voters.servers {
        server.command(&["SET", "quorate:{orders}:notes:candidates", &notes]).unwrap();
    }
    let agent = fixture.exec("one", &["--readiness-probe", &file_probe(&fixture, "ready", 1)], WORK_SCRIPT);
    agent.wait_for_log("command started");
    wait_until_eligible(&fixture, "one");

    // The work gets ready while the command waits.
    let (code, message) = thread::scope(|scope| {
        let waiting = scope.spawn(|| switch_over(&fixture, "one", &["--ready-timeout=1m"]));
        throughout(Duration::from_secs(6), || assert!(!waiting.is_finished()));
        fs::write(fixture.path("ready"), "").unwrap();
        waiting.join().unwrap()
    });
    assert!(code == Some(0) && message.contains("leads already"), "{message}");
    let response = post_switchover(agent.address, "one");
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}
