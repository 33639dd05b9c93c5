//! Exhaustive search of a change of voters (protocol.md §11): two attempts, the command, and one loss of
//! data.
//!
//! Voters, lists and the command are the product's own: [`VoterModel`](quorate_fakes::VoterModel),
//! [`VoterList`] and [`VoterChange`](quorate_proto::VoterChange). The rules for candidates are written again
//! in `rules.rs`. Anybody may use any version of the lists that was ever used, and nobody is inert. A voter
//! is moved on only by a request that it acts on: to move it earlier would only make it refuse more.
//!
//! As in the search without a change, a wait ends every lease that it outlasts. There is one ttl. Former
//! voters begin with the record of an earlier leader; new ones with the lowest floor, the worst that joining
//! could give them.
//!
//! Left to the model for Spin: a second change, a second loss of data, the age that new voters inherit, and
//! leaders that act after their validity. Left to the search without a change: releases, and grants that
//! arrive late.

mod command;
mod explain;
mod rules;
mod state;
mod voters;

use std::fmt;

use quorate_proto::{Bug, Mutation, VoterList, VoterSet};

use self::rules::Rules;
use super::SearchResult;
use super::breadth_first::breadth_first;
use crate::invariants::Invariant;

/// The names of all servers that a search can have.
const NAMES: [&str; 4] = ["a", "b", "c", "d"];

/// Which change is searched, and who is there besides candidates with both lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent choices")]
pub struct Bounds {
    /// `formerVoters`, as `a,b,c`. Both lists together have the first letters, up to `d`.
    pub former: &'static str,
    /// `voters`.
    pub present: &'static str,
    /// `--gone`. These voters respond to candidates all the same.
    pub gone: &'static str,
    /// Whether a voter may lose its data.
    pub has_loss: bool,
    /// Whether some candidates have only the former list. A single former voter then keeps its data once all
    /// are marked: that is a stated limit.
    pub has_stale: bool,
    /// Whether a program with only the former list uses the former voters for another name.
    pub has_forgotten: bool,
    /// Whether candidates with both lists may count the former list alone at first.
    pub has_released: bool,
    /// Whether some candidates know the former list by a higher number, from before all voters lost their
    /// data.
    pub has_remembered: bool,
    /// Whether the command may die and be run again.
    pub has_reruns: bool,
    /// How many states to search at most.
    pub max_states: usize,
}

const ONE_TO_THREE: Bounds = Bounds::of("a", "a,b,c");
const THREE_TO_ONE: Bounds = Bounds::of("a,b,c", "a");
const ONE_TO_ANOTHER: Bounds = Bounds::of("a", "b");

/// The planted bugs that the search finds, with bounds that are large enough and the promise that breaks.
pub const BROKEN: [(Bug, Bounds, Invariant); 14] = [
    (Bug::FormerMajorityOnly, ONE_TO_ANOTHER.without_loss(), Invariant::Exclusion),
    (Bug::PresentMajorityOnly, ONE_TO_ANOTHER.without_loss(), Invariant::Exclusion),
    (Bug::ReseedFromFormerOnly, ONE_TO_ANOTHER, Invariant::Order),
    (Bug::AttemptOutlivesList, THREE_TO_ONE.without_loss(), Invariant::Order),
    (Bug::ResetWithoutPresentVoters, ONE_TO_ANOTHER.without_stale().released(), Invariant::Exclusion),
    (Bug::FormerListAloneAtFirst, ONE_TO_ANOTHER.without_stale().forgotten(), Invariant::Exclusion),
    (Bug::MajorityMarked, THREE_TO_ONE, Invariant::Exclusion),
    (Bug::MarkedWithoutFloor, ONE_TO_ANOTHER, Invariant::Order),
    (Bug::AnyInstanceRaised, ONE_TO_ANOTHER, Invariant::Order),
    (Bug::FloorsNotRaised, ONE_TO_THREE.without_loss(), Invariant::Order),
    (Bug::RecordHidesFloor, THREE_TO_ONE.without_loss(), Invariant::Order),
    (Bug::NoWaitForFormerLeases, ONE_TO_THREE.without_loss(), Invariant::Exclusion),
    (Bug::VoterGoesBackToFormer, ONE_TO_ANOTHER.without_loss().remembered(), Invariant::Exclusion),
    (Bug::LeaderGoesBackToFormer, ONE_TO_ANOTHER.without_loss().remembered(), Invariant::Exclusion),
];

impl Bounds {
    /// What every run of the tests searches to the end.
    pub const QUICK: [Self; 5] = [
        ONE_TO_ANOTHER.remembered().with_reruns(),
        ONE_TO_ANOTHER.without_stale().released().remembered().with_reruns(),
        ONE_TO_ANOTHER.without_stale().forgotten().remembered().with_reruns(),
        ONE_TO_THREE,
        THREE_TO_ONE,
    ];
    /// What `cargo proof exhaustive` adds.
    pub const SLOW: [Self; 2] = [
        ONE_TO_THREE.without_stale().forgotten(),
        Self { gone: "c", ..Self::of("a,b,c", "a,b,d").without_loss() },
    ];

    const fn of(former: &'static str, present: &'static str) -> Self {
        let max_states = usize::MAX;
        Self {
            former,
            present,
            gone: "",
            has_loss: true,
            has_stale: true,
            has_forgotten: false,
            has_released: false,
            has_remembered: false,
            has_reruns: false,
            max_states,
        }
    }

    const fn without_loss(self) -> Self {
        Self { has_loss: false, ..self }
    }

    const fn without_stale(self) -> Self {
        Self { has_stale: false, ..self }
    }

    const fn forgotten(self) -> Self {
        Self { has_forgotten: true, ..self }
    }

    const fn released(self) -> Self {
        Self { has_released: true, ..self }
    }

    const fn remembered(self) -> Self {
        Self { has_remembered: true, ..self }
    }

    const fn with_reruns(self) -> Self {
        Self { has_reruns: true, ..self }
    }

    fn list(self) -> VoterList {
        VoterList::new(named(self.former), named(self.present))
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "voters {} to {}", self.former, self.present)?;
        let features = [
            (!self.gone.is_empty(), "one is gone"),
            (self.has_loss, "a loss of data"),
            (!self.has_stale, "all candidates have both lists"),
            (self.has_forgotten, "the former voters are used for another name"),
            (self.has_released, "some count the former list alone"),
            (self.has_remembered, "a higher number is remembered"),
            (self.has_reruns, "the command is run again"),
        ];
        features.iter().filter(|(is_there, _)| *is_there).try_for_each(|(_, words)| write!(f, ", {words}"))
    }
}

/// The bounds in which the search finds this bug, if it does.
#[must_use]
pub fn bounds_for(bug: Bug) -> Option<Bounds> {
    BROKEN.iter().find(|(found, ..)| *found == bug).map(|(_, bounds, _)| *bounds)
}

/// Searches for the shortest way to a broken promise: with a bug of [`BROKEN`], to the one that is named
/// there.
#[must_use]
pub fn search(planted: Mutation, bounds: Bounds) -> SearchResult {
    let wanted = BROKEN.iter().find(|(bug, ..)| planted.has(*bug)).map(|(.., promise)| *promise);
    let mut rules = Rules::new(bounds, planted, wanted);
    let initial = rules.initial();
    let (found, broken) = breadth_first(
        initial,
        bounds.max_states,
        |_, _, _| {},
        |state, successors| {
            let mut broken = None;
            rules.for_each_step(&state, |_, next, breaks| {
                broken = broken.or(breaks);
                if next.may_break() {
                    successors.push(next);
                }
            });
            broken
        },
    );
    let counterexample = broken.map(|(path, promise)| explain::path(&mut rules, &path, promise));
    SearchResult { counterexample, ..found }
}

fn named(names: &str) -> VoterSet {
    (0..NAMES.len()).filter(|&voter| names.contains(NAMES[voter])).collect()
}
