//! Many simulations of every kind of change of voters.

use std::fmt;
use std::ops::{ControlFlow, Range};

use quorate_proto::Mutation;

use crate::coverage::{Coverage, Reached};
use crate::invariants::Violation;
use crate::runner::for_each_seed;
use crate::simulation::{ChangeKind, Scenario, Simulation};

/// A run ends when so many simulations have broken a promise.
const MAX_FAILURES: usize = 20;

/// Their results.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// How many simulations there were.
    pub count: u64,
    /// What they exercised.
    pub coverage: Coverage,
    /// Kind and seed of those that broke a promise, and what broke first.
    pub failures: Vec<(ChangeKind, u64, Violation)>,
}

impl Changes {
    /// Runs these seeds, each with every kind of change, unless it is stopped.
    pub fn run(seeds: Range<u64>, is_stopped: impl Fn() -> bool) -> Self {
        Self::run_planted(seeds, Mutation::none(), |changes| {
            is_stopped() || changes.failures.len() >= MAX_FAILURES
        })
    }

    /// The same with a rule left out.
    pub fn run_planted(seeds: Range<u64>, planted: Mutation, is_over: impl Fn(&Self) -> bool) -> Self {
        let kinds = ChangeKind::ALL.len() as u64;
        let mut changes = Self::default();
        let kind = |number: u64| ChangeKind::ALL[usize::try_from(number % kinds).unwrap_or_default()];
        for_each_seed(
            seeds.start.saturating_mul(kinds)..seeds.end.saturating_mul(kinds),
            |number| {
                Simulation::new(Scenario { planted, ..Scenario::changing(kind(number), number / kinds) })
                    .run()
            },
            |number, outcome| {
                changes.count += 1;
                changes.coverage.add(&outcome.coverage);
                let broken = outcome.violations.into_iter().next();
                changes.failures.extend(broken.map(|broken| (kind(number), number / kinds, broken)));
                if is_over(&changes) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            },
        );
        changes
    }
}

impl fmt::Display for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "changes of voters: {} simulations, {} events", self.count, self.coverage.events)?;
        for what in [Reached::Elected, Reached::LongerTtlForgotten].into_iter().chain(Reached::IN_CHANGES) {
            writeln!(f, "{:>14}  {}", self.coverage.count(what), what.words())?;
        }
        for (kind, seed, violation) in &self.failures {
            writeln!(f, "{violation}\n    again, with a trace: cargo proof replay {kind:?}:{seed}")?;
        }
        Ok(())
    }
}
