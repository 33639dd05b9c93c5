//! Notices that a member of a set with a higher priority has read other names. Pure.
//!
//! Candidates are listed under their names, so such a member is missing from the roster. Unlike one that has ended, it
//! goes on renewing, or is listed again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::Moment;
use quorate_proto::balance::MemberId;

#[derive(Default)]
pub(crate) struct UnlistedPreferred {
    /// The members with a higher priority in the last roster.
    listed: BTreeSet<MemberId>,
    /// Those of earlier rosters that still seem to lead.
    unlisted: BTreeSet<MemberId>,
    /// Since when there are such.
    since: Option<Moment>,
}

impl UnlistedPreferred {
    /// Takes the priorities of the roster, this member's, and each leader with the instant of its last renewal. Returns
    /// since when the names have differed, once that is certain: a poll may show a renewal up to `poll_lag` late.
    pub(crate) fn update(
        &mut self,
        priorities: &BTreeMap<MemberId, u16>,
        own_priority: u16,
        leaders: impl Iterator<Item = (MemberId, Moment)>,
        poll_lag: Duration,
        now: Moment,
    ) -> Option<Moment> {
        let known = self.listed.union(&self.unlisted).copied();
        let missing: BTreeSet<_> = known.filter(|member| !priorities.contains_key(member)).collect();
        let leading: Vec<_> = if missing.is_empty() {
            Vec::new()
        } else {
            leaders.filter(|(one, _)| missing.contains(one)).collect()
        };
        let has_returned = self.unlisted.iter().any(|member| priorities.contains_key(member));
        let has_renewed =
            |since: Moment| leading.iter().any(|&(_, renewed)| since.plus(poll_lag).is_before(renewed));
        let certain = self.since.filter(|&since| has_returned || has_renewed(since));

        self.unlisted = leading.iter().map(|&(member, _)| member).collect();
        self.since = (!leading.is_empty()).then(|| self.since.unwrap_or(now));
        let preferred = priorities.iter().filter(|&(_, &priority)| priority > own_priority);
        self.listed = preferred.map(|(&member, _)| member).collect();
        certain
    }

    pub(crate) fn is_suspected(&self) -> bool {
        self.since.is_some()
    }
}
