//! What a leader promises to clients that it cannot stop: time to finish the action that they have begun
//! (protocol.md rule 13).
//!
//! Promise: after a client was told that this candidate leads, the lease is kept for the promised time. That
//! time is at most the stop grace, which is left of every lease before its soft deadline, so a crash or a
//! lost quorum cannot shorten it. To the election, the wait is work that is still stopping.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Moment, Term, whole_ms};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::ElectionHandle;
use crate::state::view::ElectionView;

/// How long a handover waits for a stream to write the end of the leadership, before it disconnects the
/// client. A write takes microseconds unless the client has stopped reading.
const STREAM_WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The promises of one election.
#[derive(Clone, Default)]
pub(crate) struct Promises {
    /// Until when a client may act.
    until: Option<Moment>,
    /// For each [`OpenPromise`], the token that disconnects its client.
    open: Vec<CancellationToken>,
    /// Whether the present leadership has begun to end, and so promises nothing more.
    is_closed: bool,
}

/// Makes promises in one election. Each call takes effect on the caller's thread, even if the election's task
/// hangs.
#[derive(Clone)]
pub struct PromiseHandle(pub(super) ElectionHandle);

/// A promise to the client of a stream, which may begin actions until it is told otherwise. The promised time
/// begins when this value is dropped.
pub struct OpenPromise {
    handle: PromiseHandle,
    time: Duration,
    disconnect: CancellationToken,
}

impl Promises {
    /// Allows promises again, because a new leadership begins.
    pub(super) fn reopen(&mut self) {
        self.is_closed = false;
    }

    fn extend(&mut self, until: Moment) {
        self.until = Some(self.until.map_or(until, |earlier| earlier.latest(until)));
    }
}

impl PromiseHandle {
    /// Returns the term in which a client may begin an action at `now`, if any, and records that the action
    /// may last for `time`. Refuses a `time` above the stop grace.
    #[must_use]
    pub fn make(&self, now: Moment, time: Duration) -> Option<Term> {
        let term = self.0.claim().filter(|claim| claim.is_before_soft_deadline(now))?.term;
        let record = |promises: &mut Promises| promises.extend(now.plus(time));
        (time.is_zero() || self.record(now, term, time, record)).then_some(term)
    }

    /// Promises `time` after the result is dropped, if a client may begin actions in `term`. A handover
    /// cancels `disconnect` if the result is not dropped soon enough. Refuses a `time` above the stop grace.
    #[must_use]
    pub fn open(&self, term: Term, time: Duration, disconnect: &CancellationToken) -> Option<OpenPromise> {
        let now = clock::now();
        // After a refusal, the client waits for `safe`, which follows only a reported jeopardy.
        self.0.shared.report_jeopardy(now);
        let record = |promises: &mut Promises| promises.open.push(disconnect.clone());
        self.record(now.at, term, time, record).then(|| OpenPromise {
            handle: self.clone(),
            time,
            disconnect: disconnect.clone(),
        })
    }

    /// Keeps the lease for `time` from now, for a client that has just stopped being shown the leadership.
    /// No client may rely on more than the stop grace, so the lease is kept no longer than that.
    pub fn extend(&self, time: Duration) {
        let until = clock::now().at.plus(time.min(self.max_time()));
        self.0.shared.update(|view| view.observations.promises.extend(until));
    }

    /// Refuses further promises in the present leadership.
    pub(crate) fn close(&self) {
        self.0.shared.update(|view| view.observations.promises.is_closed = true);
    }

    /// Returns when all promises have passed. Call [`Self::close`] first.
    pub(crate) async fn passed(&self) {
        if !self.0.view().observations.promises.open.is_empty() {
            Box::pin(self.end_open_promises()).await;
        }

        let until = self.0.view().observations.promises.until;
        let left = until.map_or(Duration::ZERO, |until| until.leader_elapsed(clock::now().at));
        if !left.is_zero() {
            tracing::info!(election = %self.0.candidate_info().election, left_ms = whole_ms(left),
                "keeping the lease, so that a worker can finish its action; clients that only watch ask with forMs=0");
            Box::pin(sleep(left)).await;
        }
    }

    /// The longest promise: only the stop grace is sure to be left of a lease before its soft deadline.
    fn max_time(&self) -> Duration {
        self.0.candidate_info().margins.stop_grace
    }

    /// Applies `change` if a client may begin an action of `time` in `term` at `now`. The check and the change
    /// share a lock with [`Self::close`], so no handover comes between them.
    fn record(&self, now: Moment, term: Term, time: Duration, change: impl FnOnce(&mut Promises)) -> bool {
        if time > self.max_time() {
            return false;
        }
        let cause = "a client may rely on promised time; clients that only watch ask with forMs=0";
        if self.0.shared.ballot_keeper.close(&self.0.candidate_info().election, cause).is_err() {
            return false;
        }
        self.0.shared.update(|ElectionView { claim, observations, .. }| {
            let may_begin = !observations.promises.is_closed
                && claim
                    .as_ref()
                    .is_some_and(|claim| claim.term == term && claim.is_before_soft_deadline(now));
            if may_begin {
                change(&mut observations.promises);
            }
            may_begin
        })
    }

    /// Returns when each stream has written the end of the leadership, or has closed.
    async fn end_open_promises(&self) {
        if timeout(STREAM_WRITE_TIMEOUT, self.none_is_open()).await.is_err() {
            self.0.view().observations.promises.open.iter().for_each(CancellationToken::cancel);
            // Only a hung HTTP server does not close the streams now. That costs as much as a crash.
            let _ = timeout(self.0.candidate_info().ttl, self.none_is_open()).await;
        }
    }

    async fn none_is_open(&self) {
        let mut changes = self.0.deadline_changes();
        while !self.0.view().observations.promises.open.is_empty() {
            // Cannot fail: `self` has the sender.
            let _ = changes.changed().await;
        }
    }
}

impl Drop for OpenPromise {
    fn drop(&mut self) {
        self.handle.extend(self.time);
        let shared = &self.handle.0.shared;
        shared.update(|view| {
            let open = &mut view.observations.promises.open;
            if let Some(own) = open.iter().position(|token| *token == self.disconnect) {
                open.swap_remove(own);
            }
        });
        shared.notify_deadlines();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CandidateInfo, DriverHandle, ElectionReason, Margins};

    const STOP_GRACE: Duration = Duration::from_secs(3);
    const TOO_LONG: Duration = Duration::from_millis(3001);

    fn promises_of_term_7() -> PromiseHandle {
        let ttl = Duration::from_hours(1);
        let margins = Margins { stop_grace: STOP_GRACE, fence_margin: Duration::ZERO };
        let now = clock::now();
        let handle =
            DriverHandle::new(CandidateInfo { margins, ..CandidateInfo::example("orders", ttl) }, now);
        handle.elected(now, 7, now.at.plus(ttl), ElectionReason::Vacant);
        handle.for_work().promises()
    }

    fn promised_until(promises: &PromiseHandle) -> Option<Moment> {
        promises.0.view().observations.promises.until
    }

    #[test]
    fn make_refuses_more_than_stop_grace() {
        let promises = promises_of_term_7();
        let now = clock::now().at;
        assert_eq!(promises.make(now, TOO_LONG), None);
        assert_eq!(promised_until(&promises), None);
        assert_eq!(promises.make(now, STOP_GRACE), Some(7));
        assert_eq!(promised_until(&promises), Some(now.plus(STOP_GRACE)));
    }

    #[test]
    fn open_refuses_more_than_stop_grace() {
        let promises = promises_of_term_7();
        let disconnect = CancellationToken::new();
        assert!(promises.open(7, TOO_LONG, &disconnect).is_none());
        assert!(promises.open(7, STOP_GRACE, &disconnect).is_some());
    }

    #[test]
    fn extend_keeps_lease_for_at_most_stop_grace() {
        let promises = promises_of_term_7();
        let earliest = clock::now().at.plus(STOP_GRACE);
        promises.extend(STOP_GRACE * 100);
        let latest = clock::now().at.plus(STOP_GRACE);
        let until = promised_until(&promises);
        assert!(until.is_some_and(|until| earliest.is_at_or_before(until) && until.is_at_or_before(latest)));
    }
}
