//! The log, `history` and `status` say what became of a command.

use quorate_testkit::candidate::{count, eventually, lines};
use serde_json::{Value, json};

use crate::STEADY;
use crate::harness::Stage;

const LOOP: &str = "touch ready; while :; do sleep 0.05; done";

#[test]
fn status_and_history_show_the_exit_code_of_a_failed_command_whose_exec_has_ended() {
    let stage = Stage::new(STEADY);
    assert_eq!(stage.exec("one", &["--on-failure=exit"], "exit 3").ended().0, Some(3));
    let _two = stage.exec("two", &[], LOOP);
    stage.settled("ready");
    let history = stage.operate(&["history"]);
    assert!(history.contains("  failed (exit code 3)  "), "{history}");
    let status = stage.operate(&["status"]);
    assert!(status.contains("\nfailed     on one with exit code 3, at 20"), "{status}");
    let status: Value = serde_json::from_str(&stage.operate(&["status", "--output=json"])).unwrap();
    assert_eq!(status["lastFailure"]["exitCode"], 3);
}

#[test]
#[ignore = "slow"]
fn the_exit_code_is_shown_for_an_election_of_a_set_and_while_the_lease_is_kept() {
    for options in ["--election=others", "--on-exit=hold"] {
        let stage = Stage::new(STEADY);
        let _one = stage.exec("one", &[options], "exit 4");
        eventually(options, || stage.operate(&["status"]).contains("with exit code 4"));
    }
}

#[test]
fn status_blames_resign_only_if_somebody_has_asked_for_it() {
    let stage = Stage::new(STEADY);
    let one = stage.exec("one", &[], "true");
    eventually("the cause is shown", || {
        let status = stage.operate(&["status"]);
        assert!(!status.contains("resign") && !status.contains("failed"), "{status}");
        status.contains("one (cannot lead: its command has ended there")
    });
    one.resign(&["--for=1h"]);
    eventually("the request is shown", || stage.operate(&["status"]).contains("it was asked to resign"));
}

#[test]
#[ignore = "slow"]
fn work_that_is_cut_off_gets_a_warning_and_a_mark_and_a_service_that_stops_in_time_gets_neither() {
    const KILLED: &str = "the work was killed";
    const STOPPED: &str = "the job was stopped";
    for (on_exit, trap, drain_timeout, warning, mark) in [
        ("release", "exit 0", "1m", None, Value::Null),
        ("release", "", "200ms", Some(KILLED), json!("killed")),
        ("exit", "exit 0", "1m", Some(STOPPED), json!("stopped")),
    ] {
        let stage = Stage::new(STEADY);
        let launch = stage.launch("one", &["--on-exit", on_exit], &format!("trap '{trap}' TERM; {LOOP}"));
        let one = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", drain_timeout).start();
        stage.settled("ready");
        let (_, log) = one.end();
        assert_eq!(count(&log, KILLED) + count(&log, STOPPED), usize::from(warning.is_some()), "{log}");
        assert!(warning.is_none_or(|warning| lines(&log, warning)[0]["level"] == "WARN"), "{log}");
        let led = &stage.history()[0];
        assert_eq!(
            [&led["ended"], &led["cutOff"], &led["exitCode"]],
            [&json!("shutdown"), &mark, &Value::Null]
        );
    }
}
