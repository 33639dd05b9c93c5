//! Applies the rule of who should lead to each election of a candidacy.

pub(crate) mod change_log;
pub(crate) mod propagation;
pub(crate) mod rule;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::balance::Order;
use quorate_proto::{Moment, Term};
use quorate_runtime::{CandidateControl, ElectionEvent, ElectionEventKind, Pause, SteeringHandle};

use self::change_log::ChangeLog;
use self::propagation::Propagation;
use self::rule::{Contenders, HandoverDelay, HandoverReason, Placement, View, place};
use crate::EntryId;
use crate::balance::handover_limit::{Handover, MAX_HANDOVERS};
use crate::balance::retries::Retries;
use crate::balance::unlisted_preferred::UnlistedPreferred;
use crate::notes::roster::{CandidateStatus, Roster};
use crate::operator_requests::known::{KnownRequests, Topics};
use crate::operator_requests::{Switchover, SwitchoverCause};
use crate::switchover::seen_terms::SeenTerms;

/// For how long a new name is meant for a higher priority that has yet to read it. A mounted file takes minutes to reach all nodes.
const NEW_NAME_RESERVED: Duration = Duration::from_mins(10);
/// The part of the ttl for which nobody else begins its work. After that a lower priority stands in.
const NEW_NAME_WAITS_OF_TTL: u32 = 2;
/// The part of the ttl within which a standby sees a renewal, even with thousands of elections.
const POLL_LAG_OF_TTL: u32 = 5;

/// What a candidacy knows at one instant.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(crate) struct DecisionInputs<'a> {
    pub(crate) now: Moment,
    pub(crate) me: &'a CandidateStatus,
    pub(crate) requests: &'a KnownRequests,
    pub(crate) roster: &'a Roster,
    pub(crate) is_set: bool,
    /// Whether the roster was read no earlier than the requests for these elections.
    pub(crate) is_roster_current: bool,
    /// Whether it is not, but may be after the next read.
    pub(crate) awaits_roster: bool,
    /// Whether the absence of a pause is known.
    pub(crate) is_informed: bool,
    /// How long it leaves a free election to others at least.
    pub(crate) min_defer: Duration,
    /// Whether there are candidates that the roster lacks.
    pub(crate) has_unlisted: bool,
    /// After this time all others have read of a pause.
    pub(crate) max_propagation: Duration,
    /// Whether it lets candidates of a proven revision go first.
    pub(crate) holds_back: bool,
    /// Whether a leadership that began as a trial still has to stay here.
    pub(crate) keeps_trial: bool,
}

/// What the last decision leaves to do.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(crate) struct PendingActions {
    /// The next decision may differ although no notes were read, as time passes or leaders change.
    pub(crate) may_change: bool,
    /// A handover waits until the others have noticed a request.
    pub(crate) awaits_propagation: bool,
    /// The others have to be notified, so that each writes a new note. Only once for a propagation: this candidate is
    /// notified, too, so a call at each read would never end.
    pub(crate) calls: bool,
    /// Another candidate is about to report that it cannot lead after all, or that it is there to take over.
    pub(crate) awaits_others: bool,
}

/// The elections of a candidacy, by name.
#[derive(Default)]
pub(crate) struct SteeringEntries {
    /// Boxed, because a node of the map has room for eleven, and most candidacies have one.
    all: BTreeMap<EntryId, Box<SteeringEntry>>,
    /// The candidates as they were when this leader first wanted to fail back, or when they joined later.
    failback_requested: Option<Roster>,
    /// When the names changed while a higher priority was able to lead. Its notes are listed under the names that it has
    /// read, so it may be missing now.
    reserved_since: Option<Moment>,
    unlisted_preferred: UnlistedPreferred,
}

pub(crate) struct SteeringEntry {
    pub(crate) handle: SteeringHandle,
    pub(crate) control: CandidateControl,
    /// What the balance of the set wants.
    pub(crate) order: Order,
    /// Since when the balance has seen no leader.
    pub(crate) leaderless_since: Option<Moment>,
    propagation: Option<Arc<Propagation>>,
    propagates_pause: bool,
    last_handover: Option<Handover>,
    /// It leaves a free election to a chosen or preferred candidate for a while.
    defers: bool,
    /// The leadership that began by a switchover to this candidate: neither a priority nor the balance takes it back.
    chosen: Option<Term>,
    /// Why that switchover was requested, if not by an operator.
    chosen_for: Option<SwitchoverCause>,
    failbacks: Retries,
    /// Set while a higher priority that should get this name may have read other names, until that has had its chance.
    reserved_since: Option<Moment>,
    seen_terms: SeenTerms,
    /// The last placement, and what its handover waits for. Only a change is logged.
    logged: Option<(Placement, Option<HandoverDelay>)>,
}

/// One decision about all elections.
struct Decision<'a> {
    inputs: &'a DecisionInputs<'a>,
    contenders: Contenders<'a>,
    /// The propagation for requests that are new.
    propagation: Option<Arc<Propagation>>,
    /// `None` while no leader has asked.
    responsive: Option<Responsive>,
    failback_requested: &'a mut Option<Roster>,
    handovers_under_way: usize,
    pending_actions: PendingActions,
    log: &'a mut ChangeLog,
}

/// What the candidates are that have written a new note since this leader first wanted to hand over. An old note may be
/// that of a crashed candidate.
#[derive(Clone, Copy)]
struct Responsive {
    /// One has a higher priority.
    is_preferred: bool,
    /// Such a one wants the lease back.
    wants_back: bool,
}

impl SteeringEntries {
    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &SteeringEntry> {
        self.all.values().map(Box::as_ref)
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut SteeringEntry> {
        self.all.values_mut().map(Box::as_mut)
    }

    pub(crate) fn add(
        &mut self,
        id: EntryId,
        handle: SteeringHandle,
        control: CandidateControl,
        is_shared: bool,
    ) {
        let order = if is_shared { Order::Watch } else { Order::Campaign };
        let failbacks = Retries::default();
        let entry = SteeringEntry {
            handle,
            control,
            order,
            leaderless_since: None,
            propagation: None,
            propagates_pause: false,
            last_handover: None,
            defers: false,
            chosen: None,
            chosen_for: None,
            failbacks,
            reserved_since: self.reserved_since,
            seen_terms: SeenTerms::default(),
            logged: None,
        };
        self.all.insert(id, Box::new(entry));
    }

    pub(crate) fn remove(&mut self, id: &EntryId) -> Option<SteeringEntry> {
        self.all.remove(id).map(|entry| *entry)
    }

    pub(crate) fn keep_only(&mut self, names: &BTreeSet<String>) {
        self.all.retain(|id, _| names.contains(&id.election));
    }

    /// The names change. `has_preferred`: a higher priority could lead the former ones.
    pub(crate) fn reserve_new_names(&mut self, has_preferred: bool, now: Moment) {
        if has_preferred {
            self.reserved_since = Some(now);
        }
    }

    /// While a higher priority has other names, it cannot be seen to go first. So what is won then is only kept for it.
    fn reserve_for_unlisted(&mut self, inputs: &DecisionInputs<'_>) {
        let DecisionInputs { now, me, roster, .. } = *inputs;
        let Some(ttl) = self.iter().next().map(|entry| entry.handle.candidate_info().ttl) else { return };
        if roster.is_full() {
            self.unlisted_preferred = UnlistedPreferred::default();
            return;
        }
        let leaders = self.all.values().filter_map(|entry| entry.handle.last_renewal_by_member(now));
        let differed = self.unlisted_preferred.update(
            &roster.priorities(now),
            me.priority,
            leaders,
            ttl / POLL_LAG_OF_TTL,
            now,
        );
        let Some(since) = differed else { return };
        for entry in self.iter_mut() {
            if !entry.handle.claim().is_some_and(|claim| claim.holds(now) && claim.since.is_before(since)) {
                entry.reserved_since.get_or_insert(since);
            }
        }
    }

    /// Whether one of these requests is about one of the elections.
    pub(crate) fn are_concerned_by(&self, new: &Topics) -> bool {
        new.is_for_all() || self.all.keys().any(|id| new.names(&id.election))
    }

    /// Tells each election when to ask for the lease, and whether to hand over.
    pub(crate) fn decide(&mut self, inputs: &DecisionInputs<'_>, log: &mut ChangeLog) -> PendingActions {
        let DecisionInputs { now, me, requests, roster, is_informed, .. } = *inputs;
        let pause_of_all = requests.pause_of_all(now);
        let contenders = Contenders::new(me, roster.present(now));
        if inputs.is_set {
            self.reserve_for_unlisted(inputs);
        }
        let has_preferred = contenders.has_preferred() || self.unlisted_preferred.is_suspected();
        let may_change = !is_informed || pause_of_all.is_some() || has_preferred || inputs.keeps_trial;
        let handovers_under_way = self.iter().filter(|entry| entry.is_handing_over(now)).count();
        let mut decision = Decision {
            inputs,
            contenders,
            propagation: None,
            responsive: None,
            failback_requested: &mut self.failback_requested,
            handovers_under_way,
            pending_actions: PendingActions { may_change, ..PendingActions::default() },
            log,
        };
        for (EntryId { election, .. }, entry) in &mut self.all {
            if requests.names(election) {
                decision.pending_actions.may_change = true;
                // The pause of a name is one of all its slots.
                let pause = requests.all().pause(quorate_redis::without_slot(election), now);
                let switchover = requests.all().switchover(election, now);
                decision.apply(election, entry, pause.as_ref(), switchover);
            } else {
                decision.apply(election, entry, pause_of_all, None);
            }
        }
        let Decision { responsive, mut pending_actions, .. } = decision;
        self.failback_requested.take_if(|_| responsive.is_none());
        pending_actions.awaits_others |= self.failback_requested.is_some();
        pending_actions
    }

    /// Records an event. Returns whether to read the notes at once.
    pub(crate) fn on_event(
        &mut self,
        handle: &SteeringHandle,
        event: &ElectionEvent,
        requests: &KnownRequests,
    ) -> bool {
        let now = clock::now().at;
        let election = &handle.candidate_info().election;
        let of_name = |number| EntryId { election: election.clone(), number };
        let mut entries = self.all.range_mut(of_name(0)..=of_name(u64::MAX)).map(|(_, entry)| entry);
        let Some(entry) = entries.find(|entry| entry.handle.is(handle)) else { return false };
        match (event.kind, event.term) {
            (ElectionEventKind::Elected, term) => {
                entry.failbacks.record_success(now, false);
                requests.all().switchover(election, now).is_some_and(|wanted| Some(wanted.term) < term)
            }
            (ElectionEventKind::LeaderChanged, term) => {
                entry.failbacks.record_success(now, term.is_some());
                // The leader may have been the candidate to which this one defers.
                term.is_none() && entry.defers
            }
            _ => false,
        }
    }

    /// The elections whose switchover this leader has to withdraw, or it would count again in the next election: it has
    /// led to this leadership, or the chosen candidate has dropped out.
    pub(crate) fn finished_switchovers(&self, known: &KnownRequests, is_informed: bool) -> Vec<String> {
        let now = clock::now().at;
        let requests = known.all();
        let is_finished = |election: &str, entry: &SteeringEntry| {
            let term = entry.handle.term(now)?;
            let wanted = requests.switchover(election, now)?;
            let stays = !entry.has_handed_over(term) && entry.propagation.is_none();
            Some(wanted.term < term || is_informed && stays && requests.pause(election, now).is_none())
        };
        let entries = self.all.iter().filter(|(id, _)| known.names(&id.election));
        let finished = entries.filter(|(id, entry)| is_finished(&id.election, entry) == Some(true));
        finished.map(|(id, _)| id.election.clone()).collect()
    }

    /// The elections whose switchover is stored apart, and in which another candidate leads a later term.
    pub(crate) fn outlived_switchovers(&self, known: &KnownRequests, now: Moment) -> Vec<String> {
        let is_outlived = |election: &str, entry: &SteeringEntry| {
            known.all().stored_apart(election, now)?;
            let wanted = known.all().switchover(election, now)?;
            Some(wanted.term < entry.handle.leader(now)?.term && !entry.handle.holds(now))
        };
        let entries = self.all.iter().filter(|(id, _)| known.names(&id.election));
        let outlived = entries.filter(|(id, entry)| is_outlived(&id.election, entry) == Some(true));
        outlived.map(|(id, _)| id.election.clone()).collect()
    }
}

impl SteeringEntry {
    /// Whether it leads because an operator has chosen this candidate.
    pub(crate) fn is_chosen(&self, now: Moment) -> bool {
        self.chosen.is_some() && self.chosen == self.handle.term(now)
    }

    /// Ends the reservation of a new name when its time is up, or a higher priority leads it.
    fn update_reservation(&mut self, contenders: &Contenders<'_>, now: Moment) {
        self.reserved_since.take_if(|since| {
            now.observer_elapsed(*since) >= NEW_NAME_RESERVED
                || self.handle.leading_member(now).is_some_and(|leader| contenders.is_preferred(leader))
        });
    }

    /// Notes whether a switchover has chosen this candidate for its present term, and whether that still counts.
    fn update_choice(
        &mut self,
        switchover: Option<&Switchover>,
        contenders: &Contenders<'_>,
        inputs: &DecisionInputs<'_>,
    ) {
        let leads = self.handle.term(inputs.now);
        if let Some(wanted) =
            switchover.filter(|wanted| wanted.to == inputs.me.id && Some(wanted.term) < leads)
        {
            self.chosen = leads;
            self.chosen_for = wanted.cause;
        }
        // Only an operator's choice outranks a priority for good. The balance must not send work back to where it was
        // not ready.
        let is_choice_over = match self.chosen_for {
            None => false,
            Some(SwitchoverCause::Trial) => !inputs.keeps_trial,
            Some(SwitchoverCause::Unready) => self.order == Order::Campaign && contenders.has_preferred(),
        };
        self.chosen.take_if(|_| is_choice_over);
    }

    fn has_handed_over(&self, term: Term) -> bool {
        self.last_handover.is_some_and(|handover| handover.term == term)
    }

    fn is_handing_over(&self, now: Moment) -> bool {
        self.last_handover.is_some_and(|handover| handover.is_under_way(&self.handle, now))
    }

    fn log_placement(&mut self, placement: Placement, delay: Option<HandoverDelay>) {
        if self.logged.replace((placement, delay)) != self.logged {
            change_log::placement(&self.handle, placement, delay);
        }
    }
}

impl Decision<'_> {
    fn apply(
        &mut self,
        election: &str,
        entry: &mut SteeringEntry,
        pause: Option<&(Pause, Moment)>,
        switchover: Option<Switchover>,
    ) {
        let DecisionInputs { now, is_informed, min_defer, holds_back, .. } = *self.inputs;
        if pause.is_none() && !is_informed {
            return;
        }
        entry.update_choice(switchover.as_ref(), &self.contenders, self.inputs);
        entry.update_reservation(&self.contenders, now);
        let handle = &entry.handle;
        let ttl = entry.handle.candidate_info().ttl;
        let leads = handle.term(now);
        if switchover.is_some() {
            let seen = handle.leader(now).map(|leader| leader.term);
            entry.seen_terms.record(seen, handle.is_other_expiring(now), ttl, now);
        }
        // Another leader ends the request itself, unless it dies. What looks like one may be an attempt that is about to fail.
        let switchover = switchover.filter(|wanted| {
            leads.is_none_or(|term| term <= wanted.term) && entry.seen_terms.settled <= wanted.term
        });
        // The target may have died with the leader. Only an operator's choice is worth a longer outage.
        let switchover = switchover.filter(|wanted| {
            wanted.cause.is_none()
                || wanted.to == self.inputs.me.id
                || entry.seen_terms.abandoned != Some(wanted.term)
        });
        let placement = place(&View {
            ttl,
            is_paused: pause.is_some(),
            switchover: switchover.as_ref(),
            contenders: &self.contenders,
            order: entry.order,
            leads,
            is_chosen: entry.is_chosen(now),
            may_fail_back: entry.failbacks.may_begin(now),
            holds_back,
            stands_in: entry.reserved_since.is_some(),
            has_handed_over: entry.last_handover.is_some(),
            is_set: self.inputs.is_set,
        });
        let Placement { defer, hand_over, .. } = placement;
        let for_new_name = ttl / NEW_NAME_WAITS_OF_TTL;
        let is_new = entry.reserved_since.is_some_and(|since| now.observer_elapsed(since) < for_new_name);
        self.pending_actions.may_change |= is_new;
        let defer = defer.max(min_defer).max(if is_new { for_new_name } else { Duration::ZERO });
        if entry.handle.holds(now) {
            entry.control.defer_after_leadership(defer);
        } else {
            entry.control.defer(defer);
        }
        entry.defers = !defer.is_zero() && defer != Duration::MAX;
        self.pending_actions.awaits_others |= entry.defers && handle.leader(now).is_none();
        let shown = pause.map(|(pause, _)| pause);
        if handle.set_pause(shown) {
            self.log.pause(election, shown, pause == self.inputs.requests.pause_of_all(now));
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
            entry.failbacks.begin(now, ttl);
        }
        entry.last_handover = Some(Handover { term, began: now });
        self.handovers_under_way += 1;
        entry.handle.set_cause(term, reason.word(), by.clone());
        entry.control.hand_over(term);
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
            let Responsive { wants_back, is_preferred } = self.responsive();
            let is_back = wants_back || is_preferred && entry.reserved_since.is_some();
            return (!is_back).then_some(HandoverDelay::Failback);
        }
        if reason == HandoverReason::Balance {
            entry.propagation = None;
            return (self.handovers_under_way >= MAX_HANDOVERS).then_some(HandoverDelay::TooMany);
        }
        // Who has noticed a switchover need not know of a pause that followed it.
        let is_pause = reason == HandoverReason::Pause;
        if std::mem::replace(&mut entry.propagates_pause, is_pause) != is_pause {
            entry.propagation = None;
        }
        // Compared with an older roster, a note from before the request would count as a sign that its writer knows of it.
        if entry.propagation.is_none() && inputs.awaits_roster {
            return Some(HandoverDelay::Propagation);
        }
        let propagation = entry.propagation.get_or_insert_with(|| {
            let has_others = inputs.roster.present(inputs.now).any(|one| one.id != inputs.me.id);
            self.pending_actions.calls |=
                reason == HandoverReason::Pause && has_others && !inputs.has_unlisted;
            Arc::clone(self.propagation.get_or_insert_with(|| Arc::new(Propagation::new(inputs))))
        });
        let Some(took) = propagation.took(reason, inputs) else {
            // No note of an unlisted candidate would shorten the propagation of a pause.
            self.pending_actions.awaits_propagation |=
                reason != HandoverReason::Pause || !inputs.has_unlisted;
            return Some(HandoverDelay::Propagation);
        };
        // If less of the pause is left than the others needed to notice it, the work need not stop.
        let is_too_short = pause_ends.is_some_and(|ends| ends.observer_elapsed(inputs.now) < took);
        is_too_short.then_some(HandoverDelay::ShortPause)
    }

    fn responsive(&mut self) -> Responsive {
        *self.responsive.get_or_insert_with(|| {
            let before = self.failback_requested.get_or_insert_default();
            before.add_newcomers(self.inputs.roster);
            let has_responded = |one: &CandidateStatus| {
                before.heartbeat(one).is_some_and(|before| one.has_responded_since(before))
            };
            Responsive {
                is_preferred: self.contenders.preferred().any(has_responded),
                wants_back: self.contenders.wanting_back().any(has_responded),
            }
        })
    }
}
