//! A set of voters, small enough to copy.

use std::fmt;

use super::event::VoterIndex;

/// The most voters that one list may have.
pub const MAX_VOTERS: usize = 9;
/// The most voters that a candidate knows: those of two lists.
pub(crate) const MAX_KNOWN_VOTERS: usize = 2 * MAX_VOTERS;

/// Some of the voters of one election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct VoterSet(u32);

impl VoterSet {
    /// No voter.
    pub const EMPTY: Self = Self(0);

    /// Adds a voter.
    pub fn insert(&mut self, voter: VoterIndex) {
        self.0 |= Self::bit(voter);
    }

    /// Removes a voter.
    pub fn remove(&mut self, voter: VoterIndex) {
        self.0 &= !Self::bit(voter);
    }

    /// Whether it has this voter.
    #[must_use]
    pub fn contains(self, voter: VoterIndex) -> bool {
        self.0 & Self::bit(voter) != 0
    }

    /// How many voters it has.
    #[must_use]
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether it has none.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self == Self::EMPTY
    }

    /// Those that are not in `other`.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Those of both.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Those that are in `other`, too.
    #[must_use]
    pub fn among(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// In the order of the configuration.
    pub fn iter(self) -> impl Iterator<Item = VoterIndex> + Clone {
        let end = (u32::BITS - self.0.leading_zeros()) as usize;
        (0..end).filter(move |&voter| self.contains(voter))
    }

    /// A voter beyond the most there can be is in no set.
    fn bit(voter: VoterIndex) -> u32 {
        if voter < MAX_KNOWN_VOTERS { 1 << voter } else { 0 }
    }
}

/// The indices, as in `[0, 2]`.
impl fmt::Display for VoterSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl FromIterator<VoterIndex> for VoterSet {
    fn from_iter<I: IntoIterator<Item = VoterIndex>>(voters: I) -> Self {
        let mut set = Self::EMPTY;
        voters.into_iter().for_each(|voter| set.insert(voter));
        set
    }
}
