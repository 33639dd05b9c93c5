//! Addresses lead to the servers of other voters at times, next to all other faults.

use quorate_proof::invariants::{Invariant, Violation};
use quorate_proof::simulation::{Scenario, Simulation};
use quorate_proto::{Bug, Mutation, TrustServers};

/// For each number of voters and each mode.
const SEEDS: u64 = 40;

fn violations(scenario: Scenario) -> Vec<Violation> {
    Simulation::new(Scenario { has_crossings: true, ..scenario }).run().violations
}

#[test]
fn swapped_voter_addresses_recover_without_invariant_violations() {
    let seeds = std::env::var("QUORATE_CROSSING_SEEDS").ok().and_then(|seeds| seeds.parse().ok());
    let mut failures = Vec::new();
    for &trust in TrustServers::ALL {
        for (voters, seed) in (0..seeds.unwrap_or(SEEDS)).flat_map(|seed| [(3, seed), (5, seed)]) {
            let broken = violations(Scenario { trust, ..Scenario::mixed(voters, seed) });
            failures
                .extend(broken.first().map(|first| format!("{trust}, N = {voters}, seed {seed}: {first}")));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn keeping_wrong_voter_names_violates_liveness() {
    let planted = Mutation::bug(Bug::WrongNameKept);
    let has_no_leader = |seed| {
        let broken = violations(Scenario { planted, ..Scenario::mixed(3, seed) });
        broken.iter().any(|broken| broken.invariant == Invariant::Liveness)
    };
    assert!((0..SEEDS).any(has_no_leader));
}
