//! How long a candidate has to wait at least. No rule uses it: it tells a caller when to give up, and what to report.

use std::time::Duration;

use super::requests::RequestKind;
use super::voter_memory::{VoterTracker, WatchedRecord};
use super::{Candidate, State};
use crate::event::VoterIndex;
use crate::record::{LeaseKey, Standing};
use crate::time::Moment;

/// Why a standby cannot attempt yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outlook {
    /// How long until a quorum can be eligible, unless the name is released or renewed before.
    pub wait: Duration,
    /// Somebody holds a voter that is needed. Else that voter is too young.
    pub is_held: bool,
    /// That voter, if the holder has a record there. Else the holder is another kind of Redis lock.
    pub held_at: Option<VoterIndex>,
    /// That holder has not renewed for half its ttl, and nobody has at another voter: it may have crashed.
    pub is_overdue: bool,
    /// How long ago that holder last renewed, by the voter's clock; `None` if the voter does not know.
    pub renewed_ago: Option<Duration>,
}

impl Outlook {
    const AT_ONCE: Self =
        Self { wait: Duration::ZERO, is_held: false, held_at: None, is_overdue: false, renewed_ago: None };
}

impl Candidate {
    /// What this standby waits for. `None`: it does not wait, or the next responses may let it attempt, or fewer than a
    /// quorum of voters respond.
    #[must_use]
    pub fn outlook(&self, now: Moment) -> Option<Outlook> {
        let answering = self.voters_that(|tracked| tracked.reachable);
        if !matches!(self.state, State::Standby) || !self.list.for_leases().is_quorum(answering) {
            return None;
        }
        let mut all: Vec<_> =
            (0..self.voters.len()).filter_map(|voter| Some((voter, self.outlook_at(now, voter)?))).collect();
        all.sort_unstable_by_key(|(_, outlook)| outlook.wait);
        let is_renewed = all.iter().any(|(_, outlook)| outlook.held_at.is_some() && !outlook.is_overdue);
        let outlook = self.list.for_leases().at_quorum(all).filter(|outlook| !outlook.wait.is_zero())?;
        Some(Outlook { is_overdue: outlook.is_overdue && !is_renewed, ..outlook })
    }

    /// `None` if waiting does not help at this voter.
    fn outlook_at(&self, now: Moment, voter: VoterIndex) -> Option<Outlook> {
        let tracked = &self.voters[voter];
        if tracked.is_unheard()
            || tracked.reachable && !(tracked.is_up_to_date() && tracked.shows_last_join())
            || tracked.reachable && self.is_asking(voter, now, |asked| asked == RequestKind::Join)
        {
            return Some(Outlook::AT_ONCE);
        }
        let watch = tracked.record.as_ref().filter(|_| tracked.reachable && tracked.same_server.is_none())?;
        let (shown, since_poll) = (&watch.observation, now.observer_elapsed(tracked.answered.unwrap_or(now)));
        if let LeaseKey::Foreign { left } = shown.key {
            return Some(Outlook {
                wait: left?.saturating_sub(since_poll),
                is_held: true,
                ..Outlook::AT_ONCE
            });
        }
        if watch.is_held() && !shown.seen.holder.is_some_and(|holder| self.dead_ballots.contains(&holder)) {
            let renewed_ago = renewed_ago(watch).map(|ago| ago + since_poll);
            // As of the last poll: a voter that was not polled since may have been renewed.
            let is_overdue = renewed_ago.zip(shown.ttl).is_none_or(|(ago, ttl)| ago >= ttl / 2 + since_poll);
            let wait = watch.waited[0].leader_elapsed(now);
            return Some(Outlook { wait, is_held: true, held_at: Some(voter), is_overdue, renewed_ago });
        }
        let wait = match shown.standing {
            Standing::Member => Duration::ZERO,
            Standing::Joining if shown.memory.has_floor => {
                self.missing_age(&shown.memory).saturating_sub(since_poll)
            }
            Standing::Joining => self.time_to_floor(now, voter)?,
        };
        Some(Outlook { wait, ..Outlook::AT_ONCE })
    }

    /// Zero if a reseed or a double collect is under way. `None` if only a person can help.
    fn time_to_floor(&self, now: Moment, voter: VoterIndex) -> Option<Duration> {
        let may_show_floor =
            |tracked: &VoterTracker| tracked.is_unheard() || tracked.reachable && !tracked.lacks_floor();
        if self.list.is_quorum(self.voters_that(may_show_floor)) {
            return Some(Duration::ZERO);
        }
        let wait = if self.is_reset_due() { Duration::ZERO } else { self.time_to_unreadable(now, voter) };
        let may_be_first = self.voters.iter().any(VoterTracker::is_unheard);
        (!self.has_odd_voter()).then_some(if may_be_first { Duration::ZERO } else { wait })
    }
}

/// By the holder's mark, else by what is left of its lease key.
fn renewed_ago(watch: &WatchedRecord) -> Option<Duration> {
    let shown = &watch.observation;
    match (shown.renewed_us, shown.key) {
        (Some(renewed_us), _) => shown.time_us.checked_sub(renewed_us).map(Duration::from_micros),
        (None, LeaseKey::Holders { left }) => shown.ttl?.checked_sub(left),
        (None, _) => None,
    }
}
