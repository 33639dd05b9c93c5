use std::collections::BTreeSet;

use super::*;
use crate::invariants::Invariant;
use crate::rng::Rng;
use state::{Packed, Phase, VOTERS};

/// The states that can follow, except for those that are equivalent to this one.
fn successors(rules: &mut Rules, state: &State) -> BTreeSet<(Packed, Option<Invariant>)> {
    let here = state.canonical();
    let mut successors = BTreeSet::new();
    rules.for_each_step(state, |_, next, breaks| {
        let there = next.canonical();
        if there != here || breaks.is_some() {
            successors.insert((there, breaks));
        }
    });
    successors
}

/// States from which at least as much can follow: with a leader that still believes and another one that is
/// too late, with a renewal that counts all voters that the leader holds, or also with some that have just
/// confirmed.
fn at_least(state: Packed) -> impl Iterator<Item = Packed> {
    const CHOICES: u8 = 3 + (1 << VOTERS);
    (0..CHOICES * CHOICES).map(move |choice| {
        let mut state = State::unpacked(state);
        for (attempt, choice) in [choice % CHOICES, choice / CHOICES].into_iter().enumerate() {
            let now = &mut state.attempts[attempt];
            match choice {
                _ if now.phase != Phase::Leading => {}
                1 => {
                    now.believes = true;
                    state.attempts[1 - attempt].expired = true;
                }
                2 => now.renewal.0 |= now.ledger,
                3.. => now.renewal = (now.ledger, now.renewal.1 | now.fresh & now.ledger & (choice - 3)),
                _ => {}
            }
        }
        state.canonical()
    })
}

/// The search stores one state for all equivalent ones. So whatever follows from any of them must follow from
/// that one.
#[test]
fn canonical_state_preserves_successors_and_violations() {
    let whole = Bounds::ALL.map(|bounds| (Variant::Whole, bounds));
    let broken = Variant::BROKEN
        .map(|variant| (variant, Bounds { heals: !variant.bounds().single_voter, ..variant.bounds() }));
    for (variant, bounds) in whole.into_iter().chain(broken) {
        let mut rules = Rules::new(variant, bounds);
        let mut rng = Rng::of_seed(1);
        for _ in 0..400 {
            let mut state = rules.initial_state();
            for _ in 0..80 {
                let after = successors(&mut rules, &state);
                let kept = State::unpacked(state.canonical());
                let after_kept = successors(&mut rules, &kept);

                let may_break = state.may_break();
                let missing = after.iter().find(|(there, breaks)| {
                    !at_least(*there).any(|more| after_kept.contains(&(more, *breaks)))
                });
                assert!(
                    !may_break || missing.is_none(),
                    "{variant:?}: {state:?} has more than {kept:?}: {:?}",
                    missing.map(|(there, _)| State::unpacked(*there))
                );
                assert!(may_break || after.iter().all(|(_, breaks)| breaks.is_none()), "{state:?}");

                let mut next = Vec::new();
                rules.for_each_step(&state, |_, there, _| next.push(there));
                let Some(&chosen) = next.get(rng.index(next.len())) else { break };
                state = chosen;
            }
        }
    }
}
