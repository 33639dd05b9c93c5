//! Notices that a member of a set with a higher priority has read other names. Pure.
//!
//! Candidates are listed under their names, so such a member is missing from the roster. Unlike one that has ended, it
//! goes on leading, or is listed again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::Moment;
use quorate_proto::balance::MemberId;

#[derive(Default)]
pub(super) struct UnlistedPreferred {
    /// The members with a higher priority in the last roster.
    listed: BTreeSet<MemberId>,
    /// Those of earlier rosters that still lead.
    unlisted: BTreeSet<MemberId>,
    /// Since when there are such.
    since: Option<Moment>,
}

impl UnlistedPreferred {
    /// Takes the priorities of the roster, this member's, and the leader of each election. Returns since when the names
    /// have differed, once that is certain: a member that has ended seems to lead for up to `release_seen`.
    pub(super) fn update(
        &mut self,
        priorities: &BTreeMap<MemberId, u16>,
        own_priority: u16,
        leaders: impl Iterator<Item = MemberId>,
        release_seen: Duration,
        now: Moment,
    ) -> Option<Moment> {
        let has_returned = self.unlisted.iter().any(|member| priorities.contains_key(member));
        let certain = self.since.filter(|&since| has_returned || now.observer_elapsed(since) >= release_seen);

        let known = self.listed.union(&self.unlisted).copied();
        let missing: BTreeSet<_> = known.filter(|member| !priorities.contains_key(member)).collect();
        self.unlisted = if missing.is_empty() {
            missing
        } else {
            leaders.filter(|leader| missing.contains(leader)).collect()
        };
        self.since = (!self.unlisted.is_empty()).then(|| self.since.unwrap_or(now));
        let preferred = priorities.iter().filter(|&(_, &priority)| priority > own_priority);
        self.listed = preferred.map(|(&member, _)| member).collect();
        certain
    }

    pub(super) fn is_suspected(&self) -> bool {
        self.since.is_some()
    }
}
