//! Activities that do not stop: once the work has ended, none holds the lease for longer than the drain timeout.

use std::fs;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, boot_time, count, eventually, log_lines, throughout};
use quorate_testkit::wall_clock::compile_preload_library;

use crate::harness::{ExecFixture, PID_NAMESPACE, PROCESS_GROUP, isolation_modes, send_signal};
use crate::protection::freezer::{Freezer, Version};
use crate::{LONG_TTL, TTL};

static HUNG_FILES: LazyLock<PathBuf> = LazyLock::new(|| compile_preload_library("hung_files"));

const DRAIN_TIMEOUT: &str = "QUORATE_TIMING_DRAIN_TIMEOUT";
const SET: &str = "shard-{0..1}";
/// Runs until the test creates the file `end`.
const WORK_SCRIPT: &str = "touch ready.$QUORATE_ELECTION; until test -e end; do sleep 0.05; done";

fn run(fixture: &ExecFixture, identity: &str) -> Launch {
    Launch::new(identity, fixture.voters.urls(), TTL)
        .flag("--status-file", &fixture.file(&format!("status.{identity}")))
}

fn start(launch: Launch) -> Agent {
    launch.preload(&HUNG_FILES).environment(DRAIN_TIMEOUT, "1s").start()
}

fn hang(fixture: &ExecFixture, file: &str) {
    fs::write(fixture.path(&format!("{file}.hangs")), "").unwrap();
}

fn recover(fixture: &ExecFixture, file: &str) {
    fs::remove_file(fixture.path(&format!("{file}.hangs"))).unwrap();
}

/// Does not wait for the handover.
fn resign(agent: &Agent) {
    let url = format!("http://{}/resign?forMs=1000", agent.address);
    // The response comes late, or never.
    std::thread::spawn(move || drop(ureq::post(url).send_empty()));
}

fn leads_set(agent: &Agent) -> bool {
    ["shard-0", "shard-1"].iter().all(|name| agent.code(&format!("/leaderz?election={name}&forMs=0")) == 200)
}

fn shows_stuck(agent: &Agent) -> bool {
    let metrics = agent.send_request("/metrics").1;
    metrics.lines().any(|line| line.starts_with("quorate_inert{") && line.ends_with(r#"reason="stuck"} 1"#))
}

/// Checks that the agent reports this cause, and has released nothing.
fn assert_stuck(agent: &Agent, cause: &str) {
    eventually("it is logged", || count(&agent.log(), "stuck") > 0);
    let log = agent.log();
    assert!(log_lines(&log, "stuck")[0]["cause"].as_str().unwrap().contains(cause), "{log}");
    let (code, response) = agent.send_request("/livez");
    assert!(code == 503 && response.contains("stuck"), "{response}");
    assert_eq!(count(&log, "releasing"), 0, "{log}");
    eventually("an alert would fire", || shows_stuck(agent));
}

#[test]
#[ignore = "tier 2"]
fn hung_status_file_expires_lease_and_candidate_recovers() {
    for is_exec in [false, true] {
        let fixture = ExecFixture::new(TTL);
        let one = start(if is_exec { fixture.launch("one", &[], WORK_SCRIPT) } else { run(&fixture, "one") });
        eventually("the file says that it leads", || fixture.lease_deadline("one").is_some());
        let two = run(&fixture, "two").start();
        eventually("it is seen", || two.sees_leader("one"));
        hang(&fixture, "status.one");
        if is_exec {
            fs::write(fixture.path("end"), "").unwrap();
        } else {
            resign(&one);
        }
        eventually("the other leads", || two.leads());
        assert!(fixture.lease_deadline("one").unwrap() < boot_time(), "the file still says leader");
        assert_stuck(&one, "statusFile");
        assert_eq!(one.code("/readyz"), 503);
        assert_eq!(two.terminate().0, Some(0));
        throughout(TTL / 3, || assert_eq!(count(&one.log(), "elected"), 1, "it campaigns"));
        recover(&fixture, "status.one");
        eventually("it leads again", || count(&one.log(), "elected") > 1);
        assert_eq!((one.code("/livez"), count(&one.log(), "no longer stuck")), (200, 1));
        eventually("the history says why", || one.status()["history"][0]["cause"]["kind"] == "statusFile");
        assert_eq!(one.status()["history"][0]["ended"], "lapsed");
    }
}

#[test]
#[ignore = "tier 2"]
fn hung_status_file_expires_set_leases_without_blocking_exit() {
    for is_exec in [false, true] {
        let fixture = ExecFixture::new(TTL);
        let one = start(
            if is_exec { fixture.launch("one", &[], WORK_SCRIPT) } else { run(&fixture, "one") }
                .election(SET),
        );
        eventually("it leads both", || {
            fixture.read_file("status.one").matches(r#""role":"leader""#).count() == 2
        });
        hang(&fixture, "status.one");
        if is_exec {
            fs::write(fixture.path("end"), "").unwrap();
        } else {
            resign(&one);
        }
        let two = run(&fixture, "two").election(SET).start();
        eventually("the other leads both", || leads_set(&two));
        assert_stuck(&one, "statusFile");
        throughout(TTL * 2, || assert_eq!(count(&two.log(), "handing over"), 0, "to a stuck candidate"));
        let (code, log) = one.terminate();
        assert_eq!((code, count(&log, "in jeopardy")), (Some(0), 0), "{log}");
    }
}

/// A leader with a drain timeout so long that waiting for it would be seen.
fn with_long_timeouts(launch: Launch) -> Agent {
    launch.preload(&HUNG_FILES).environment(DRAIN_TIMEOUT, "10m").start()
}

#[test]
#[ignore = "tier 2"]
fn stale_status_file_gives_up_leadership_until_writable() {
    for fault in ["status.one.hangs", "status.one.full"] {
        let fixture = ExecFixture::new(TTL);
        let one = with_long_timeouts(run(&fixture, "one"));
        eventually("the file says that it leads", || fixture.lease_deadline("one").is_some());
        let two = run(&fixture, "two").start();
        fs::write(fixture.path(fault), "").unwrap();
        eventually("the other leads", || two.leads());
        assert_stuck(&one, "statusFile hangs or fails");
        assert_eq!(count(&one.log(), "handing over: the deadline in the status file"), 1);
        eventually("the status names the file", || {
            one.status()["candidates"].to_string().contains("it cannot write its status file")
        });
        assert_eq!(two.terminate().0, Some(0));
        throughout(TTL * 3 / 2, || assert_eq!(count(&one.log(), "elected"), 1, "it campaigns"));
        fs::remove_file(fixture.path(fault)).unwrap();
        eventually("it leads again", || count(&one.log(), "elected") > 1);
        throughout(TTL * 2, || assert!(one.code("/livez") == 200 && !shows_stuck(&one)));
        assert_eq!(count(&one.log(), "handing over"), 1);
        assert_eq!(fixture.history()[0]["cause"]["kind"], "statusFile");
    }
}

/// As on a full disk, where a write succeeds now and then.
#[test]
#[ignore = "tier 2"]
fn status_names_status_file_as_cause_of_resignation() {
    let fixture = ExecFixture::new(LONG_TTL);
    let launch = Launch::new("one", fixture.voters.urls(), LONG_TTL);
    let one = with_long_timeouts(launch.flag("--status-file", &fixture.file("status.one")));
    eventually("the file says that it leads", || fixture.lease_deadline("one").is_some());
    fs::write(fixture.path("status.one.full"), "").unwrap();
    one.wait_for_log("handing over: the deadline in the status file");
    fs::remove_file(fixture.path("status.one.full")).unwrap();

    let is_unable = |why: &str| one.status()["candidates"][0]["unable"].to_string().contains(why);
    eventually("it names the cause", || is_unable("it could not write its status file"));
    assert_eq!(one.code("/livez"), 200);
    one.resign(&["--for", "1h"]);
    eventually("a request is shown as such", || is_unable("it was asked to resign"));
    eventually("the history says why", || one.status()["history"][0]["cause"]["kind"] == "statusFile");
}

#[test]
#[ignore = "tier 2"]
fn stale_status_file_hands_over_whole_set() {
    for fault in ["status.one.hangs", "status.one.full"] {
        let fixture = ExecFixture::new(TTL);
        let one = with_long_timeouts(run(&fixture, "one").election(SET));
        eventually("it leads both", || {
            fixture.read_file("status.one").matches(r#""role":"leader""#).count() == 2
        });
        fs::write(fixture.path(fault), "").unwrap();
        assert_stuck(&one, "statusFile hangs or fails");
        let two = run(&fixture, "two").election(SET).start();
        eventually("the other leads both", || leads_set(&two));
        assert_eq!(one.terminate().0, Some(0));
    }
}

#[test]
#[ignore = "tier 2"]
fn unwritable_status_file_stops_command_of_new_leader() {
    let fixture = ExecFixture::new(TTL);
    let two = run(&fixture, "two").start();
    eventually("the other leads", || two.leads());
    let one = with_long_timeouts(fixture.launch("one", &[], WORK_SCRIPT));
    eventually("it is seen", || one.sees_leader("two") && !fixture.read_file("status.one").is_empty());
    fs::write(fixture.path("status.one.full"), "").unwrap();
    two.terminate();
    assert_stuck(&one, "statusFile hangs or fails");
    assert_eq!(count(&one.log(), "command ended"), 1);
    one.terminate();
}

#[test]
fn resign_of_stuck_leader_returns_after_lease_expiry() {
    let fixture = ExecFixture::new(TTL);
    let one = start(run(&fixture, "one"));
    eventually("the file says that it leads", || fixture.lease_deadline("one").is_some());
    hang(&fixture, "status.one");
    let said = one.resign(&[]);
    assert!(said.contains("is stuck, so its lease had to expire") && !one.leads(), "{said}");
}

#[test]
#[ignore = "tier 2"]
fn slow_status_file_only_delays_release() {
    let fixture = ExecFixture::new(TTL);
    let one = run(&fixture, "one").preload(&HUNG_FILES).start();
    eventually("the file says that it leads", || fixture.lease_deadline("one").is_some());
    hang(&fixture, "status.one");
    one.signal(Signal::SIGTERM);
    throughout(TTL * 3 / 2, || assert!(one.term().is_some() && one.code("/livez") == 200));
    recover(&fixture, "status.one");
    let (code, log) = one.wait_for_exit();
    assert_eq!((code, count(&log, "released"), count(&log, "stuck")), (Some(0), 1, 0), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn hung_election_file_does_not_stop_commands() {
    let fixture = ExecFixture::new(TTL);
    fs::write(fixture.path("names"), "shard-0\n").unwrap();
    let launch = fixture.launch("one", &["--election-file", &fixture.file("names")], WORK_SCRIPT);
    let one = start(launch.without("--election=orders"));
    fixture.wait_for_file("ready.shard-0");
    hang(&fixture, "names");
    throughout(TTL * 2, || assert_eq!(count(&one.log(), "stopping the work"), 0));
    let (code, log) = one.terminate();
    assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
}

/// A freezer of version 1 keeps SIGKILL back, as a file system that hangs does.
fn assert_unkillable_process_expires_lease(name: &str, isolation: [&str; 2], is_set: bool) {
    let Some(freezer) = Freezer::new(Version::V1, &format!("{name}-{}", isolation[1])) else { return };
    let fixture = ExecFixture::new(TTL);
    let launch = fixture.launch("one", &isolation, &format!("sleep 1000 & {WORK_SCRIPT}"));
    // With one election the fence would kill the process that answers `/livez`.
    let one =
        start(if is_set { launch.election(SET) } else { launch.environment("QUORATE_WATCHDOG", "none") });
    // Dropped before the agent, which waits for the frozen process.
    let freezer = freezer;
    let left =
        || fixture.work_processes("one").into_iter().filter(|work| work.line.starts_with("sleep 1000"));
    eventually("each command has a child", || left().count() == if is_set { 2 } else { 1 });
    left().for_each(|work| freezer.add(work.pid));
    freezer.freeze();
    fs::write(fixture.path("end"), "").unwrap();
    assert_stuck(&one, "processes of the command");
    let two = if is_set { run(&fixture, "two").election(SET) } else { run(&fixture, "two") }.start();
    eventually("the other leads", || if is_set { leads_set(&two) } else { two.leads() });
    assert_eq!(count(&one.log(), "releasing"), 0);
    freezer.thaw();
    eventually("it is alive again", || one.code("/livez") == 200);
    if !is_set {
        eventually("the history says why", || fixture.history()[0]["cause"]["kind"] == "stuck");
    }
}

#[test]
#[ignore = "tier 2"]
fn process_surviving_sigkill_lets_lease_expire() {
    for isolation in isolation_modes() {
        assert_unkillable_process_expires_lease("stuck", isolation, false);
    }
}

#[test]
#[ignore = "tier 2"]
fn processes_surviving_sigkill_let_set_leases_expire() {
    for isolation in isolation_modes() {
        assert_unkillable_process_expires_lease("stuck-set", isolation, true);
    }
}

#[test]
fn job_keeps_exit_code_when_leftover_is_killed() {
    let fixture = ExecFixture::new(LONG_TTL);
    for isolation in isolation_modes() {
        let options = [&isolation[..], &["--on-exit=exit", "--children-timeout=1s"]].concat();
        let line = format!("trap '' TERM; sleep 1000 & {WORK_SCRIPT}; rm end; exit 7");
        let one = fixture.launch("one", &options, &line).start();
        fs::write(fixture.path("end"), "").unwrap();
        let (code, log) = one.wait_for_exit();
        assert_eq!((code, count(&log, "released"), count(&log, "stuck")), (Some(7), 1, 0), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn lease_is_kept_while_kill_is_not_permitted() {
    if !isolation_modes().contains(&PID_NAMESPACE) {
        return quorate_testkit::not_tested("a command of another user: run as root");
    }
    let fixture = ExecFixture::new(TTL);
    let line = "exec setpriv --reuid 65534 --regid 65534 --clear-groups sleep 60";
    let launch = fixture.launch("one", &PROCESS_GROUP, line).environment(DRAIN_TIMEOUT, "0s");
    let one = launch.wrapped_in("setpriv", &["--bounding-set", "-kill", "--inh-caps", "-kill"]).start();
    eventually("it is another user's", || {
        fixture.work_processes("one").iter().any(|work| work.line.starts_with("sleep"))
    });
    resign(&one);
    eventually("the kill is refused", || count(&one.log(), "no permission to signal") == 1);
    throughout(TTL + Duration::from_secs(2), || assert!(one.term().is_some()));
    assert_eq!(one.wait_for_log("killed processes have not exited yet").len(), 1, "{}", one.log());
    fixture.work_processes("one").into_iter().for_each(|process| send_signal(process.pid, Signal::SIGKILL));
    eventually("it releases", || count(&one.log(), "released") == 1);
    assert_eq!(count(&one.log(), "stuck"), 0);
    assert_eq!(count(&one.log(), "the work was killed"), 0, "not by Quorate");
}

#[test]
fn candidate_exits_1_when_status_file_thread_dies() {
    let fixture = ExecFixture::new(TTL);
    for name in ["orders", SET] {
        let one = start(run(&fixture, "one").election(name).environment("PLANTED_STATUS_FILE_BREAKS", "1"));
        let (code, log) = one.wait_for_exit();
        assert!(
            code == Some(1) && log.contains("the thread that writes the status file failed"),
            "{code:?}: {log}"
        );
    }
}
