//! Work that changes to a user whom `exec` may not signal.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use nix::sys::signal::{Signal, kill};
use quorate_testkit::candidate::{Agent, Launch, boot, children, count, eventually, lines, since};

use crate::STEADY;
use crate::harness::{GROUP, NAMESPACE, Stage, elector, send, shelters};

/// Notes when it last acted, in seconds since the boot.
const WORK: &str = "exec setpriv --reuid 65534 --regid 65534 --clear-groups \
    sh -c 'while read now _ </proc/uptime && echo $now >> acts; do sleep 0.02; done'";
const WITHOUT_KILL: [&str; 5] = ["setpriv", "--bounding-set", "-kill", "--inh-caps", "-kill"];
const CONTAINER: [&str; 5] = ["unshare", "--kill-child", "--pid", "--mount-proc", "--fork"];
/// Process 1 ends with its child, as tini does.
const INIT: [&str; 4] = ["sh", "-c", "\"$@\"; exit", "sh"];
const SET: &str = "shard-{0..1}";
const EXITING: &str = "no permission to kill processes of the command";

fn is_root() -> bool {
    shelters().contains(&NAMESPACE)
}

fn start(stage: &Stage, launch: Launch, around: &[&str]) -> Agent {
    fs::set_permissions(stage.path(""), Permissions::from_mode(0o777)).unwrap();
    let around = [around, &WITHOUT_KILL].concat();
    let agent = launch.under(around[0], &around[1..]).start();
    eventually("it works", || !stage.text("acts").is_empty());
    agent
}

/// The end of the last lease in the status file, in seconds since the boot.
fn lease_end(stage: &Stage) -> f64 {
    let status = stage.text("status.one");
    let deadlines = status.split("\"bootDeadlineNs\":").skip(1);
    let deadlines = deadlines.filter_map(|rest| rest.split([',', '}']).next()?.parse::<f64>().ok());
    deadlines.fold(0.0, f64::max) / 1e9
}

fn assert_work_ends_within_its_lease(stage: &Stage, agent: Agent, fault: impl FnOnce(&Agent)) {
    eventually("the lease is shown", || lease_end(stage) > 0.0);
    let mut end = lease_end(stage);
    fault(&agent);
    eventually("the work has ended", || {
        end = end.max(lease_end(stage));
        stage.work("one").is_empty()
    });
    let (code, log) = agent.ended();
    let last: f64 = stage.text("acts").lines().last().unwrap().parse().unwrap();
    assert!(last < end, "it acted at {last}, and its lease ended at {end}: {log}");
    assert_eq!((code, count(&log, EXITING), count(&log, "releasing")), (Some(75), 1, 0), "{log}");
}

#[test]
#[ignore = "slow"]
fn a_container_that_loses_its_voters_exits_before_its_lease_ends() {
    if !is_root() {
        return;
    }
    for (election, watchdog, init) in
        [("orders", "kill", &[][..]), ("orders", "none", &INIT[..]), (SET, "kill", &INIT[..])]
    {
        let stage = Stage::for_killing();
        let launch =
            stage.launch("one", &GROUP, WORK).election(election).environment("QUORATE_WATCHDOG", watchdog);
        let agent = start(&stage, launch, &[&CONTAINER, init].concat());
        assert_work_ends_within_its_lease(&stage, agent, |_| stage.voters.stop(0..2));
        stage.voters.resume(0..2);
    }
}

#[test]
#[ignore = "slow"]
fn a_container_whose_elector_is_suspended_exits_before_its_lease_ends() {
    if !is_root() {
        return;
    }
    for election in ["orders", SET] {
        let stage = Stage::for_killing();
        let agent = start(&stage, stage.launch("one", &GROUP, WORK).election(election), &CONTAINER);
        // The first child of `unshare` is the guardian.
        let suspend = |agent: &Agent| send(children(elector(agent))[0], Signal::SIGSTOP);
        assert_work_ends_within_its_lease(&stage, agent, suspend);
    }
}

#[test]
#[ignore = "slow"]
fn process_1_ends_a_handover_by_exiting_and_does_not_release() {
    if !is_root() {
        return;
    }
    for election in ["orders", SET] {
        let stage = Stage::new(STEADY);
        let launch = stage.launch("one", &GROUP, WORK).election(election);
        let agent = start(&stage, launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "300ms"), &CONTAINER);
        let commands = if election == SET { 2 } else { 1 };
        eventually("all have changed their user", || {
            count(&agent.log(), "no permission to signal") == commands
        });
        assert_work_ends_within_its_lease(&stage, agent, |agent| {
            send(children(agent.pid())[0], Signal::SIGTERM);
        });
    }
}

#[test]
fn in_a_pid_namespace_of_its_own_such_work_is_killed_and_exec_goes_on() {
    if !is_root() {
        return;
    }
    let stage = Stage::for_killing();
    let agent = start(&stage, stage.launch("one", &NAMESPACE, WORK), &[]);
    stage.voters.stop(0..2);
    agent.logged("command ended");
    stage.voters.resume(0..2);
    eventually("it works again", || count(&agent.log(), "command started") > 1);
}

/// As an ordinary user has it with sudo.
#[test]
fn on_a_host_the_remedy_is_logged_while_all_is_well_and_exec_exits_when_the_lease_ends() {
    if !is_root() {
        return;
    }
    let stage = Stage::for_killing();
    // Without the pipes of the log, whose end the test waits for. The work ends when its directory is removed.
    let agent = start(&stage, stage.launch("one", &GROUP, &format!("{WORK} >/dev/null")), &[]);
    let early = agent.logged("no permission to signal processes of the command");
    assert!(early[0]["remedy"].as_str().unwrap().contains("capability KILL"), "{early:?}");
    stage.voters.stop(0..2);
    let (code, log) = agent.ended();
    stage.work("one").iter().for_each(|process| _ = kill(process.pid, Signal::SIGKILL));
    stage.voters.resume(0..2);
    assert_eq!(
        (code, lines(&log, EXITING).len(), count(&log, "no permission to signal")),
        (Some(75), 1, 1),
        "{log}"
    );
}

#[test]
#[ignore = "slow"]
fn a_job_that_leaves_such_a_daemon_behind_ends_with_its_own_code_after_its_hold() {
    if !is_root() {
        return;
    }
    for around in [&CONTAINER[..], &[]] {
        let stage = Stage::new(STEADY);
        let options = ["--acquire-timeout=0", "--on-exit=exit", "--children-timeout=0", "--hold-at-least=3s"];
        let line = format!("{WORK} >/dev/null & until test -s acts; do sleep 0.02; done; exit 7");
        let begun = boot();
        let (code, log) =
            start(&stage, stage.launch("one", &[&GROUP[..], &options].concat(), &line), around).ended();
        assert_eq!((code, count(&log, EXITING), count(&log, "releasing")), (Some(7), 1, 0), "{log}");
        assert!(since(begun).as_secs() >= 3);
    }
}
