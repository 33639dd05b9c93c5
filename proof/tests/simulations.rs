//! Everything within the protocol's limits goes wrong, and no promise breaks (docs/design/verification.md).

use std::ops::ControlFlow;
use std::time::Duration;

use quorate_proof::coverage::{Coverage, Reached};
use quorate_proof::invariants::Invariant;
use quorate_proof::runner::for_each_seed;
use quorate_proof::simulation::{Outcome, Scenario, Simulation, Trace, WitnessRules};
use quorate_proof::simulations::{SIZES, Simulations};
use quorate_proto::{Bug, CHECKS_INVARIANTS, Mutation, TrustServers};

/// How long simulations go on; `cargo proof simulate` takes more.
const LIMIT: Duration = Duration::from_mins(1);
/// How many seeds of each size it takes to have exercised everything, whatever the machine.
const MIN_SEEDS: u64 = 1100;

/// How many seeds of each size there are with a balance, and with turns.
const VARIANT_SEEDS: u64 = 300;

fn outcome(voters: usize, seed: u64, trace: Trace) -> Outcome {
    Simulation::new(Scenario { trace, ..Scenario::mixed(voters, seed) }).run()
}

#[test]
fn simulations_keep_invariants_and_reach_full_coverage() {
    const { assert!(CHECKS_INVARIANTS, "the profile must turn on the core's debug assertions") };
    let simulations = Simulations::run(0..100_000, MIN_SEEDS, LIMIT, |simulations| {
        if simulations.failures.is_empty() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    println!("{}", simulations.summary());
    for (failure, seed) in simulations.failures.iter().map(|failure| (failure, failure.seed)) {
        println!(
            "N = {}: {}\n    cargo proof replay {}:{seed}",
            failure.voters, failure.violation, failure.voters
        );
    }
    assert!(simulations.failures.is_empty(), "a promise broke");
    assert!(simulations.unreached().is_empty(), "never exercised: {:?}", simulations.unreached());
}

/// Runs the first seeds of each size, changed by `change`, and returns what they have met.
fn without_violations(change: impl Fn(Scenario) -> Scenario + Sync) -> Coverage {
    let sizes = SIZES.len() as u64;
    let mut all = Coverage::default();
    for_each_seed(
        0..VARIANT_SEEDS * sizes,
        |number| {
            let voters = SIZES[usize::try_from(number % sizes).unwrap_or_default()];
            let setting = change(Scenario::mixed(voters, number / sizes));
            (setting, Simulation::new(setting).run())
        },
        |_, (Scenario { voters, seed, .. }, Outcome { violations, coverage, .. })| {
            assert!(violations.is_empty(), "N = {voters}, seed {seed}: {violations:?}");
            all.add(&coverage);
            ControlFlow::Continue(())
        },
    );
    assert!(all.count(Reached::Elected) > 10 * VARIANT_SEEDS);
    all
}

/// Who asks is decided by members of a group that are mostly wrong about each other; who may lead is not.
#[test]
fn invariants_hold_with_inconsistent_balancer_views() {
    let met = without_violations(|scenario| Scenario { is_balanced: true, ..scenario });
    assert!(met.count(Reached::Resigned) > VARIANT_SEEDS);
}

#[test]
fn invariants_hold_for_any_waiter_order() {
    let met = without_violations(|scenario| Scenario { has_random_queueing: true, ..scenario });
    assert!(met.count(Reached::Queued).min(met.count(Reached::TurnGiven)) > 10 * VARIANT_SEEDS);
    assert!(met.count(Reached::QueuedAfterRefusal) > 0);
}

#[test]
fn invariants_hold_in_split_brain_failover_with_witnesses() {
    without_violations(|scenario| Scenario { witnesses: Some(WitnessRules::All), ..scenario });
}

#[test]
fn invariants_hold_with_witnesses_behind_one_address() {
    without_violations(|scenario| Scenario { witnesses: Some(WitnessRules::BehindOneAddress), ..scenario });
}

#[test]
fn invariants_hold_in_manual_failover_with_trusted_data() {
    let witnesses = Some(WitnessRules::FailoverByHand);
    without_violations(|scenario| Scenario { witnesses, trust: TrustServers::Data, ..scenario });
}

#[test]
fn each_omitted_witness_rule_allows_two_leaders() {
    // With the first seed that showed it, to save time. Another one does as well.
    for (rules, planted, first) in [
        (WitnessRules::All, Mutation::bug(Bug::OneWitnessIsEnough), 27),
        (WitnessRules::AskedOnlyToConnect, Mutation::none(), 2),
        (WitnessRules::NoEpochInMemory, Mutation::none(), 2861),
        (WitnessRules::UnusedAfterFailover, Mutation::none(), 613),
        (WitnessRules::BehindOneAddress, Mutation::bug(Bug::NoSentinelDiscovery), 31),
        (WitnessRules::BehindOneAddress, Mutation::bug(Bug::SilentSentinelVouched), 136),
        (WitnessRules::NoServerInMemory, Mutation::none(), 45),
    ] {
        let trust =
            if rules == WitnessRules::NoServerInMemory { TrustServers::Data } else { TrustServers::None };
        let has_two_leaders = |&seed: &u64| {
            let setting = Scenario { witnesses: Some(rules), planted, trust, ..Scenario::mixed(1, seed) };
            Simulation::new(setting)
                .run()
                .violations
                .iter()
                .any(|broken| broken.invariant == Invariant::Exclusion)
        };

        let seed = (first..20_000).find(has_two_leaders);
        println!("{rules:?}, {planted:?}: two leaders with seed {seed:?}");
        assert!(seed.is_some(), "{rules:?}, {planted:?}");
    }
}

#[test]
fn same_seed_produces_identical_trace() {
    for (voters, seed) in [(1, 7), (3, 7), (5, 8), (7, 9)] {
        let first = outcome(voters, seed, Trace::Everything);
        let second = outcome(voters, seed, Trace::Everything);
        assert!(first.trace == second.trace, "N = {voters}, seed {seed}: two traces of one seed");
        assert!(first.coverage == second.coverage && first.trace.len() > 1000);
        let other = outcome(voters, seed + 1, Trace::Nothing).coverage;
        assert!(first.coverage.fingerprint != other.fingerprint, "another seed is another simulation");
    }
}
