//! The progress of a change of voters, as the status reports it.

use quorate_proto::{ListStage, VoterSet};
use quorate_redis::VoterLists;
use serde::Serialize;

/// The stage of a change of voters, which determines whose majority is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum VoterChangeStage {
    /// The former voters decide: `quorate change-voters` has not begun.
    Prepared,
    /// Decisions need a majority of the former voters and a majority of the new voters.
    Joint,
    /// The new voters decide, and `formerVoters` can be removed.
    Finished,
}

impl VoterChangeStage {
    /// The stage's name in metric labels and JSON.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Prepared => "prepared",
            Self::Joint => "joint",
            Self::Finished => "finished",
        }
    }
}

/// A change of voters, as a process with `formerVoters` knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct VoterChangeStatus {
    /// How far the change has progressed.
    pub stage: VoterChangeStage,
    /// The sorted names of the former voters.
    pub from: Vec<String>,
    /// The sorted names of the new voters.
    pub to: Vec<String>,
}

/// The status of the change of voters. `None` unless `formerVoters` is configured.
#[must_use]
pub fn voter_change(lists: &VoterLists) -> Option<VoterChangeStatus> {
    let list = lists.list();
    let stage = match list.version().stage {
        ListStage::Former => VoterChangeStage::Prepared,
        ListStage::Both => VoterChangeStage::Joint,
        ListStage::Present => VoterChangeStage::Finished,
    };
    let names = |voters: VoterSet| lists.sorted(voters).into_iter().map(str::to_owned).collect();
    (!list.former().is_empty()).then(|| VoterChangeStatus {
        stage,
        from: names(list.former()),
        to: names(list.present()),
    })
}
