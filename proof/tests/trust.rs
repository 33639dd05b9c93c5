//! Each cell of the table of `trustServers` in docs/reference/guarantees.md is what the simulation shows.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

use quorate_proof::batch::SimulationBatch;
use quorate_proof::coverage::Reached;
use quorate_proof::documented;
use quorate_proof::fault_rates::FaultKind;
use quorate_proof::invariants::Invariant;
use quorate_proof::simulation::{Fault, Scenario, Simulation};
use quorate_proto::TrustServers;

/// The words by which each row about faults is found, and its faults.
const ROWS: [(&str, &[FaultKind]); 5] = [
    ("restart with all their data", &[FaultKind::VoterRestart]),
    ("lose all their data", &[FaultKind::VoterRestartEmpty, FaultKind::Flush, FaultKind::RecordLost]),
    ("lose a lease key", &[FaultKind::KeyLost]),
    ("step their clocks", &[FaultKind::VoterWallStep]),
    ("go back to older data", &[FaultKind::VoterRestartOldData, FaultKind::FailOver]),
];

fn seeds(usual: u64) -> u64 {
    std::env::var("QUORATE_TRUST_SEEDS").map_or(usual, |seeds| seeds.parse().unwrap())
}

fn cell(row: &str, trust: TrustServers) -> String {
    let rows = documented::rows_in("reference/guarantees.md", "trust");
    assert_eq!(rows.len(), ROWS.len() + 3, "INFO, the wait, other faults, and those of servers");
    rows.into_iter().find(|cells| cells[0].contains(row)).unwrap().remove(1 + trust as usize)
}

#[test]
fn server_fault_outcomes_match_trust_mode_table() {
    for &trust in TrustServers::ALL {
        for (row, faults) in ROWS {
            for (&fault, voters) in faults.iter().flat_map(|fault| [(fault, 1), (fault, 3)]) {
                let scenario =
                    Scenario { trust, fault: Fault::AtAllVoters(fault), ..Scenario::mixed(voters, 0) };
                let batch = SimulationBatch::of(scenario, 8);
                let broken: Vec<_> = batch.violated_invariants().collect();
                let what = format!("{trust}, {fault:?}, {voters} voters: {broken:?}");
                assert!(batch.coverage.count(Reached::Elected) > 2 * batch.simulations, "{what}");
                if fault.is_tolerated_by(trust) {
                    assert_eq!(cell(row, trust), "one leader", "{what}");
                    assert!(broken.is_empty(), "{what}");
                } else {
                    assert_eq!(cell(row, trust), "**two may lead**", "{what}");
                    // If only the memory is evicted, the stale lease key still protects its holder.
                    let keeps_keys = fault == FaultKind::RecordLost;
                    assert_eq!(batch.broken(Invariant::Exclusion) == 0, keeps_keys, "{what}");
                    assert_eq!(batch.broken(Invariant::Resource), 0, "{what}");
                }
            }
        }
    }
}

#[test]
fn only_trust_all_elects_immediately_on_new_voters() {
    for &trust in TrustServers::ALL {
        for seed in 0..10 {
            let calm = Fault::Network { dropped: 0, duplicated: 0, slow: 0 };
            let simulation = Simulation::new(Scenario { trust, fault: calm, ..Scenario::mixed(3, seed) });
            let wait = if simulation.waits_for_first_leader() { "one TTL" } else { "none" };
            assert_eq!(cell("wait", trust), wait, "{trust}, seed {seed}");
        }
    }
}

fn assert_invariants_under_tolerated_faults(trust: TrustServers) {
    assert_eq!(cell("candidates crash", trust), "one leader");
    for voters in [1, 3, 5] {
        let batch = SimulationBatch::of(Scenario { trust, ..Scenario::mixed(voters, 0) }, seeds(60));
        if batch.violated_invariants().next().is_some() {
            let broken = |seed| {
                let outcome = Simulation::new(Scenario { trust, ..Scenario::mixed(voters, seed) }).run();
                Some(format!("seed {seed}: {}", outcome.violations.first()?))
            };
            let first: Vec<_> = (0..batch.simulations).filter_map(broken).take(5).collect();
            panic!("{trust}, {voters} voters: {first:#?}");
        }
        for reached in [Reached::Lapsed, Reached::Resigned, Reached::TrySucceeded] {
            assert!(batch.coverage.count(reached) > 0, "{trust}, {voters} voters: never {reached:?}");
        }
    }
}

#[test]
fn trust_data_keeps_invariants_without_server_rollback() {
    assert_invariants_under_tolerated_faults(TrustServers::Data);
}

#[test]
fn trust_all_keeps_invariants_with_reliable_data_and_clocks() {
    assert_invariants_under_tolerated_faults(TrustServers::All);
}
