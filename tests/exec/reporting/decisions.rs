//! At `debug` the log shows what the supervisor decides, and why.

use quorate_testkit::candidate::log_lines;

use crate::LONG_TTL;
use crate::harness::ExecFixture;

#[test]
fn debug_log_explains_kill_without_leaking_secrets() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--health-cmd", "true", "--health-interval", "100ms", "--health-timeout", "1m"];

    let agent = fixture
        .launch("one", &options, "trap '' TERM; : secret-argument; touch ready; exec sleep 600")
        .without("--log-level")
        .without("info")
        .environment("QUORATE_LOG_LEVEL", "debug")
        .environment("QUORATE_TIMING_DRAIN_TIMEOUT", "1s")
        .environment("TOKEN", "secret-variable")
        .start();
    fixture.wait_for_file("ready");
    agent.wait_for_log("health check passed");
    let (_, log) = agent.terminate();

    let term = log_lines(&log, "command started")[0]["term"].clone();
    for (message, field, value) in [
        ("deadlines of the work", "reason", "elected"),
        ("the work has to stop", "reason", "resigned"),
        ("sent the stop signal to the command", "signal", "SIGTERM"),
        ("killed the command", "reason", "stop_timeout"),
    ] {
        let found = log_lines(&log, message);
        let is_match = |line: &serde_json::Value| {
            line[field] == value && line["election"] == "orders" && line["term"] == term
        };
        assert_eq!(found.iter().filter(|line| is_match(line)).count(), 1, "{message}: {log}");
    }
    assert!(!log.contains("secret-argument") && !log.contains("secret-variable"), "{log}");
}
