//! Lets voters that lost their data vote again, by giving them a term floor: a bound on all earlier terms.
//! The floor comes from the other voters (a *reseed*) or from an epoch reset, which may need an operator
//! (protocol.md §4.11).
//!
//! The module `floor` decides when a reseed or a reset is safe. Inert and withdrawn candidates do not take
//! part.

use std::time::Duration;

use super::context::Context;
use super::floor::{self, JoinParameters, instance_needing_floor};
use super::outbox::RequestKind;
use super::voters::{Incarnation, VoterTracker, Voters};
use super::wake::Wake;
use super::{inert, list_change, memory_age};
use crate::event::{Action, ResetKind, ResetPolicy, VoterIndex};
use crate::planted::Bug;
use crate::record::Operation;
use crate::time::Moment;
use crate::timing::MAX_TTL;
use crate::voter_set::VoterSet;

/// Tracks the last epoch reset, and whether the candidate has halted instead of resetting.
#[derive(Debug, Default)]
pub(super) struct Rejoin {
    /// A majority of voters lost its data, and an operator has to act before anybody leads.
    is_halted: bool,
    is_halt_reported: bool,
    /// When the last epoch reset was reported.
    reset_reported: Option<Moment>,
}

impl Rejoin {
    pub(super) fn is_halted(&self) -> bool {
        self.is_halted
    }

    /// Allows the next halt to be reported, now that the candidate has been elected.
    pub(super) fn on_elected(&mut self) {
        self.is_halt_reported = false;
    }

    /// Sends join requests to the voters that lost their data, as soon as that is safe.
    pub(super) fn advance(&mut self, cx: &mut Context<'_>) {
        memory_age::send_due_age_updates(cx);
        if !cx.voters.any_lacks_floor() {
            self.is_halt_reported = false;
            // Another election's candidates may have reset the voters. This candidate stays halted until its
            // own election has had a leader.
            self.is_halted &= !cx.voters.iter().any(VoterTracker::has_election_record);
            return;
        }
        let joining: VoterSet =
            cx.voters.indices().filter(|&voter| instance_needing_floor(cx.voters, voter).is_some()).collect();
        for voter in joining.iter() {
            if let Some(seed) = floor::floor_from_other_voters(cx.voters, voter, cx.now()) {
                join(cx, voter, seed);
            }
        }
        if let Some((lost, kind)) = due_reset(cx.voters, joining, cx.now()) {
            self.reset(cx, lost, kind);
        }
    }

    fn reset(&mut self, cx: &mut Context<'_>, lost: VoterSet, kind: ResetKind) {
        let mut memories = lost.iter().filter_map(|voter| instance_needing_floor(cx.voters, voter));
        if !memories.all(|memory| list_change::may_begin_epoch(cx.voters, memory.since)) {
            return;
        }

        // Within about one TTL of a reported epoch reset, a late voter or a repeated join request is not
        // reported as a new reset.
        let has_begun = self.reset_reported.is_some_and(|reported| {
            cx.now().observer_elapsed(reported) < floor::quarantine_after_data_loss(cx.voters)
        });

        if kind != ResetKind::First && cx.voters.settings().on_epoch_reset == ResetPolicy::Halt {
            // Do not halt during this candidate's own reset. If two candidates initialise new voters at once,
            // the other one's term is not a sign of lost data.
            if !has_begun && !std::mem::replace(&mut self.is_halt_reported, true) {
                self.is_halted |= kind == ResetKind::Forgotten;
                cx.report(Action::Halted { kind });
            }
            return;
        }

        let floor = floor::new_epoch_term_floor(cx.voters, cx.wall_ms());
        let ttl = match kind {
            // Assume the maximum TTL, because the leader's real TTL may be known only to the unreachable
            // voters.
            ResetKind::Unreadable if !cx.planted().has(Bug::UnreadableTtlIgnored) => MAX_TTL,
            _ => floor::longest_known_ttl(cx.voters),
        };
        let seed = JoinParameters { floor, ttl, age: Duration::ZERO };
        let joined: VoterSet = lost.iter().filter(|&voter| join(cx, voter, seed)).collect();

        if !joined.is_empty() && !has_begun {
            self.reset_reported = Some(cx.now());
            cx.report(Action::EpochReset { kind, floor });
        }
    }
}

pub(super) fn schedule_wakeups(voters: &Voters, wake: &mut Wake) {
    memory_age::schedule_wakeups(voters, wake);
    for incarnation in voters.indices().filter_map(|voter| instance_needing_floor(voters, voter)) {
        wake.at(incarnation.since.plus(floor::grace_period(voters)));
        wake.at(incarnation.since.plus(2 * floor::quarantine_after_data_loss(voters)));
    }
}

/// Schedules the polls that are needed to compute a term floor for `voter`. Every kind of floor relies on
/// polls that are sent after the loss of data was seen. A lock also polls ahead of the regular rounds, to
/// find out sooner that other voters are unreachable.
pub(super) fn poll_for_floor(
    voters: &mut Voters,
    voter: VoterIndex,
    is_first_observation: bool,
    now: Moment,
) {
    if is_first_observation {
        let after = now.plus(Duration::from_nanos(1));
        voters.iter_mut().for_each(|tracked| tracked.polls.schedule(after));
    } else if voters.settings().policy.shortens_wait_before_epoch_reset()
        && floor::time_until_forced_reset(voters, voter, now).is_zero()
    {
        let due = now.plus(floor::grace_period(voters));
        voters[voter].polls.schedule(due);
    }
}

/// The `joining` voters that need an epoch reset now, and the kind of that reset.
fn due_reset(voters: &Voters, joining: VoterSet, now: Moment) -> Option<(VoterSet, ResetKind)> {
    if inert::has_mismatched_voter(voters) {
        return None;
    }
    if let Some((lost, since)) = floor::find_simultaneous_majority_loss(voters, joining) {
        let waits =
            is_poll_response_pending(voters) && !since.plus(floor::grace_period(voters)).is_at_or_before(now);
        let kind = if voters.has_seen_earlier_term() { ResetKind::Forgotten } else { ResetKind::First };
        return (!waits).then_some((lost, kind));
    }
    if !voters.has_seen_earlier_term() && voters.list().can_block_quorum(joining) {
        // The voters seem to start for the first time, one after the other. Wait: the next polls will let
        // `find_simultaneous_majority_loss` prove that a majority is empty.
        return None;
    }
    let lost: VoterSet =
        joining.iter().filter(|&voter| floor::is_forced_reset_due(voters, voter, now)).collect();
    (!lost.is_empty()).then_some((lost, ResetKind::Unreadable))
}

/// Whether a response is outstanding that may show another list of voters or an unused server.
fn is_poll_response_pending(voters: &Voters) -> bool {
    voters.indices().any(|voter| {
        let polls = &voters[voter].polls;
        polls.awaits_first_poll()
            || polls.is_reachable() && memory_age::needs_unused_server_check(voters, voter)
    })
}

/// Sends a join request that gives the voter a term floor (a bound on all earlier terms), unless a join is in
/// flight. Returns `true` if a request was sent.
fn join(cx: &mut Context<'_>, voter: VoterIndex, seed: JoinParameters) -> bool {
    let Some(Incarnation { instance, .. }) = instance_needing_floor(cx.voters, voter) else { return false };
    if cx.has_request_in_flight(voter, |request_kind| request_kind == RequestKind::Join) {
        return false;
    }
    let operation = Operation::Join {
        instance,
        floor: Some(seed.floor),
        // With `waited` zero, the voter adds this age only if it has counted no time yet. Its cleanup of
        // stale records ignores that first addition, so an inherited age cannot make a live record look
        // stale.
        add: seed.age,
        waited: Duration::ZERO,
        ttl: seed.ttl.min(MAX_TTL),
        unused_for: memory_age::shortest_unused_uptime(cx.voters),
    };
    cx.send_request(voter, RequestKind::Join, operation);
    true
}
