//! Spreads a set of elections over the processes that take part in it, its *members*. Each member writes its
//! weight to every voter, and reads the weights of the others.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::balance::{BalanceAction, Balancer, MemberId, Members, ObservedLeader};
use quorate_proto::{Moment, whole_ms};
use quorate_redis::Note;

use crate::notes::store::Responses;
use crate::pacing::NOTE_TTL_INTERVALS;
use crate::placement::backoff::Backoff;
use crate::placement::{SteeringEntries, SteeringEntry};
use crate::roster::store::RosterStore;
use crate::roster::{Roster, member_id, note_name};

/// How often per TTL a member of a set writes its weight to the voters. The entry lasts for
/// [`NOTE_TTL_INTERVALS`] intervals, which is less than a TTL. So when the lease of a crashed member ends,
/// the others know already which of them takes over.
const WEIGHT_WRITES_PER_TTL: u32 = 4;
/// The shortest interval between two writes of a process's weight is this value times the number of processes
/// in the set. A voter then gets at most a hundred such writes a second.
const INTERVAL_PER_MEMBER: Duration = Duration::from_millis(10);

/// Work counts as healthy once another process has led its election for the TTL divided by this value.
const HEALTHY_AFTER_TTL_DIVISOR: u32 = 2;

/// The processes that share the set of elections, as each voter lists them.
pub(crate) struct MembersRead {
    responses: Responses,
    /// Whether this process has asked for a share of the set's elections.
    wants_share_of_elections: bool,
}

pub(crate) struct Rebalancer {
    member: MemberId,
    weight: u16,
    ttl: Duration,
    elections: usize,
    /// All processes that shared the set at the last read, including this one if it wants a share.
    members: Members,
    /// Assigns elections to processes. `None` until the set's members have been read for the current election
    /// names.
    balancer: Option<Balancer>,
    no_voter_responded: bool,
    /// When a process whose work only fails may ask for a share of the elections again.
    backoff: Backoff,
    has_healthy_work: bool,
    last_check: Moment,
}

impl Rebalancer {
    pub(crate) fn new(member: MemberId, weight: u16, ttl: Duration, elections: usize) -> Self {
        Self {
            member,
            weight,
            ttl,
            elections,
            members: Members::from([(member, weight)]),
            balancer: None,
            no_voter_responded: false,
            backoff: Backoff::default(),
            has_healthy_work: false,
            last_check: clock::now().at,
        }
    }

    pub(crate) fn set_elections(&mut self, elections: usize) {
        (self.elections, self.balancer) = (elections, None);
    }

    /// The time between two writes of this process's weight to the voters.
    pub(crate) fn interval(&self) -> Duration {
        (self.ttl / WEIGHT_WRITES_PER_TTL).max(self.min_interval())
    }

    /// The shortest time between two writes of this process's weight, so that the whole set writes at most
    /// 100 times a second.
    pub(crate) fn min_interval(&self) -> Duration {
        INTERVAL_PER_MEMBER.saturating_mul(u32::try_from(self.members.len()).unwrap_or(u32::MAX))
    }

    /// Writes this process's weight to the voters if it wants a share of the elections, or else removes the
    /// weight. Also reads the set's members, for [`Self::learn`].
    pub(crate) fn renew(
        &self,
        roster_store: RosterStore,
        wants_share_of_elections: bool,
    ) -> impl Future<Output = MembersRead> + use<> {
        let note = self.note(if wants_share_of_elections { self.weight.to_string() } else { String::new() });
        async move { MembersRead { responses: roster_store.members(&note).await, wants_share_of_elections } }
    }

    /// Updates the set's members from the voters that responded. If none did, nothing changes.
    pub(crate) fn learn(
        &mut self,
        set: &str,
        MembersRead { responses, wants_share_of_elections }: MembersRead,
    ) {
        self.balancer.get_or_insert_with(|| Balancer::new(self.elections));
        let was_cut_off = std::mem::replace(&mut self.no_voter_responded, responses.lists().is_empty());
        if self.no_voter_responded {
            if !was_cut_off && let Some((_, error)) = responses.errors.first() {
                tracing::warn!(%error, "no voter returned the list of processes; elections are not redistributed");
            }
            return;
        }

        let listed = responses.notes().filter_map(parse_member).collect();
        let before = std::mem::replace(&mut self.members, listed);
        if wants_share_of_elections {
            self.members.insert(self.member, self.weight);
        } else {
            self.members.remove(&self.member);
        }

        if self.members != before {
            tracing::debug!(
                election = set,
                processes = self.members.len(),
                wants_share = wants_share_of_elections,
                "the processes that share the set have changed"
            );
        }
    }

    /// This process's entry in the voters' list of the set's members. An empty `text` removes the entry.
    fn note(&self, text: String) -> Note {
        Note { name: note_name(self.member), text, left: self.interval() * NOTE_TTL_INTERVALS }
    }

    /// Whether this process gives up its share of the elections for a while, because all its work fails while
    /// the work of other processes runs. Otherwise they would keep stopping healthy work to hand it over. If
    /// work fails everywhere, all processes keep their shares.
    pub(crate) fn is_failing(&mut self, entries: &SteeringEntries, now: Moment) -> bool {
        let last_check = std::mem::replace(&mut self.last_check, now);
        let is_healthy =
            |entry: &SteeringEntry| entry.handle.holds(now) && !entry.handle.view().has_failed_work(now);
        let has_healthy_work = entries.iter().any(is_healthy);
        if std::mem::replace(&mut self.has_healthy_work, has_healthy_work) != has_healthy_work {
            self.backoff.record_running(now, has_healthy_work);
        }

        let is_waiting = !self.backoff.may_begin(now);
        if has_healthy_work
            || !is_waiting
                && !entries.iter().any(|entry| entry.handle.view().work.has_failed_since(last_check))
        {
            return false;
        }

        let is_healthy_elsewhere = |entry: &SteeringEntry| {
            entry.handle.view().other_leader_observed_for(now) >= self.ttl / HEALTHY_AFTER_TTL_DIVISOR
        };
        if !entries.iter().any(is_healthy_elsewhere) {
            self.backoff = Backoff::default();
            return false;
        }

        if !is_waiting {
            let pause_ms = whole_ms(self.backoff.begin(now, self.ttl));
            tracing::warn!(
                pause_ms,
                "all work of this process has failed: leaving its share to the others for a while"
            );
        }
        true
    }

    pub(crate) fn members(&self) -> usize {
        self.members.len()
    }

    /// Whether another member of the set is missing from `roster`, the list of candidates, which has room for
    /// far fewer than a set may have.
    pub(crate) fn has_unlisted_members(&self, roster: &Roster, now: Moment) -> bool {
        let listed = roster.priorities(now);
        self.members.keys().any(|member| *member != self.member && !listed.contains_key(member))
    }

    /// Spreads the elections over the set's members that have this priority, once all elections have joined.
    pub(crate) fn rebalance(
        &mut self,
        entries: &mut SteeringEntries,
        roster: &Roster,
        priority: u16,
        now: Moment,
    ) {
        // After this time no process counts a crashed member of the set, even if it read that member's entry
        // just before its expiry.
        let grace_period = self.interval() * (NOTE_TTL_INTERVALS + 1);
        let balancer = match &mut self.balancer {
            Some(balancer) if entries.len() == self.elections => balancer,
            _ => return,
        };

        let me = self.member;
        let priorities = roster.priorities(now);
        let mut peers = self.members.clone();
        peers.retain(|member, _| *member == me || priorities.get(member).copied().unwrap_or(0) == priority);
        let seen: Vec<_> = entries.iter().map(|entry| observed_state(entry, me, now)).collect();
        let actions = balancer.decide(Duration::from_nanos(now.boot_ns()), grace_period, me, &peers, &seen);

        let mut elections = 0;
        let processes = peers.len();
        let interval = self.interval();
        for ((entry, balance_action), seen) in entries.iter_mut().zip(actions).zip(seen) {
            entry.leaderless_since = if matches!(seen, ObservedLeader::Led(_)) {
                None
            } else {
                entry.leaderless_since.or(Some(now))
            };

            // The balancer would return a free election to the member that has just released it, so the
            // intended successor keeps campaigning.
            let is_succeeding = entry.balance_action == BalanceAction::Campaign
                && entry.leaderless_since.is_some_and(|since| now.observer_elapsed(since) < interval)
                && !entry.handle.view().steering.is_paused();
            if !is_succeeding
                && std::mem::replace(&mut entry.balance_action, balance_action) != balance_action
            {
                elections += usize::from(
                    balance_action == BalanceAction::HandOver && !entry.is_switchover_target(now),
                );
            }
        }

        if elections > 0 {
            tracing::info!(
                elections,
                processes,
                "handing over elections, so that each process has its share"
            );
        }
    }
}

fn observed_state(entry: &SteeringEntry, me: MemberId, now: Moment) -> ObservedLeader {
    let view = entry.handle.view();
    if view.holds(now) {
        return ObservedLeader::Led(me);
    }
    let is_free = || !view.has_leader(now) && view.has_eligible_quorum();
    match view.leading_member(now) {
        Some((leader, _)) => ObservedLeader::Led(leader),
        // A paused election must not count as one that its assigned process has failed to take.
        None if is_free() && !view.steering.is_paused() => ObservedLeader::Free,
        None => ObservedLeader::Unclear,
    }
}

/// Parses an entry of the list of a set's members into the member's ID and weight. `None` if the entry is
/// invalid.
fn parse_member(note: &Note) -> Option<(MemberId, u16)> {
    Some((member_id(&note.name)?, note.text.parse().ok()?))
}
