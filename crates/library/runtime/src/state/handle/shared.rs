//! The state that all handles of an election share, and the updates that several handles need.
//!
//! One lock guards the whole state, which is the current [`ElectionView`]. A reader takes a reference to that
//! view. A writer changes it in place, or changes a copy if a reader still has it.

use std::sync::{Arc, MutexGuard, OnceLock};

use arc_swap::ArcSwapOption;
use quorate_host::sync::Mutex;
use quorate_proto::{EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::{Claim, StopDecision, WorkEvent};
use tokio::sync::{broadcast, watch};

use super::{ElectionHandle, EventSink, SteeringHandle};
use crate::admission::Admission;
use crate::control::inbox::Inbox;
use crate::report::events::{ElectionEvent, ElectionEventKind, EventReason};
use crate::report::history::Cause;
use crate::state::ballot_store::BallotKeeper;
use crate::state::candidate_info::CandidateInfo;
use crate::state::observed::CandidateActivity;
use crate::state::view::ElectionView;

pub(super) struct SharedState {
    pub(super) candidate_info: Arc<CandidateInfo>,
    view: Mutex<Arc<ElectionView>>,
    /// The view's claim, for readers that must never wait. Only [`Self::set_claim`] writes either.
    pub(super) claim: ArcSwapOption<Claim>,
    pub(super) ballot_keeper: BallotKeeper,
    /// The channel to watchers. Created lazily, because its buffer is larger than the rest of an election's
    /// state.
    pub(super) events: OnceLock<broadcast::Sender<ElectionEvent>>,
    /// Wakes the election's task.
    pub(super) inbox: OnceLock<Inbox>,
    pub(super) admission: OnceLock<Admission>,
    /// Forwards every event of this election to the steering crate.
    pub(super) steering: OnceLock<Box<dyn EventSink>>,
    /// Notifies subscribers when the soft or hard deadline changes. Created for the first subscriber.
    pub(super) deadlines_changed: OnceLock<watch::Sender<()>>,
}

impl SharedState {
    pub(super) fn new(info: CandidateInfo, now: Now) -> Self {
        let candidate_info = Arc::new(info);
        Self {
            view: Mutex::new(Arc::new(ElectionView::new(Arc::clone(&candidate_info), now))),
            candidate_info,
            claim: ArcSwapOption::empty(),
            ballot_keeper: BallotKeeper::default(),
            events: OnceLock::new(),
            inbox: OnceLock::new(),
            admission: OnceLock::new(),
            steering: OnceLock::new(),
            deadlines_changed: OnceLock::new(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Arc<ElectionView>> {
        self.view.lock()
    }

    /// Changes the state. No reader sees a part of the change.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut ElectionView) -> T) -> T {
        change(Arc::make_mut(&mut self.lock()))
    }

    pub(super) fn set_claim(&self, view: &mut ElectionView, claim: Option<Claim>) {
        view.claim = claim.map(Arc::new);
        self.claim.store(view.claim.clone());
    }

    /// Passes a lapse as the cause, if the leadership is given up after its soft deadline. A program of the library
    /// resigns when its lease runs out, which would otherwise look like a handover.
    pub(super) fn record_lapse(&self, claim: &Claim, now: Moment) {
        if claim.stop_decision(now) == StopDecision::RanOut
            && let Some(inbox) = self.inbox.get()
        {
            inbox.offer_cause(Some(claim.term), Cause::Lapsed.into());
        }
    }

    /// Gives up the claim. Returns the claim for [`Self::log_jeopardy`], if that warning is due.
    pub(super) fn seal(
        self: &Arc<Self>,
        view: &mut ElectionView,
        now: Now,
        reason: EndReason,
    ) -> Option<Claim> {
        let claim = *view.claim.as_deref()?;
        self.record_lapse(&claim, now.at);
        self.set_claim(view, Some(claim.given_up(now.at)));
        view.observations.activity = CandidateActivity::Stopping;

        if std::mem::replace(&mut view.observations.is_jeopardy_reported, true) {
            return None;
        }
        self.publish(
            view,
            now,
            ElectionEventKind::Jeopardy,
            Some(claim.term),
            Some(EventReason::Ended(reason)),
        );
        // The work's thread may notice the soft deadline before the election's task.
        (reason == EndReason::Lapsed).then_some(claim)
    }

    /// Notifies watchers and logs a warning, once, if the soft deadline has passed. Safe to call from any
    /// task at any time.
    pub(super) fn report_jeopardy(self: &Arc<Self>, now: Now) {
        // Check without the lock first: this function runs at every step, and rarely has anything to report.
        if self.claim.load().as_ref().is_none_or(|claim| claim.is_before_soft_deadline(now.at)) {
            return;
        }
        let unreported = self.update(|view| {
            let claim = *view.claim.as_deref().filter(|claim| !claim.is_before_soft_deadline(now.at))?;
            if std::mem::replace(&mut view.observations.is_jeopardy_reported, true) {
                return None;
            }
            self.publish(view, now, ElectionEventKind::Jeopardy, Some(claim.term), None);
            Some(claim)
        });
        self.log_jeopardy(unreported, now.at);
    }

    /// Call this without the lock, because a log may block.
    pub(super) fn log_jeopardy(&self, unreported: Option<Claim>, now: Moment) {
        let Some(claim) = unreported else { return };
        if self.is_shedding_load(now) || self.lock().work.is_stuck() {
            // The candidate skips renewals on purpose, and has already logged the reason.
            return;
        }
        tracing::warn!(election = %self.candidate_info.election, term = claim.term,
            validity_ms = whole_ms(claim.remaining(now)), hint = quorate_host::cpu::throttling(),
            "in jeopardy: no renewal has been acknowledged for too long");
    }

    /// Whether this process is overloaded, and lets some leases expire in order to renew the others.
    pub(super) fn is_shedding_load(&self, now: Moment) -> bool {
        let since = now.minus(self.candidate_info.ttl / 2);
        self.admission.get().is_some_and(|admission| admission.load().has_shed_since(since))
    }

    pub(super) fn notify_deadlines(&self) {
        if let Some(deadlines_changed) = self.deadlines_changed.get() {
            deadlines_changed.send_replace(());
        }
    }

    pub(super) fn publish(
        self: &Arc<Self>,
        view: &mut ElectionView,
        now: Now,
        kind: ElectionEventKind,
        term: Option<Term>,
        reason: Option<EventReason>,
    ) {
        view.observations.record_transition(now, kind.word(), term, reason.map(EventReason::word));
        view.observations.event_id += 1;

        let watchers = self.events.get();
        let steering = self.steering.get();
        if watchers.is_none() && steering.is_none() {
            return;
        }

        let id = view.observations.event_id;
        let validity_remaining_ms = whole_ms(view.remaining(now.at));
        let is_end = matches!(kind, ElectionEventKind::Released | ElectionEventKind::Lost);
        let ended = view.steering.ended.clone().filter(|_| is_end);
        let event = ElectionEvent {
            id,
            kind,
            term,
            validity_remaining_ms,
            reason,
            leader: view.leader(now.at),
            ended,
        };

        if let Some(steering) = steering {
            steering.report(SteeringHandle(ElectionHandle { shared: Arc::clone(self) }), event.clone());
        }
        if let Some(watchers) = watchers {
            // An error means that nobody listens any more.
            let _ = watchers.send(event);
        }
    }
}

/// Permanently marks the command as tried if the view shows that at `now`. Call this function before changing
/// the claim, leader, pause, inert reason or work status, which may erase the evidence.
pub(super) fn latch_work_tried(view: &mut ElectionView, now: Moment) {
    // A long leadership proves nothing if the lease is kept after the work has failed.
    let could_work = || view.has_reached_quorum && view.work.can_start_work() && !view.has_failed_work(now);
    if view.work.is_untried() && could_work() && !view.has_untried_work(now) {
        view.work.apply(WorkEvent::Tried, now);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use super::*;
    use crate::{DriverHandle, ElectionReason};

    #[test]
    fn jeopardy_is_logged_without_the_lock() {
        let reports: [fn(&DriverHandle, Now); 3] = [
            DriverHandle::report_jeopardy,
            |handle, now| handle.give_up(now, EndReason::Lapsed),
            |handle, now| _ = handle.for_work().seal_past_soft_deadline(now),
        ];
        for report in reports {
            let (ttl, elected) = (Duration::from_secs(10), quorate_host::clock::now());
            let handle = DriverHandle::new(CandidateInfo::example("orders", ttl), elected);
            handle.elected(elected, 7, elected.at.plus(ttl), ElectionReason::Vacant);

            let unlocked_lines = Arc::new(AtomicUsize::new(0));
            let (shared, lines) = (Arc::clone(&handle.shared), Arc::clone(&unlocked_lines));
            let log = tracing_subscriber::fmt().with_writer(move || {
                lines.fetch_add(shared.view.try_lock().is_some().into(), Ordering::Relaxed);
                std::io::sink()
            });
            let late = Now { at: elected.at.plus(ttl), ..elected };
            tracing::subscriber::with_default(log.finish(), || report(&handle, late));
            assert_eq!(unlocked_lines.load(Ordering::Relaxed), 1);
        }
    }
}
