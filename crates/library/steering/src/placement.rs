//! Applies the rule of who should lead to each election of a candidacy.

pub(crate) mod backoff;
pub(crate) mod change_log;
mod decision;
mod entry;
pub(crate) mod handover_limit;
pub(crate) mod propagation;
pub(crate) mod rule;
mod seen_terms;
mod unlisted_preferred;

use std::collections::{BTreeMap, BTreeSet};

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_runtime::{CandidateControl, ElectionEvent, ElectionEventKind, SteeringHandle};

use self::change_log::ChangeLog;
use self::decision::Decision;
pub(crate) use self::decision::{DecisionInputs, PendingActions};
pub(crate) use self::entry::SteeringEntry;
use self::rule::Contenders;
use self::unlisted_preferred::UnlistedPreferredCandidates;
use crate::operator_requests::known::{KnownRequests, Topics};
use crate::roster::Roster;

/// A standby sees a renewal within the TTL divided by this value, even with thousands of elections.
const POLL_LAG_TTL_DIVISOR: u32 = 5;

/// Identifies an election within a candidacy. `number` distinguishes two elections with the same name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EntryId {
    pub(crate) election: String,
    pub(crate) number: u64,
}

/// The elections of a candidacy, by name.
#[derive(Default)]
pub(crate) struct SteeringEntries {
    /// The entries are boxed, because a node of the map has room for eleven entries, and most candidacies
    /// have one.
    all: BTreeMap<EntryId, Box<SteeringEntry>>,
    /// The candidates' statuses when this leader first wanted to fail back, plus those of later arrivals. A
    /// candidate whose heartbeat has grown since then is alive.
    roster_at_failback: Option<Roster>,
    /// When the list of candidates last had a higher-priority candidate that could lead.
    preferred_candidate_seen_at: Option<Moment>,
    /// The value of `preferred_candidate_seen_at` at the last change of the election names. The
    /// higher-priority candidate is missing from the new list of candidates until it has loaded the same
    /// names.
    reserved_since: Option<Moment>,
    unlisted_preferred: UnlistedPreferredCandidates,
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
        let entry = SteeringEntry::new(handle, control, is_shared, self.reserved_since);
        self.all.insert(id, Box::new(entry));
    }

    pub(crate) fn remove(&mut self, id: &EntryId) -> Option<SteeringEntry> {
        self.all.remove(id).map(|entry| *entry)
    }

    pub(crate) fn keep_only(&mut self, names: &BTreeSet<String>) {
        self.all.retain(|id, _| names.contains(&id.election));
    }

    /// Reserves newly added elections for a higher-priority candidate that is listed (`has_preferred`), or
    /// was listed recently. Such a candidate may have left the list for names that this process never loaded.
    pub(crate) fn reserve_new_names(&mut self, has_preferred: bool, now: Moment) {
        if has_preferred {
            self.preferred_candidate_seen_at = Some(now);
        }
        self.reserved_since = self.preferred_candidate_seen_at;
    }

    /// Reserves elections for a higher-priority process that is configured with other election names, and is
    /// therefore missing from the list of candidates. If this candidate wins a reserved election, it hands
    /// over once that process is listed again.
    fn reserve_for_unlisted_candidate(&mut self, inputs: &DecisionInputs<'_>) {
        let DecisionInputs { now, me, roster, .. } = *inputs;
        let Some(ttl) = self.iter().next().map(|entry| entry.handle.candidate_info().ttl) else { return };
        if roster.is_full() {
            self.unlisted_preferred = UnlistedPreferredCandidates::default();
            return;
        }
        let leaders = self.all.values().filter_map(|entry| entry.handle.view().leading_member(now));
        let differed = self.unlisted_preferred.update(
            &roster.priorities(now),
            me.priority,
            leaders,
            ttl / POLL_LAG_TTL_DIVISOR,
            now,
        );
        let Some(since) = differed else { return };
        for entry in self.iter_mut() {
            if !entry.handle.claim().is_some_and(|claim| claim.holds(now) && claim.since.is_before(since)) {
                entry.reserved_since.get_or_insert(since);
            }
        }
    }

    /// Whether any pause or switchover is about one of the elections.
    pub(crate) fn have_requests(&self, requests: &KnownRequests, now: Moment) -> bool {
        requests.global_pause(now).is_some() || self.all.keys().any(|id| requests.concerns(&id.election))
    }

    /// Whether the `new` topics include one of the candidacy's elections.
    pub(crate) fn any_matches_topics(&self, new: &Topics) -> bool {
        new.is_for_all() || self.all.keys().any(|id| new.concerns(&id.election))
    }

    /// Tells each election when to ask for the lease, and whether to hand over.
    pub(crate) fn decide(&mut self, inputs: &DecisionInputs<'_>, log: &mut ChangeLog) -> PendingActions {
        let DecisionInputs { now, me, requests, roster, assumes_all_pauses_known, .. } = *inputs;
        let global_pause = requests.global_pause(now);
        let contenders = Contenders::new(me, roster.present(now));

        if contenders.has_preferred() {
            self.preferred_candidate_seen_at = Some(now);
        }
        if inputs.is_election_set {
            self.reserve_for_unlisted_candidate(inputs);
        }
        let has_preferred = contenders.has_preferred() || self.unlisted_preferred.is_suspected();

        let decision_may_change = !assumes_all_pauses_known
            || global_pause.is_some()
            || has_preferred
            || inputs.keeps_trial_leadership;
        let handovers_under_way = self.iter().filter(|entry| entry.is_handing_over(now)).count();
        let has_overloaded_peer = !me.is_overloaded
            && me.unable.is_none()
            && !inputs.yields_to_proven_revision
            && roster
                .present(now)
                .any(|peer| peer.is_overloaded && peer.id != me.id && peer.priority == me.priority);

        let mut decision = Decision {
            inputs,
            contenders,
            propagation: None,
            responsive: None,
            roster_at_failback: &mut self.roster_at_failback,
            has_overloaded_peer,
            handovers_under_way,
            pending_actions: PendingActions { decision_may_change, ..PendingActions::default() },
            log,
        };

        for (EntryId { election, .. }, entry) in &mut self.all {
            if requests.concerns(election) {
                decision.pending_actions.decision_may_change = true;
                // The pause of a name applies to all its slots.
                let pause = requests.all().pause(election, now);
                let switchover = requests.all().switchover(election, now);
                decision.apply(election, entry, pause.as_ref(), switchover);
            } else {
                decision.apply(election, entry, global_pause, None);
            }
        }

        let Decision { responsive, mut pending_actions, .. } = decision;
        self.roster_at_failback.take_if(|_| responsive.is_none());
        pending_actions.awaits_successor_status |= self.roster_at_failback.is_some();
        pending_actions
    }

    /// Records an election event. Returns whether to read the candidates and operator requests at once.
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
        let Some(entry) = entries.find(|entry| entry.handle.is_same_candidate(handle)) else { return false };

        match (event.kind, event.term) {
            (ElectionEventKind::Elected, term) => {
                entry.failback_backoff.record_running(now, false);
                requests.all().switchover(election, now).is_some_and(|request| Some(request.term) < term)
            }
            (ElectionEventKind::LeaderChanged, term) => {
                entry.failback_backoff.record_running(now, term.is_some());
                // Reread the candidates: the leader that has just gone may be the candidate for which this
                // one delays its campaign.
                term.is_none() && entry.defers
            }
            _ => false,
        }
    }

    /// The elections whose switchover has completed or has lost its target. This leader must withdraw these
    /// requests, or they would apply again at the next election.
    pub(crate) fn finished_switchovers(&self, known: &KnownRequests, has_quorum: bool) -> Vec<String> {
        let now = clock::now().at;
        let requests = known.all();
        let is_finished = |election: &str, entry: &SteeringEntry| {
            let term = entry.handle.term(now)?;
            let request = requests.switchover(election, now)?;
            let stays = !entry.has_handed_over(term) && entry.propagation.is_none();
            Some(request.term < term || has_quorum && stays && requests.pause(election, now).is_none())
        };
        let entries = self.all.iter().filter(|(id, _)| known.concerns(&id.election));
        let finished = entries.filter(|(id, entry)| is_finished(&id.election, entry) == Some(true));
        finished.map(|(id, _)| id.election.clone()).collect()
    }
}
