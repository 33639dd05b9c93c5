//! The voters are changed while everything else goes wrong, and no promise breaks
//! (docs/design/verification.md).

use quorate_proof::changes::Changes;
use quorate_proof::coverage::Reached;
use quorate_proto::{Bug, Mutation};

/// Of each kind of change; `cargo proof simulate` takes more.
const SEEDS: u64 = 20;

#[test]
fn voter_changes_complete_without_invariant_violations() {
    let changes = Changes::run(0..SEEDS, || false);
    assert!(changes.failures.is_empty(), "{changes}");
    // Two changes split the voters in about one of 300 simulations.
    let mut usual = Reached::IN_CHANGES.into_iter().filter(|&what| what != Reached::OtherChangeEmptied);
    assert!(usual.all(|what| changes.coverage.count(what) > 0), "{changes}");
}

/// The limits within which the simulations stay do not hide what the rules are for.
#[test]
fn simulations_catch_joint_quorum_bugs() {
    for bug in [Bug::FormerMajorityOnly, Bug::PresentMajorityOnly, Bug::FormerListAloneAtFirst] {
        let is_caught = |changes: &Changes| !changes.failures.is_empty();
        assert!(is_caught(&Changes::run_planted(0..1000, Mutation::bug(bug), is_caught)), "{bug:?}");
    }
}
