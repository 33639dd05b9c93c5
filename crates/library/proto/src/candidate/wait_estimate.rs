//! Estimates the minimum wait before a candidate can attempt. No rule of the protocol uses the estimate:
//! callers use it to decide when to give up, and what to report.

use std::time::Duration;

use super::outbox::{Outbox, RequestKind};
use super::release::Releaser;
use super::voters::{VoterTracker, Voters, WatchedRecord};
use super::{floor, inert, memory_age, supersession};
use crate::event::VoterIndex;
use crate::record::{LeaseKey, Standing};
use crate::time::Moment;

/// How long and why a standby must wait before an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitEstimate {
    /// How long until a quorum of voters can grant, unless the lease is released or renewed before.
    pub wait: Duration,
    /// Whether a holder blocks a voter that the quorum needs. If `false`, that voter started or lost its data
    /// too recently to vote.
    pub is_held: bool,
    /// The blocked voter, if the holder has a record there. `None` despite `is_held` means that the holder is
    /// another kind of Redis lock.
    pub blocked_voter: Option<VoterIndex>,
    /// Whether the holder may have crashed: it has not renewed for half its TTL, and no other voter shows a
    /// recent renewal.
    pub is_overdue: bool,
    /// Whether the holder is overdue, and the voters that have never responded would complete a quorum with
    /// those that can grant now. They may store this host's waiting time, which the blocked voter lacks.
    pub depends_on_silent_voter: bool,
    /// How long ago the holder last renewed, by the voter's clock; `None` if the voter does not know.
    pub renewed_ago: Option<Duration>,
}

impl WaitEstimate {
    const NO_WAIT: Self = Self {
        wait: Duration::ZERO,
        is_held: false,
        blocked_voter: None,
        is_overdue: false,
        depends_on_silent_voter: false,
        renewed_ago: None,
    };

    /// See [`super::Candidate::wait_estimate`].
    pub(super) fn of(voters: &Voters, outbox: &Outbox, releaser: &Releaser, now: Moment) -> Option<Self> {
        if !voters.iter().filter_map(VoterTracker::record).any(may_cause_wait)
            || !voters.is_lease_quorum(voters.matching(|tracked| tracked.polls.is_reachable()))
        {
            return None;
        }
        let at_voter = |voter| {
            let may_be_eligible_soon = may_become_eligible_soon(voters, outbox, voter, now);
            Some((
                voter,
                if may_be_eligible_soon { Self::NO_WAIT } else { Self::at(voters, releaser, voter, now)? },
            ))
        };
        let counted = voters.list().all().without(supersession::avoided(voters));
        let all = || counted.iter().filter_map(at_voter);
        let wait_estimate = voters
            .list()
            .for_leases()
            .value_completing_quorum_by_key(all(), |wait_estimate| wait_estimate.wait);
        let wait_estimate = wait_estimate.filter(|wait_estimate| !wait_estimate.wait.is_zero())?;
        let is_renewed = all()
            .any(|(_, wait_estimate)| wait_estimate.blocked_voter.is_some() && !wait_estimate.is_overdue);
        let is_overdue = wait_estimate.is_overdue && !is_renewed;
        let ready = all().filter(|(_, at)| at.wait.is_zero()).map(|(voter, _)| voter).collect();
        let unseen = voters.matching(|tracked| tracked.polls.responded().is_none());
        let depends_on_silent_voter = is_overdue && voters.is_lease_quorum(unseen.with(ready));
        Some(Self { is_overdue, depends_on_silent_voter, ..wait_estimate })
    }

    /// Estimates the wait at one voter. Returns `None` if waiting does not help there.
    /// Each obstacle must also be listed in [`may_cause_wait`].
    fn at(voters: &Voters, releaser: &Releaser, voter: VoterIndex, now: Moment) -> Option<Self> {
        let tracked = &voters[voter];
        if !tracked.is_usable() {
            return None;
        }

        let watch = tracked.record()?;
        let observed = &watch.observation;
        let since_poll = now.observer_elapsed(tracked.polls.responded().unwrap_or(now));
        if let LeaseKey::Foreign { left } = observed.key
            && !floor::is_about_to_reset(voters)
        {
            return Some(Self { wait: left?.saturating_sub(since_poll), is_held: true, ..Self::NO_WAIT });
        }

        if watch.is_held() && !observed.seen.holder.is_some_and(|holder| releaser.has_released(holder)) {
            let renewed_ago = renewed_ago(watch).map(|ago| ago + since_poll);
            // Decide as of the last poll, because the holder may have renewed the voter since.
            let is_overdue =
                renewed_ago.zip(observed.ttl).is_none_or(|(ago, ttl)| ago >= ttl / 2 + since_poll);
            let wait = watch.waited[0].leader_elapsed(now);
            return Some(Self {
                wait,
                is_held: true,
                blocked_voter: Some(voter),
                is_overdue,
                renewed_ago,
                ..Self::NO_WAIT
            });
        }

        let wait = match observed.standing {
            Standing::Member => Duration::ZERO,
            Standing::Joining if observed.memory.has_floor => {
                memory_age::missing_age(voters, &observed.memory).saturating_sub(since_poll)
            }
            Standing::Joining => time_until_term_floor(voters, voter, now)?,
        };
        Some(Self { wait, ..Self::NO_WAIT })
    }
}

/// Whether the record shows any of the obstacles that [`WaitEstimate::at`] gives a time for. A free lock
/// meets none.
fn may_cause_wait(watch: &WatchedRecord) -> bool {
    let observed = &watch.observation;
    matches!(observed.key, LeaseKey::Foreign { .. })
        || watch.is_held()
        || observed.standing == Standing::Joining
}

/// Whether the voter's next response may show that it can grant.
fn may_become_eligible_soon(voters: &Voters, outbox: &Outbox, voter: VoterIndex, now: Moment) -> bool {
    let tracked = &voters[voter];
    let is_known = tracked.polls.is_up_to_date()
        && tracked.reflects_last_join()
        && !outbox.is_waiting(voter, now.minus(voters.timing().voter_timeout), |request_kind| {
            request_kind == RequestKind::Join
        });
    tracked.polls.awaits_first_poll() || tracked.polls.is_reachable() && !is_known
}

/// Estimates the time until a voter that lost its data gets a term floor: zero if the other voters can supply
/// it, or an epoch reset is under way. Returns `None` if an operator has to act.
fn time_until_term_floor(voters: &Voters, voter: VoterIndex, now: Moment) -> Option<Duration> {
    let may_show_floor = |tracked: &VoterTracker| {
        tracked.polls.awaits_first_poll() || tracked.polls.is_reachable() && !tracked.lacks_floor()
    };
    if voters.list().is_quorum(voters.matching(may_show_floor)) {
        return Some(Duration::ZERO);
    }
    let may_be_first = voters.iter().any(|tracked| tracked.polls.awaits_first_poll());
    let is_imminent = may_be_first || floor::is_reset_due(voters);
    let wait = if is_imminent { Duration::ZERO } else { floor::time_until_forced_reset(voters, voter, now) };
    (!inert::has_mismatched_voter(voters)).then_some(wait)
}

/// The time since the holder's last renewal, from the renewal time that the voter stores, or else from the
/// remaining TTL of the lease key.
fn renewed_ago(watch: &WatchedRecord) -> Option<Duration> {
    let observed = &watch.observation;
    match (observed.renewed_us, observed.key) {
        (Some(renewed_us), _) => observed.time_us.checked_sub(renewed_us).map(Duration::from_micros),
        (None, LeaseKey::Holders { left }) => observed.ttl?.checked_sub(left),
        (None, _) => None,
    }
}
