//! The observed state of an election: the voters, any other leader, and the latest transitions.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{
    Ballot, LeaseKey, ListStage, Moment, Now, Standing, Term, VoterIndex, VoterList, VoterSet, VoterView,
    observer_wait,
};
use quorate_redis::{VoterErrorKind, VoterLists};
use quorate_work_contract::Claim;

use super::handle::Promises;
use crate::report::events::{ElectionEventKind, HolderInfo, Leader, Transition, rfc3339};
use crate::report::status::{ForeignKey, InertReason, Phase, VoterStanding, VoterStatus};
use crate::report::waiting::Wait;

/// How many of the latest changes `/status` shows.
const MAX_TRANSITIONS: usize = 16;

/// What a candidate does while it does not lead, or while it gives up leading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CandidateActivity {
    Observing,
    Electing,
    Stopping,
    /// The candidate does not campaign until the given time, or indefinitely if `None`.
    Resigned(Option<Moment>),
}

impl CandidateActivity {
    pub(crate) fn phase(self, claim: Option<&Claim>, now: Moment) -> Phase {
        match (self, claim.filter(|claim| claim.holds(now))) {
            (Self::Stopping, _) => Phase::Stopping,
            (_, Some(claim)) if claim.is_before_soft_deadline(now) => Phase::Leading,
            (_, Some(_)) => Phase::Jeopardy,
            (Self::Resigned(None), None) => Phase::Resigned,
            (Self::Resigned(Some(end)), None) if now.is_before(end) => Phase::Resigned,
            (Self::Electing, None) => Phase::Electing,
            (Self::Observing | Self::Resigned(Some(_)), None) => Phase::Observing,
        }
    }
}

/// A leader as the voters show it.
#[derive(Clone, Debug, PartialEq)]
pub struct ObservedLeader {
    /// The ballot with which the leader was elected.
    pub ballot: Ballot,
    /// The leader's identity and term.
    pub leader: Leader,
    /// When a voter last showed a renewal by the leader.
    pub last_seen_alive: Moment,
    /// The TTL stored in the leader's record.
    pub ttl: Duration,
    /// The leader's member id, if it takes part in a set of elections.
    pub member: Option<u64>,
}

impl ObservedLeader {
    /// Whether the leader may still lead: its last renewal was less than a TTL plus the drift margin ago.
    pub(crate) fn is_live(&self, now: Moment) -> bool {
        now.observer_elapsed(self.last_seen_alive) < observer_wait(self.ttl)
    }

    /// The longest that the leader's lease can still last without a renewal.
    pub(crate) fn lease_left(&self, now: Moment) -> Duration {
        self.last_seen_alive.plus(self.ttl).observer_elapsed(now)
    }
}

/// Another candidate that holds the lease at one voter. A rival may lead, or only be trying to be elected.
#[derive(Clone, Debug)]
pub struct Rival {
    /// The rival's identity, and its term at the voter.
    pub holder: Leader,
    /// The rival was seen to renew at that voter, which only a leader does.
    pub has_renewed: bool,
    /// The rival's lease key at that voter is gone, although it has not released the voter.
    pub has_expired: bool,
    /// The percentage of its TTL that the lease key had left at the last poll.
    pub percent_left: Option<u8>,
    /// The voter that shows the rival.
    pub voter: VoterIndex,
    /// Whether the rival may have been elected. False if the other voters show that it never had a quorum.
    pub may_have_led: bool,
}

/// The state of one voter, as an election has observed it.
#[derive(Clone, Debug, Default)]
pub struct VoterState {
    /// The protocol core's view of the voter.
    pub view: VoterView,
    /// Whether the voter's record names one of this candidate's ballots.
    pub is_own: bool,
    /// Whether the state follows the response to a poll that was sent recently, and not before a suspension.
    pub is_freshly_polled: bool,
    /// What the protocol core does not track.
    pub details: VoterDetails,
}

/// What a voter's responses and errors have shown to one election, beyond the protocol core's view. Not shared
/// between elections, because an error such as `NOPERM` may concern the keys of only one.
#[derive(Clone, Debug, Default)]
pub struct VoterDetails {
    /// Whether the voter's last poll showed that the name is held on the former server of its address.
    pub is_reserved: bool,
    /// The holder's description in the voter's record: a [`HolderInfo`] as JSON.
    pub who: Option<Arc<str>>,
    /// The voter's wall clock minus this host's wall clock, in seconds.
    pub clock_offset: Option<f64>,
    /// The server's version.
    pub version: Option<Arc<str>>,
    /// The Kubernetes node that the voter runs on, if the chart has installed the voter.
    pub node: Option<Arc<str>>,
    /// Why the latest request to the voter failed.
    pub error: Option<Arc<str>>,
    /// The kind of `error`, if a request caused the error.
    pub error_kind: Option<VoterErrorKind>,
}

/// The stored subset of a [`VoterState`]. Kept small, because every election stores one per voter.
#[derive(Clone, Default)]
struct Voter {
    is_reachable: bool,
    is_duplicate: bool,
    last_seen: Option<LastObservation>,
    held_until: Option<Moment>,
    round_trip: Option<Duration>,
    details: VoterDetails,
}

/// The stored subset of a voter's last observation.
#[derive(Clone, Copy)]
struct LastObservation {
    standing: Standing,
    key: LeaseKey,
    percent_left: Option<u8>,
    holder: Option<Ballot>,
    is_own: bool,
    is_released: bool,
    term: Term,
    version: u64,
    /// How many polls have shown that this holder has changed the election's record.
    changes: u8,
}

/// How often an attempt can change a record after the grant (protocol.md §4, rules 4 and 5). More changes
/// show that the holder is a leader that renews.
const MAX_CHANGES_BY_ATTEMPT: u8 = 2;

fn percent_left(key: LeaseKey, ttl: Duration) -> Option<u8> {
    let LeaseKey::Holders { left } = key else { return None };
    (100 * left.as_millis()).checked_div(ttl.as_millis())?.try_into().ok()
}

impl Voter {
    fn new(state: VoterState, before: Option<LastObservation>) -> Self {
        let VoterState { view, is_own, details, .. } = state;
        let last_seen = view.observation.map(|observation| LastObservation {
            standing: observation.standing,
            key: observation.key,
            percent_left: observation.ttl.and_then(|ttl| percent_left(observation.key, ttl)),
            holder: observation.seen.holder,
            is_own,
            is_released: observation.seen.released,
            term: observation.term,
            version: observation.seen.version,
            changes: before.filter(|before| before.holder == observation.seen.holder).map_or(0, |before| {
                before.changes.saturating_add((before.version != observation.seen.version).into())
            }),
        });

        let is_reachable = view.reachable;
        let is_duplicate = view.same_server.is_some();
        let VoterView { held_until, round_trip, .. } = view;
        Self { is_reachable, is_duplicate, last_seen, held_until, round_trip, details }
    }

    fn is_responding(&self) -> bool {
        self.is_reachable && !self.is_duplicate
    }

    fn shows_reservation(&self) -> bool {
        self.is_responding() && self.details.is_reserved
    }

    fn holds_us(&self, now: Moment) -> bool {
        self.held_until.is_some_and(|until| now.is_before(until))
    }

    /// Whether the voter's last observation showed a lease held by `ballot`.
    fn holds(&self, ballot: Ballot) -> bool {
        if !self.is_responding() {
            return false;
        }
        self.last_seen.is_some_and(|last_seen| {
            let is_held = matches!(last_seen.key, LeaseKey::Holders { .. }) && !last_seen.is_released;
            is_held && last_seen.holder == Some(ballot)
        })
    }

    /// The voter's entry in `/status`. `other` is the leader's ballot, if another candidate leads.
    fn status(&self, name: &str, leads: bool, other: Option<Ballot>, now: Moment) -> VoterStatus {
        let holds_us = leads && self.holds_us(now);
        let details = &self.details;
        VoterStatus {
            name: name.to_owned(),
            reachable: self.is_responding(),
            standing: self.last_seen.map(|seen| match seen.standing {
                Standing::Member => VoterStanding::Member,
                Standing::Joining => VoterStanding::Joining,
            }),
            holds_us,
            holds_leader: holds_us || other.is_some_and(|ballot| self.holds(ballot)),
            round_trip_ms: self.round_trip.map(|took| round_to_hundredth(took.as_secs_f64() * 1e3)),
            clock_offset_ms: details.clock_offset.map(|seconds| round_to_hundredth(seconds * 1e3)),
            version: details.version.as_deref().map(str::to_owned),
            node: details.node.as_deref().map(str::to_owned),
            foreign_key: self
                .last_seen
                .and_then(|seen| ForeignKey::of(seen.key))
                .filter(|_| !details.is_reserved),
            // A leader's last polls are from before its election.
            reserved: !leads && self.shows_reservation(),
            error: details.error.as_deref().map(str::to_owned),
        }
    }
}

#[derive(Clone)]
pub(crate) struct Observations {
    pub(crate) activity: CandidateActivity,
    pub(crate) inert_reason: Option<InertReason>,
    pub(crate) role_since_us: u64,
    /// The other candidate that leads. Boxed to save memory in leaders, where the field is `None`.
    pub(crate) observed: Option<Box<ObservedLeader>>,
    /// When this candidate first saw the observed leader.
    pub(crate) leader_since: Option<Moment>,
    pub(crate) is_jeopardy_reported: bool,
    pub(crate) event_id: u64,
    pub(crate) promises: Promises,
    /// Since when no quorum of voters responds.
    pub(crate) no_quorum_since: Option<Moment>,
    /// Why this standby has to wait. Boxed to save memory in leaders, where the field is `None`.
    pub(crate) wait: Option<Box<Wait>>,
    voters: Vec<Voter>,
    /// The voters that have not been polled since this candidate's lease ran out.
    pub(crate) outdated_voters: VoterSet,
    transitions: VecDeque<StoredTransition>,
}

/// A [`Transition`] with an unformatted time, because most transitions are never displayed.
#[derive(Clone)]
struct StoredTransition {
    wall_us: u64,
    event: &'static str,
    term: Option<Term>,
    reason: Option<&'static str>,
    leader: Option<Box<str>>,
}

impl Observations {
    /// Whether the other leader has not renewed within the default renewal interval. Uses the remaining TTL
    /// of the lease keys, so a single poll is enough.
    pub(crate) fn is_leader_late(&self) -> bool {
        self.observed.as_ref().is_some_and(|leader| !self.shows_lease(leader.ballot, leader.ttl * 4 / 5))
    }

    /// For how long the other leader has not been seen to renew, if that is more than half of its TTL. No
    /// renewal interval is that long. Slow polls may see a renewal late, so the lease keys have to agree.
    pub(crate) fn overdue_renewal(&self, now: Moment) -> Option<Duration> {
        let leader = self.observed.as_ref().filter(|leader| leader.is_live(now))?;
        let unseen = now.observer_elapsed(leader.last_seen_alive);
        (unseen > leader.ttl / 2 && !self.shows_lease(leader.ballot, leader.ttl / 2)).then_some(unseen)
    }

    /// Whether a reachable voter had a lease key of `holder`, with `min_left` or more, at its last poll.
    fn shows_lease(&self, holder: Ballot, min_left: Duration) -> bool {
        let is_fresh = |last_seen: LastObservation| {
            last_seen.holder == Some(holder)
                && matches!(last_seen.key, LeaseKey::Holders { left } if left >= min_left)
        };
        self.voters.iter().any(|voter| voter.is_reachable && voter.last_seen.is_some_and(is_fresh))
    }

    pub(crate) fn new(voters: usize, now: Now) -> Self {
        Self {
            activity: CandidateActivity::Observing,
            inert_reason: None,
            role_since_us: now.wall_us,
            observed: None,
            leader_since: None,
            is_jeopardy_reported: false,
            event_id: 0,
            promises: Promises::default(),
            no_quorum_since: None,
            wait: None,
            voters: std::iter::repeat_with(Voter::default).take(voters).collect(),
            outdated_voters: VoterSet::EMPTY,
            transitions: VecDeque::new(),
        }
    }

    /// The candidate's phase at `now`. `Paused` if a pause keeps the candidate from leading.
    pub(crate) fn phase(&self, claim: Option<&Claim>, is_paused: bool, now: Moment) -> Phase {
        match (self.activity, self.activity.phase(claim, now)) {
            // Report the pause even if the application has stopped campaigning.
            (_, Phase::Observing) | (CandidateActivity::Resigned(None), Phase::Resigned) if is_paused => {
                Phase::Paused
            }
            (_, phase) => phase,
        }
    }

    pub(crate) fn begin_role(&mut self, now: Now) {
        self.role_since_us = now.wall_us;
        self.is_jeopardy_reported = false;
        self.activity = CandidateActivity::Observing;
    }

    pub(crate) fn record_transition(
        &mut self,
        now: Now,
        event: &'static str,
        term: Option<Term>,
        reason: Option<&'static str>,
    ) {
        if self.transitions.len() == MAX_TRANSITIONS {
            self.transitions.pop_front();
        }
        let observed = self.observed.as_ref().map(|observed| &observed.leader);
        let leader = observed
            .filter(|leader| event == ElectionEventKind::LeaderChanged.word() && Some(leader.term) == term)
            .and_then(|leader| leader.identity.as_deref().map(Box::from));
        // Save memory: a candidate that is elected once and keeps leading records only two transitions.
        if self.transitions.is_empty() {
            self.transitions.reserve_exact(2);
        }
        self.transitions.push_back(StoredTransition { wall_us: now.wall_us, event, term, reason, leader });
    }

    /// The last round-trip time of each voter that responds and is not a duplicate.
    pub(crate) fn round_trips(&self) -> impl Iterator<Item = (VoterIndex, Duration)> {
        self.responding_voters().iter().filter_map(|voter| Some((voter, self.voters[voter].round_trip?)))
    }

    pub(crate) fn transitions(&self) -> Vec<Transition> {
        let shown =
            |&StoredTransition { wall_us, event, term, reason, ref leader }: &StoredTransition| Transition {
                at: rfc3339(wall_us),
                event,
                term,
                reason,
                leader: leader.as_deref().map(str::to_owned),
            };
        self.transitions.iter().map(shown).collect()
    }

    pub(crate) fn set_voter(&mut self, voter: VoterIndex, state: VoterState) {
        if let Some(place) = self.voters.get_mut(voter) {
            if state.is_freshly_polled {
                self.outdated_voters.remove(voter);
            }
            *place = Voter::new(state, place.last_seen);
        }
    }

    /// Records that this candidate's lease has run out, so that earlier polls cannot rule out a successor.
    pub(crate) fn mark_polls_outdated(&mut self) {
        self.outdated_voters = self.voters_matching(|_| true);
    }

    pub(crate) fn set_held_until(&mut self, voter: VoterIndex, until: Option<Moment>) {
        if let Some(voter) = self.voters.get_mut(voter) {
            voter.held_until = until;
        }
    }

    fn voters_matching(&self, predicate: impl Fn(&Voter) -> bool) -> VoterSet {
        (0..self.voters.len()).filter(|&voter| predicate(&self.voters[voter])).collect()
    }

    /// The voters that currently respond, excluding voters that are the same server as another voter.
    pub(crate) fn responding_voters(&self) -> VoterSet {
        self.voters_matching(Voter::is_responding)
    }

    /// The voters that count for readiness. Before a change of voters begins, new voters count only once they
    /// can vote. Otherwise a rollout could replace the leader with a candidate that cannot be elected yet.
    pub(crate) fn usable_voters(&self, list: VoterList) -> VoterSet {
        let added = if list.version().stage == ListStage::Former { list.added() } else { VoterSet::EMPTY };
        self.responding_voters().without(added.intersection(self.joining_voters()))
    }

    /// The voters that are separate servers, as far as is known.
    pub(crate) fn distinct_voters(&self) -> VoterSet {
        self.voters_matching(|voter| !voter.is_duplicate)
    }

    pub(crate) fn is_same_leader(&self, observed: Option<&ObservedLeader>) -> bool {
        let key = |leader: &ObservedLeader| (leader.ballot, leader.leader.term);
        self.observed.as_deref().map(key) == observed.map(key)
    }

    /// How many voters hold this leader's lease, excluding voters whose last acknowledgement has expired.
    pub(crate) fn voters_held(&self, list: VoterList, leads: bool, now: Moment) -> usize {
        self.voters_matching(|voter| leads && voter.holds_us(now))
            .intersection(list.voters_counted_for_quorum())
            .len()
    }

    pub(crate) fn failing_voters(&self) -> VoterSet {
        self.voters_matching(|voter| !voter.is_responding() && voter.details.error.is_some())
    }

    /// The voters that hold another candidate's unexpired lease, or the lock of a client other than Quorate.
    pub(crate) fn voters_held_by_others(&self) -> VoterSet {
        let is_taken = |voter: &Voter| {
            if !voter.is_responding() {
                return false;
            }
            voter.last_seen.is_some_and(|last_seen| match last_seen.key {
                LeaseKey::Free => false,
                LeaseKey::Holders { .. } => !last_seen.is_released && !last_seen.is_own,
                LeaseKey::Foreign { .. } => true,
            })
        };
        self.voters_matching(is_taken)
    }

    /// Whether a voter shows an unreleased record whose lease key has expired, and nothing suggests that a holder
    /// still renews. A lease key at a single voter suggests that, unless a quorum of members shows that it has none.
    pub(crate) fn shows_expired_holder(&self, list: VoterList) -> bool {
        let has_lease_key = |voter: &Voter| {
            voter.last_seen.and_then(|last_seen| last_seen.holder).is_some_and(|holder| voter.holds(holder))
        };
        let leased = self.voters_matching(has_lease_key);
        self.rivals(list).iter().any(|rival| rival.has_expired)
            && (leased.is_empty() || list.is_quorum(self.eligible_voters().without(leased)))
    }

    /// Whether a voter that responds shows a reservation.
    pub(crate) fn shows_reservation(&self) -> bool {
        self.voters.iter().any(Voter::shows_reservation)
    }

    /// Whether another candidate renews its lease at enough voters to form a quorum with the unreachable
    /// voters.
    pub(crate) fn shows_renewals(&self, list: VoterList) -> bool {
        let is_renewed =
            |last_seen: &LastObservation| !last_seen.is_own && last_seen.changes > MAX_CHANGES_BY_ATTEMPT;
        let holder =
            |voter: &Voter| voter.last_seen.filter(is_renewed)?.holder.filter(|ballot| voter.holds(*ballot));
        let may_lead =
            |ballot| list.is_quorum(self.voters_matching(|voter| !voter.is_reachable || voter.holds(ballot)));
        list.is_quorum(self.responding_voters()) && self.voters.iter().filter_map(holder).any(may_lead)
    }

    pub(crate) fn rivals(&self, list: VoterList) -> Vec<Rival> {
        let rival = |(index, voter): (usize, &Voter)| {
            let last_seen = voter.last_seen?;
            let ballot = last_seen.holder?;
            // A voter that has confirmed a term never reports a lower term afterwards.
            let may_have_confirmed = |other: &Voter| {
                !other.is_responding()
                    || other.last_seen.is_none_or(|theirs| {
                        theirs.standing == Standing::Joining || theirs.term >= last_seen.term
                    })
            };

            (voter.is_responding() && !last_seen.is_own && !last_seen.is_released).then(|| Rival {
                may_have_led: list.is_quorum(self.voters_matching(may_have_confirmed)),
                has_expired: !voter.holds(ballot),
                percent_left: last_seen.percent_left,
                voter: index,
                holder: voter
                    .details
                    .who
                    .as_deref()
                    .map_or_default(HolderInfo::parse)
                    .leading(last_seen.term),
                has_renewed: last_seen.changes > MAX_CHANGES_BY_ATTEMPT,
            })
        };

        self.voters.iter().enumerate().filter_map(rival).collect()
    }

    /// The voters that can vote, whatever leases they hold.
    pub(crate) fn eligible_voters(&self) -> VoterSet {
        let is_member = |voter: &Voter| {
            voter.is_responding()
                && voter.last_seen.is_some_and(|last_seen| last_seen.standing == Standing::Member)
        };
        self.voters_matching(is_member)
    }

    /// The voters that have shown that they cannot vote yet.
    pub(crate) fn joining_voters(&self) -> VoterSet {
        self.voters_matching(|voter| {
            voter.last_seen.is_some_and(|last_seen| last_seen.standing == Standing::Joining)
        })
    }

    pub(crate) fn voter_statuses(&self, lists: &VoterLists, leads: bool, now: Moment) -> Vec<VoterStatus> {
        let other = self.observed.as_ref().filter(|observed| !leads && observed.is_live(now));
        let other = other.map(|observed| observed.ballot);
        let status = |voter: VoterIndex| self.voters[voter].status(&lists.names()[voter], leads, other, now);
        lists.list().active_voters().iter().map(status).collect()
    }

    pub(crate) fn voter_error_kind(&self, voter: VoterIndex) -> Option<VoterErrorKind> {
        self.voters.get(voter)?.details.error_kind
    }
}

fn round_to_hundredth(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewal_is_overdue_only_if_a_poll_shows_that() {
        let ttl = Duration::from_secs(10);
        let seen = quorate_host::clock::now();
        let leader = crate::CandidateInfo::example("orders", ttl).leading(7);
        let ballot = Ballot(1);
        let mut observations = Observations::new(1, seen);
        observations.observed =
            Some(Box::new(ObservedLeader { ballot, leader, last_seen_alive: seen.at, ttl, member: None }));

        let unseen = Duration::from_secs(6);
        for (is_reachable, left, is_overdue) in [(true, 6, false), (true, 4, true), (false, 6, true)] {
            observations.voters[0].is_reachable = is_reachable;
            observations.voters[0].last_seen = Some(LastObservation {
                standing: Standing::Member,
                key: LeaseKey::Holders { left: Duration::from_secs(left) },
                percent_left: None,
                holder: Some(ballot),
                is_own: false,
                is_released: false,
                term: 7,
                version: 1,
                changes: 0,
            });
            assert_eq!(observations.overdue_renewal(seen.at.plus(unseen)).is_some(), is_overdue, "{left} s");
        }
    }
}
