//! Thousands of simulations of every size, with all kinds of faults within the protocol's limits.

use std::ops::ControlFlow;
use std::ops::Range;
use std::time::{Duration, Instant};

use crate::coverage::{Coverage, Reached};
use crate::invariants::{Violation, seconds};
use crate::runner::for_each_seed;
use crate::simulation::{Scenario, Simulation};

/// The sizes that are simulated.
pub const SIZES: [usize; 4] = [1, 3, 5, 7];

/// A simulation that broke a promise.
#[derive(Clone, Debug)]
pub struct Failure {
    /// N.
    pub voters: usize,
    /// Its seed.
    pub seed: u64,
    /// What broke first.
    pub violation: Violation,
}

/// The results of many simulations.
#[derive(Clone, Debug)]
pub struct Simulations {
    /// What each size exercised.
    pub coverage: [Coverage; SIZES.len()],
    /// How many simulations there were.
    pub count: u64,
    /// Those that broke a promise.
    pub failures: Vec<Failure>,
    /// How long it took.
    pub took: Duration,
}

impl Simulations {
    /// Runs these seeds, each in every size, until `limit` is over, but at least the first `min` of them.
    /// `progress` is called after every simulation, and decides whether to go on.
    pub fn run(
        seeds: Range<u64>,
        min: u64,
        limit: Duration,
        mut progress: impl FnMut(&Self) -> ControlFlow<()>,
    ) -> Self {
        let began = Instant::now();
        let sizes = SIZES.len() as u64;
        let mut simulations =
            Self { coverage: Default::default(), count: 0, failures: Vec::new(), took: Duration::ZERO };

        let numbers = seeds.start.saturating_mul(sizes)..seeds.end.saturating_mul(sizes);
        let place = |number: u64| usize::try_from(number % sizes).unwrap_or_default();
        for_each_seed(
            numbers,
            |number| Simulation::new(Scenario::mixed(SIZES[place(number)], number / sizes)).run(),
            |number, outcome| {
                simulations.count += 1;
                simulations.took = began.elapsed();
                simulations.coverage[place(number)].add(&outcome.coverage);
                let voters = SIZES[place(number)];
                let seed = number / sizes;
                let broken = outcome.violations.into_iter().next();
                simulations.failures.extend(broken.map(|broken| Failure { voters, seed, violation: broken }));
                let is_over = simulations.took >= limit && simulations.count >= min.saturating_mul(sizes);
                if is_over { ControlFlow::Break(()) } else { progress(&simulations) }
            },
        );

        simulations.failures.sort_by_key(|failure| (failure.seed, failure.voters));
        simulations
    }

    /// Messages delivered, timers fired and faults caused.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.coverage.iter().map(|counted| counted.events).sum()
    }

    /// Simulations, simulated years and events, for people.
    #[must_use]
    pub fn summary(&self) -> String {
        let simulated: u64 = self.coverage.iter().map(|counted| counted.simulated_ns / 1_000_000).sum();
        let years = seconds(simulated.saturating_mul(1_000_000)) / (365.25 * 86_400.0);
        let millions = thousands(self.events() / 1000) / 1000.0;
        let rate = millions / self.took.as_secs_f64().max(1e-9);
        format!(
            "{} simulations, {years:.3} simulated years, {millions:.1} million events in {:.1} s ({rate:.2} million a second)",
            self.count,
            self.took.as_secs_f64()
        )
    }

    /// What a size should have exercised, and never did.
    #[must_use]
    pub fn unreached(&self) -> Vec<(usize, Reached)> {
        let sizes = SIZES.iter().zip(&self.coverage);
        let missing = sizes.flat_map(|(&voters, counted)| {
            let missing = move |&&what: &&Reached| counted.count(what) == 0 && is_expected(what, voters);
            Reached::ALL.iter().filter(missing).map(move |&what| (voters, what))
        });
        missing.collect()
    }
}

/// Whether simulations of this size must exercise it. A resource must never accept an act of a deposed
/// leader, and a limit need not be met. Turns have simulations of their own. A single voter has no others
/// whose terms differ, that can give it a floor, that can be adopted, or that can do without it. Its loss of
/// data is the loss of all, which the next poll proves, so that no candidate waits for unreadable voters or
/// assumes a ttl. It is released only after its grant has arrived, and a candidate takes the name of a
/// crashed holder before it is cleared up.
fn is_expected(what: Reached, voters: usize) -> bool {
    match what {
        Reached::LateActAccepted
        | Reached::LongerTtlForgotten
        | Reached::Queued
        | Reached::QueuedAfterRefusal
        | Reached::TurnGiven => false,
        Reached::ClearedUp
        | Reached::Raise
        | Reached::Reseed
        | Reached::ToldFell
        | Reached::ElectedNextToOdd
        | Reached::AdoptedMember
        | Reached::ResetUnreadable
        | Reached::ReleasedGrantRefused => voters > 1,
        Reached::Recovered => voters == 1,
        _ => !Reached::IN_CHANGES.contains(&what),
    }
}

#[expect(clippy::cast_precision_loss, reason = "for people")]
fn thousands(count: u64) -> f64 {
    count as f64
}
