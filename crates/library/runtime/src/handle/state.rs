//! What all handles of an election share, and the changes that more than one of them makes.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use quorate_proto::{EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::{Claim, WorkEvent, WorkStatus};
use tokio::sync::{broadcast, watch};

use super::{ElectionHandle, EventSink, SteeringHandle};
use crate::admission::Admission;
use crate::candidate_info::CandidateInfo;
use crate::events::{ElectionEvent, ElectionEventKind, Leader};
use crate::inbox::Inbox;
use crate::metrics_sink::end_word;
use crate::observed::{CandidateActivity, Observations};

/// A command that crashes at start ends sooner than this.
const STEADY_AFTER: Duration = Duration::from_secs(3);

pub(super) struct SharedState {
    pub(super) candidate_info: CandidateInfo,
    pub(super) claim: ArcSwapOption<Claim>,
    /// `CLOCK_BOOTTIME` of the election's last step, in nanoseconds.
    pub(super) stepped_boot_ns: AtomicU64,
    /// A quorum of voters has responded once.
    pub(super) able: AtomicBool,
    /// The process is ending.
    pub(super) draining: AtomicBool,
    observed: Mutex<Observations>,
    /// No other lock is taken while this one is held.
    work: Mutex<WorkStatus>,
    /// Made for the first watcher: its queue is larger than all else that is kept for an election.
    pub(super) events: OnceLock<broadcast::Sender<ElectionEvent>>,
    /// Wakes the election's task.
    pub(super) inbox: OnceLock<Inbox>,
    pub(super) admission: OnceLock<Admission>,
    /// Gets every event, for the candidacy of this election.
    pub(super) steering: OnceLock<Box<dyn EventSink>>,
    /// Notified whenever `soft` or `hard` has moved; made for the first subscriber.
    pub(super) moved: OnceLock<watch::Sender<()>>,
}

impl SharedState {
    pub(super) fn new(info: CandidateInfo, now: Now) -> Self {
        Self {
            observed: Mutex::new(Observations::new(info.voters.names().len(), now)),
            candidate_info: info,
            claim: ArcSwapOption::empty(),
            stepped_boot_ns: AtomicU64::new(now.at.boot_ns()),
            able: AtomicBool::new(false),
            draining: AtomicBool::new(false),
            work: Mutex::default(),
            events: OnceLock::new(),
            inbox: OnceLock::new(),
            admission: OnceLock::new(),
            steering: OnceLock::new(),
            moved: OnceLock::new(),
        }
    }

    pub(super) fn work(&self) -> MutexGuard<'_, WorkStatus> {
        self.work.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn observations(&self) -> MutexGuard<'_, Observations> {
        self.observed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The term led at `now`.
    pub(super) fn term(&self, now: Moment) -> Option<Term> {
        self.claim.load().as_ref().filter(|claim| claim.holds(now)).map(|claim| claim.term)
    }

    pub(super) fn leader_by(&self, observations: &Observations, now: Moment) -> Option<Leader> {
        self.term(now).map(|term| self.candidate_info.leading(term)).or_else(|| {
            observations.observed.as_ref().filter(|observed| observed.is_live(now))?.leader.clone().into()
        })
    }

    pub(super) fn seal(
        self: &Arc<Self>,
        observations: &mut Observations,
        claim: Claim,
        now: Now,
        reason: EndReason,
    ) {
        self.claim.store(Some(Arc::new(claim.given_up(now.at))));
        observations.activity = CandidateActivity::Stopping;
        if !observations.is_jeopardy_reported {
            observations.is_jeopardy_reported = true;
            self.publish(
                observations,
                now,
                ElectionEventKind::Jeopardy,
                Some(claim.term),
                Some(end_word(reason)),
            );
            // The work's thread may reach `soft` before the election's task does.
            if reason == EndReason::Lapsed {
                self.log_jeopardy(&claim, now.at);
            }
        }
    }

    /// Reports to watchers and the log that `soft` has passed. Any task may call this, at any time and repeatedly.
    pub(super) fn report_jeopardy(self: &Arc<Self>, now: Now) {
        // Called at every step, and nearly always in vain.
        if self.claim.load().as_ref().is_none_or(|claim| claim.leads_before_soft(now.at)) {
            return;
        }
        let mut observations = self.observations();
        let claim = self.claim.load_full().filter(|claim| !claim.leads_before_soft(now.at));
        if let Some(claim) = claim.filter(|_| !observations.is_jeopardy_reported) {
            observations.is_jeopardy_reported = true;
            self.publish(&mut observations, now, ElectionEventKind::Jeopardy, Some(claim.term), None);
            self.log_jeopardy(&claim, now.at);
        }
    }

    fn log_jeopardy(&self, claim: &Claim, now: Moment) {
        if self.is_shedding_load(now) || self.work().is_stuck() {
            // The candidate does not try to renew, and has logged that.
            return;
        }
        tracing::warn!(election = %self.candidate_info.election, term = claim.term,
            validity_ms = whole_ms(claim.remaining(now)), hint = quorate_host::cpu::throttling(),
            "in jeopardy: no renewal has been acknowledged for too long");
    }

    /// Whether this process lets leases lapse to keep others.
    pub(super) fn is_shedding_load(&self, now: Moment) -> bool {
        let since = now.minus(self.candidate_info.ttl / 2);
        self.admission.get().is_some_and(|admission| admission.load().has_shed_since(since))
    }

    pub(super) fn notify_deadlines(&self) {
        if let Some(moved) = self.moved.get() {
            moved.send_replace(());
        }
    }

    pub(super) fn publish(
        self: &Arc<Self>,
        observations: &mut Observations,
        now: Now,
        kind: ElectionEventKind,
        term: Option<Term>,
        reason: Option<&'static str>,
    ) {
        observations.remember(now, kind.word(), term, reason);
        observations.event_id += 1;
        let watchers = self.events.get();
        let steering = self.steering.get();
        if watchers.is_none() && steering.is_none() {
            return;
        }
        let leader = self.leader_by(observations, now.at);
        let validity_remaining_ms =
            self.claim.load().as_ref().map_or(0, |claim| whole_ms(claim.remaining(now.at)));
        let events =
            ElectionEvent { id: observations.event_id, kind, term, validity_remaining_ms, reason, leader };
        if let Some(steering) = steering {
            steering.report(SteeringHandle(ElectionHandle { shared: Arc::clone(self) }), events.clone());
        }
        if let Some(watchers) = watchers {
            // An error means that nobody listens any more.
            let _ = watchers.send(events);
        }
    }

    /// Whether the present leader has lasted, or this candidate is kept from finding out whether its command works.
    pub(super) fn shows_tried_work(&self, observations: &Observations, now: Moment) -> bool {
        let steady = match self.claim.load().as_deref().filter(|claim| claim.holds(now)) {
            Some(claim) => now.observer_elapsed(claim.since),
            // A crashed leader is shown as one until its lease is over.
            None => observations
                .observed
                .as_ref()
                .zip(observations.leader_since)
                .map_or(Duration::ZERO, |(observed, since)| observed.last_seen_alive.observer_elapsed(since)),
        };
        steady >= STEADY_AFTER
            || observations.operator_state.pause.is_some()
            || observations.inert_reason.is_some()
    }

    /// Once is enough. To be called before a change of the claim, the leader, the pause, the inertness or the work.
    pub(super) fn remember_tried_work(&self, observations: &Observations, now: Moment) {
        let mut work = self.work();
        // A lease may be kept for work that has failed.
        let could_work =
            || self.able.load(Ordering::Relaxed) && work.can_begin() && !work.has_failed(self.term(now), now);
        if work.is_untried() && could_work() && self.shows_tried_work(observations, now) {
            work.apply(WorkEvent::Tried, now);
        }
    }
}
