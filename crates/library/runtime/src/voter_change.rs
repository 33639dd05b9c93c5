//! How far a change of voters has come, for people and scripts.

use quorate_proto::{ListStage, VoterSet, quorum_of};
use quorate_redis::VoterLists;
use serde::Serialize;

use crate::observed::Observations;

/// Which voters decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum VoterChangeStage {
    /// The former ones: `quorate change-voters` has not begun.
    Prepared,
    /// A majority of each list.
    Joint,
    /// The new ones: `formerVoters` can be removed.
    Finished,
}

impl VoterChangeStage {
    /// Its word in labels and JSON.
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
    /// How far it has come.
    pub stage: VoterChangeStage,
    /// The sorted names of the former voters.
    pub from: Vec<String>,
    /// Those of the new list.
    pub to: Vec<String>,
}

/// `None` without former voters.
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

/// Cause and remedy, if this candidate has `formerVoters` and lacks a majority of the new list.
pub(crate) fn new_list_obstacle(lists: &VoterLists, observations: &Observations) -> Option<String> {
    let list = lists.list();
    let usable = observations.voters_usable(list);
    if list.former().is_empty() || list.is_present_majority(usable) {
        return None;
    }
    let names = |voters: VoterSet| lists.sorted(voters).join(",");
    let present = list.present();
    let answering = observations.voters_answering();
    let cause = if list.is_present_majority(answering) {
        format!(
            "waiting for {} to join, which takes up to a ttl",
            names(present.among(answering).without(usable))
        )
    } else {
        format!(
            "no answer from {}; run `quorate check` with this configuration",
            names(present.without(answering))
        )
    };
    let needed = quorum_of(present.len());
    Some(format!(
        "with formerVoters a candidate also needs {needed} of the new list {}: {cause}",
        names(present)
    ))
}
