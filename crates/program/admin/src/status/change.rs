//! How `status` and `check` describe a change of voters, and voters that store another list.

use quorate_proto::{ListStage, ListVersion, VoterIndex, VoterList, VoterResponse, quorum_of};
use quorate_runtime::{VoterChangeStage, VoterChangeStatus, printable};

use super::report::Report;
use super::voter::PollResult;
use crate::wording::DELETE_DATA_REMEDY;

/// The role of a voter in a change of voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeRole {
    /// The voter is in both lists, or there is no change.
    Stays,
    /// The voter is not among the former voters.
    New,
    /// The voter is only a former voter, and still counts.
    Retiring,
    /// The voter is only a former voter, and the change has finished.
    Retired,
}

impl ChangeRole {
    pub(super) fn of(voter: VoterIndex, list: VoterList) -> Self {
        match (list.former().contains(voter), list.present().contains(voter)) {
            (false, _) if !list.former().is_empty() => Self::New,
            (true, false) if list.version().stage == ListStage::Present => Self::Retired,
            (true, false) => Self::Retiring,
            _ => Self::Stays,
        }
    }
}

/// Formats a change as `from a,b,c to d,e,f`.
#[must_use]
pub fn format_voter_change(change: &VoterChangeStatus) -> String {
    format!("from {} to {}", change.from.join(","), change.to.join(","))
}

/// The voters that a quorum needs: `2`, or `2 of a,b,c plus 2 of d,e,f`.
#[must_use]
pub fn format_quorum(report: &Report) -> String {
    let of = |list: &[String]| format!("{} of {}", quorum_of(list.len()), list.join(","));
    match &report.voter_change {
        Some(change) if change.stage == VoterChangeStage::Joint => {
            format!("{} plus {}", of(&change.from), of(&change.to))
        }
        _ => report.quorum.to_string(),
    }
}

/// Whether the only configured voter stores a single-voter list with a different name. The voter's error
/// message already has the remedy.
pub(crate) fn is_misnamed_single_voter(poll: &PollResult) -> bool {
    let details = poll.details.as_ref().filter(|details| details.foreign_format.is_none());
    let stored = details.and_then(|details| ListVersion::split(details.electorate.as_ref()?));
    let is_one = |list: &str| !list.contains([',', '>']);
    is_one(poll.lists.text()) && stored.is_some_and(|(number, list)| number == 1 && is_one(list))
}

/// The remedy for a voter whose stored voter list differs from the configured lists.
pub(crate) fn remedy_for_other_list(poll: &PollResult) -> Option<String> {
    let VoterResponse::Mismatch { electorate_differs: true, .. } = poll.response else { return None };
    let details = poll.details.as_ref().filter(|details| details.foreign_format.is_none())?;
    let stored = printable(details.electorate.as_ref()?);
    let (number, theirs) = ListVersion::split(&stored)?;
    let is_new_list = poll.lists.text().split_once('>').is_some_and(|(_, new)| new == theirs);

    Some(match theirs.split_once('>') {
        Some((from, to)) => format!(
            "a change of voters is under way: give {to} as `voters` and {from} as `formerVoters`, and finish it with \
             `quorate change-voters`"
        ),
        None if is_new_list => format!(
            "are `voters` and `formerVoters` swapped? If not, a candidate with only the new list has used it, \
             and may become a second leader: give that candidate `formerVoters`, then {DELETE_DATA_REMEDY}. \
             If nobody uses the former voters any more, remove `formerVoters`"
        ),
        None if number > 1 => format!(
            "the voters have been changed to {theirs}: give these as `voters`. To change them again, give them as \
             `formerVoters` and run `quorate change-voters`"
        ),
        None if is_misnamed_single_voter(poll) => return None,
        None => format!(
            "to change the voters, stop all clients for good, and run `quorate reset` with {theirs}. To keep them running, \
             give {theirs} as `formerVoters` and run `quorate change-voters`"
        ),
    })
}
