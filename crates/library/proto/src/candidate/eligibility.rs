//! Determines which voters could grant the lease now, and which record version each grant must compare
//! (protocol.md §4.2).

use super::voters::Voters;
use super::{memory_age, supersession};
use crate::decision::VoterEligibility;
use crate::event::VoterIndex;
use crate::planted::Bug;
use crate::record::{LeaseKey, RecordLocation, RecordVersion, Standing};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// The observed state of a voter's record on which a grant request is conditional.
#[derive(Clone, Copy, Debug)]
pub(super) struct GrantPrecondition {
    /// The version that the record must still have for the grant to succeed.
    pub(super) seen: RecordVersion,
    /// Whether the lease key still exists although nobody has renewed the lease for about two TTLs (2·O in
    /// protocol.md).
    pub(super) key_did_not_expire: bool,
}

impl GrantPrecondition {
    /// Creates the precondition for a grant at a voter that has no lease key.
    pub(super) fn of(seen: RecordVersion) -> Self {
        Self { seen, key_did_not_expire: false }
    }
}

/// Returns the record version that a grant request must name, if polls show that the voter can grant the
/// lease now.
pub(super) fn eligible(voters: &Voters, voter: VoterIndex, now: Moment) -> Option<GrantPrecondition> {
    let tracked = &voters[voter];
    if !tracked.is_usable() || !tracked.polls.is_up_to_date() {
        return None;
    }
    let watch = tracked.record()?;
    let observed = &watch.observation;
    let is_blank = observed.location == RecordLocation::Nowhere;
    if observed.standing != Standing::Member || is_blank && !memory_age::is_free(voters, &observed.memory) {
        return None;
    }
    let may_be_taken = match observed.key {
        LeaseKey::Free => observed.seen.released || watch.has_lease_expired(now),
        LeaseKey::Holders { .. } => watch.is_unchanged_for_two_ttls(now),
        LeaseKey::Foreign { .. } => voters.planted().has(Bug::ForeignOverwritten) && observed.seen.released,
    };
    let key_did_not_expire = matches!(observed.key, LeaseKey::Holders { .. });
    may_be_taken.then_some(GrantPrecondition { seen: observed.seen, key_did_not_expire })
}

pub(super) fn eligible_voters(voters: &Voters, now: Moment) -> VoterSet {
    voters.indices().filter(|&voter| eligible(voters, voter, now).is_some()).collect()
}

/// Like `eligible`, but also accepts a voter that has sent a release notification. The voter checks the
/// returned version against its record, so a false or late notification only costs a failed attempt.
pub(super) fn grantable(voters: &Voters, voter: VoterIndex, now: Moment) -> Option<GrantPrecondition> {
    let tracked = &voters[voter];
    // Prefer the release notification: its record version is later than the version in the last poll.
    if let Some(release) = tracked.notified_release()
        && tracked.may_grant_after_release()
    {
        return Some(GrantPrecondition::of(release.seen));
    }
    eligible(voters, voter, now)
}

pub(super) fn grantable_voters(voters: &Voters, now: Moment) -> VoterSet {
    voters.indices().filter(|&voter| grantable(voters, voter, now).is_some()).collect()
}

/// Groups the voters by the reason why they cannot grant. Used only for the log.
pub(super) fn classify_voters(voters: &Voters, now: Moment) -> VoterEligibility {
    let mut eligibility = VoterEligibility::default();
    let avoided = supersession::avoided(voters);
    for voter in voters.list().active_voters().iter() {
        let tracked = &voters[voter];
        let record = if tracked.polls.is_reachable() { tracked.record() } else { None };
        let set = match record {
            Some(_) if avoided.contains(voter) => &mut eligibility.superseded,
            _ if eligible(voters, voter, now).is_some() => &mut eligibility.eligible,
            None if tracked.polls.awaits_first_poll() => &mut eligibility.awaited,
            None => &mut eligibility.unreachable,
            Some(_) if !tracked.polls.is_up_to_date() => &mut eligibility.awaited,
            Some(_) if tracked.same_server().is_some() => &mut eligibility.duplicate,
            Some(watch) => match watch.observation.key {
                LeaseKey::Foreign { .. } => &mut eligibility.foreign,
                LeaseKey::Holders { .. } => &mut eligibility.held,
                LeaseKey::Free if watch.is_held() => &mut eligibility.held,
                LeaseKey::Free => &mut eligibility.joining,
            },
        };
        set.insert(voter);
    }
    eligibility
}
