//! Ends a leadership whose work hangs: a lock after its `hold_at_most`, an election after its
//! `heartbeat_timeout`.
//!
//! Promise: the lease is released only after every clone of the leadership reports its end, and no validity
//! that is reported to the program reaches beyond the release. The clocks determine the end, not the timer: a
//! timer that is late only delays the release. A heartbeat and a check of the limit both read the clocks under
//! one mutex, so a limit that anybody has seen pass is never renewed.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::{EndReason, Moment, Term, whole_ms};
use quorate_runtime::{Cause, FailureCause, StopDecision, WorkEvent};
use tokio_util::task::AbortOnDropHandle;
use tracing::instrument::WithSubscriber;
use tracing::warn;

use super::Leadership;
use crate::deadline::wait_until;
use crate::election::SharedElection;
use crate::leadership_slot::SlotState;

/// The shortest `heartbeat_timeout`. An ordinary host delays a healthy thread for tens of milliseconds.
pub(crate) const MIN_HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq)]
enum LimitKind {
    HoldAtMost,
    HeartbeatTimeout,
}

#[derive(Clone, Copy)]
pub(crate) struct HoldLimit {
    term: Term,
    kind: LimitKind,
    length: Duration,
    /// The time that the work gets to stop, between `soft` and the release.
    grace: Duration,
    /// The instant at which the work must begin to stop.
    pub(super) soft: Moment,
    /// Whether the work has been told to stop because `soft` has passed.
    pub(super) has_passed: bool,
}

impl HoldLimit {
    /// When the lease is released, whatever the renewals.
    pub(super) fn release(self) -> Moment {
        self.soft.plus(self.grace)
    }

    /// The latest end of the validity that the program is told.
    pub(super) fn reported_end(self) -> Moment {
        match self.kind {
            LimitKind::HoldAtMost => self.release(),
            LimitKind::HeartbeatTimeout => self.soft,
        }
    }
}

impl Leadership {
    /// Reports that the work makes progress, which starts the election's
    /// [`heartbeat_timeout`](crate::ElectionBuilder::heartbeat_timeout) anew. Call it from the work itself,
    /// between its actions. A separate task would go on calling it while the work hangs.
    ///
    /// A heartbeat sends no request. It also counts while the work is stopping, so a long shutdown can keep
    /// the lease. It has no effect once the timeout has passed, without a timeout, or on a lock.
    pub fn heartbeat(&self) {
        let mut locked = self.guard.inner.limit.lock();
        let now = clock::now().at;
        if let Some(limit) = &mut *locked
            && limit.kind == LimitKind::HeartbeatTimeout
            && now.is_before(limit.soft)
        {
            limit.soft = now.plus(limit.length);
        }
    }

    /// Limits a lock to `max_hold`. Call it once, before the program gets this leadership.
    pub(crate) fn hold_at_most(&self, max_hold: Option<Duration>) {
        self.limit(LimitKind::HoldAtMost, max_hold);
    }

    /// Limits the time between heartbeats. Call it once, before the program gets this leadership.
    pub(crate) fn expect_heartbeats(&self, timeout: Option<Duration>) {
        self.limit(LimitKind::HeartbeatTimeout, timeout);
    }

    /// Tells the work to stop after `length`, and releases the lease once the stop grace and the fence margin
    /// have passed, too.
    fn limit(&self, kind: LimitKind, length: Option<Duration>) {
        let Some(length) = length else { return };
        let term = self.guard.term;
        let inner = &self.guard.inner;
        self.guard.limit_timer.get_or_init(|| {
            let margins = inner.handle.candidate_info().margins;
            let grace = margins.stop_grace + margins.fence_margin;
            let soft = clock::now().at.plus(length);
            *inner.limit.lock() = Some(HoldLimit { term, kind, length, grace, soft, has_passed: false });
            // A campaign may be awaited on another executor.
            let _inside = inner.runtime.enter();
            AbortOnDropHandle::new(task::spawn(
                Arc::clone(inner).enforce_limit(term).with_current_subscriber(),
            ))
        });
    }
}

impl SharedElection {
    /// Returns the limit of `term`, if the term has one and the program has its leadership. Tells the work to
    /// stop if the limit has passed.
    pub(super) fn check_limit(&self, term: Term) -> Option<HoldLimit> {
        let mut locked = self.limit.lock();
        let limit = locked.as_mut().filter(|limit| limit.term == term)?;
        let now = clock::now().at;
        if limit.has_passed || now.is_before(limit.soft) {
            return Some(*limit);
        }
        limit.has_passed = true;
        let limit = *limit;

        // Keep the mutex meanwhile. Otherwise the next campaign could begin first, and `end` would stop it.
        if limit.kind == LimitKind::HeartbeatTimeout {
            self.handle.report(WorkEvent::Hung);
        }
        // A process that did not run finds its lease run out, too. The work is not to blame then.
        let has_lapsed =
            self.claim_of(term).is_some_and(|claim| claim.stop_decision(now) == StopDecision::RanOut);
        let (reason, cause) = match limit.kind {
            _ if has_lapsed => (EndReason::Lapsed, Cause::Lapsed),
            LimitKind::HoldAtMost => (EndReason::HeldTooLong, Cause::HeldTooLong),
            LimitKind::HeartbeatTimeout => {
                (EndReason::NoHeartbeat, FailureCause::NoHeartbeat { ms: whole_ms(limit.length) }.into())
            }
        };
        self.slot.end(term, reason);
        self.control.end(term, cause);
        drop(locked);

        self.log_passed_limit(limit);
        Some(limit)
    }

    fn log_passed_limit(&self, HoldLimit { term, kind, length, .. }: HoldLimit) {
        let election = &self.handle.candidate_info().election;
        match self.slot.state() {
            SlotState::Held { ending: Some(EndReason::HeldTooLong), .. } => warn!(%election, term,
                "the lock ends, because it was held for {length:?} (hold_at_most): its work may hang"),
            SlotState::Held { ending: Some(EndReason::NoHeartbeat | EndReason::Resigned), .. }
                if kind == LimitKind::HeartbeatTimeout =>
            {
                warn!(%election, term,
                    "the leadership ends, because the work sent no heartbeat for {length:?} (heartbeat_timeout); this \
                     process campaigns again when the work has returned. If the work is only slow, raise the timeout");
            }
            _ => {}
        }
    }

    /// Removes the limit of `term`, whose work has returned, and returns the limit.
    pub(super) fn remove_limit(&self, term: Term) -> Option<HoldLimit> {
        // The work may have kept the timer from running.
        self.check_limit(term)?;
        let limit = self.limit.lock().take()?;
        if limit.has_passed {
            self.handle.report(WorkEvent::Returned);
        }
        Some(limit)
    }

    async fn enforce_limit(self: Arc<Self>, term: Term) {
        while let Some(limit) = self.check_limit(term) {
            if limit.has_passed {
                wait_until(limit.release(), &self.runtime).await;
                return self.slot.revoke(term);
            }
            // A heartbeat only moves the limit later, so waking at the old limit is early enough.
            wait_until(limit.soft, &self.runtime).await;
        }
    }
}
