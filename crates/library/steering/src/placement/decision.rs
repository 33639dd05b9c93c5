//! One decision about the elections of a candidacy: applies the rule of who should lead to each, and begins
//! the handovers that are due.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Moment;
use quorate_runtime::EndCause;
use quorate_runtime::Pause;

use super::change_log::ChangeLog;
use super::entry::SteeringEntry;
use super::handover_limit::{Handover, MAX_CONCURRENT_HANDOVERS};
use super::propagation::RequestPropagationWait;
use super::rule::{
    Contenders, HandoverDelay, HandoverReason, Placement, PlacementInputs, SWITCHOVER_DELAY_TTL_DIVISOR,
    decide_placement,
};
use crate::operator_requests::Switchover;
use crate::operator_requests::known::KnownRequests;
use crate::roster::{CandidateStatus, Roster};

/// A new election is left to a higher-priority candidate for the TTL divided by this value. Then a
/// lower-priority candidate may lead in its place.
const NEW_ELECTION_DELAY_TTL_DIVISOR: u32 = 2;

/// What a candidacy knows at one instant.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(crate) struct DecisionInputs<'a> {
    pub(crate) now: Moment,
    pub(crate) me: &'a CandidateStatus,
    pub(crate) requests: &'a KnownRequests,
    pub(crate) roster: &'a Roster,
    pub(crate) is_election_set: bool,
    /// Whether the list of candidates was read no earlier than the operator requests for these elections.
    pub(crate) is_roster_current: bool,
    /// Whether the list of candidates is outdated, and a read that may refresh it is due or under way.
    pub(crate) awaits_roster: bool,
    /// Whether the candidacy may assume that it knows all pauses.
    pub(crate) assumes_all_pauses_known: bool,
    /// The shortest delay before this candidate campaigns for a free election.
    pub(crate) min_defer: Duration,
    /// Whether some members of the set are missing from the list of candidates.
    pub(crate) has_unlisted_members: bool,
    /// The time after which all other candidates must have read a new pause.
    pub(crate) max_propagation: Duration,
    /// Whether this candidate lets candidates of a proven revision go first.
    pub(crate) yields_to_proven_revision: bool,
    /// Whether a leadership that began as a trial still has to stay with this candidate.
    pub(crate) keeps_trial_leadership: bool,
}

/// What the last decision leaves to do.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(crate) struct PendingActions {
    /// The next decision may differ without new data from the voters, as time passes or leaders change.
    pub(crate) decision_may_change: bool,
    /// Whether this leader delays a handover until the other candidates have read the pause or switchover
    /// that causes it.
    pub(crate) awaits_propagation: bool,
    /// Whether the next status update notifies all candidates, so that each reads the operator requests and
    /// writes a new status. A wait for a pause sets this only at its start: this candidate is notified too,
    /// so notifying with every update would loop.
    pub(crate) must_notify_peers: bool,
    /// Whether another candidate is expected to report soon if it can take over. The voters are then read
    /// more often.
    pub(crate) awaits_successor_status: bool,
}

/// The working state of one pass over a candidacy's elections.
pub(super) struct Decision<'a> {
    pub(super) inputs: &'a DecisionInputs<'a>,
    pub(super) contenders: Contenders<'a>,
    /// The wait for other candidates to read an operator request. Shared by all elections that first see a
    /// request in this pass.
    pub(super) propagation: Option<Arc<RequestPropagationWait>>,
    /// Whether higher-priority candidates are known to be alive. Computed when the first election considers a
    /// failback.
    pub(super) responsive: Option<ResponsivePeers>,
    pub(super) roster_at_failback: &'a mut Option<Roster>,
    /// Another candidate of the same priority is overloaded and this one is not, so balancing waits.
    pub(super) has_overloaded_peer: bool,
    pub(super) handovers_under_way: usize,
    pub(super) pending_actions: PendingActions,
    pub(super) log: &'a mut ChangeLog,
}

/// A summary of the candidates that have updated their status since this leader first wanted to fail back. An
/// older status may belong to a crashed candidate.
#[derive(Clone, Copy)]
pub(super) struct ResponsivePeers {
    /// A responsive candidate has a higher priority.
    has_higher_priority: bool,
    /// A responsive candidate with a higher priority wants the lease back.
    wants_back: bool,
}

impl Decision<'_> {
    pub(super) fn apply(
        &mut self,
        election: &str,
        entry: &mut SteeringEntry,
        pause: Option<&(Pause, Moment)>,
        switchover: Option<Switchover>,
    ) {
        let DecisionInputs { now, assumes_all_pauses_known, min_defer, yields_to_proven_revision, .. } =
            *self.inputs;
        if pause.is_none() && !assumes_all_pauses_known {
            return;
        }

        entry.update_switchover_target(switchover.as_ref(), &self.contenders, self.inputs);
        entry.update_reservation(&self.contenders, now);
        let handle = &entry.handle;
        let ttl = entry.handle.candidate_info().ttl;
        let leads = handle.term(now);
        if let Some(request) = &switchover {
            entry.seen_terms.record_request(request.term);
            let view = handle.view();
            let seen = view.leader(now).map(|leader| leader.term);
            entry.seen_terms.record(seen, view.is_other_leader_expiring(now), ttl, now);
        }

        // Ignore a switchover once a later term has had a leader, which may have crashed before withdrawing
        // the request. Another candidate's term counts only after it has lasted longer than a failed attempt
        // would.
        let switchover = switchover.filter(|request| {
            leads.is_none_or(|term| term <= request.term) && entry.seen_terms.last_established <= request.term
        });
        // If the leader has crashed, the switchover's target may have died with it. And a target that has not
        // come in its time, as in an outage, may have been deleted meanwhile. Wait for such a target only if an
        // operator chose it.
        let is_overdue = entry.seen_terms.time_since_end(now) >= ttl / SWITCHOVER_DELAY_TTL_DIVISOR;
        let switchover = switchover.filter(|request| {
            request.cause.is_none()
                || request.to == self.inputs.me.id
                || entry.seen_terms.last_abandoned != Some(request.term) && !is_overdue
        });

        let follows_own_crash = handle.view().steering.follows_own_crash();
        self.pending_actions.decision_may_change |= follows_own_crash;
        let placement = decide_placement(&PlacementInputs {
            ttl,
            is_paused: pause.is_some(),
            switchover: switchover.as_ref(),
            contenders: &self.contenders,
            balance_action: entry.balance_action,
            leads,
            is_switchover_target: entry.is_switchover_target(now),
            may_fail_back: entry.failback_backoff.may_begin(now),
            yields_to_proven_revision,
            is_reserved_for_preferred: entry.reserved_since.is_some(),
            has_handed_over: entry.last_handover.is_some(),
            is_election_set: self.inputs.is_election_set,
            follows_own_crash,
        });
        let Placement { defer, hand_over, .. } = placement;

        let for_new_name = ttl / NEW_ELECTION_DELAY_TTL_DIVISOR;
        let is_new = entry.reserved_since.is_some_and(|since| now.observer_elapsed(since) < for_new_name);
        self.pending_actions.decision_may_change |= is_new;
        let defer = defer.max(min_defer).max(if is_new { for_new_name } else { Duration::ZERO });
        if entry.handle.holds(now) {
            entry.control.defer_after_leadership(defer);
        } else {
            entry.control.defer(defer);
        }
        entry.defers = !defer.is_zero() && defer != Duration::MAX;
        self.pending_actions.awaits_successor_status |= entry.defers && !handle.view().has_leader(now);

        let shown = pause.map(|(pause, _)| pause);
        if handle.set_pause(shown) {
            self.log.pause(election, shown, pause == self.inputs.requests.global_pause(now));
        }

        let Some((term, reason)) = leads.filter(|term| !entry.has_handed_over(*term)).zip(hand_over) else {
            entry.propagation = None;
            return entry.log_placement(placement, None);
        };

        let delay = self.delay(entry, reason, pause.map(|(_, ends)| *ends));
        entry.log_placement(placement, delay);
        if delay.is_some() {
            return;
        }

        let by = match reason {
            HandoverReason::Pause => shown.map(|pause| pause.by.clone()),
            HandoverReason::Switchover | HandoverReason::Trial => switchover.map(|switchover| switchover.by),
            HandoverReason::Failback | HandoverReason::Balance | HandoverReason::Unready => None,
        };
        if reason == HandoverReason::Failback {
            entry.failback_backoff.begin(now, ttl);
        }

        entry.last_handover = Some(Handover { term, began: now });
        self.handovers_under_way += 1;
        entry.control.hand_over(term, EndCause { by: by.clone(), ..reason.cause().into() });
        self.log.handover(election, term, reason, by);
    }

    /// What the handover waits for; `None` if it may begin now.
    fn delay(
        &mut self,
        entry: &mut SteeringEntry,
        reason: HandoverReason,
        pause_ends: Option<Moment>,
    ) -> Option<HandoverDelay> {
        let inputs = self.inputs;
        if reason == HandoverReason::Failback {
            entry.propagation = None;
            let ResponsivePeers { wants_back, has_higher_priority } = self.responsive();
            let is_back = wants_back || has_higher_priority && entry.reserved_since.is_some();
            return (!is_back).then_some(HandoverDelay::Failback);
        }

        if reason == HandoverReason::Balance {
            entry.propagation = None;
            if self.has_overloaded_peer {
                return Some(HandoverDelay::Overloaded);
            }
            return (self.handovers_under_way >= MAX_CONCURRENT_HANDOVERS).then_some(HandoverDelay::TooMany);
        }

        // Restart the wait if the kind of request changes. A candidate that has noticed a switchover need not
        // know of a pause that followed it.
        let is_pause = reason == HandoverReason::Pause;
        if std::mem::replace(&mut entry.propagates_pause, is_pause) != is_pause {
            entry.propagation = None;
        }

        // Wait for a current list of candidates. Compared with an outdated list, a status from before the
        // operator request would look new, and count as an acknowledgement.
        if entry.propagation.is_none() && inputs.awaits_roster {
            return Some(HandoverDelay::Propagation);
        }
        let propagation = entry.propagation.get_or_insert_with(|| {
            let has_others = inputs.roster.present(inputs.now).any(|peer| peer.id != inputs.me.id);
            self.pending_actions.must_notify_peers |=
                reason == HandoverReason::Pause && has_others && !inputs.has_unlisted_members;
            Arc::clone(self.propagation.get_or_insert_with(|| Arc::new(RequestPropagationWait::new(inputs))))
        });

        let Some(took) = propagation.took(reason, inputs) else {
            // Candidates that are missing from the list cannot acknowledge a pause. The leader then waits for
            // the maximum time, so more reads would not help.
            self.pending_actions.awaits_propagation |=
                reason != HandoverReason::Pause || !inputs.has_unlisted_members;
            return Some(HandoverDelay::Propagation);
        };

        // Keep the work running if the pause ends in less time than the other candidates took to notice it.
        let is_too_short = pause_ends.is_some_and(|ends| ends.observer_elapsed(inputs.now) < took);
        is_too_short.then_some(HandoverDelay::ShortPause)
    }

    fn responsive(&mut self) -> ResponsivePeers {
        *self.responsive.get_or_insert_with(|| {
            let before = self.roster_at_failback.get_or_insert_default();
            before.add_newcomers(self.inputs.roster);
            let has_responded =
                |peer: &CandidateStatus| before.heartbeat(peer).is_some_and(|before| peer.heartbeat > before);
            ResponsivePeers {
                has_higher_priority: self.contenders.preferred().any(has_responded),
                wants_back: self.contenders.requesting_failback().any(has_responded),
            }
        })
    }
}
