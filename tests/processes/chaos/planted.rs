//! The chaos test notices the bugs of `crates/program/agent/src/planted.rs`, each by the check that is meant
//! for it.

use super::{Run, liveness, network, readiness, validity};

/// One round is enough, unless a stall of the machine hides the bug.
const MAX_ROUNDS: usize = 10;

fn assert_detected(test: &str, bug: &str, violation: &str) {
    let has_passed = network::in_namespace(&format!("chaos::planted::{test}"), &[(bug, "1")], || {
        let outcome = std::panic::catch_unwind(|| {
            let mut run = Run::new(super::seed());
            for _ in 0..MAX_ROUNDS {
                run.round(|_| {});
            }
        });
        let message = outcome.unwrap_err().downcast::<String>().unwrap();
        assert!(message.starts_with(violation), "{message}");
        std::fs::remove_dir_all(quorate_testkit::logs::folder()).unwrap();
    });
    assert!(has_passed, "{bug} with CHAOS_SEED={} was not reported as: {violation}", super::seed());
}

#[test]
#[ignore = "tier 3: needs network namespaces"]
fn chaos_detects_overlong_validity() {
    assert_detected("chaos_detects_overlong_validity", "PLANTED_VALIDITY_TOO_LONG", validity::VIOLATION);
}

#[test]
#[ignore = "tier 3: needs network namespaces"]
fn chaos_detects_flapping_readiness() {
    assert_detected("chaos_detects_flapping_readiness", "PLANTED_READINESS_FLAPS", readiness::VIOLATION);
}

#[test]
#[ignore = "tier 3: needs network namespaces"]
fn chaos_detects_standbys_that_stop_campaigning() {
    assert_detected(
        "chaos_detects_standbys_that_stop_campaigning",
        "PLANTED_STANDBY_GIVES_UP",
        liveness::VIOLATION,
    );
}
