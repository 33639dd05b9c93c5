//! Timings: the chart refuses exactly those that candidates refuse, so that it installs nothing that cannot
//! start.

use std::process::Command;

use crate::harness::{BUNDLED_VOTERS, HELMS, chart, template};

const TIMINGS: [&[(&str, &str)]; 22] = [
    &[("ttl", "1s")],
    &[("ttl", "1500ms")],
    &[("ttl", "1.0005s")],
    &[("ttl", "10m")],
    &[("renewInterval", "9ms")],
    &[("renewInterval", "10ms")],
    &[("renewInterval", "3s")],
    &[("renewInterval", "5s")],
    &[("observeInterval", "2500ms")],
    &[("observeInterval", "2501ms")],
    &[("voterTimeout", "2500ms")],
    &[("voterTimeout", "2501ms")],
    &[("stopGrace", "0s")],
    // The ladder is full at 4898 ms.
    &[("stopGrace", "4897ms")],
    &[("stopGrace", "4898ms")],
    &[("fenceMargin", "0s")],
    &[("fenceMargin", "2501ms")],
    &[("drainTimeout", "1h")],
    &[("drainTimeout", "61m")],
    &[("ttl", "1m"), ("stopGrace", "20s")],
    &[("ttl", "1m"), ("stopGrace", "31s")],
    &[("ttl", "1s"), ("stopGrace", "400ms"), ("renewInterval", "250ms")],
];

/// A candidate's error for these timings, or `None` if it accepts them.
fn candidate_error(timing: &[(&str, &str)]) -> Option<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.env_clear().env("QUORATE_ELECTION", "orders").env("QUORATE_IDENTITY", "a");
    command.env("QUORATE_VOTERS", "a=redis://a,b=redis://b,c=redis://c");
    for (key, value) in timing {
        let name: String =
            key.chars().map(|c| if c.is_uppercase() { format!("_{c}") } else { c.to_string() }).collect();
        command.env(format!("QUORATE_TIMING_{}", name.to_uppercase()), value);
    }
    let output = command.args(["run", "--print-config"]).output().unwrap();
    (!output.status.success()).then(|| String::from_utf8(output.stderr).unwrap())
}

#[test]
fn chart_and_binary_accept_same_timings() {
    let mut taken = 0;
    for (number, timing) in TIMINGS.into_iter().enumerate() {
        let reported = candidate_error(timing);
        let values: Vec<_> = timing.iter().map(|(key, value)| format!("timing.{key}={value}")).collect();
        let values = values.join(",");
        let arguments = [BUNDLED_VOTERS[0], BUNDLED_VOTERS[1], "--set", &values];
        let error = template(HELMS[number % 2], &chart(), &arguments).err();
        assert_eq!(error.is_some(), reported.is_some(), "{values}: {reported:?}, {error:?}");
        assert!(error.is_none_or(|error| error.contains("quorate: timing")), "{values}");
        taken += usize::from(reported.is_none());
    }
    assert!((8..TIMINGS.len() - 8).contains(&taken), "{taken}: the list has both kinds");
}
