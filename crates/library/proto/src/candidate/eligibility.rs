//! Determines which voters could grant the lease now, and which record version each grant must compare
//! (protocol.md §4.2).

use super::memory_age;
use super::voters::Voters;
use crate::decision::VoterCensus;
use crate::event::VoterIndex;
use crate::planted::Bug;
use crate::record::{LeaseKey, RecordLocation, RecordVersion, Standing};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// The observed state of a voter's record on which a grant request is conditional.
#[derive(Clone, Copy, Debug)]
pub(super) struct GrantBasis {
    /// The version that the record must still have for the grant to succeed.
    pub(super) seen: RecordVersion,
    /// Whether the lease key still exists although nobody has renewed the lease for about two TTLs (2·O in protocol.md).
    pub(super) key_did_not_expire: bool,
}

impl GrantBasis {
    /// Creates the basis for a grant at a voter that has no lease key.
    pub(super) fn of(seen: RecordVersion) -> Self {
        Self { seen, key_did_not_expire: false }
    }
}

/// Returns the record version that a grant request must name, if polls show that the voter can grant the lease now.
pub(super) fn eligible(voters: &Voters, voter: VoterIndex, now: Moment) -> Option<GrantBasis> {
    let tracked = &voters[voter];
    if !tracked.is_usable() || !tracked.polls.is_up_to_date() {
        return None;
    }
    let watch = tracked.record()?;
    let shown = &watch.observation;
    let is_blank = shown.location == RecordLocation::Nowhere;
    if shown.standing != Standing::Member || is_blank && !memory_age::is_free(voters, &shown.memory) {
        return None;
    }
    let may_be_taken = match shown.key {
        LeaseKey::Free => shown.seen.released || watch.has_stayed_unchanged(now),
        LeaseKey::Holders { .. } => watch.has_stayed_unchanged_twice_as_long(now),
        LeaseKey::Foreign { .. } => voters.planted().has(Bug::ForeignOverwritten) && shown.seen.released,
    };
    let key_did_not_expire = matches!(shown.key, LeaseKey::Holders { .. });
    may_be_taken.then_some(GrantBasis { seen: shown.seen, key_did_not_expire })
}

pub(super) fn eligible_voters(voters: &Voters, now: Moment) -> VoterSet {
    voters.indices().filter(|&voter| eligible(voters, voter, now).is_some()).collect()
}

/// Like `eligible`, but also accepts a voter that has sent a release notification. The voter checks the returned
/// version against its record, so a false or late notification only costs a failed attempt.
pub(super) fn grantable(voters: &Voters, voter: VoterIndex, now: Moment) -> Option<GrantBasis> {
    let tracked = &voters[voter];
    // Prefer the release notification: its record version is later than the version in the last poll.
    if let Some(release) = tracked.notified_release()
        && tracked.may_grant_after_release()
    {
        return Some(GrantBasis::of(release.seen));
    }
    eligible(voters, voter, now)
}

pub(super) fn grantable_voters(voters: &Voters, now: Moment) -> VoterSet {
    voters.indices().filter(|&voter| grantable(voters, voter, now).is_some()).collect()
}

/// Groups the voters by the reason why they cannot grant. Used only for the log.
pub(super) fn census(voters: &Voters, now: Moment) -> VoterCensus {
    let mut census = VoterCensus::default();
    for voter in voters.list().asked().iter() {
        let tracked = &voters[voter];
        let record = if tracked.polls.is_reachable() { tracked.record() } else { None };
        let set = match record {
            _ if eligible(voters, voter, now).is_some() => &mut census.eligible,
            None if tracked.polls.is_unheard() => &mut census.awaited,
            None => &mut census.unreachable,
            Some(_) if !tracked.polls.is_up_to_date() => &mut census.awaited,
            Some(_) if tracked.same_server().is_some() => &mut census.duplicate,
            Some(watch) => match watch.observation.key {
                LeaseKey::Foreign { .. } => &mut census.foreign,
                LeaseKey::Holders { .. } => &mut census.held,
                LeaseKey::Free if watch.is_held() => &mut census.held,
                LeaseKey::Free => &mut census.joining,
            },
        };
        set.insert(voter);
    }
    census
}
