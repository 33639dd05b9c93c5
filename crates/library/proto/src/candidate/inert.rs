//! Rule 1: when a candidate proposes nothing, because voters show another list of voters or a ttl that does not fit.
//!
//! It is checked anew after each event, so it ends when its cause ends.

use std::time::Duration;

use super::holders::live_holder;
use super::requests::Outbox;
use super::voters::{VoterTracker, Voters};
use crate::event::{Action, Mismatch, VoterIndex};
use crate::planted::Bug;
use crate::record::{RecordLocation, VoterResponse};
use crate::time::Moment;

/// A voter whose last response showed another list of voters or another format.
#[derive(Clone, Copy, Debug)]
pub(super) struct OddVoter {
    responded: Moment,
    /// A candidate with that list holds this name there.
    has_holder: bool,
}

/// Whether the candidate is inert, and what it has reported about that.
#[derive(Debug, Default)]
pub(super) struct Inertness {
    mismatch: Option<Mismatch>,
    /// The last ttl of another holder that was reported as too far from this candidate's.
    reported_ttl: Option<Duration>,
}

impl OddVoter {
    pub(super) fn of(response: &VoterResponse, responded: Moment) -> Option<Self> {
        match *response {
            VoterResponse::Mismatch { electorate_differs: true, has_holder } => {
                Some(Self { responded, has_holder })
            }
            _ => None,
        }
    }

    pub(super) fn age(&self, now: Moment) -> Duration {
        now.observer_elapsed(self.responded)
    }
}

impl Inertness {
    /// Why the candidate is inert, if it is.
    pub(super) fn mismatch(&self) -> Option<Mismatch> {
        self.mismatch
    }

    pub(super) fn update(&mut self, voters: &mut Voters, outbox: &mut Outbox, now: Moment) {
        let mismatch = other_electorate(voters, now).or_else(|| self.other_ttl(voters, outbox, now));
        // The same ttl at another voter is not new.
        let is_news = match (mismatch, self.mismatch) {
            (Some(Mismatch::Ttl { theirs, .. }), Some(Mismatch::Ttl { theirs: before, .. })) => {
                theirs != before
            }
            (now, before) => now != before,
        };
        if is_news {
            self.mismatch = mismatch;
            outbox.push(Action::Inert(mismatch));
        }
    }

    /// A live holder whose ttl does not fit. The ttl of a holder that is over is only reported.
    fn other_ttl(&mut self, voters: &Voters, outbox: &mut Outbox, now: Moment) -> Option<Mismatch> {
        let mut apart = voters.indices().filter_map(|voter| Some((voter, ttl_apart(voters, voter)?)));
        let (_, theirs) = apart.clone().next()?;
        if let Some((voter, theirs)) = apart.find(|&(voter, _)| live_holder(&voters[voter], now).is_some()) {
            self.reported_ttl = Some(theirs);
            return Some(Mismatch::Ttl { voter, theirs, ours: voters.timing().ttl });
        }
        if self.reported_ttl.replace(theirs) != Some(theirs) {
            outbox.push(Action::TtlsApart { theirs });
        }
        None
    }
}

/// Whether a floor from outside is forbidden: next to a voter with another list it may begin a second election.
pub(super) fn has_odd_voter(voters: &Voters) -> bool {
    voters.iter().any(|tracked| tracked.odd().is_some()) && !voters.planted().has(Bug::ResetNextToOddVoter)
}

/// Whether no majority can show a floor for this candidate's list of voters.
pub(super) fn is_outvoted(voters: &Voters) -> bool {
    !voters.list().is_quorum(voters.matching(|tracked| tracked.polls.is_unheard() || tracked.has_floor()))
}

/// One odd voter counts as silent, unless it shows a holder of the name or no majority shows this candidate's list.
fn other_electorate(voters: &mut Voters, now: Moment) -> Option<Mismatch> {
    let first = voters.iter().position(|tracked| tracked.odd().is_some())?;
    let planted = voters.planted();
    if is_outvoted(voters) && !planted.has(Bug::ResetNextToOddVoter) || planted.has(Bug::OneOddVoterStopsAll)
    {
        return Some(Mismatch::Electorate { voter: first });
    }
    let max_age = voters.settings().wait_for(2 * voters.timing().ttl);
    voters.iter_mut().for_each(|tracked| tracked.expire_odd(now, max_age));
    let has_holder = |tracked: &VoterTracker| tracked.odd().is_some_and(|odd| odd.has_holder);
    let voter = voters.iter().position(has_holder).filter(|_| !planted.has(Bug::OddHolderIgnored))?;
    Some(Mismatch::Electorate { voter })
}

/// The ttl of the name's last holder at this voter, if it is more than twice or less than half this candidate's.
fn ttl_apart(voters: &Voters, voter: VoterIndex) -> Option<Duration> {
    let shown = voters[voter].observation()?;
    let ours = voters.timing().ttl;
    let is_of_holder = shown.location == RecordLocation::Memory && shown.seen.holder.is_some();
    shown.ttl.filter(|&theirs| is_of_holder && (theirs > 2 * ours || ours > 2 * theirs))
}
