//! A set of voters, small enough to copy.

use std::fmt;

use super::event::VoterIndex;

/// The most voters that one list may have.
pub const MAX_VOTERS: usize = 9;
/// The most voters that a candidate knows: two full lists, during a change of voters.
pub(crate) const MAX_KNOWN_VOTERS: usize = 2 * MAX_VOTERS;

/// A subset of an election's voters, stored as a bit mask of their indices.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct VoterSet(u32);

impl VoterSet {
    /// The set without any voter.
    pub const EMPTY: Self = Self(0);

    /// Adds a voter.
    pub fn insert(&mut self, voter: VoterIndex) {
        self.0 |= Self::bit(voter);
    }

    /// Removes a voter.
    pub fn remove(&mut self, voter: VoterIndex) {
        self.0 &= !Self::bit(voter);
    }

    /// Whether the set contains `voter`.
    #[must_use]
    pub fn contains(self, voter: VoterIndex) -> bool {
        self.0 & Self::bit(voter) != 0
    }

    /// The number of voters in the set.
    #[must_use]
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether the set contains no voter.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self == Self::EMPTY
    }

    /// The difference: the voters of this set that are not in `other`.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// The union: the voters that are in either set.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The intersection: the voters that are in both sets.
    #[must_use]
    pub fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// Iterates over the voters in the order of the configuration.
    pub fn iter(self) -> impl Iterator<Item = VoterIndex> + Clone {
        let end = self.0.bit_width() as usize;
        (0..end).filter(move |&voter| self.contains(voter))
    }

    /// The bit mask of a voter. An index that is out of range gives 0, and so is in no set.
    fn bit(voter: VoterIndex) -> u32 {
        if voter < MAX_KNOWN_VOTERS { 1 << voter } else { 0 }
    }
}

/// Formats the voters' indices, as in `[0, 2]`.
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
