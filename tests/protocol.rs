//! Lets `cargo test` cover the core and a short simulation. Their tests need the core with planted bugs, which no other crate may
//! be compiled with, so a second cargo runs them (ADR 0010).
#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::process::Command;

#[test]
fn the_core_keeps_its_rules_in_directed_tests_and_in_a_short_simulation() {
    let status = Command::new(env!("CARGO"))
        .args(["test", "--locked", "--no-fail-fast"])
        .args(["--package=quorate-proto", "--package=quorate-proof"])
        // These tests only compute, and others may run next to them.
        .args(["--", "--test-threads=2", "--include-ignored"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .status()
        .unwrap();
    assert!(
        status.success(),
        "the failure is above; `cargo test -p quorate-proto -p quorate-proof ITS_NAME` runs one test again"
    );
}
