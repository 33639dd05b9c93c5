//! Notifies watchers of what changes: events, and the instants `soft` and `hard`.

use quorate_proto::{Moment, Now, Term, whole_ms};
use tokio::sync::{broadcast, watch};

use super::ElectionHandle;
use crate::events::{ElectionEvent, ElectionEventKind};
use crate::observed::Observations;
use crate::steering::EventPort;

/// How many events a watcher may lag behind before it is dropped. A change of leader makes two or three, so this covers
/// a quarter of a minute of the fastest changes that the election's pauses allow at the shortest ttl. Each watched
/// election needs this memory, and there may be thousands.
const MAX_EVENT_LAG: usize = 16;

impl ElectionHandle {
    /// The present state as an event, and all events from now on, without a gap between the two.
    #[must_use]
    pub fn watch(&self, now: Moment) -> (ElectionEvent, broadcast::Receiver<ElectionEvent>) {
        let observations = self.observations();
        let receiver = self.shared.events.get_or_init(|| broadcast::Sender::new(MAX_EVENT_LAG)).subscribe();
        let claim = self.claim().filter(|claim| claim.holds(now));
        let kind = match &claim {
            Some(claim) if claim.leads_before_soft(now) => ElectionEventKind::Elected,
            Some(_) => ElectionEventKind::Jeopardy,
            None => ElectionEventKind::LeaderChanged,
        };
        let leader = self.leader_by(&observations, now);
        let current = ElectionEvent {
            id: observations.event_id,
            kind,
            term: leader.as_ref().map(|leader| leader.term),
            validity_remaining_ms: claim.map_or(0, |claim| whole_ms(claim.remaining(now))),
            reason: None,
            leader,
        };
        (current, receiver)
    }

    /// Sends all events from now on to the scheduler of its candidacy, which takes them at once.
    pub(crate) fn report_events_to(&self, steering: EventPort) {
        self.shared.steering.get_or_init(|| steering);
    }

    /// When to call [`report_jeopardy`](Self::report_jeopardy): at `soft`, unless the jeopardy has been reported.
    #[must_use]
    pub fn next_jeopardy(&self) -> Option<Moment> {
        let is_reported = self.observations().is_jeopardy_reported;
        self.shared.claim.load().as_ref().filter(|_| !is_reported).map(|claim| claim.soft)
    }

    /// Reports to watchers and the log that `soft` has passed. Any task may call this, at any time and repeatedly.
    pub fn report_jeopardy(&self, now: Now) {
        // Called at every step, and nearly always in vain.
        if self.shared.claim.load().as_ref().is_none_or(|claim| claim.leads_before_soft(now.at)) {
            return;
        }
        let mut observations = self.observations();
        let claim = self.claim().filter(|claim| !claim.leads_before_soft(now.at));
        if let Some(claim) = claim.filter(|_| !observations.is_jeopardy_reported) {
            observations.is_jeopardy_reported = true;
            self.publish(&mut observations, now, ElectionEventKind::Jeopardy, Some(claim.term), None);
            if self.is_stuck() {
                // It does not try to renew, and has logged that.
                return;
            }
            tracing::warn!(election = %self.shared.candidate_info.election, term = claim.term,
                validity_ms = whole_ms(claim.remaining(now.at)), "in jeopardy: no renewal has been acknowledged for too long");
        }
    }

    /// Notifies when `soft` or `hard` may have moved, or the state of the work has changed.
    #[must_use]
    pub fn deadline_changes(&self) -> watch::Receiver<()> {
        // Under the lock, so that no change is missed.
        let _board = self.observations();
        self.shared.moved.get_or_init(|| watch::Sender::new(())).subscribe()
    }

    pub(super) fn notify_deadlines(&self) {
        if let Some(moved) = self.shared.moved.get() {
            moved.send_replace(());
        }
    }

    pub(super) fn publish(
        &self,
        observations: &mut Observations,
        now: Now,
        kind: ElectionEventKind,
        term: Option<Term>,
        reason: Option<&'static str>,
    ) {
        observations.remember(now, kind.word(), term, reason);
        observations.event_id += 1;
        let watchers = self.shared.events.get();
        let steering = self.shared.steering.get();
        if watchers.is_none() && steering.is_none() {
            return;
        }
        let leader = self.leader_by(observations, now.at);
        let validity_remaining_ms = whole_ms(self.remaining(now.at));
        let events =
            ElectionEvent { id: observations.event_id, kind, term, validity_remaining_ms, reason, leader };
        if let Some(steering) = steering {
            steering.report(self.clone(), events.clone());
        }
        if let Some(watchers) = watchers {
            // An error means that nobody listens any more.
            let _ = watchers.send(events);
        }
    }
}
