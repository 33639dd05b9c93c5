//! A few simulations, which need no optimised build. `make test-proof` runs thousands.

use std::ops::ControlFlow;
use std::time::Duration;

use quorate_proof::coverage::Reached;
use quorate_proof::simulations::Simulations;

/// For each number of voters.
const SEEDS: u64 = 6;

#[test]
fn invariants_hold_in_short_simulation_run() {
    let simulations = Simulations::run(0..SEEDS, SEEDS, Duration::ZERO, |_| ControlFlow::Continue(()));
    assert!(simulations.failures.is_empty(), "{:?}", simulations.failures);
    assert!(simulations.coverage.iter().all(|size| size.count(Reached::Elected) > 0));
}
