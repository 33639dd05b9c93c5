//! At `debug` the log shows what the supervisor decides, and why.

use quorate_testkit::candidate::lines;

use crate::STEADY;
use crate::harness::Stage;

#[test]
fn the_debug_log_explains_a_kill_and_shows_no_argument_or_variable_of_the_command() {
    let stage = Stage::new(STEADY);
    let options = ["--health-cmd", "true", "--health-interval", "100ms", "--health-timeout", "1m"];
    let agent = stage
        .launch("one", &options, "trap '' TERM; : secret-argument; touch ready; exec sleep 600")
        .without("--log-level")
        .without("info")
        .environment("QUORATE_LOG_LEVEL", "debug")
        .environment("QUORATE_TIMING_DRAIN_TIMEOUT", "1s")
        .environment("TOKEN", "secret-variable")
        .start();
    stage.settled("ready");
    agent.logged("health check passed");
    let (_, log) = agent.end();

    let term = lines(&log, "command started")[0]["term"].clone();
    for (message, field, value) in [
        ("deadlines of the work", "reason", "elected"),
        ("the work has to stop", "reason", "resigned"),
        ("sent the stop signal to the command", "signal", "SIGTERM"),
        ("killed the command", "reason", "stop_timeout"),
    ] {
        let found = lines(&log, message);
        let is_it = |line: &serde_json::Value| {
            line[field] == value && line["election"] == "orders" && line["term"] == term
        };
        assert_eq!(found.iter().filter(|line| is_it(line)).count(), 1, "{message}: {log}");
    }
    assert!(!log.contains("secret-argument") && !log.contains("secret-variable"), "{log}");
}
