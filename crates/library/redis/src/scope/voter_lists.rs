//! The names of a key prefix's configured voters, and which voters count for a quorum as far as this process
//! knows.

use std::sync::Arc;

use quorate_host::sync::Mutex;
use quorate_proto::{ListStage, ListVersion, VoterIndex, VoterList, VoterSet};

use crate::settings::{Listed, VoterSettings};

/// The names of `voters` and `formerVoters`. All elections of a process share one instance per key prefix, so
/// that a new election starts with the latest known version of the lists.
#[derive(Debug)]
pub struct VoterLists {
    names: Box<[Arc<str>]>,
    /// The configured address of each voter; empty if only the names are known.
    addresses: Vec<String>,
    text: String,
    latest: Mutex<VoterList>,
}

impl VoterLists {
    /// Creates the lists of current and former voters. `voters` must name each voter once, in the order of
    /// the voters' indices in `quorate_proto`.
    #[must_use]
    pub fn new<'a>(voters: impl IntoIterator<Item = (&'a str, Listed)>) -> Arc<Self> {
        Self::with_addresses(voters, Vec::new())
    }

    pub(crate) fn with_addresses<'a>(
        voters: impl IntoIterator<Item = (&'a str, Listed)>,
        addresses: Vec<String>,
    ) -> Arc<Self> {
        let (names, listed): (Vec<Arc<str>>, Vec<Listed>) =
            voters.into_iter().map(|(name, listed)| (Arc::from(name), listed)).unzip();
        let all_but = |other: Listed| (0..names.len()).filter(|&voter| listed[voter] != other).collect();
        let list = VoterList::new(all_but(Listed::Present), all_but(Listed::Former));
        let former = sorted(&names, list.former()).join(",");
        let present = sorted(&names, list.present()).join(",");
        let text = if former.is_empty() { present } else { format!("{former}>{present}") };
        Arc::new(Self { names: names.into(), addresses, text, latest: Mutex::new(list) })
    }

    /// Creates the lists for these voters, without former voters.
    #[must_use]
    pub fn for_names<'a>(names: impl IntoIterator<Item = &'a str>) -> Arc<Self> {
        Self::new(names.into_iter().map(|name| (name, Listed::Present)))
    }

    /// Creates the lists from the configured voters, with their addresses.
    #[must_use]
    pub fn from_settings(voters: &[VoterSettings]) -> Arc<Self> {
        let addresses = voters.iter().map(|voter| voter.endpoint.address.to_string()).collect();
        Self::with_addresses(voters.iter().map(|voter| (voter.name.as_str(), voter.listed)), addresses)
    }

    /// The names of all current and former voters, by voter index.
    #[must_use]
    pub fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    /// The index of the voter with this name.
    #[must_use]
    pub fn index_of(&self, name: &str) -> Option<VoterIndex> {
        self.names.iter().position(|known| **known == *name)
    }

    /// The configured address of the voter with this name, if it is known.
    pub(crate) fn address_of(&self, name: &str) -> Option<&str> {
        self.addresses.get(self.index_of(name)?).map(String::as_str)
    }

    /// The voters with these names.
    #[must_use]
    pub fn set_of<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> VoterSet {
        names.into_iter().filter_map(|name| self.index_of(name)).collect()
    }

    /// Whether the voters with these names are a quorum, under the latest known list of voters.
    #[must_use]
    pub fn is_quorum<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> bool {
        self.list().is_quorum(self.set_of(names))
    }

    /// The sorted names of these voters.
    #[must_use]
    pub fn sorted(&self, voters: VoterSet) -> Vec<&str> {
        sorted(&self.names, voters)
    }

    /// Whether this voter gets requests: no completed change of voters has removed it.
    #[must_use]
    pub fn is_active(&self, voter: VoterIndex) -> bool {
        self.list().active_voters().contains(voter)
    }

    /// Whether a completed change of voters has removed the named voter.
    #[must_use]
    pub fn is_retired(&self, name: &str) -> bool {
        self.index_of(name).is_some_and(|voter| !self.is_active(voter))
    }

    /// The sorted names: `d,e,f`, or with former voters `a,b,c>d,e,f`.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The current and former voters, at the latest stage of a voter change that any voter has reported to
    /// this process.
    #[must_use]
    pub fn list(&self) -> VoterList {
        *self.latest.lock()
    }

    /// The latest known list of voters with its version, in the text form that voters store.
    #[must_use]
    pub fn electorate(&self) -> String {
        self.list().version().text(&self.text)
    }

    pub(crate) fn follow(&self, version: ListVersion) {
        let mut latest = self.latest.lock();
        if version.number <= latest.version().number {
            return;
        }
        *latest = latest.at(version);
        let has_former = !latest.former().is_empty();
        drop(latest);
        let voters = version.text(&self.text);
        match version.stage {
            ListStage::Both => tracing::info!(voters, "the voters are being changed: both lists decide"),
            ListStage::Present if has_former => {
                tracing::info!(
                    voters,
                    "the voters have been changed: lock out old candidates, then remove formerVoters"
                );
            }
            ListStage::Former | ListStage::Present => {}
        }
    }
}

fn sorted(names: &[Arc<str>], voters: VoterSet) -> Vec<&str> {
    let mut sorted: Vec<&str> = voters.iter().map(|voter| &*names[voter]).collect();
    sorted.sort_unstable();
    sorted
}

/// Lists are equal if they are configured with the same names, regardless of the version that each has seen.
impl PartialEq for VoterLists {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for VoterLists {}
