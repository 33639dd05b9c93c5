//! Each setting that turns a protection off is logged as a warning, and no default is.

use quorate_testkit::candidate::{Launch, Voters, log_lines};

use crate::LONG_TTL;

/// The settings that a process warns of when it starts, as `setting=value`.
fn warned_settings(launch: Launch) -> Vec<String> {
    let warnings = log_lines(&launch.start().log(), "reduced safety: ");
    assert!(warnings.iter().all(|line| line["level"] == "WARN"), "{warnings:?}");
    let text = |line: &serde_json::Value, field: &str| line[field].as_str().unwrap().to_owned();
    warnings.iter().map(|line| format!("{}={}", text(line, "setting"), text(line, "value"))).collect()
}

#[test]
fn exec_warns_of_each_disabled_protection() {
    let voters = Voters::new(3);
    for (options, expected) in [
        ("", ""),
        ("--watchdog=kill --trust-servers=none --allow-single-voter --on-lost=restandby", ""),
        ("--watchdog=none", "watchdog=none"),
        ("--watchdog=exit", "watchdog=exit"),
        ("--trust-servers=data --pid-namespace=never", "trustServers=data"),
        ("--on-exit=exit --on-lost=restandby", ""),
        ("--acquire-timeout=1m --on-exit=exit --on-lost=restandby", "--on-lost=restandby"),
    ] {
        let options: Vec<_> = options.split_whitespace().collect();
        let launch = Launch::exec("one", voters.urls(), LONG_TTL, &options, &["sleep", "600"]);
        assert_eq!(warned_settings(launch).join(" "), expected, "{options:?}");
    }
}

#[test]
fn run_and_agent_warn_of_voter_settings_not_watchdog() {
    let voters = Voters::new(1);
    for launch in [Launch::new("one", voters.urls(), LONG_TTL), Launch::agent("one", voters.urls(), LONG_TTL)]
    {
        let launch = launch.flag("--trust-servers", "all").flag("--watchdog", "none");
        let launch = launch.environment("QUORATE_ALLOW_SINGLE_VOTER", "true");
        assert_eq!(warned_settings(launch), ["trustServers=all", "allowSingleVoter=true"]);
    }
}
