//! Agents hold a name for their clients, and no two clients believe that they have it (docs/verification.md).

#![expect(clippy::unwrap_used, reason = "a test may end by a panic")]

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use quorate_proof::documented;
use quorate_proof::leases::{Met, simulate};
use quorate_proof::runner::for_each_seed;
use quorate_proto::{Bug, Mutation};

/// How many simulations there are, unless `QUORATE_LEASE_SEEDS` says otherwise.
const SEEDS: u64 = 200;
/// How often each situation must be met: so often that no change of the random draws makes one disappear.
const OFTEN: u64 = 10;

#[test]
fn no_two_clients_hold_a_name_and_every_situation_is_met() {
    let seeds = std::env::var("QUORATE_LEASE_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let mut met: BTreeMap<Met, u64> = Met::all().map(|situation| (situation, 0)).collect();
    let mut broken = None;
    for_each_seed(
        0..seeds,
        |seed| simulate(seed, Mutation::none()),
        |seed, outcome| {
            outcome
                .met
                .into_iter()
                .for_each(|(situation, times)| *met.entry(situation).or_default() += times);
            let Some(violation) = outcome.violation else { return ControlFlow::Continue(()) };
            broken = Some(format!("{}seed {seed}: {violation}", outcome.trace));
            ControlFlow::Break(())
        },
    );
    assert!(broken.is_none(), "{}", broken.unwrap_or_default());
    println!("{met:?}");
    let rare: Vec<_> = Met::all().filter(|situation| met[situation] < OFTEN).collect();
    assert!(rare.is_empty(), "hardly exercised: {rare:?}");
}

#[test]
fn without_each_rule_the_promise_breaks_that_the_documentation_names() {
    let rows = documented::rule_rows("lease rules");
    for rule in ["1", "2", "3"] {
        assert!(rows.iter().any(|row| row[0] == rule), "no bug for rule {rule}");
    }
    for row in rows {
        let (bug, _) = Bug::ALL.iter().find(|(_, words)| words.trim() == row[1]).unwrap();
        let violation = (0..SEEDS).find_map(|seed| simulate(seed, Mutation::bug(*bug)).violation);
        assert_eq!(violation.map(|violation| violation.invariant.words()), Some(&*row[2]), "{bug:?}");
    }
}
