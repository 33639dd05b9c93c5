//! The keys and names of an election that are the same at all its voters.

use std::sync::Arc;

use super::voter_lists::VoterLists;

/// The keys and names of one election, packed into one string. Each request reads them all, and with
/// thousands of elections each separate allocation would cost a cache miss.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Keys {
    pub(crate) lists: Arc<VoterLists>,
    concatenated_names: String,
    /// The offset in `concatenated_names` at which each key or name begins, followed by the total length.
    name_offsets: [usize; 7],
}

#[derive(Clone, Copy)]
pub(super) struct KeyNames<'a> {
    pub(crate) election: &'a str,
    pub(crate) memory: &'a str,
    /// The name of the hash field that a voter uses in place of this election's record once that record has
    /// been removed. Elections whose names hash to the same bucket share the field.
    pub(crate) group: &'a str,
    pub(crate) record: &'a str,
    pub(crate) lease: &'a str,
    pub(crate) notification: &'a str,
}

impl Keys {
    pub(super) fn new(lists: Arc<VoterLists>, names: KeyNames<'_>) -> Self {
        let KeyNames { election, memory, group, record, lease, notification } = names;
        let names = [election, memory, group, record, lease, notification];
        let name_offsets = std::array::from_fn(|before| names[..before].iter().map(|text| text.len()).sum());
        Self { lists, concatenated_names: names.concat(), name_offsets }
    }

    pub(crate) fn election(&self) -> &str {
        self.text(0)
    }

    pub(crate) fn memory(&self) -> &str {
        self.text(1)
    }

    pub(crate) fn group(&self) -> &str {
        self.text(2)
    }

    pub(crate) fn record(&self) -> &str {
        self.text(3)
    }

    pub(crate) fn lease(&self) -> &str {
        self.text(4)
    }

    pub(crate) fn notification(&self) -> &str {
        self.text(5)
    }

    fn text(&self, index: usize) -> &str {
        &self.concatenated_names[self.name_offsets[index]..self.name_offsets[index + 1]]
    }
}
