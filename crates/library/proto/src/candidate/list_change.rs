//! Rule C4: which floor and which age a voter may get while the list of voters changes (protocol.md §11).

use std::cmp::Reverse;
use std::time::Duration;

use super::floor;
use super::voters::Voters;
use crate::event::VoterIndex;
use crate::list_version::ListStage;
use crate::planted::Bug;
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// Whether a loss of data that was first seen at `since` allows a new epoch. Former voters without data may
/// have been retired, which only the voters of the present list would show.
pub(super) fn may_begin_epoch(voters: &Voters, since: Moment) -> bool {
    has_asked_present_list(voters, since) || voters.planted().has(Bug::ResetWithoutPresentVoters)
}

/// Whether a voter whose loss of data was first seen at `since` may get its term floor from the other voters.
/// Retired voters know none of the later terms.
pub(super) fn may_reseed(voters: &Voters, since: Moment) -> bool {
    has_asked_present_list(voters, since) || voters.planted().has(Bug::ReseedWithoutPresentVoters)
}

/// The initial memory age of a voter that gets its term floor from the voters in `read`. Returns `None` if
/// more responses are needed.
///
/// If no present voter shows a change, the present list has never decided alone. So a new voter has lost no lease
/// that the former list does not know, and need not wait longer than that list.
pub(super) fn inherited_age(
    voters: &Voters,
    now: Moment,
    voter: VoterIndex,
    since: Moment,
    read: VoterSet,
) -> Option<Duration> {
    let list = voters.list();
    let is_new = list.version().stage == ListStage::Former && list.added().contains(voter);
    if !is_new || voters.planted().has(Bug::NoAgeForNewVoters) {
        return Some(Duration::ZERO);
    }
    let missing = list.present().without(answered_after(voters, since));
    if !missing.is_empty() && !voters.planted().has(Bug::AgeWithoutAllPresentVoters) {
        let may_answer =
            voters.matching(|tracked| tracked.polls.is_reachable() || tracked.polls.is_unheard());
        let waits =
            missing.without(may_answer).is_empty() && now.is_before(since.plus(floor::grace_period(voters)));
        return (!waits).then_some(Duration::ZERO);
    }
    let age = |other: VoterIndex| Some((other, voters[other].observation()?.memory.age));
    Some(list.at_quorum_by_key(read.iter().filter_map(age), |&age| Reverse(age)).unwrap_or_default())
}

fn has_asked_present_list(voters: &Voters, since: Moment) -> bool {
    let list = voters.list();
    let responded = answered_after(voters, since);
    let lacks_one = voters.planted().has(Bug::FloorNeedsAllPresentVoters)
        && !list.present().without(responded).is_empty();
    list.version().stage != ListStage::Former || list.is_present_majority(responded) && !lacks_one
}

/// The voters that have shown this candidate's version of the lists, or none, to a poll sent after `since`.
fn answered_after(voters: &Voters, since: Moment) -> VoterSet {
    voters.matching(|tracked| {
        tracked.polls.is_answered_after(since)
            && tracked.record().is_some()
            && tracked.same_server().is_none()
    })
}
