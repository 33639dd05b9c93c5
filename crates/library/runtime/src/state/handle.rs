//! Read access to an election: whether this candidate leads, until when, who else leads, and events.
//!
//! Leadership is a function of time, never a flag: each call compares the claim (the term and its deadlines)
//! with the given instant. So a leadership ends even if the election's task never runs again. Reading the
//! claim takes no lock. All other state is read from an [`ElectionView`].
//!
//! An [`ElectionHandle`] is read-only. Writers use a [`DriverHandle`], [`WorkHandle`], [`PromiseHandle`] or
//! [`SteeringHandle`], which cannot be created from an [`ElectionHandle`].

mod driver;
mod promises;
mod shared;
mod steering;
mod work;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_host::process_local::ProcessLocal;
use quorate_proto::{Moment, Term, whole_ms};
use quorate_work_contract::Claim;
use tokio::sync::{broadcast, watch};

pub use self::driver::{DriverHandle, LeaderChange};
pub(crate) use self::promises::Promises;
pub use self::promises::{OpenPromise, PromiseHandle};
use self::shared::SharedState;
pub use self::steering::{EventSink, SteeringHandle};
pub use self::work::WorkHandle;
use super::candidate_info::CandidateInfo;
use super::view::ElectionView;
use crate::report::events::{ElectionEvent, ElectionEventKind};

/// How many events a watcher may lag behind before it is dropped. A change of leader causes two or three
/// events, so the buffer covers 15 s of the fastest possible changes at the shortest TTL. The buffer is small
/// because a process may watch thousands of elections.
const MAX_EVENT_LAG: usize = 16;

static ANY_ELECTION_WATCHED: ProcessLocal<AtomicBool> = ProcessLocal::new(AtomicBool::new(false));

/// Read access to an election's state. Clones share the state.
#[derive(Clone)]
pub struct ElectionHandle {
    shared: Arc<SharedState>,
}

impl ElectionHandle {
    /// The candidate's constant properties, such as its identity and TTL.
    #[must_use]
    pub fn candidate_info(&self) -> &CandidateInfo {
        &self.shared.candidate_info
    }

    /// The election's present state. Copies nothing, but the next change does if the view is still held.
    #[must_use]
    pub fn view(&self) -> Arc<ElectionView> {
        Arc::clone(&self.shared.lock())
    }

    /// This candidate's term and deadlines as of the last renewal. The claim may have expired since.
    #[must_use]
    pub fn claim(&self) -> Option<Arc<Claim>> {
        self.shared.claim.load_full()
    }

    /// Whether this candidate leads at `now`. Check before every action, with a fresh reading of the clocks.
    #[must_use]
    pub fn holds(&self, now: Moment) -> bool {
        self.shared.claim.load().as_ref().is_some_and(|claim| claim.holds(now))
    }

    /// Whether this candidate leads at `now` and has not reached the soft deadline, so that new work may
    /// start.
    #[must_use]
    pub fn is_before_soft_deadline(&self, now: Moment) -> bool {
        self.shared.claim.load().as_ref().is_some_and(|claim| claim.is_before_soft_deadline(now))
    }

    /// The remaining validity at `now`; zero if this candidate does not lead.
    #[must_use]
    pub fn remaining(&self, now: Moment) -> Duration {
        self.shared.claim.load().as_ref().map_or(Duration::ZERO, |claim| claim.remaining(now))
    }

    /// This candidate's term, if it leads at `now`.
    #[must_use]
    pub fn term(&self, now: Moment) -> Option<Term> {
        self.shared.claim.load().as_ref().filter(|claim| claim.holds(now)).map(|claim| claim.term)
    }

    /// When this candidate's leadership ends unless it is renewed.
    #[must_use]
    pub fn until(&self) -> Option<Moment> {
        self.shared.claim.load().as_ref().map(|claim| claim.until)
    }

    /// The liveness check: whether the election's task ran within the last TTL, and has no leadership past
    /// the hard deadline. Always true while the process sheds load, because tasks are then delayed on
    /// purpose, and a restart would lose the remaining leases.
    #[must_use]
    pub fn is_alive(&self, now: Moment) -> bool {
        let view = self.view();
        let is_late = view.claim.as_ref().is_some_and(|claim| claim.is_past_hard_deadline(now));
        view.has_heartbeat(now) && !is_late || self.shared.is_shedding_load(now)
    }

    /// Returns the current state as an event, and a receiver for all later events. No event is lost in
    /// between.
    #[must_use]
    pub fn watch(&self, now: Moment) -> (ElectionEvent, broadcast::Receiver<ElectionEvent>) {
        let view = self.shared.lock();

        ANY_ELECTION_WATCHED.with(|has| has.store(true, Ordering::Relaxed));
        let is_first = !self.is_watched();
        let receiver = self.shared.events.get_or_init(|| broadcast::Sender::new(MAX_EVENT_LAG)).subscribe();
        if is_first
            && self.holds(now)
            && let Some(inbox) = self.shared.inbox.get()
        {
            inbox.wake();
        }

        let kind = match view.valid_claim(now) {
            Some(claim) if claim.is_before_soft_deadline(now) => ElectionEventKind::Elected,
            Some(_) => ElectionEventKind::Jeopardy,
            None => ElectionEventKind::LeaderChanged,
        };
        let leader = view.leader(now);

        let current = ElectionEvent {
            ended: None,
            id: view.observations.event_id,
            kind,
            term: leader.as_ref().map(|leader| leader.term),
            validity_remaining_ms: whole_ms(view.remaining(now)),
            reason: None,
            leader,
        };
        (current, receiver)
    }

    /// Whether any election of this process has ever had a [watcher](Self::watch).
    #[must_use]
    pub fn was_any_election_watched() -> bool {
        ANY_ELECTION_WATCHED.with(|has| has.load(Ordering::Relaxed))
    }

    pub(crate) fn is_watched(&self) -> bool {
        self.shared.events.get().is_some_and(|events| events.receiver_count() > 0)
    }

    /// When to call [`WorkHandle::report_jeopardy`]: at the leadership's soft deadline. `None` if the
    /// deadline is after `limit`, or has already been reported.
    #[must_use]
    pub fn next_jeopardy(&self, limit: Moment) -> Option<Moment> {
        let soft = self.shared.claim.load().as_ref()?.soft;
        (!limit.is_before(soft) && !self.view().observations.is_jeopardy_reported).then_some(soft)
    }

    /// Subscribes to possible changes of the soft and hard deadlines, and to changes of the work's state.
    #[must_use]
    pub fn deadline_changes(&self) -> watch::Receiver<()> {
        // Subscribe while holding the lock, so that no change is missed.
        let _locked = self.shared.lock();
        self.shared.deadlines_changed.get_or_init(|| watch::Sender::new(())).subscribe()
    }
}
