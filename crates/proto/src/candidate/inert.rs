//! Rule 1: when a candidate proposes nothing, because voters show another list of voters or a ttl that does not fit.
//!
//! It is judged anew after each event, so it ends when its cause ends.

use std::time::Duration;

use super::Candidate;
use super::voter_memory::VoterTracker;
use crate::event::{Action, Mismatch, VoterIndex};
use crate::planted::Bug;
use crate::record::{RecordLocation, VoterResponse};
use crate::time::Moment;

/// A voter whose last response showed another list of voters or another format.
#[derive(Clone, Copy, Debug)]
pub(super) struct OddVoter {
    answered: Moment,
    /// A candidate with that list holds this name there.
    has_holder: bool,
}

impl OddVoter {
    pub(super) fn of(response: &VoterResponse, answered: Moment) -> Option<Self> {
        match *response {
            VoterResponse::Mismatch { electorate_differs: true, has_holder } => {
                Some(Self { answered, has_holder })
            }
            _ => None,
        }
    }
}

impl Candidate {
    /// Whether a floor from outside is forbidden: next to a voter with another list it may begin a second election.
    pub(super) fn has_odd_voter(&self) -> bool {
        self.voters.iter().any(|tracked| tracked.odd.is_some())
            && !self.settings.planted.has(Bug::ResetNextToOddVoter)
    }

    /// Whether no majority can show a floor for this candidate's list of voters. Only `handle` changes this.
    #[must_use]
    pub fn is_outvoted(&self) -> bool {
        let may_be_ours = |tracked: &VoterTracker| {
            tracked.is_unheard() || tracked.record.is_some() && !tracked.lacks_floor()
        };
        !self.list.is_quorum(self.voters_that(may_be_ours))
    }

    pub(super) fn update_mismatch(&mut self, now: Moment) {
        let mismatch = self.other_electorate(now).or_else(|| self.other_ttl(now));
        // The same ttl at another voter is no news.
        let is_news = match (mismatch, self.mismatch) {
            (Some(Mismatch::Ttl { theirs, .. }), Some(Mismatch::Ttl { theirs: before, .. })) => {
                theirs != before
            }
            (now, before) => now != before,
        };
        if is_news {
            self.mismatch = mismatch;
            self.actions.push_back(Action::Inert(mismatch));
        }
    }

    /// One odd voter counts as silent, unless it shows a holder of the name or no majority shows this candidate's list.
    fn other_electorate(&mut self, now: Moment) -> Option<Mismatch> {
        let first = self.voters.iter().position(|tracked| tracked.odd.is_some())?;
        let planted = self.settings.planted;
        if self.is_outvoted() && !planted.has(Bug::ResetNextToOddVoter)
            || planted.has(Bug::OneOddVoterStopsAll)
        {
            return Some(Mismatch::Electorate { voter: first });
        }
        let longest = self.wait_for(2 * self.settings.timing.ttl);
        for tracked in &mut self.voters {
            tracked.odd.take_if(|odd| now.observer_elapsed(odd.answered) >= longest);
        }
        let has_holder = |tracked: &VoterTracker| tracked.odd.is_some_and(|odd| odd.has_holder);
        let voter =
            self.voters.iter().position(has_holder).filter(|_| !planted.has(Bug::OddHolderIgnored))?;
        Some(Mismatch::Electorate { voter })
    }

    /// A live holder whose ttl does not fit. The ttl of a holder that is over is only reported.
    fn other_ttl(&mut self, now: Moment) -> Option<Mismatch> {
        let ours = self.settings.timing.ttl;
        let mut apart = (0..self.voters.len()).filter_map(|voter| Some((voter, self.ttl_apart(voter)?)));
        let (_, theirs) = apart.clone().next()?;
        if let Some((voter, theirs)) = apart.find(|&(voter, _)| self.live_holder(voter, now).is_some()) {
            self.reported_ttl = Some(theirs);
            return Some(Mismatch::Ttl { voter, theirs, ours });
        }
        if self.reported_ttl.replace(theirs) != Some(theirs) {
            self.actions.push_back(Action::TtlsApart { theirs });
        }
        None
    }

    /// The ttl of the name's last holder at this voter, if it is more than twice or less than half this candidate's.
    fn ttl_apart(&self, voter: VoterIndex) -> Option<Duration> {
        let (shown, ours) = (&self.voters[voter].record.as_ref()?.observation, self.settings.timing.ttl);
        let is_of_holder = shown.location == RecordLocation::Memory && shown.seen.holder.is_some();
        shown.ttl.filter(|&theirs| is_of_holder && (theirs > 2 * ours || ours > 2 * theirs))
    }
}
