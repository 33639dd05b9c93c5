//! Re-admission: a leader adopts each voter that lacks its lease, by storing the lease there
//! (protocol.md §4.7).

use std::time::Duration;

use super::own_lease::OwnLease;
use super::renewals::{Renewals, is_confirming};
use crate::candidate::context::Context;
use crate::candidate::eligibility::{GrantPrecondition, eligible};
use crate::candidate::outbox::RequestKind;
use crate::candidate::voters::{VoterTracker, Voters};
use crate::candidate::wake::Wake;
use crate::candidate::{floor, inert, list_change, supersession};
use crate::event::VoterIndex;
use crate::planted::Bug;
use crate::record::{Observation, Standing, Term};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// The TTL divided by this number is how long a leader waits for a quorum of renewals before it re-admits a
/// voter that lost its data. After that it re-admits the voter anyway, with a term as high as in an epoch
/// reset.
const FORCED_READMISSION_TTL_DIVISOR: u32 = 3;

/// The leader's next step towards adopting a voter that its ballot does not hold.
enum ReadmissionStep {
    Adopt(GrantPrecondition, Term),
    /// First renew the lease at a quorum, by requests sent after this instant, at which the voter's record
    /// was seen.
    ConfirmAfter(Moment),
}

/// The re-admissions of one leadership.
#[derive(Debug, Default)]
pub(super) struct Readmission {
    /// Voters whose re-admission has already triggered an immediate renewal. Each voter triggers only one
    /// per adopt, so that a client that keeps writing to voters cannot cause endless renewals.
    voters_that_triggered_renewal: VoterSet,
}

impl Readmission {
    pub(super) fn advance(&mut self, cx: &mut Context<'_>, lease: &mut OwnLease, renewals: &mut Renewals) {
        if cx.is_inert() {
            return;
        }
        for voter in cx.voters.indices() {
            match next_readmission_step(cx, lease, voter) {
                Some(ReadmissionStep::Adopt(precondition, term)) => {
                    lease.adopt(cx, voter, precondition, term);
                    // A rival's attempt may overtake this adopt, and the next one then needs new confirms.
                    self.voters_that_triggered_renewal.remove(voter);
                }
                // If no quorum can be asked now, confirms are already in flight. Each response runs this
                // check again.
                Some(ReadmissionStep::ConfirmAfter(seen)) if can_confirm_quorum(cx, lease) => {
                    self.confirm_soon(cx, renewals, voter, seen);
                }
                Some(ReadmissionStep::ConfirmAfter(_)) | None => {}
            }
        }
    }

    /// Schedules the confirms that must precede a voter's adoption. The first time they are sent at once: a
    /// leader that holds a bare quorum may be about to lose a voter, and could then never adopt another.
    fn confirm_soon(&mut self, cx: &Context<'_>, renewals: &mut Renewals, voter: VoterIndex, seen: Moment) {
        if self.voters_that_triggered_renewal.contains(voter) {
            renewals.renew_soon(cx);
        } else {
            self.voters_that_triggered_renewal.insert(voter);
            // Renew strictly after the voter's record was seen: only then does the renewal prove that no
            // newer leader wrote it.
            renewals.renew_by(seen.plus(Duration::from_nanos(1)).latest(cx.now()));
        }
    }
}

pub(super) fn schedule_wakeups(voters: &Voters, wake: &mut Wake) {
    let records = voters.iter().filter_map(VoterTracker::record);
    for watch in records.filter(|watch| watch.observation.standing == Standing::Joining) {
        wake.at(watch.since.plus(voters.timing().ttl / FORCED_READMISSION_TTL_DIVISOR));
    }
}

/// The next step towards adopting the voter. Returns `None` if the leader already holds the voter, has a
/// grant in flight, or cannot act now.
fn next_readmission_step(cx: &Context<'_>, lease: &OwnLease, voter: VoterIndex) -> Option<ReadmissionStep> {
    let now = cx.now();
    let tracked = &cx.voters[voter];
    if !tracked.is_usable() || tracked.polls.responded().is_none() {
        return None;
    }

    let watch = tracked.record()?;
    if lease.counts_for_lease(voter)
        || watch.is_held_by(lease.ballot())
        || cx.has_request_in_flight(voter, |request_kind| {
            matches!(request_kind, RequestKind::Adopt(_) | RequestKind::Grant(_))
        })
    {
        return None;
    }

    let mut confirmed = lease.voters_confirmed_when(|sent| watch.since.is_before(sent));
    if tracked.lacks_floor() {
        // An adopted voter votes for this name without a floor, so the others must know of its data first.
        confirmed = confirmed.intersection(supersession::informed_voters(cx.voters));
    }
    let is_confirmed = cx.voters.is_lease_quorum(confirmed) || cx.planted().has(Bug::AdoptWithoutConfirms);
    let may_adopt =
        tracked.adopt_sent().is_none_or(|sent| sent.plus(cx.timing().observe_interval).is_at_or_before(now));
    let precondition = match watch.observation.standing {
        Standing::Member => eligible(cx.voters, voter, now)?,
        Standing::Joining => GrantPrecondition::of(watch.observation.seen),
    };

    if is_confirmed || has_no_later_term(cx, lease, &watch.observation) {
        return may_adopt.then_some(ReadmissionStep::Adopt(precondition, lease.term()));
    }

    let uses_new_epoch_floor = watch.observation.standing == Standing::Joining
        && now.leader_elapsed(watch.since) >= cx.timing().ttl / FORCED_READMISSION_TTL_DIVISOR
        && !inert::has_mismatched_voter(cx.voters)
        && list_change::may_begin_epoch(cx.voters, watch.since);
    Some(if uses_new_epoch_floor && may_adopt {
        ReadmissionStep::Adopt(
            precondition,
            floor::new_epoch_term_floor(cx.voters, cx.wall_ms()).max(lease.term()),
        )
    } else {
        ReadmissionStep::ConfirmAfter(watch.since)
    })
}

/// Whether the voter's term proves that it has elected no newer leader. A newer leader would have left a
/// larger term in the record, or in the summary that the voter keeps of removed records.
fn has_no_later_term(cx: &Context<'_>, lease: &OwnLease, observed: &Observation) -> bool {
    observed.standing == Standing::Member
        && (observed.term <= lease.term() || cx.planted().has(Bug::AdoptOverLaterTerm))
}

/// Whether the leader holds a quorum of voters to which no confirm is under way.
fn can_confirm_quorum(cx: &Context<'_>, lease: &OwnLease) -> bool {
    let ready =
        cx.voters.indices().filter(|&voter| lease.counts_for_lease(voter) && !is_confirming(cx, voter));
    cx.voters.is_lease_quorum(ready.collect())
}
