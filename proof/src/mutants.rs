//! Which test catches which planted bug.
//!
//! There are three kinds of tests: the directed ones next to the core, the simulation, and the exhaustive
//! search. One build is enough, because the core gets the bug as a value.

use std::ops::ControlFlow;

use quorate_proto::{Bug, Mutation};

use crate::runner::for_each_seed;
use crate::search::{SearchResult, Variant, change, search};
use crate::simulation::{Scenario, Simulation};
use crate::simulations::SIZES;

/// How many simulations it takes until one breaks a promise with this bug planted; sizes take turns. `None`:
/// no simulation of these seeds does.
#[must_use]
pub fn simulations_until_caught(bug: Bug, seeds: u64) -> Option<u64> {
    let sizes = SIZES.len() as u64;
    let mut first = None;
    for_each_seed(
        0..seeds * sizes,
        |number| {
            let voters = SIZES[usize::try_from(number % sizes).unwrap_or_default()];
            let setting = Scenario { planted: Mutation::bug(bug), ..Scenario::mixed(voters, number / sizes) };
            !Simulation::new(setting).run().violations.is_empty()
        },
        |number, is_broken| {
            if !is_broken {
                return ControlFlow::Continue(());
            }
            // Another thread may still be at an earlier seed.
            first = Some(first.unwrap_or(number).min(number));
            ControlFlow::Break(())
        },
    );
    first.map(|number| number + 1)
}

/// The variant of the search without this rule, if there is one.
#[must_use]
pub fn variant(bug: Bug) -> Option<Variant> {
    match bug {
        Bug::NoVerify => Some(Variant::NoVerify),
        Bug::EarlyReseedReads => Some(Variant::EarlyReseedReads),
        Bug::LongestTtlNotPassedOn => Some(Variant::LongestTtlNotPassedOn),
        Bug::NoQuarantine => Some(Variant::NoQuarantine),
        Bug::LostTtlNotChecked => Some(Variant::LostTtlNotChecked),
        Bug::PinInYoungMemory => Some(Variant::PinInYoungMemory),
        Bug::OwnTtlObserved => Some(Variant::OwnTtlObserved),
        Bug::ReleaseNotChecked => Some(Variant::ReleaseNotChecked),
        Bug::QuorumOfHalf => Some(Variant::QuorumOfHalf),
        Bug::HeldNameTakenAsFree => Some(Variant::HeldNameTakenAsFree),
        Bug::FreeTermNotCompared => Some(Variant::FreeTermNotCompared),
        Bug::FreeTermCut => Some(Variant::FreeTermCut),
        _ => None,
    }
}

/// Searches without this rule.
#[must_use]
pub fn searched(bug: Bug) -> Option<SearchResult> {
    let of_change = || change::bounds_for(bug).map(|bounds| change::search(Mutation::bug(bug), bounds));
    variant(bug).map(|variant| search(variant, variant.bounds(), |_, _, _| {})).or_else(of_change)
}

#[cfg(test)]
mod tests;
