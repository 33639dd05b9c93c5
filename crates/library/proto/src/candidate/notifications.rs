//! Release notifications wake a candidate and predict what a poll would show. They decide nothing (ADR 0005).

use super::eligibility::grantable;
use super::voters::{VoterTracker, Voters};
use crate::event::VoterIndex;
use crate::record::{Ballot, RecordVersion};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// A release that a notification reported and no poll has shown yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct NotifiedRelease {
    /// The record version that a poll would show, if the notification is true.
    pub(super) seen: RecordVersion,
    pub(super) received: Moment,
}

/// A lease that is being released. All standbys are notified at the same time, so they all ask the same voter
/// first, and only the standby that gets its grant goes on (ADR 0014).
#[derive(Clone, Copy, Debug)]
pub(super) struct OngoingRelease {
    holder: Ballot,
    /// When the latest notification of this release was received.
    notified_at: Moment,
    voters: VoterSet,
}

impl NotifiedRelease {
    /// Whether a poll supersedes this notification: the poll was sent after the notification arrived, or
    /// shows at least the notified version, or shows that the voter has lost its data.
    pub(super) fn is_outdated_by(&self, sent: Moment, seen: &RecordVersion) -> bool {
        !sent.is_before(self.received)
            || seen.instance != self.seen.instance
            || seen.version >= self.seen.version
    }
}

impl OngoingRelease {
    /// Finds a notified release that frees a quorum of voters outside `avoided`, and whose first voter can be
    /// asked now. Voters with another holder do not count: if that holder goes on leading, taking a voter
    /// would only block the voter's re-admission.
    pub(super) fn find(voters: &Voters, avoided: VoterSet, now: Moment) -> Option<Self> {
        let NotifiedRelease { seen, received } = voters
            .iter()
            .filter(|tracked| tracked.may_grant_after_release())
            .filter_map(VoterTracker::notified_release)
            .reduce(|one, other| if one.received.is_before(other.received) { other } else { one })?;
        let follows = |&voter: &VoterIndex| {
            let tracked = &voters[voter];
            let observed = tracked.observation().map(|observed| observed.seen);
            // Also count a voter that was last seen free: it has been taken by the same holder since, or is
            // still free.
            let is_release_expected =
                |observed: RecordVersion| observed.holder == seen.holder || observed.released;
            tracked.may_grant_after_release()
                && (tracked.notified_release().is_some()
                    || tracked.polls.is_up_to_date() && observed.is_some_and(is_release_expected))
        };
        let following: VoterSet =
            voters.list().for_leases().voters_counted_for_quorum().iter().filter(follows).collect();
        let release =
            Self { holder: seen.holder?, notified_at: received, voters: following.without(avoided) };
        let first = voters.slow_voters_last(release.voters).next()?;
        (voters.is_lease_quorum(release.voters) && release.has_reached(voters, first, now)).then_some(release)
    }

    /// Voters that are released, or will be as soon as the release has reached them.
    pub(super) fn voters(&self) -> VoterSet {
        self.voters
    }

    /// Whether this voter is known to be released. A poll from before the notification is not enough: the
    /// releasing holder has usually taken the voter since, so a grant would be refused.
    pub(super) fn has_reached(&self, voters: &Voters, voter: VoterIndex, now: Moment) -> bool {
        let tracked = &voters[voter];
        grantable(voters, voter, now).is_some_and(|precondition| {
            tracked.polls.has_response_since(self.notified_at)
                || tracked.notified_release().is_some()
                || precondition.seen.holder == Some(self.holder)
        })
    }
}
