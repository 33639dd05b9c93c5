//! Exhaustive search: every order in which messages, amnesias and decisions can follow each other, on three voters.
//!
//! Voters are the product's own: [`VoterModel`](quorate_model::VoterModel) handles requests, and is part of the state.
//! The rules for candidates (protocol.md §4) are written again in `rules.rs` and `effects.rs`, because the times and
//! histories of the core's candidate make too many states. Messages may be late without limit, lost and out of order.
//!
//! Time is left out, except for waiting. A wait for O of a ttl ends every validity of at most that ttl that relies on
//! the voter's earlier acknowledgements. A candidate watches a held record for the ttl in it. A voter that lost its data
//! is waited for until the model grants: candidates here leave that check to the voter. The search shows that this is
//! enough for *exclusion*, and that *terms* need no time at all: a leader may act here after its validity, like one
//! whose clock has stopped.
//!
//! There are no lease keys: each is gone as soon as it was set.
//!
//! Left to the simulation: resets (they rely on clocks and on the double collect), marks, clearing up, rolled back
//! memories, replicas, foreign keys, and other names in the same memory, except for the refusals and pins that they cause.

mod effects;
mod explain;
mod rules;
mod state;
#[cfg(test)]
mod tests;
mod variant;
mod voters;

use std::fmt;
use std::time::{Duration, Instant};

use self::rules::Rules;
use self::state::{Packed, State};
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
pub struct Bounds {
    /// The ttl of each attempt, in the order of their beginning.
    pub ttls: [Ttl; 2],
    /// How often voters lose their data, 2 at most.
    pub amnesias: u8,
    /// Whether leaders ask for, and adopt, more voters than elected them.
    pub heals: bool,
    /// Whether there are release notifications, true and false. An attempt may then ask each voter at another time.
    pub notifications: bool,
    /// How many states to search at most.
    pub most_states: usize,
}

impl Bounds {
    /// All that is searched to the end: takes minutes.
    pub const ALL: [Self; 6] = [
        Self::whole([Ttl::Short, Ttl::Short], 1, true),
        Self::whole([Ttl::Long, Ttl::Short], 1, true),
        Self::whole([Ttl::Short, Ttl::Long], 1, true),
        Self::whole([Ttl::Short, Ttl::Short], 2, false),
        Self::whole([Ttl::Long, Ttl::Short], 2, false),
        Self::whole([Ttl::Short, Ttl::Long], 2, false),
    ];

    const fn whole(ttls: [Ttl; 2], amnesias: u8, notifications: bool) -> Self {
        Self { ttls, amnesias, heals: true, notifications, most_states: usize::MAX }
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second] = self.ttls;
        write!(f, "ttls {first} and {second}, losses of data: {}", self.amnesias)?;
        if self.notifications { write!(f, ", false notifications") } else { Ok(()) }
    }
}

/// What a search found.
#[derive(Debug)]
pub struct SearchResult {
    /// Different states in which a leadership can still be completed; equivalent ones count once.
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
        let (states, seconds, megabytes) = (self.states, self.took.as_secs_f64(), self.bytes >> 20);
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

/// Searches breadth first, so that the counterexample is the shortest. `progress` is called for every layer, with its
/// depth, the states so far, and how many of them are new.
pub fn search(
    variant: Variant,
    bounds: Bounds,
    mut progress: impl FnMut(usize, usize, usize),
) -> SearchResult {
    let began = Instant::now();
    let mut rules = Rules::new(variant, bounds);
    let mut known = VisitedStates::new(State::initial(&mut rules.voters));
    let mut layer = 0..1;
    let mut depth = 0;
    let mut broken = None;
    let mut successors = Vec::new();
    while !layer.is_empty() && broken.is_none() && known.len() < bounds.most_states {
        progress(depth, known.len(), layer.len());
        for index in layer.clone() {
            rules.for_each_step(&known.state(index), |_, next, breaks| {
                broken = broken.or(breaks.map(|promise| (index, promise)));
                if next.may_complete() {
                    successors.push(next.canonical());
                }
            });
            known.add_all(&successors, index);
            successors.clear();
            if broken.is_some() {
                break;
            }
        }
        layer = layer.end..known.len();
        depth += 1;
    }
    let counterexample = broken.map(|(last, promise)| explain::path(&mut rules, &known, last, promise));
    SearchResult {
        states: known.len(),
        depth,
        is_complete: layer.is_empty() && counterexample.is_none(),
        took: began.elapsed(),
        bytes: known.bytes(),
        counterexample,
    }
}

/// All states met, each with the one that it was first reached from.
struct VisitedStates {
    states: Vec<Packed>,
    parents: Vec<u32>,
    /// A hash table with open addressing: an index plus 1, or 0.
    places: Vec<u32>,
}

impl VisitedStates {
    fn new(initial: State) -> Self {
        let mut known = Self { states: Vec::new(), parents: Vec::new(), places: vec![0; 1 << 16] };
        known.add(initial.canonical(), 0);
        known
    }

    fn len(&self) -> usize {
        self.states.len()
    }

    fn state(&self, index: usize) -> State {
        State::unpacked(self.states[index])
    }

    fn bytes(&self) -> usize {
        size_of::<Packed>() * self.states.capacity() + 4 * (self.parents.capacity() + self.places.capacity())
    }

    fn add_all(&mut self, states: &[Packed], parent: usize) {
        // Reads that do not depend on each other wait for the main memory together, and `add` finds them in the cache.
        let first = states.iter().map(|&packed| self.places[self.first_place(packed)].saturating_sub(1));
        std::hint::black_box(first.fold(0, |sum, index| sum ^ self.states[index as usize][0]));
        for &packed in states {
            self.add(packed, parent);
        }
    }

    /// Adds a state if it is new.
    fn add(&mut self, packed: Packed, parent: usize) {
        if 3 * self.states.len() > 2 * self.places.len() {
            self.grow();
        }
        let mut place = self.first_place(packed);
        while self.places[place] != 0 {
            if self.states[self.places[place] as usize - 1] == packed {
                return;
            }
            place = (place + 1) & (self.places.len() - 1);
        }
        self.states.push(packed);
        self.parents.push(u32::try_from(parent).unwrap_or(u32::MAX));
        self.places[place] = u32::try_from(self.states.len()).unwrap_or(u32::MAX);
    }

    fn first_place(&self, packed: Packed) -> usize {
        let mixed = packed
            .iter()
            .fold(0_u64, |mixed, &word| (mixed ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(27));
        usize::try_from(mixed >> 8).unwrap_or_default() & (self.places.len() - 1)
    }

    fn grow(&mut self) {
        self.places = vec![0; 2 * self.places.len()];
        for index in 0..self.states.len() {
            let mut place = self.first_place(self.states[index]);
            while self.places[place] != 0 {
                place = (place + 1) & (self.places.len() - 1);
            }
            self.places[place] = u32::try_from(index + 1).unwrap_or(u32::MAX);
        }
    }

    /// The states from the beginning to this one.
    fn ancestry(&self, index: usize) -> Vec<Packed> {
        let mut path = vec![self.states[index]];
        let mut at = index;
        while at != 0 {
            at = self.parents[at] as usize;
            path.push(self.states[at]);
        }
        path.reverse();
        path
    }
}
