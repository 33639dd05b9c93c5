//! The fence kills the command in time when processes of Quorate are stopped, frozen or killed: one of them,
//! or all.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_testkit::candidate::{Agent, Launch, boot_time, children, count, eventually, throughout};

use crate::TTL;
use crate::harness::{
    ExecFixture, PID_NAMESPACE, PROCESS_GROUP, Process, TREE_MEMBERS, elector, heartbeat_command,
    isolation_modes, print_heartbeat_offset, send_signal,
};
use crate::protection::freezer::Freezer;
use crate::protection::freezer::Version::{self, V1, V2};

struct ProcessTree {
    fixture: ExecFixture,
    agent: Agent,
}

impl ProcessTree {
    /// Starts `exec` with extra variables, and under the wrapper program `under` if there is one.
    fn start(isolation: &[&str], environment: &[(&str, &str)], under: Option<(&str, &[&str])>) -> Self {
        let fixture = ExecFixture::with_wide_fence_margin();
        let launch = fixture.launch("one", isolation, &heartbeat_command("family"));
        let launch = environment.iter().fold(launch, |launch, (name, value)| launch.environment(name, value));
        let agent = match under {
            Some((program, arguments)) => launch.wrapped_in(program, arguments).start(),
            None => launch.start(),
        };
        fixture.wait_for_file("ready");
        eventually("the file says that it leads", || fixture.lease_deadline("one").is_some());
        Self { fixture, agent }
    }

    /// Suspends the process right after a renewal.
    fn stop(&self, pid: Pid) {
        self.fixture.wait_for_renewal("one");
        send_signal(pid, Signal::SIGSTOP);
    }

    /// Asserts that no process of the work runs at or after `until`, and that none is left.
    fn assert_dies_within_lease(&self) {
        self.fixture.assert_work_ends_within_lease(&self.agent, &TREE_MEMBERS);
    }

    /// Asserts that the command does not run at or after `until` and is dead. Ignores the other processes.
    fn assert_command_dies_within_lease(&self) {
        let is_dead = || {
            let beaters = self
                .fixture
                .work_processes("one")
                .into_iter()
                .filter(|process| process.line.contains("beater.py"));
            beaters.count() < TREE_MEMBERS.len()
        };
        let until = self.fixture.lease_deadline_when("one", "the command is dead", is_dead);
        print_heartbeat_offset(
            "command",
            "the end of validity",
            self.fixture.last_heartbeat("command"),
            until,
        );
        assert!(self.fixture.last_heartbeat("command") < until);
    }

    /// `at` is when the suspended or frozen work resumes, together with Quorate's processes.
    fn assert_dies_on_resume(self, at: Duration) {
        let fixture = self.wait_for_exit(75);
        for name in TREE_MEMBERS {
            print_heartbeat_offset(name, "running again", fixture.last_heartbeat(name), at);
        }
    }

    /// Waits for the guardian, which exits last.
    fn wait_for_exit(self, code: i32) -> ExecFixture {
        let last = self.fixture.last_heartbeat("command");
        let (ended, log) = self.agent.wait_for_exit();
        assert_eq!((ended, count(&log, "the elector was killed")), (Some(code), 1), "{log}");
        assert!(self.fixture.work_processes("one").is_empty());
        assert_eq!(self.fixture.last_heartbeat("command"), last, "it was dead");
        assert!(!self.fixture.path("status.one").exists(), "nobody leads by this file");
        self.fixture
    }
}

#[test]
#[ignore = "tier 2"]
fn work_dies_within_lease_when_elector_is_suspended() {
    for isolation in isolation_modes() {
        let tree = ProcessTree::start(&isolation, &[], None);
        tree.stop(elector(&tree.agent));
        tree.assert_dies_within_lease();
        tree.wait_for_exit(75);
    }
}

#[test]
#[ignore = "tier 2"]
fn work_dies_immediately_when_elector_is_killed() {
    for isolation in isolation_modes() {
        let tree = ProcessTree::start(&isolation, &[], None);
        tree.fixture.wait_for_renewal("one");
        let until = tree.fixture.lease_deadline("one").unwrap();
        send_signal(elector(&tree.agent), Signal::SIGKILL);
        // Its file goes with it, perhaps before it can be read.
        eventually("nothing is left", || tree.fixture.work_processes("one").is_empty());
        assert!(boot_time() < until, "it did not wait for the end of validity");
        for name in TREE_MEMBERS {
            print_heartbeat_offset(name, "the end of validity", tree.fixture.last_heartbeat(name), until);
            assert!(tree.fixture.last_heartbeat(name) < until, "{name}");
        }
        tree.wait_for_exit(75);
    }
}

/// Nobody of ours is left to kill: the kernel ends the command's group, and in a namespace all of it.
#[test]
#[ignore = "tier 2"]
fn kernel_kills_command_when_guardian_and_elector_die() {
    for isolation in isolation_modes() {
        let tree = ProcessTree::start(&isolation, &[], None);
        let until = tree.fixture.lease_deadline("one").unwrap();
        let guardian = tree.agent.pid();
        let elector = elector(&tree.agent);
        let killed = boot_time();
        kill_together(&[guardian, elector]);
        let left = if isolation == PID_NAMESPACE { 0 } else { ["apart"].len() };
        eventually("that is all", || tree.fixture.work_processes("one").len() == left);
        let name = if isolation == PID_NAMESPACE { "apart" } else { "orphan" };
        print_heartbeat_offset(name, "the kill", tree.fixture.last_heartbeat(name), killed);
        assert!(tree.fixture.last_heartbeat(name) < until);
        tree.fixture
            .work_processes("one")
            .into_iter()
            .for_each(|process| send_signal(process.pid, Signal::SIGKILL));
    }
}

/// None of them sees another one die.
fn kill_together(pids: &[Pid]) {
    for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
        for &pid in pids {
            // The death of a parent may have ended it.
            _ = kill(pid, signal);
        }
    }
}

fn quorate_family(pid: Pid) -> Vec<Pid> {
    let is_quorate =
        fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.starts_with("quorate"));
    is_quorate.then_some(pid).into_iter().chain(children(pid).into_iter().flat_map(quorate_family)).collect()
}

#[test]
#[ignore = "tier 2"]
fn child_of_script_dies_when_ordinary_user_kills_quorate_by_name() {
    // The child closes all descriptors that it may have inherited, and ignores SIGIO.
    let child = "bash -c 'for n in {3..255}; do eval \"exec $n>&-\"; done; trap \"\" IO; echo >>begun; exec sleep 600'";
    let script = format!("{child}; exit");
    let second_run = format!("test -e ran || exec touch ran; {script}");
    let promote = format!("--promote=cd \"$DIRECTORY\"; {child} 2>/dev/null &");
    for (election, options, line, children) in [
        ("orders", &[][..], script.as_str(), 1),
        ("orders", &["--once"], &script, 1),
        ("orders", &["--on-exit=restart"], &second_run, 1),
        ("orders", &["--on-exit=exit"], &format!("{child} &"), 1),
        ("orders", &[&promote, "--demote=true"], &script, 2),
        ("shard-{0..1}", &[], &script, 2),
    ] {
        let fixture = ExecFixture::new(crate::LONG_TTL);
        let launch = fixture
            .launch("one", options, line)
            .election(election)
            .environment("DIRECTORY", &fixture.file(""));
        let agent = fixture.as_ordinary_user(launch).start();
        eventually("the children run", || fixture.read_file("begun").len() == children);
        let sleeps =
            || fixture.work_processes("one").iter().filter(|one| one.line.starts_with("sleep")).count();
        eventually("they have settled", || sleeps() == children);
        kill_together(&quorate_family(agent.pid()));
        eventually(&format!("nothing is left of {election} {options:?}"), || {
            fixture.work_processes("one").is_empty()
        });
    }
}

/// Without its guardian, the elector shuts down as if it had been asked to.
#[test]
#[ignore = "tier 2"]
fn elector_stops_work_and_releases_when_guardian_dies() {
    for isolation in isolation_modes() {
        let tree = ProcessTree::start(&isolation, &[], None);
        send_signal(tree.agent.pid(), Signal::SIGKILL);
        eventually("nothing is left", || tree.fixture.work_processes("one").is_empty());
        eventually("a majority is released", || tree.fixture.voters_held() <= 1);
    }
}

/// A container's entry point is PID 1, for which the kernel drops the SIGKILL of a timer.
#[test]
#[ignore = "tier 2"]
fn watchdog_fires_when_exec_is_pid_1() {
    // Without a /proc of its own, whose numbers are then others than those of the namespace; and with one.
    if !isolation_modes().contains(&PID_NAMESPACE) {
        return;
    }
    for (options, isolation) in [
        (&["--pid", "--fork", "--kill-child"][..], PROCESS_GROUP),
        (&["--pid", "--fork", "--kill-child", "--mount-proc"], PROCESS_GROUP),
        (&["--pid", "--fork", "--kill-child", "--mount-proc"], PID_NAMESPACE),
    ] {
        let tree = ProcessTree::start(&isolation, &[], Some(("unshare", options)));
        let guardian = children(tree.agent.pid())[0];
        assert!(nspid_line(guardian).ends_with("\t1"), "{}", nspid_line(guardian));
        tree.stop(children(guardian)[0]);
        tree.assert_dies_within_lease();
        tree.wait_for_exit(75);
    }
}

/// The PIDs of a process, from the test's PID namespace to its own.
fn nspid_line(pid: Pid) -> String {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    status.lines().find(|line| line.starts_with("NSpid:")).unwrap().to_owned()
}

/// The guardian, the elector, and Quorate's processes between them and the work.
fn quorate_pids(tree: &ProcessTree) -> Vec<Pid> {
    let guardian = tree.agent.pid();
    let elector = elector(&tree.agent);
    let work: Vec<_> = tree.fixture.work_processes("one").into_iter().map(|process| process.pid).collect();
    let below = children(elector).into_iter().flat_map(|keeper| [vec![keeper], children(keeper)].concat());
    [guardian, elector].into_iter().chain(below.filter(|pid| !work.contains(pid))).collect()
}

/// Quorate's processes and those of the work.
fn all_pids(tree: &ProcessTree) -> Vec<Pid> {
    let work = tree.fixture.work_processes("one").into_iter().map(|process| process.pid);
    work.chain(quorate_pids(tree)).collect()
}

/// Starts a process tree, and freezes the chosen processes just after a renewal. `None` if the freezer is
/// unavailable.
fn start_frozen(
    version: Version,
    name: &str,
    isolation: [&str; 2],
    select_pids: fn(&ProcessTree) -> Vec<Pid>,
) -> Option<(Freezer, ProcessTree)> {
    let freezer = Freezer::new(version, &format!("{name}-{}", isolation[1]))?;
    let tree = ProcessTree::start(&isolation, &[], None);
    for pid in select_pids(&tree) {
        freezer.add(pid);
    }
    tree.fixture.wait_for_renewal("one");
    freezer.freeze();
    Some((freezer, tree))
}

#[test]
#[ignore = "tier 2"]
fn command_dies_within_lease_when_all_processes_are_suspended() {
    for isolation in isolation_modes() {
        let tree = ProcessTree::start(&isolation, &[], None);
        let all_pids = all_pids(&tree);

        tree.stop(elector(&tree.agent));
        for pid in all_pids {
            send_signal(pid, Signal::SIGSTOP);
        }
        if isolation == PID_NAMESPACE {
            tree.assert_dies_within_lease();
        } else {
            tree.assert_command_dies_within_lease();
        }

        // Everybody else is as stopped as before, and does nothing. The worst that can be: they run again
        // before our guardian does.
        let stopped: Vec<_> =
            tree.fixture.work_processes("one").into_iter().map(|process| process.pid).collect();
        let again = boot_time();
        for pid in stopped {
            send_signal(pid, Signal::SIGCONT);
        }
        send_signal(tree.agent.pid(), Signal::SIGCONT);
        tree.assert_dies_on_resume(again);
    }
}

#[test]
#[ignore = "tier 2"]
fn work_dies_within_lease_when_elector_is_frozen() {
    for isolation in isolation_modes() {
        let Some((_freezer, tree)) =
            start_frozen(V2, "elector", isolation, |tree| vec![elector(&tree.agent)])
        else {
            return;
        };
        tree.assert_dies_within_lease();
        tree.wait_for_exit(75);
    }
}

/// A freezer of version 1 keeps the kill of the elector's own timer back.
#[test]
#[ignore = "tier 2"]
fn guardian_kills_work_when_cgroup_v1_freezes_elector() {
    for isolation in isolation_modes() {
        let Some((freezer, tree)) = start_frozen(V1, "elector", isolation, |tree| vec![elector(&tree.agent)])
        else {
            return;
        };
        tree.assert_dies_within_lease();
        freezer.thaw();
        tree.wait_for_exit(75);
    }
}

/// Tests the guardian's kill on machines without a cgroup v1 freezer, too.
#[test]
#[ignore = "tier 2"]
fn guardian_kills_work_when_elector_has_no_timer() {
    for isolation in isolation_modes() {
        let tree = ProcessTree::start(&isolation, &[("PLANTED_FENCE_WITHOUT_TIMER", "1")], None);
        // Moved in time, the fence does not fall.
        let first = tree.fixture.lease_deadline("one");
        eventually("it leads on", || tree.fixture.lease_deadline("one").min(Some(boot_time())) > first);
        tree.stop(elector(&tree.agent));
        tree.assert_dies_within_lease();
        tree.wait_for_exit(75);
    }
}

#[test]
#[ignore = "tier 2"]
fn work_frozen_by_cgroup_v1_dies_at_thaw() {
    for isolation in isolation_modes() {
        let Some((freezer, tree)) = start_frozen(V1, "tree", isolation, all_pids) else { return };
        let until = tree.fixture.lease_deadline("one");
        eventually("the lease lapses", || Some(boot_time()) > until);
        let again = boot_time();
        let work = tree.fixture.work_processes("one");
        freezer.thaw();
        eventually("nothing is left", || work.iter().all(Process::is_dead));
        tree.assert_dies_on_resume(again);
    }
}

#[test]
#[ignore = "tier 2"]
fn command_dies_within_lease_when_all_processes_are_frozen() {
    for isolation in isolation_modes() {
        let Some((freezer, tree)) = start_frozen(V2, "tree", isolation, all_pids) else { return };
        if isolation == PID_NAMESPACE {
            tree.assert_dies_within_lease();
        } else {
            tree.assert_command_dies_within_lease();
        }
        let again = boot_time();
        freezer.thaw();
        tree.assert_dies_on_resume(again);
    }
}

#[test]
#[ignore = "tier 2"]
fn without_watchdog_work_outlives_lease_of_suspended_elector() {
    let fixture = ExecFixture::new(TTL);
    let agent =
        fixture.exec("one", &["--watchdog", "none", "--pid-namespace", "never"], &heartbeat_command(""));
    fixture.wait_for_file("ready");
    let elector = elector(&agent);
    fixture.wait_for_renewal("one");
    send_signal(elector, Signal::SIGSTOP);
    let until = fixture.lease_deadline("one").unwrap();
    eventually("it acts on: this is what the fence is for", || fixture.last_heartbeat("command") > until);
    // It may be elected again at once, and begin anew.
    let work = fixture.work_processes("one");
    send_signal(elector, Signal::SIGCONT);
    eventually("once it runs it kills", || work.iter().all(Process::is_dead));
    drop(agent);
}

/// `run` with a watchdog: who runs stays and campaigns again, who does not is killed.
#[test]
fn run_supports_kill_and_exit_watchdogs() {
    let fixture = ExecFixture::new(TTL);
    let candidate = |fence: &str| {
        let launch = Launch::new(fence, fixture.voters.urls().into_iter().take(3), TTL);
        launch
            .flag("--watchdog", fence)
            // A process that runs has half of the margin to lower the fence.
            .environment("QUORATE_TIMING_FENCE_MARGIN", "750ms")
            .environment("QUORATE_TIMING_STOP_GRACE", "250ms")
            .flag("--status-file", &fixture.file(&format!("status.{fence}")))
            .start()
    };

    let agent = candidate("kill");
    eventually("it leads", || agent.leads());
    fixture.voters.stop(0..2);
    eventually("it lapses", || agent.status()["role"] == "standby");
    fixture.voters.resume(0..2);
    eventually("it leads again", || agent.leads());

    let elector = elector(&agent);
    fixture.wait_for_renewal("kill");
    send_signal(elector, Signal::SIGSTOP);
    let until = fixture.lease_deadline("kill").unwrap();
    let (code, log) = agent.wait_for_exit();
    assert_eq!((code, count(&log, "the elector was killed by its timer")), (Some(75), 1), "{log}");
    assert!(boot_time() < until + TTL);

    let agent = candidate("exit");
    eventually("it leads", || agent.leads());
    fixture.voters.stop(0..2);
    assert_eq!(agent.wait_for_exit().0, Some(75), "it ends at hard");
    fixture.voters.resume(0..2);
}

#[test]
#[ignore = "tier 2"]
fn candidate_survives_as_standby_after_spawn_failure() {
    let fixture = ExecFixture::new(TTL);
    // The program starts each command through itself, which fails once its file is not executable.
    let program = fixture.path("quorate");
    assert!(Command::new("cp").arg(env!("CARGO_BIN_EXE_quorate")).arg(&program).status().unwrap().success());
    let healthy = fixture.exec("healthy", &PROCESS_GROUP, "exec sleep 1000");
    eventually("the healthy one leads", || healthy.leads());
    let broken = fixture.launch("broken", &PROCESS_GROUP, "exec sleep 1000").with_program(&program).start();
    eventually("the broken one stands by", || broken.sees_leader("healthy"));
    fs::set_permissions(&program, fs::Permissions::from_mode(0o600)).unwrap();
    healthy.terminate();
    eventually("the start fails", || broken.log().contains("the command cannot be started"));
    fixture.run_cli(&["pause", "--for=1m"]);
    throughout(TTL, || assert_eq!(broken.code("/livez"), 200));
    assert_eq!(broken.terminate().0, Some(0));
}
