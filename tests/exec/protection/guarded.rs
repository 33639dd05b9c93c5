//! How guardian and elector affect the work and the system.

use std::process::Command;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::candidate::{children, eventually, log_lines};
use quorate_testkit::process::Process;

use crate::harness::{ExecFixture, PROCESS_GROUP, STDERR_FILE, elector, isolation_modes, send_signal};
use crate::{LONG_TTL, TTL};

/// An inherited descriptor would keep one of Quorate's channels open, or let the work consume Quorate's
/// signals.
#[test]
#[ignore = "tier 2"]
fn command_inherits_no_extra_file_descriptors() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let list = r#"python3 -c 'import os; print([n for n in range(256) if os.path.exists(f"/proc/self/fd/{n}")])'"#;
        let plain = Command::new("sh").args(["-c", &format!("{list}; true")]).output().unwrap();
        let agent = fixture.exec("one", &isolation, &format!("{list} > listed; mv listed fds; sleep 60"));
        fixture.wait_for_file("fds");
        assert_eq!(fixture.read_file("fds"), String::from_utf8(plain.stdout).unwrap(), "{isolation:?}");
        assert_eq!(agent.terminate().0, Some(143));
    }
}

/// Before it listens, before it has handlers: nothing has begun that would have to be distinguished from a
/// failure.
#[test]
#[ignore = "tier 2"]
fn standby_signalled_during_startup_exits_0() {
    for (isolation, signal) in isolation_modes()
        .into_iter()
        .flat_map(|isolation| [(isolation, Signal::SIGTERM), (isolation, Signal::SIGQUIT)])
    {
        let fixture = ExecFixture::new(TTL);
        // However late we are, it does not lead yet.
        fixture.voters.stop(0..2);
        let mut child = Process(fixture.launch("one", &isolation, "sleep 60").spawn());
        let guardian = child.pid();
        let is_elector = |pid: &Pid| {
            std::fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "quorate\n")
        };
        // From the first moment at which it is called so it has begun as the elector.
        eventually("an elector", || children(guardian).iter().any(is_elector));
        send_signal(guardian, signal);
        assert_eq!(child.wait().unwrap().code(), Some(0), "{signal}");
        fixture.voters.resume(0..2);
    }
}

/// Container engines mask parts of `/proc`, which a new mount would expose.
#[test]
fn masked_proc_disables_default_pid_namespace() {
    if isolation_modes().len() < 2 {
        return;
    }
    let hide = "mount --bind /dev/null /proc/timer_list && exec \"$@\"";
    for (hidden, expected) in [(hide, false), ("exec \"$@\"", true)] {
        let fixture = ExecFixture::new(TTL);
        let launch = fixture.launch("one", &[], "sleep 60");
        let agent = launch.wrapped_in("unshare", &["--mount", "sh", "-c", hidden, "sh"]).start();
        let reported = log_lines(&agent.log(), "protections");
        assert_eq!(reported[0]["pid_namespace"], expected, "{reported:?}");
        agent.terminate();
    }
}

/// A supervisor may leave SIGCHLD ignored. The kernel then reaps children itself, and discards their exit
/// status.
#[test]
#[ignore = "tier 2"]
fn exit_code_is_propagated_when_parent_ignores_sigchld() {
    let ignoring = "import os, signal, sys; signal.signal(signal.SIGCHLD, signal.SIG_IGN); os.execv(sys.argv[1], sys.argv[1:])";
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let options = [&isolation[..], &["--on-exit", "exit"]].concat();
        let agent =
            fixture.launch("one", &options, "exit 7").wrapped_in("python3", &["-c", ignoring]).start();
        assert_eq!(agent.wait_for_exit().0, Some(7));
    }
}

/// The elector is not a foreground process of the terminal that it logs to.
#[test]
#[ignore = "tier 2"]
fn terminal_with_tostop_does_not_block_election() {
    let fixture = ExecFixture::new(LONG_TTL);
    let terminal = "import os, pty, sys; os.dup2(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND), 1); \
                    pty.spawn(['sh', '-c', 'stty tostop; exec \"$0\" \"$@\"'] + sys.argv[2:])";
    let launch = fixture.launch("one", &PROCESS_GROUP, "touch ready; sleep 60");
    let mut child =
        Process(launch.wrapped_in("python3", &["-c", terminal, &fixture.file(STDERR_FILE)]).spawn());
    fixture.wait_for_file("ready");
    // The terminal is gone with the process that made it, and so are all who were started in it.
    child.kill().unwrap();
    child.wait().unwrap();
    eventually("nothing is left", || fixture.work_processes("one").is_empty());
}

#[test]
#[ignore = "tier 2"]
fn health_checks_leak_no_descriptors() {
    let fixture = ExecFixture::new(LONG_TTL);
    let check = format!("--health-cmd=echo >>{}", fixture.file("checks"));
    let agent = fixture.exec("one", &[&check, "--health-interval=50ms"], "exec sleep 600");
    let open_after = |checks: usize| {
        eventually("it checks", || fixture.read_file("checks").len() >= checks);
        std::fs::read_dir(format!("/proc/{}/fd", elector(&agent))).unwrap().count()
    };
    let before = open_after(5);
    assert!(open_after(fixture.read_file("checks").len() + 30) < before + 20);
}
