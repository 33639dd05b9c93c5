//! What steering keeps about one election between two decisions.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::balance::BalanceAction;
use quorate_proto::{Moment, Term};
use quorate_runtime::{CandidateControl, SteeringHandle};

use super::backoff::Backoff;
use super::handover_limit::Handover;
use super::propagation::RequestPropagationWait;
use super::rule::{Contenders, HandoverDelay, Placement};
use super::seen_terms::SeenTerms;
use super::{DecisionInputs, change_log};
use crate::operator_requests::{Switchover, SwitchoverCause};

/// How long a new election stays reserved for a higher-priority candidate that has not loaded its name yet. A
/// mounted file takes minutes to reach all nodes.
const NEW_ELECTION_RESERVATION: Duration = Duration::from_mins(10);

pub(crate) struct SteeringEntry {
    pub(crate) handle: SteeringHandle,
    pub(crate) control: CandidateControl,
    /// The balancer's order for this election: campaign, watch or hand over.
    pub(crate) balance_action: BalanceAction,
    /// Since when the balancer has seen no leader.
    pub(crate) leaderless_since: Option<Moment>,
    pub(super) propagation: Option<Arc<RequestPropagationWait>>,
    pub(super) propagates_pause: bool,
    pub(super) last_handover: Option<Handover>,
    /// This candidate leaves a free election to a chosen or preferred candidate for a while.
    pub(super) defers: bool,
    /// The leadership that began by a switchover to this candidate: neither a priority nor the balance takes
    /// it back.
    switchover_term: Option<Term>,
    /// Why the switchover to this candidate was requested; `None` for an operator's request.
    switchover_cause: Option<SwitchoverCause>,
    pub(super) failback_backoff: Backoff,
    /// Since when the election is reserved for a higher-priority candidate whose list of election names may
    /// differ.
    pub(super) reserved_since: Option<Moment>,
    pub(super) seen_terms: SeenTerms,
    /// The last logged decision to campaign or hand over, and what the handover waits for. Only a change is
    /// logged.
    logged: Option<(Placement, Option<HandoverDelay>)>,
}

impl SteeringEntry {
    pub(super) fn new(
        handle: SteeringHandle,
        control: CandidateControl,
        is_shared: bool,
        reserved_since: Option<Moment>,
    ) -> Self {
        let balance_action = if is_shared { BalanceAction::Watch } else { BalanceAction::Campaign };
        let failback_backoff = Backoff::default();
        Self {
            handle,
            control,
            balance_action,
            leaderless_since: None,
            propagation: None,
            propagates_pause: false,
            last_handover: None,
            defers: false,
            switchover_term: None,
            switchover_cause: None,
            failback_backoff,
            reserved_since,
            seen_terms: SeenTerms::default(),
            logged: None,
        }
    }

    /// Whether a switchover has chosen this candidate for its current term.
    pub(crate) fn is_switchover_target(&self, now: Moment) -> bool {
        self.switchover_term.is_some() && self.switchover_term == self.handle.term(now)
    }

    /// Ends the election's reservation for a higher-priority candidate once it has expired, or such a
    /// candidate leads.
    pub(super) fn update_reservation(&mut self, contenders: &Contenders<'_>, now: Moment) {
        self.reserved_since.take_if(|since| {
            now.observer_elapsed(*since) >= NEW_ELECTION_RESERVATION
                || self
                    .handle
                    .view()
                    .leading_member(now)
                    .is_some_and(|(leader, _)| contenders.is_preferred(leader))
        });
    }

    /// Records whether a switchover has chosen this candidate for its present term, and whether the choice
    /// still holds.
    pub(super) fn update_switchover_target(
        &mut self,
        switchover: Option<&Switchover>,
        contenders: &Contenders<'_>,
        inputs: &DecisionInputs<'_>,
    ) {
        let leads = self.handle.term(inputs.now);
        if let Some(request) =
            switchover.filter(|request| request.to == inputs.me.id && Some(request.term) < leads)
        {
            self.switchover_term = leads;
            self.switchover_cause = request.cause;
        }

        // Only an operator's switchover overrides priorities for the whole term. A switchover of unready work
        // yields to a higher priority, but not to balancing, which would send the work back to where it was
        // not ready.
        let is_choice_over = match self.switchover_cause {
            None => false,
            Some(SwitchoverCause::Trial) => !inputs.keeps_trial_leadership,
            Some(SwitchoverCause::Unready) => {
                self.balance_action == BalanceAction::Campaign && contenders.has_preferred()
            }
        };
        self.switchover_term.take_if(|_| is_choice_over);
    }

    pub(super) fn has_handed_over(&self, term: Term) -> bool {
        self.last_handover.is_some_and(|handover| handover.term == term)
    }

    pub(super) fn is_handing_over(&self, now: Moment) -> bool {
        self.last_handover.is_some_and(|handover| handover.is_under_way(&self.handle, now))
    }

    pub(super) fn log_placement(&mut self, placement: Placement, delay: Option<HandoverDelay>) {
        if self.logged.replace((placement, delay)) != self.logged {
            change_log::placement(&self.handle, placement, delay);
        }
    }
}
