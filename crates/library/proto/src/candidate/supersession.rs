//! Keeps the former server of one of several voters from electing anybody after the voter's address has moved
//! (protocol.md §14, rules W1 to W4).
//!
//! A new server gets its floor from the other voters, and the polls that read their terms leave a [`Sighting`]
//! there. Every quorum with the former server includes one of those voters. These rules only withhold votes from
//! attempts: renewals, adoption, floors and resets ignore them.

use super::voters::{VoterTracker, Voters};
use crate::event::VoterIndex;
use crate::memory::Sighting;
use crate::voter_set::VoterSet;

/// The sighting that a poll of `polled` carries: the newest data of another voter that has no floor yet.
pub(super) fn sighting_to_store(voters: &Voters, polled: VoterIndex) -> Option<Sighting> {
    let mut new = voters.matching(|tracked| tracked.lacks_floor() && tracked.same_server().is_none());
    new.remove(polled);
    new.iter()
        .filter_map(|voter| Some(Sighting { voter, began_us: voters[voter].incarnation()?.instance.time_us }))
        .max_by_key(|sighting| sighting.began_us)
}

/// The voters that have responded to a poll which could store the sighting. Being later than the new data is not
/// enough: the poll may have been read-only, or sent before this candidate had handled its own observation.
pub(super) fn informed_voters(voters: &Voters) -> VoterSet {
    voters.matching(|tracked| {
        tracked.reporting_since.is_some_and(|since| tracked.polls.has_response_since(since))
    })
}

/// The voters that polls show to be superseded: another voter knows of newer data than this candidate sees there.
pub(super) fn superseded(voters: &Voters) -> VoterSet {
    let reachable = voters.iter().filter(|tracked| tracked.polls.is_reachable());
    superseded_by(voters, reachable.filter_map(|tracked| tracked.observation()?.memory.sighting))
}

/// The voters for which these sightings name newer data than this candidate sees there.
pub(super) fn superseded_by(voters: &Voters, sightings: impl Iterator<Item = Sighting>) -> VoterSet {
    let is_newer = |sighting: &Sighting| {
        let seen = voters.iter().nth(sighting.voter).and_then(VoterTracker::incarnation);
        seen.is_some_and(|seen| seen.instance.time_us < sighting.began_us)
    };
    sightings.filter(is_newer).map(|sighting| sighting.voter).collect()
}

/// The voters that a new attempt does not count.
pub(super) fn avoided(voters: &Voters) -> VoterSet {
    dispensable(voters, superseded(voters), VoterSet::EMPTY)
}

/// Returns `superseded` while a quorum of other voters can vote, and otherwise no voter, so that a false sighting
/// causes no outage. `silent` are the voters whose grant has just failed.
pub(super) fn dispensable(voters: &Voters, superseded: VoterSet, silent: VoterSet) -> VoterSet {
    if superseded.is_empty() {
        return superseded;
    }
    let able =
        voters.matching(|tracked| tracked.polls.awaits_first_poll() || tracked.may_grant_after_release());
    if voters.is_lease_quorum(able.without(superseded.with(silent))) { superseded } else { VoterSet::EMPTY }
}
