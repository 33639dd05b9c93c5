//! `exec` in container engines and next to another `exec`: signals of images, process numbers, ports.

use std::process::{Command, Output};

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{children, count, eventually, log_lines};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, PID_NAMESPACE, PROCESS_GROUP, isolation_modes, send_signal};

/// In a PID namespace as its process 1, without a terminal: as the entry point of a container.
pub const UNSHARE_AS_PID_1: [&str; 4] = ["--pid", "--mount-proc", "--fork", "setsid"];

/// nginx and php-fpm have SIGQUIT as their image's STOPSIGNAL, haproxy has SIGUSR1. They end with 0.
#[test]
#[ignore = "tier 2"]
fn command_stopped_by_image_stop_signal_is_not_rerun() {
    let fixture = ExecFixture::new(LONG_TTL);
    for isolation in isolation_modes() {
        let signals = [(Signal::SIGQUIT, "QUIT"), (Signal::SIGUSR1, "USR1"), (Signal::SIGWINCH, "WINCH")];
        for (signal, name) in signals {
            let line = format!(
                "trap 'sleep 1; exit 0' {name}; echo ran >> runs; touch ready; while :; do sleep 0.05; done"
            );
            let agent = fixture.exec("one", &isolation, &line);
            fixture.wait_for_file("ready");
            agent.signal(signal);
            let (code, log) = agent.wait_for_exit();
            assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
            assert_eq!(fixture.read_file("runs"), "ran\n");
            for file in ["ready", "runs"] {
                std::fs::remove_file(fixture.path(file)).unwrap();
            }
        }
    }
}

/// The stop signals of the images of httpd and `HAProxy`. Elsewhere the first says that a terminal has
/// another size.
#[test]
fn only_pid_1_standby_exits_on_image_stop_signal() {
    if isolation_modes().len() < 2 {
        return;
    }
    let fixture = ExecFixture::new(LONG_TTL);
    let leader = fixture.exec("leader", &[], "touch runs; sleep 60");
    fixture.wait_for_file("runs");
    let standby = fixture.exec("standby", &[], "true");
    for signal in [Signal::SIGWINCH, Signal::SIGUSR1] {
        let contained = fixture
            .launch("contained", &PROCESS_GROUP, "true")
            .wrapped_in("unshare", &UNSHARE_AS_PID_1)
            .start();
        for agent in [&standby, &contained] {
            eventually("it sees the leader", || agent.sees_leader("leader"));
        }
        standby.signal(signal);
        send_signal(children(contained.pid())[0], signal);
        assert_eq!(contained.wait_for_exit().0, Some(0));
    }
    assert!(standby.sees_leader("leader"), "it goes on");
    assert!(leader.leads());
}

/// A server that finds its own number in the pid file of the last run believes that it runs already.
#[test]
#[ignore = "tier 2"]
fn command_pid_varies_between_new_namespaces() {
    if isolation_modes().len() < 2 {
        return;
    }

    let fixture = ExecFixture::new(LONG_TTL);
    let read_only = "mount --bind /proc/sys /proc/sys && mount -o remount,bind,ro /proc/sys && exec \"$@\"";
    let in_container = [&UNSHARE_AS_PID_1[..3], &["sh", "-c", read_only, "sh"]].concat();

    for (place, isolation, under) in [
        ("a namespace of ours", PID_NAMESPACE, None),
        ("a container", PROCESS_GROUP, Some(&UNSHARE_AS_PID_1[..3])),
        ("a container that may not write to /proc/sys", PROCESS_GROUP, Some(&in_container[..])),
    ] {
        let run = |_| {
            let launch =
                fixture.launch("one", &[&isolation[..], &["--on-exit", "exit"]].concat(), "echo $$ > number");
            let launch = match under {
                Some(arguments) => launch.wrapped_in("unshare", arguments),
                None => launch,
            };
            assert_eq!(launch.start().wait_for_exit().0, Some(0));
            fixture.read_file("number").trim().parse::<u32>().unwrap()
        };
        let numbers: Vec<u32> = (0..3).map(run).collect();
        assert!(numbers.iter().any(|number| *number != numbers[0]), "{place}: {numbers:?}");
    }
}

/// Kills every process that calls unshare(2), as `SystemCallFilter` of systemd does.
const SECCOMP_WRAPPER: &str = r#"
import ctypes, os, platform, struct, sys
unshare = {"x86_64": 272, "aarch64": 97}[platform.machine()]
steps = [(0x20, 0, 0, 0), (0x15, 0, 1, unshare), (6, 0, 0, 0x80000000), (6, 0, 0, 0x7fff0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
program = ctypes.create_string_buffer(struct.pack("HxxxxxxP", len(steps), ctypes.addressof(code)))
libc = ctypes.CDLL(None)
assert libc.prctl(38, 1, 0, 0, 0) == 0 and libc.prctl(22, 2, program) == 0
os.execv(sys.argv[1], sys.argv[1:])
"#;

#[test]
#[ignore = "tier 2"]
fn exec_works_when_seccomp_forbids_unshare() {
    let fixture = ExecFixture::new(LONG_TTL);
    let launch = fixture
        .launch("one", &["--on-exit", "exit"], "exit 7")
        .wrapped_in("python3", &["-c", SECCOMP_WRAPPER]);
    assert_eq!(launch.start().wait_for_exit().0, Some(7));
}

/// Runs the program in a network namespace in which the default port is taken.
fn run_with_default_port_taken(arguments: &[&str]) -> Output {
    let taken = "import socket, subprocess, sys; taken = socket.create_server((\"\", 9797)); \
                 sys.exit(subprocess.run(sys.argv[1:]).returncode)";
    let voters =
        ["--voter=a=redis://127.0.0.1:1", "--voter=b=redis://127.0.0.1:2", "--voter=c=redis://127.0.0.1:3"];
    let mut command = Command::new("unshare");
    command.args(["--net", "python3", "-c", taken, env!("CARGO_BIN_EXE_quorate"), arguments[0]]);
    command.args(["--election", "orders", "--ttl", "1s"]).args(voters).args(&arguments[1..]);
    command.output().unwrap()
}

/// Runs two candidates without a configured port in a network namespace. Prints the output and exit code of
/// each `resign`.
const TWO_CANDIDATES_SCRIPT: &str = r#"
ip link set lo up && cd "$1" || exit 9
quorate=$2; shift 2; all=
trap 'kill $all; wait' EXIT
for election in first second; do
  "$quorate" exec --election $election "$@" -- true 2>$election & all="$all $!"
  tries=0
  until grep -q '"listening"' $election; do tries=$((tries + 1)); [ $tries -lt 200 ] || exit 8; sleep 0.05; done
done
for chosen in "--election second" "--election first" "--election third" ""; do
  said=$("$quorate" resign $chosen -o json 2>&1); code=$?; echo $code $said
done
"#;

#[test]
#[ignore = "tier 2"]
fn resign_finds_local_process_by_election() {
    if isolation_modes().len() < 2 {
        return;
    }

    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new("unshare");
    command.args(["--net", "sh", "-c", TWO_CANDIDATES_SCRIPT, "sh"]).arg(directory.path());
    command.args([env!("CARGO_BIN_EXE_quorate"), "--ttl", "1s"]);
    command.args(
        ["a=redis://127.0.0.1:1", "b=redis://127.0.0.1:2", "c=redis://127.0.0.1:3"]
            .map(|voter| format!("--voter={voter}")),
    );

    let output = command.output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();

    let log = std::fs::read_to_string(directory.path().join("second")).unwrap();
    let address = log_lines(&log, "listening")[0]["address"].as_str().unwrap().replace("[::]", "127.0.0.1");
    assert!(!address.ends_with(":9797"), "{log}");

    let expected = [
        format!(r#"0 {{ "agent": "{address}", "election": "second","#),
        r#"0 { "agent": "127.0.0.1:9797", "election": "first","#.to_owned(),
        "1 quorate: the process at 127.0.0.1:9797 has the election first".to_owned(),
        format!(
            "1 quorate: several quorate processes run on this host (first at 127.0.0.1:9797, second at {address})"
        ),
    ];
    assert_eq!(printed.lines().count(), expected.len(), "{printed}");
    for (line, expected) in printed.lines().zip(expected) {
        assert!(line.starts_with(&expected), "{expected} in\n{printed}");
    }
}

#[test]
#[ignore = "tier 2"]
fn second_exec_uses_other_port_unless_configured() {
    if isolation_modes().len() < 2 {
        return;
    }
    let job = ["--acquire-timeout", "0", "--", "true"];
    let output = run_with_default_port_taken(&[&["exec"], &job[..]].concat());
    let log = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(69), "there are no voters: {log}");
    assert_eq!(count(&log, "another process has the default port"), 1, "{log}");
    for arguments in [[&["exec", "--listen", "[::]:9797"], &job[..]].concat(), vec!["run"]] {
        let output = run_with_default_port_taken(&arguments);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(1) && printed.contains("cannot be bound"), "{printed}");
    }
}
