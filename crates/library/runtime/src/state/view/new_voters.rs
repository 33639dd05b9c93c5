//! Explains why a candidate cannot take part during a change of voters.

use quorate_proto::{VoterSet, quorum_of};
use quorate_redis::VoterLists;

use crate::state::observed::Observations;

/// A message with cause and remedy, if this candidate has `formerVoters` and lacks a majority of the new
/// voters.
pub(super) fn new_voters_problem(lists: &VoterLists, observations: &Observations) -> Option<String> {
    let list = lists.list();
    let usable = observations.usable_voters(list);
    if list.former().is_empty() || list.is_present_majority(usable) {
        return None;
    }

    let names = |voters: VoterSet| lists.sorted(voters).join(",");
    let present = list.present();
    let responding = observations.responding_voters();
    let cause = if list.is_present_majority(responding) {
        format!(
            "waiting for {} to join, which takes up to a TTL",
            names(present.intersection(responding).without(usable))
        )
    } else {
        format!(
            "no answer from {}; run `quorate check` with this configuration",
            names(present.without(responding))
        )
    };

    let needed = quorum_of(present.len());
    Some(format!(
        "with formerVoters a candidate also needs {needed} of the new list {}: {cause}",
        names(present)
    ))
}
