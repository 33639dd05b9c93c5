//! The log, `history` and `status` say what became of a command.

use quorate_testkit::candidate::{count, eventually, log_lines};
use serde_json::{Value, json};

use crate::LONG_TTL;
use crate::harness::ExecFixture;

const LOOP: &str = "touch ready; while :; do sleep 0.05; done";

#[test]
fn status_and_history_show_exit_code_after_exec_exits() {
    let fixture = ExecFixture::new(LONG_TTL);
    assert_eq!(fixture.exec("one", &["--on-failure=exit"], "exit 3").wait_for_exit().0, Some(3));
    let _two = fixture.exec("two", &[], LOOP);
    fixture.wait_for_file("ready");
    let history = fixture.run_cli(&["history"]);
    assert!(history.contains("  failed (exit code 3)  "), "{history}");
    let status = fixture.run_cli(&["status"]);
    assert!(status.contains("\nfailed     on one, at 20"), "{status}");
    assert!(status.contains(": the command failed (exit code 3)\n"), "{status}");
    let status: Value = serde_json::from_str(&fixture.run_cli(&["status", "--output=json"])).unwrap();
    assert_eq!(status["lastFailure"]["exitCode"], 3);
}

#[test]
#[ignore = "tier 2"]
fn status_shows_exit_code_for_set_and_held_lease() {
    for options in ["--election=others", "--on-exit=hold"] {
        let fixture = ExecFixture::new(LONG_TTL);
        let _one = fixture.exec("one", &[options], "exit 4");
        eventually(options, || fixture.run_cli(&["status"]).contains("exit code 4"));
    }
}

#[test]
fn status_mentions_resign_only_when_requested() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = fixture.exec("one", &[], "true");
    eventually("the cause is shown", || {
        let status = fixture.run_cli(&["status"]);
        assert!(!status.contains("resign") && !status.contains("failed"), "{status}");
        status.contains("one (cannot lead: its command has ended there")
    });
    one.resign(&["--for=1h"]);
    eventually("the request is shown", || fixture.run_cli(&["status"]).contains("it was asked to resign"));
}

#[test]
#[ignore = "tier 2"]
fn only_interrupted_work_warns_and_is_flagged_in_history() {
    const KILLED: &str = "the work was killed";
    const STOPPED: &str = "the job was stopped";
    for (on_exit, trap, drain_timeout, warning, mark) in [
        ("release", "exit 0", "1m", None, Value::Null),
        ("release", "", "200ms", Some(KILLED), json!("killed")),
        ("exit", "exit 0", "1m", Some(STOPPED), json!("stopped")),
    ] {
        let fixture = ExecFixture::new(LONG_TTL);
        let launch = fixture.launch("one", &["--on-exit", on_exit], &format!("trap '{trap}' TERM; {LOOP}"));
        let one = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", drain_timeout).start();
        fixture.wait_for_file("ready");
        let (_, log) = one.terminate();
        assert_eq!(count(&log, KILLED) + count(&log, STOPPED), usize::from(warning.is_some()), "{log}");
        assert!(warning.is_none_or(|warning| log_lines(&log, warning)[0]["level"] == "WARN"), "{log}");
        let led = &fixture.history()[0];
        assert_eq!(
            [&led["ended"], &led["cutOff"], &led["exitCode"]],
            [&json!(if on_exit == "exit" { "interrupted" } else { "shutdown" }), &mark, &Value::Null]
        );
    }
}
