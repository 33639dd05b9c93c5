//! What the rest of the program can read: whether this candidate leads, until when, who else leads, and events.
//!
//! Leadership is a function of time, never a flag: each call compares the claim with the given instant. So a leadership
//! ends by itself, even if the election's task never runs again. Reading the claim takes no lock. Everything else is
//! behind a lock that is held for the time of a copy.

mod changes;
mod operator_state;
mod readiness;
mod watchers;
mod work;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use quorate_proto::{Moment, Now, Term, VoterList, whole_ms};
use tokio::sync::{broadcast, watch};

pub(super) use self::changes::LeaderChange;
pub(super) use self::operator_state::OperatorState;
pub use self::work::CooldownCause;
pub(super) use self::work::{WorkRecord, WorkResults};
use super::candidate_info::CandidateInfo;
use super::events::{ElectionEvent, Leader, rfc3339};
use super::observed::Observations;
use super::status::{InertReason, Phase, Role, Snapshot};
use super::steering::{EventPort, OtherClusters};
use super::waiting::Wait;
use crate::Claim;

/// Reads the state of an election. Clones share it.
#[derive(Clone)]
pub struct ElectionHandle {
    shared: Arc<HandleState>,
}

struct HandleState {
    candidate_info: CandidateInfo,
    claim: ArcSwapOption<Claim>,
    /// `CLOCK_BOOTTIME` of the election's last step, in nanoseconds.
    stepped_boot_ns: AtomicU64,
    /// A quorum of voters has responded once.
    able: AtomicBool,
    /// The process is ending.
    draining: AtomicBool,
    /// The work of a leadership has ended, and a gate has not closed in time.
    stuck: AtomicBool,
    /// It does not campaign, because its work could not begin yet.
    preparing: AtomicBool,
    /// It does not campaign, because its worker fails its health check.
    unhealthy: AtomicBool,
    /// Until when the work is not tried again here, because it failed: `CLOCK_BOOTTIME` in nanoseconds.
    failed_until_boot_ns: AtomicU64,
    /// The last term whose command failed, or 0. Its lease may be kept after that.
    failed_term: AtomicU64,
    /// Its command has not been seen to work, here or elsewhere.
    is_work_untried: AtomicBool,
    observed: Mutex<Observations>,
    other_clusters: Mutex<OtherClusters>,
    /// Made for the first watcher: its queue is larger than all else that is kept for an election.
    events: OnceLock<broadcast::Sender<ElectionEvent>>,
    /// Gets every event, for the candidacy of this election.
    steering: OnceLock<EventPort>,
    /// Notified whenever `soft` or `hard` has moved; made for the first subscriber.
    moved: OnceLock<watch::Sender<()>>,
}

/// Queries.
impl ElectionHandle {
    /// What does not change about this candidate.
    #[must_use]
    pub fn candidate_info(&self) -> &CandidateInfo {
        &self.shared.candidate_info
    }

    /// Whether a leader is seen to renew, if only at a minority of the voters. That is all that a passive cluster sees
    /// while its link to the active one is cut. It proves no leadership, so only metrics may use it.
    #[must_use]
    pub fn sees_renewals(&self, now: Moment) -> bool {
        let idle_ns = now.boot_ns().saturating_sub(self.shared.stepped_boot_ns.load(Ordering::Relaxed));
        Duration::from_nanos(idle_ns) < self.candidate_info().ttl
            && self.observations().shows_renewals(self.list())
    }

    /// The candidates of other clusters, as the voters listed them last.
    #[must_use]
    pub fn other_clusters(&self) -> OtherClusters {
        *self.shared.other_clusters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_other_clusters(&self, count: OtherClusters) {
        *self.shared.other_clusters.lock().unwrap_or_else(PoisonError::into_inner) = count;
    }

    /// The claim as of the last renewal. It may have lapsed.
    #[must_use]
    pub fn claim(&self) -> Option<Arc<Claim>> {
        self.shared.claim.load_full()
    }

    /// Whether this candidate leads at `now`. Call it before every act, with clocks read just then.
    #[must_use]
    pub fn holds(&self, now: Moment) -> bool {
        self.shared.claim.load().as_ref().is_some_and(|claim| claim.holds(now))
    }

    /// Whether this candidate leads at `now`, with enough time left to begin something.
    #[must_use]
    pub fn leads_before_soft(&self, now: Moment) -> bool {
        self.shared.claim.load().as_ref().is_some_and(|claim| claim.leads_before_soft(now))
    }

    /// The remaining validity at `now`; zero if this candidate does not lead.
    #[must_use]
    pub fn remaining(&self, now: Moment) -> Duration {
        self.shared.claim.load().as_ref().map_or(Duration::ZERO, |claim| claim.remaining(now))
    }

    /// The term led at `now`.
    #[must_use]
    pub fn term(&self, now: Moment) -> Option<Term> {
        self.shared.claim.load().as_ref().filter(|claim| claim.holds(now)).map(|claim| claim.term)
    }

    /// When the claim ends unless it is renewed.
    #[must_use]
    pub fn until(&self) -> Option<Moment> {
        self.shared.claim.load().as_ref().map(|claim| claim.until)
    }

    /// Whether the election's task ran within the last ttl, and does not lead past `hard`.
    #[must_use]
    pub fn is_alive(&self, now: Moment) -> bool {
        let stepped = self.shared.stepped_boot_ns.load(Ordering::Relaxed);
        let idle = Duration::from_nanos(now.boot_ns().saturating_sub(stepped));
        let is_late = self.shared.claim.load().as_ref().is_some_and(|claim| claim.is_past_hard(now));
        idle < self.shared.candidate_info.ttl && !is_late
    }

    /// Why this candidate is inert, if it is.
    #[must_use]
    pub fn inert_reason(&self) -> Option<InertReason> {
        self.observations().inert_reason.or_else(|| self.is_stuck().then_some(InertReason::Stuck))
    }

    /// What this candidate is doing at `now`.
    #[must_use]
    pub fn phase(&self, now: Moment) -> Phase {
        self.observations().phase(self.shared.claim.load().as_deref(), now)
    }

    /// Who leads at `now`, as far as this candidate knows.
    #[must_use]
    pub fn leader(&self, now: Moment) -> Option<Leader> {
        self.leader_by(&self.observations(), now)
    }

    /// Whether [`Self::leader`] has one, without a copy of its texts.
    pub(crate) fn has_leader(&self, now: Moment) -> bool {
        self.observations().observed.as_ref().is_some_and(|observed| observed.is_live(now)) || self.holds(now)
    }

    /// When the lease of another leader ends unless it is renewed, as far as this candidate knows: RFC 3339.
    #[must_use]
    pub fn leased_until(&self, now: Now) -> Option<String> {
        let left = self.observations().observed.as_ref()?.lease_left(now.at);
        Some(rfc3339(now.wall_us.saturating_add(u64::try_from(left.as_micros()).unwrap_or(u64::MAX))))
    }

    /// The round trip within which a quorum of voters has last responded; `None` if fewer are in reach.
    pub(super) fn quorum_round_trip(&self) -> Option<Duration> {
        self.list().at_quorum_by_key(self.observations().round_trips(), |&round_trip| round_trip)
    }

    /// The lists whose majorities this candidate needs.
    pub(super) fn list(&self) -> VoterList {
        self.shared.candidate_info.voters.list().for_leases()
    }

    /// Whether a quorum of voters has responded to their last polls.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.list().is_quorum(self.observations().voters_answering())
    }

    /// How many voters have responded to their last polls, and how many are asked.
    #[must_use]
    pub fn voters_responding(&self) -> (usize, usize) {
        let asked = self.list().asked();
        (self.observations().voters_answering().among(asked).len(), asked.len())
    }

    /// Whether a quorum of voters responds and may vote, whatever leases they hold.
    #[must_use]
    pub fn has_able_quorum(&self) -> bool {
        self.list().is_quorum(self.observations().voters_able())
    }

    /// What this standby waits for, if the voters show that.
    #[must_use]
    pub fn wait(&self) -> Option<Wait> {
        self.observations().wait.as_deref().cloned()
    }

    /// Whether others hold so many voters that nobody can be elected before one of these leases ends.
    #[must_use]
    pub fn is_taken(&self) -> bool {
        self.list().blocks(self.observations().voters_taken())
    }

    /// The whole status, for people.
    #[must_use]
    pub fn snapshot(&self, now: Now) -> Snapshot {
        let claim = self.claim().filter(|claim| claim.holds(now.at));
        let info = &self.shared.candidate_info;
        let list = self.list();
        let observations = self.observations();
        let validity = claim.as_ref().map(|claim| claim.remaining(now.at));
        let observed = observations.observed.as_ref().filter(|observed| observed.is_live(now.at));
        let lease = validity.or_else(|| Some(observed?.lease_left(now.at)));
        Snapshot {
            election: info.election.clone(),
            identity: info.identity.clone(),
            namespace: info.namespace.clone(),
            node: info.node.clone(),
            role: if claim.is_some() { Role::Leader } else { Role::Standby },
            phase: observations.phase(claim.as_deref(), now.at),
            term: claim.as_ref().map(|claim| claim.term),
            since: rfc3339(observations.role_since_us),
            validity_remaining_ms: validity.map_or(0, whole_ms),
            lease_remaining_ms: lease.map_or(0, whole_ms),
            ttl_ms: whole_ms(info.ttl),
            quorum: info.quorum(),
            voters: list.asked().len(),
            voters_held: observations.voters_held(list, claim.is_some(), now.at),
            leader: self.leader_by(&observations, now.at),
            voter: observations.voter_statuses(&info.voters, claim.is_some(), now.at),
            voter_change: crate::voter_change(&info.voters),
            last_transitions: observations.transitions(),
            pause: observations.operator_state.pause.clone(),
            history: observations.operator_state.history.clone(),
        }
    }
}

impl ElectionHandle {
    /// A standby that has heard from no voter yet.
    #[must_use]
    pub fn new(info: CandidateInfo, now: Now) -> Self {
        let shared = HandleState {
            observed: Mutex::new(Observations::new(info.voters.names().len(), now)),
            candidate_info: info,
            claim: ArcSwapOption::empty(),
            stepped_boot_ns: AtomicU64::new(now.at.boot_ns()),
            able: AtomicBool::new(false),
            draining: AtomicBool::new(false),
            stuck: AtomicBool::new(false),
            preparing: AtomicBool::new(false),
            unhealthy: AtomicBool::new(false),
            failed_until_boot_ns: AtomicU64::new(0),
            failed_term: AtomicU64::new(0),
            is_work_untried: AtomicBool::new(false),
            other_clusters: Mutex::default(),
            events: OnceLock::new(),
            steering: OnceLock::new(),
            moved: OnceLock::new(),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Whether both are handles of one candidate.
    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    pub(super) fn observations(&self) -> MutexGuard<'_, Observations> {
        self.shared.observed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn leader_by(&self, observations: &Observations, now: Moment) -> Option<Leader> {
        self.term(now).map(|term| self.shared.candidate_info.leading(term)).or_else(|| {
            observations.observed.as_ref().filter(|observed| observed.is_live(now))?.leader.clone().into()
        })
    }
}
