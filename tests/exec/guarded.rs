//! How guardian and elector affect the work and the system.

use std::process::Command;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::candidate::{children, eventually, lines};
use quorate_testkit::process::Process;

use crate::harness::{ERRORS, GROUP, Stage, send, shelters};
use crate::{STEADY, TTL};

/// Each would keep a channel of ours open, or let the work wait for signals in our stead.
#[test]
#[ignore = "slow"]
fn the_command_inherits_no_descriptor_of_ours() {
    for shelter in shelters() {
        let stage = Stage::new(STEADY);
        let list = r#"python3 -c 'import os; print([n for n in range(256) if os.path.exists(f"/proc/self/fd/{n}")])'"#;
        let plain = Command::new("sh").args(["-c", &format!("{list}; true")]).output().unwrap();
        let agent = stage.exec("one", &shelter, &format!("{list} > listed; mv listed fds; sleep 60"));
        stage.settled("fds");
        assert_eq!(stage.text("fds"), String::from_utf8(plain.stdout).unwrap(), "{shelter:?}");
        assert_eq!(agent.end().0, Some(143));
    }
}

/// Before it listens, before it has handlers: nothing has begun that would have to be distinguished from a failure.
#[test]
#[ignore = "slow"]
fn a_standby_that_is_told_to_end_at_once_ends_well() {
    for (shelter, signal) in
        shelters().into_iter().flat_map(|shelter| [(shelter, Signal::SIGTERM), (shelter, Signal::SIGQUIT)])
    {
        let stage = Stage::new(TTL);
        // However late we are, it does not lead yet.
        stage.voters.stop(0..2);
        let mut child = Process(stage.launch("one", &shelter, "sleep 60").spawn());
        let guardian = child.pid();
        let is_elector = |pid: &Pid| {
            std::fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "quorate\n")
        };
        // From the first moment at which it is called so it has begun as the elector.
        eventually("an elector", || children(guardian).iter().any(is_elector));
        send(guardian, signal);
        assert_eq!(child.wait().unwrap().code(), Some(0), "{signal}");
        stage.voters.resume(0..2);
    }
}

/// Container engines hide parts of it, which a new one would show.
#[test]
fn if_parts_of_proc_are_hidden_the_command_gets_no_new_one_unasked() {
    if shelters().len() < 2 {
        return;
    }
    let hide = "mount --bind /dev/null /proc/timer_list && exec \"$@\"";
    for (hidden, expected) in [(hide, false), ("exec \"$@\"", true)] {
        let stage = Stage::new(TTL);
        let launch = stage.launch("one", &[], "sleep 60");
        let agent = launch.under("unshare", &["--mount", "sh", "-c", hidden, "sh"]).start();
        let reported = lines(&agent.log(), "protections");
        assert_eq!(reported[0]["pid_namespace"], expected, "{reported:?}");
        agent.end();
    }
}

/// As a careless supervisor leaves it: the kernel then reaps children itself, and nobody hears how they ended.
#[test]
#[ignore = "slow"]
fn how_a_command_ended_is_known_also_if_the_parent_ignores_the_end_of_children() {
    let ignoring = "import os, signal, sys; signal.signal(signal.SIGCHLD, signal.SIG_IGN); os.execv(sys.argv[1], sys.argv[1:])";
    for shelter in shelters() {
        let stage = Stage::new(STEADY);
        let options = [&shelter[..], &["--on-exit", "exit"]].concat();
        let agent = stage.launch("one", &options, "exit 7").under("python3", &["-c", ignoring]).start();
        assert_eq!(agent.ended().0, Some(7));
    }
}

/// The elector is not a foreground process of the terminal that it logs to.
#[test]
#[ignore = "needs python3"]
fn a_terminal_that_stops_what_writes_from_the_background_does_not_stop_an_election() {
    let stage = Stage::new(STEADY);
    let terminal = "import os, pty, sys; os.dup2(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND), 1); \
                    pty.spawn(['sh', '-c', 'stty tostop; exec \"$0\" \"$@\"'] + sys.argv[2:])";
    let launch = stage.launch("one", &GROUP, "touch ready; sleep 60");
    let mut child = Process(launch.under("python3", &["-c", terminal, &stage.file(ERRORS)]).spawn());
    stage.settled("ready");
    // The terminal is gone with the process that made it, and so are all who were started in it.
    child.kill().unwrap();
    child.wait().unwrap();
    eventually("nothing is left", || stage.work("one").is_empty());
}
