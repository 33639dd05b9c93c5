//! Work that changes to a user whom `exec` may not signal.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use nix::sys::signal::{Signal, kill};
use quorate_testkit::candidate::{Agent, Launch, boot_time, children, count, eventually, log_lines, since};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, PID_NAMESPACE, PROCESS_GROUP, elector, isolation_modes, send_signal};

/// Work that writes the time of its last heartbeat, in seconds since the boot.
const WORK_SCRIPT: &str = "exec setpriv --reuid 65534 --regid 65534 --clear-groups \
    sh -c 'while read now _ </proc/uptime && echo $now >> acts; do sleep 0.02; done'";
/// Not as root, for whom the kernel kills the command's process group even without that capability.
const WITHOUT_CAP_KILL: [&str; 4] = [
    "setpriv",
    "--reuid=65533",
    "--inh-caps=+setuid,+setgid,+dac_override,+sys_admin,+sys_nice",
    "--ambient-caps=+setuid,+setgid,+dac_override,+sys_admin,+sys_nice",
];
const CONTAINER: [&str; 5] = ["unshare", "--kill-child", "--pid", "--mount-proc", "--fork"];
/// Process 1 ends with its child, as tini does.
const INIT: [&str; 4] = ["sh", "-c", "\"$@\"; exit", "sh"];
const SET: &str = "shard-{0..1}";
const CANNOT_KILL_MESSAGE: &str = "no permission to kill processes of the command";

fn is_root() -> bool {
    isolation_modes().contains(&PID_NAMESPACE)
}

fn start(fixture: &ExecFixture, launch: Launch, wrapper: &[&str]) -> Agent {
    fs::set_permissions(fixture.path(""), Permissions::from_mode(0o777)).unwrap();
    let wrapper = [wrapper, &WITHOUT_CAP_KILL].concat();
    let agent = launch.wrapped_in(wrapper[0], &wrapper[1..]).start();
    eventually("it works", || !fixture.read_file("acts").is_empty());
    agent
}

/// The end of the last lease in the status file, in seconds since the boot.
fn lease_end(fixture: &ExecFixture) -> f64 {
    let status = fixture.read_file("status.one");
    let deadlines = status.split("\"bootDeadlineNs\":").skip(1);
    let deadlines = deadlines.filter_map(|rest| rest.split([',', '}']).next()?.parse::<f64>().ok());
    deadlines.fold(0.0, f64::max) / 1e9
}

fn assert_work_ends_within_its_lease(fixture: &ExecFixture, agent: Agent, fault: impl FnOnce(&Agent)) {
    eventually("the lease is shown", || lease_end(fixture) > 0.0);
    let mut end = lease_end(fixture);
    fault(&agent);
    eventually("the work has ended", || {
        end = end.max(lease_end(fixture));
        fixture.work_processes("one").is_empty()
    });
    let (code, log) = agent.wait_for_exit();
    let last: f64 = fixture.read_file("acts").lines().last().unwrap().parse().unwrap();
    assert!(last < end, "it acted at {last}, and its lease ended at {end}: {log}");
    assert_eq!((code, count(&log, CANNOT_KILL_MESSAGE), count(&log, "releasing")), (Some(75), 1, 0), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn container_exits_within_lease_after_quorum_loss() {
    if !is_root() {
        return;
    }
    for (election, watchdog, init) in
        [("orders", "kill", &[][..]), ("orders", "none", &INIT[..]), (SET, "kill", &INIT[..])]
    {
        let fixture = ExecFixture::with_wide_fence_margin();
        let launch = fixture
            .launch("one", &PROCESS_GROUP, WORK_SCRIPT)
            .election(election)
            .environment("QUORATE_WATCHDOG", watchdog);
        let agent = start(&fixture, launch, &[&CONTAINER, init].concat());
        assert_work_ends_within_its_lease(&fixture, agent, |_| fixture.voters.stop(0..2));
        fixture.voters.resume(0..2);
    }
}

#[test]
#[ignore = "tier 2"]
fn container_exits_within_lease_when_elector_is_suspended() {
    if !is_root() {
        return;
    }
    for election in ["orders", SET] {
        let fixture = ExecFixture::with_wide_fence_margin();
        let agent = start(
            &fixture,
            fixture.launch("one", &PROCESS_GROUP, WORK_SCRIPT).election(election),
            &CONTAINER,
        );
        // The first child of `unshare` is the guardian.
        let suspend = |agent: &Agent| send_signal(children(elector(agent))[0], Signal::SIGSTOP);
        assert_work_ends_within_its_lease(&fixture, agent, suspend);
    }
}

#[test]
#[ignore = "tier 2"]
fn pid_1_with_unkillable_work_exits_without_release() {
    if !is_root() {
        return;
    }
    for election in ["orders", SET] {
        let fixture = ExecFixture::new(LONG_TTL);
        let launch = fixture.launch("one", &PROCESS_GROUP, WORK_SCRIPT).election(election);
        let agent = start(&fixture, launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "300ms"), &CONTAINER);
        let commands = if election == SET { 2 } else { 1 };
        eventually("all have changed their user", || {
            count(&agent.log(), "no permission to signal") == commands
        });
        assert_work_ends_within_its_lease(&fixture, agent, |agent| {
            send_signal(children(agent.pid())[0], Signal::SIGTERM);
        });
    }
}

#[test]
fn pid_namespace_kills_work_of_other_user() {
    if !is_root() {
        return;
    }
    let fixture = ExecFixture::with_wide_fence_margin();
    let agent = start(&fixture, fixture.launch("one", &PID_NAMESPACE, WORK_SCRIPT), &[]);
    fixture.voters.stop(0..2);
    agent.wait_for_log("command ended");
    fixture.voters.resume(0..2);
    eventually("it works again", || count(&agent.log(), "command started") > 1);
}

/// Work cannot be killed if, for example, an ordinary user runs it with sudo.
#[test]
fn unkillable_work_warns_early_and_exits_at_lease_end() {
    if !is_root() {
        return;
    }
    let fixture = ExecFixture::with_wide_fence_margin();
    // Without the pipes of the log, whose end the test waits for. The work ends when its directory is
    // removed.
    let agent =
        start(&fixture, fixture.launch("one", &PROCESS_GROUP, &format!("{WORK_SCRIPT} >/dev/null")), &[]);
    let early = agent.wait_for_log("no permission to signal processes of the command");
    assert!(early[0]["remedy"].as_str().unwrap().contains("capability KILL"), "{early:?}");
    fixture.voters.stop(0..2);
    let (code, log) = agent.wait_for_exit();
    fixture.work_processes("one").iter().for_each(|process| _ = kill(process.pid, Signal::SIGKILL));
    fixture.voters.resume(0..2);
    assert_eq!(
        (code, log_lines(&log, CANNOT_KILL_MESSAGE).len(), count(&log, "no permission to signal")),
        (Some(75), 1, 1),
        "{log}"
    );
}

#[test]
#[ignore = "tier 2"]
fn job_leaving_unkillable_daemon_keeps_exit_code_and_minimum_hold() {
    if !is_root() {
        return;
    }
    // The last is no daemon, and so is a part of the job.
    for (wrapper, own_code, expected) in [(&CONTAINER[..], 7, 7), (&[], 7, 7), (&[], 0, 124)] {
        let fixture = ExecFixture::new(LONG_TTL);
        let options = ["--acquire-timeout=0", "--on-exit=exit", "--children-timeout=0", "--hold-at-least=3s"];
        let line =
            format!("{WORK_SCRIPT} >/dev/null & until test -s acts; do sleep 0.02; done; exit {own_code}");
        let begun = boot_time();
        let (code, log) =
            start(&fixture, fixture.launch("one", &[&PROCESS_GROUP[..], &options].concat(), &line), wrapper)
                .wait_for_exit();
        assert_eq!(
            (code, count(&log, CANNOT_KILL_MESSAGE), count(&log, "releasing")),
            (Some(expected), 1, 0),
            "{log}"
        );
        assert!(since(begun).as_secs() >= 3);
    }
}
