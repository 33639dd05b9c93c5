//! Exhaustive search: every order in which messages, amnesias and decisions can follow each other, on three
//! voters or on one.
//!
//! Voters are those of the simulation: [`VoterModel`](quorate_fakes::VoterModel) handles requests, and is part of
//! the state. The rules for candidates (protocol.md §4) are written again in `rules.rs` and `effects.rs`,
//! because the times and histories of the core's candidate make too many states. Messages may be late without
//! limit, lost and out of order.
//!
//! Time is left out, except for waiting. A wait for O of a ttl ends every validity of at most that ttl that
//! relies on the voter's earlier acknowledgements. A candidate watches a held record for the ttl in it. A
//! voter that lost its data is waited for until the model grants: candidates here leave that check to the
//! voter. The search shows that this is enough for *exclusion*, and that *terms* need no time at all: a
//! leader may act here after its validity, like one whose clock has stopped.
//!
//! There are no lease keys: each is gone as soon as it was set.
//!
//! A grant for the reason *free* compares no version, so it may also arrive any number of times. The clocks that
//! suggest and cut its term may show anything.
//!
//! Left to the simulation: resets (they rely on clocks and on the double collect), marks, clearing up, rolled
//! back memories, replicas, foreign keys, and other names in the same memory, except for the refusals and
//! pins that they cause. A change of voters has a search of its own, in [`change`].

mod breadth_first;
pub mod change;
mod effects;
mod explain;
mod rules;
mod state;
#[cfg(test)]
mod tests;
mod variant;
mod voters;

use std::fmt;
use std::time::Duration;

use self::breadth_first::breadth_first;
use self::rules::Rules;
use self::state::State;
pub use self::variant::Variant;

/// The ttl of an attempt. The two are as far apart as those of one election may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ttl {
    /// L.
    Short,
    /// 2·L.
    Long,
}

impl Ttl {
    fn duration(self) -> Duration {
        Duration::from_secs(if self == Self::Short { 10 } else { 20 })
    }

    fn of(duration: Duration) -> Self {
        if duration < Self::Long.duration() { Self::Short } else { Self::Long }
    }
}

impl fmt::Display for Ttl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Short { "L" } else { "2L" })
    }
}

/// The size of a search: two attempts to be elected, and the following.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent features of a search")]
pub struct Bounds {
    /// Whether there is one voter instead of three. Its grant elects without a confirm, and its reset after a loss
    /// of data is assumed to give a floor above all terms.
    pub single_voter: bool,
    /// The ttl of each attempt, in the order of their beginning.
    pub ttls: [Ttl; 2],
    /// How often voters lose their data, 2 at most.
    pub amnesias: u8,
    /// Whether leaders ask for, and adopt, more voters than elected them.
    pub heals: bool,
    /// Whether there are release notifications, true and false. An attempt may then ask each voter at another
    /// time.
    pub notifications: bool,
    /// Whether attempts may skip the poll, and ask for the name as *free*.
    pub free: bool,
    /// How many states to search at most.
    pub max_states: usize,
}

impl Bounds {
    /// All that is searched to the end: takes minutes.
    pub const ALL: [Self; 11] = [
        Self::whole([Ttl::Short, Ttl::Short], 1, true),
        Self::whole([Ttl::Long, Ttl::Short], 1, true),
        Self::whole([Ttl::Short, Ttl::Long], 1, true),
        Self::whole([Ttl::Short, Ttl::Short], 2, false),
        Self::whole([Ttl::Long, Ttl::Short], 2, false),
        Self::whole([Ttl::Short, Ttl::Long], 2, false),
        Self { free: true, ..Self::whole([Ttl::Long, Ttl::Short], 0, true) },
        Self { free: true, ..Self::whole([Ttl::Short, Ttl::Short], 1, false) },
        Self::single([Ttl::Short, Ttl::Short], 2),
        // A single voter that loses its data may forget the longer ttl, which is a stated limit.
        Self::single([Ttl::Long, Ttl::Short], 0),
        Self::single([Ttl::Short, Ttl::Long], 0),
    ];

    const fn whole(ttls: [Ttl; 2], amnesias: u8, notifications: bool) -> Self {
        Self {
            single_voter: false,
            ttls,
            amnesias,
            heals: true,
            notifications,
            free: false,
            max_states: usize::MAX,
        }
    }

    /// A leader's recovery at a single voter has a model for Spin.
    const fn single(ttls: [Ttl; 2], amnesias: u8) -> Self {
        Self { single_voter: true, heals: false, free: true, ..Self::whole(ttls, amnesias, true) }
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second] = self.ttls;
        write!(f, "ttls {first} and {second}, losses of data: {}", self.amnesias)?;
        let features = [
            (self.single_voter, "one voter"),
            (self.notifications, "false notifications"),
            (self.free, "grants without a poll"),
        ];
        features.iter().filter(|(is_on, _)| *is_on).try_for_each(|(_, words)| write!(f, ", {words}"))
    }
}

/// What a search found.
#[derive(Debug)]
pub struct SearchResult {
    /// Different states in which a promise can still break; equivalent ones count once.
    pub states: usize,
    /// How many steps lead to the furthest of them.
    pub depth: usize,
    /// Whether there are no other states.
    pub is_complete: bool,
    /// How long it took.
    pub took: Duration,
    /// Bytes that the states took.
    pub bytes: usize,
    /// The shortest way to a broken promise, step by step.
    pub counterexample: Option<Vec<String>>,
}

impl fmt::Display for SearchResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let states = self.states;
        let seconds = self.took.as_secs_f64();
        let megabytes = self.bytes >> 20;
        write!(
            f,
            "{states} states in {seconds:.1} s and {megabytes} MB, to a depth of {} steps: ",
            self.depth
        )?;
        match &self.counterexample {
            None if self.is_complete => writeln!(f, "no promise can be broken"),
            None => writeln!(f, "no promise broken as far as it went"),
            Some(steps) => {
                writeln!(f, "broken after {} steps", steps.len() - 1)?;
                steps.iter().try_for_each(|step| writeln!(f, "    {step}"))
            }
        }
    }
}

/// Searches breadth first, so that the counterexample is the shortest. `progress` is called for every layer,
/// with its depth, the states so far, and how many of them are new.
pub fn search(variant: Variant, bounds: Bounds, progress: impl FnMut(usize, usize, usize)) -> SearchResult {
    let mut rules = Rules::new(variant, bounds);
    let initial = rules.initial_state().canonical();
    let (found, broken) = breadth_first(initial, bounds.max_states, progress, |packed, successors| {
        let mut broken = None;
        rules.for_each_step(&State::unpacked(packed), |_, next, breaks| {
            broken = broken.or(breaks);
            if next.may_break() {
                successors.push(next.canonical());
            }
        });
        broken
    });
    let counterexample = broken.map(|(path, promise)| explain::path(&mut rules, &path, promise));
    SearchResult { counterexample, ..found }
}
