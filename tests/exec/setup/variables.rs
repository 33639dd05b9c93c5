//! What a service takes from its environment: options, and the limit of open files.

use quorate_config::service_flags;
use quorate_testkit::candidate::{Launch, eventually};
use quorate_testkit::process::{quorate, stdout_of};

use crate::LONG_TTL;
use crate::harness::ExecFixture;

#[test]
fn option_variables_apply_but_are_not_inherited_by_work() {
    let fixture = ExecFixture::new(LONG_TTL);
    let work = "env >inherited; until [ -e checked ]; do sleep 0.1; done; exit 7";
    let launch = fixture
        .launch("one", &[], work)
        .environment("QUORATE_ON_EXIT", "exit \r\n")
        .environment("QUORATE_LIMIT", "")
        .environment("QUORATE_HEALTH_CMD", &format!("env >{}", fixture.file("checked")))
        .environment("QUORATE_HEALTH_INTERVAL", "100ms");
    let (code, log) = launch.start().wait_for_exit();
    assert!(code == Some(7) && !log.contains("is unknown"), "{log}");
    let inherited = fixture.read_file("inherited");
    assert!(inherited.contains("QUORATE_TIMING_STOP_GRACE="), "{inherited}");
    assert!(!service_flags::variables().any(|name| inherited.contains(&name)), "{inherited}");
}

#[test]
fn flags_override_option_and_health_variables() {
    let fixture = ExecFixture::new(LONG_TTL);
    let launch = fixture
        .launch("one", &["--on-exit", "exit", "--health-cmd=true"], "exit 7")
        .environment("QUORATE_ON_EXIT", "hold")
        .environment("QUORATE_HEALTH_TCP", "localhost:1");
    assert_eq!(launch.start().wait_for_exit().0, Some(7));
}

#[test]
fn once_flag_ignores_limit_and_on_exit_environment_variables() {
    let fixture = ExecFixture::new(LONG_TTL);
    let job = |identity| {
        let launch = fixture.launch(identity, &["--once", "--hold-at-least=10m"], "echo >>runs");
        launch.environment("QUORATE_LIMIT", "2").environment("QUORATE_ON_EXIT", "release").start()
    };
    let _first = job("one");
    eventually("the job runs", || fixture.path("runs").exists());
    assert_eq!(job("two").wait_for_exit().0, Some(0));
    assert_eq!(fixture.read_file("runs"), "\n");
}

#[test]
fn run_reads_health_variables_and_ignores_exec_variables() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _candidate = Launch::new("one", fixture.voters.urls(), LONG_TTL)
        .environment("QUORATE_HEALTH_CMD", &format!("echo >{}", fixture.file("checked")))
        .environment("QUORATE_ON_EXIT", "restart")
        .start();
    eventually("the check runs", || fixture.path("checked").exists());
}

/// The systemd unit does not restart after exit code 64.
#[test]
fn invalid_variable_is_named_and_exits_64() {
    for (name, value, flag, code, expected) in [
        ("QUORATE_ON_EXIT", "again", "--limit=1", 64, "'again' for 'QUORATE_ON_EXIT"),
        ("QUORATE_PROMOTE", "true", "--limit=1", 64, "QUORATE_DEMOTE"),
        (
            "QUORATE_HEALTH_HTTP",
            "ftp://me:hunter2@host",
            "--health-failures=2",
            64,
            "for 'QUORATE_HEALTH_HTTP",
        ),
        ("QUORATE_HOLD_AT_MOST", "1h", "--on-exit=hold", 64, "QUORATE_HOLD_AT_MOST: --on-exit hold"),
        ("QUORATE_ON_EXIT", "exit", "--limit=0", 2, "for '--limit"),
    ] {
        let mut command = quorate(&["exec", "--election=orders", flag], [("a", "unix:///nowhere")]);
        let output = command.args(["--", "true"]).env(name, value).output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.contains(expected) && !text.contains("hunter2"), "{text}");
    }
}

#[test]
fn help_lists_every_variable() {
    let help = stdout_of(quorate(&["exec", "--help"], [("", ""); 0]).env("QUORATE_LIMIT", "wrong"));
    for name in service_flags::variables() {
        assert!(help.contains(&format!("{name}]")), "{name}");
    }
}

#[test]
#[ignore = "tier 2"]
fn set_raises_open_file_limit_but_not_for_commands() {
    let fixture = ExecFixture::new(LONG_TTL);
    let launch = fixture.launch("one", &[], "ulimit -Sn >>limits; exec sleep 600").election("shard-{1..24}");
    let set = launch.wrapped_in("sh", &["-c", "ulimit -Sn 56 && exec \"$@\"", "sh"]).start();
    eventually("all commands run", || fixture.read_file("limits").lines().count() >= 24);
    assert!(fixture.read_file("limits").lines().all(|limit| limit == "56"));
    assert!(!set.terminate().1.contains("Too many open files"));
}
