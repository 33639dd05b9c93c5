//! Where voters keep the history of a key prefix.

use quorate_redis::{ELECTION_HISTORY_BUCKETS, MAX_NOTES, NotesKey, NotesScope, Retention, Scope, Selection};
use ring::digest::{SHA256, digest};

/// Over how many lists (buckets) a voter spreads the history of elections that belong to sets.
const SET_BUCKETS: u8 = 64;

/// A part of the history that one request can read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Bucket {
    /// The history of the single elections which the request names.
    SingleElections,
    /// The history of one group of single elections, for commands that read the whole history.
    SingleElectionGroup(u8),
    /// The one list in which Quorate up to 0.2.0 stored the history of all single elections. It is only read,
    /// and copied to new voters.
    Legacy,
    /// One of [`SET_BUCKETS`] lists for the elections of sets, chosen by a hash of the name. A few requests
    /// can write thousands of elections, without evicting the history of single elections.
    Sets(u8),
}

impl Bucket {
    pub(crate) fn for_set(election: &str) -> Self {
        Self::Sets(digest(&SHA256, election.as_bytes()).as_ref()[0] % SET_BUCKETS)
    }

    /// The buckets that may have history entries of this election.
    pub(crate) fn of(election: &str) -> [Self; 3] {
        [Self::SingleElections, Self::Legacy, Self::for_set(election)]
    }

    /// The buckets that together have the whole history.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let singles = (0..ELECTION_HISTORY_BUCKETS).map(Self::SingleElectionGroup);
        (0..SET_BUCKETS).map(Self::Sets).chain(singles).chain([Self::Legacy])
    }

    /// How many history entries a process may write to the bucket, for all its elections together.
    pub(crate) fn capacity(self) -> usize {
        if self == Self::SingleElections { usize::MAX } else { MAX_NOTES }
    }

    pub(crate) fn key(self, scope: &Scope, selection: &Selection) -> NotesKey {
        let key = |kind: &str| scope.notes(NotesScope::Prefix, kind).with_selection(selection.clone());
        match self {
            Self::SingleElections => key("history:singles").with_retention(Retention::ByElection),
            Self::SingleElectionGroup(number) => Self::SingleElections.key(scope, &Selection::Group(number)),
            Self::Legacy => key("history").with_retention(Retention::History),
            Self::Sets(number) => key(&format!("history:{number}")),
        }
    }
}
