//! Converts the elections' metric events to Kubernetes Events, with a rate limit.
//!
//! Each reason has a limit of its own, so that a thousand elections that are won do not hide one command that
//! fails. Events beyond the limit are counted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::{EndReason, Moment, Term};
use quorate_runtime::{
    ElectionHandle, MetricEvent, MetricsSink, PublisherErrorKind, PublisherName, WorkEnd, end_reason_str,
};
use tokio::sync::mpsc;

use super::kinds::PodEvent;
use crate::kubernetes::object::wall_time;

/// The most Events of one reason in a [`RATE_LIMIT_PERIOD`]: more than a single election makes, and about a
/// screen of `kubectl describe`.
const MAX_EVENTS_PER_REASON: u32 = 30;
const RATE_LIMIT_PERIOD: Duration = Duration::from_mins(1);
/// The capacity of the Event queue: enough for four reasons that each reach [`MAX_EVENTS_PER_REASON`] at
/// once.
const QUEUE_CAPACITY: usize = 128;

/// An Event that waits to be written.
pub(in crate::kubernetes) struct RecordedEvent {
    pub(super) at: Timestamp,
    pub(super) election: String,
    pub(super) event: PodEvent,
}

/// Queues Events, from any thread. The caller does not learn whether they are written.
#[derive(Clone)]
pub(in crate::kubernetes) struct EventRecorder(Arc<Shared>);

struct Shared {
    metrics_sink: Arc<dyn MetricsSink>,
    is_enabled: bool,
    sender: mpsc::Sender<RecordedEvent>,
    limit: Mutex<RateLimit>,
    /// How many elections have no quorum of voters. All elections share the voters, so only the first loss
    /// and the last recovery cause an Event.
    elections_without_quorum: AtomicUsize,
}

impl EventRecorder {
    pub(in crate::kubernetes) fn new(
        metrics_sink: Arc<dyn MetricsSink>,
        is_enabled: bool,
    ) -> (Self, mpsc::Receiver<RecordedEvent>) {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let (limit, elections_without_quorum) = Default::default();
        (
            Self(Arc::new(Shared { metrics_sink, is_enabled, sender, limit, elections_without_quorum })),
            receiver,
        )
    }

    /// A sink for one election, which records its Events and passes everything on to `next_sink`.
    pub(in crate::kubernetes) fn observe(
        &self,
        election: ElectionHandle,
        next_sink: Arc<dyn MetricsSink>,
    ) -> Arc<dyn MetricsSink> {
        let (term, lacks_quorum) = Default::default();
        Arc::new(ElectionObserver { recorder: self.clone(), election, next_sink, term, lacks_quorum })
    }

    pub(in crate::kubernetes) fn record(&self, election: &str, event: PodEvent) {
        if self.0.is_enabled && self.0.limit.lock().admits(event.reason_action_and_type().0, clock::now().at)
        {
            self.queue(election, event);
        }
    }

    /// Queues one summary of the Events that the rate limit has dropped since the last call, if any.
    pub(super) fn record_suppressed(&self, set: &str) {
        let counts = std::mem::take(&mut self.0.limit.lock().suppressed);
        if !counts.is_empty() {
            self.queue(set, PodEvent::Suppressed(counts));
        }
    }

    fn queue(&self, election: &str, event: PodEvent) {
        if self
            .0
            .sender
            .try_send(RecordedEvent { at: wall_time(), election: election.to_owned(), event })
            .is_err()
        {
            self.0.metrics_sink.record(MetricEvent::PublisherFailed {
                publisher: PublisherName::Events,
                kind: PublisherErrorKind::Dropped,
            });
        }
    }
}

#[derive(Default)]
struct RateLimit {
    /// For each reason: when its period began, and how many Events it has had since.
    windows_by_reason: BTreeMap<&'static str, (Moment, u32)>,
    suppressed: BTreeMap<&'static str, u64>,
}

impl RateLimit {
    fn admits(&mut self, reason: &'static str, now: Moment) -> bool {
        let (started_at, count) = self.windows_by_reason.entry(reason).or_insert((now, 0));
        if now.observer_elapsed(*started_at) >= RATE_LIMIT_PERIOD {
            (*started_at, *count) = (now, 0);
        }
        let is_admitted = *count < MAX_EVENTS_PER_REASON;
        if is_admitted {
            *count += 1;
        } else {
            *self.suppressed.entry(reason).or_default() += 1;
        }
        is_admitted
    }
}

struct ElectionObserver {
    recorder: EventRecorder,
    election: ElectionHandle,
    next_sink: Arc<dyn MetricsSink>,
    /// The latest term, saved because the election has already cleared its term when it reports the end of a
    /// leadership.
    term: Mutex<Option<Term>>,
    lacks_quorum: AtomicBool,
}

impl MetricsSink for ElectionObserver {
    fn record(&self, metric: MetricEvent) {
        self.next_sink.record(metric);
        if let Some(event) = self.pod_event_for(metric) {
            self.recorder.record(&self.election.candidate_info().election, event);
        }
    }
}

impl ElectionObserver {
    fn pod_event_for(&self, metric: MetricEvent) -> Option<PodEvent> {
        match metric {
            MetricEvent::Elected(reason) => {
                let term = self.election.claim().map(|claim| claim.term);
                *self.term.lock() = term;
                Some(PodEvent::Elected { term, after: reason.word() })
            }
            MetricEvent::Ended(EndReason::Resigned) => Some(PodEvent::Released { term: *self.term.lock() }),
            MetricEvent::Ended(reason) => {
                Some(PodEvent::Lost { term: *self.term.lock(), why: end_reason_str(reason) })
            }
            MetricEvent::EpochReset(kind) => Some(PodEvent::EpochReset(kind)),
            MetricEvent::WorkFailed { code } => Some(PodEvent::WorkerFailed { code }),
            MetricEvent::WorkEnded(WorkEnd::Killed) => Some(PodEvent::WorkerKilled),
            MetricEvent::Quorum(has_quorum) => self.set_quorum(has_quorum),
            _ => None,
        }
    }

    fn set_quorum(&self, has_quorum: bool) -> Option<PodEvent> {
        let count = &self.recorder.0.elections_without_quorum;
        match (self.lacks_quorum.swap(!has_quorum, Ordering::Relaxed), has_quorum) {
            (false, false) => (count.fetch_add(1, Ordering::Relaxed) == 0).then_some(PodEvent::QuorumLost),
            (true, true) => (count.fetch_sub(1, Ordering::Relaxed) == 1).then_some(PodEvent::QuorumRestored),
            (false, true) | (true, false) => None,
        }
    }
}

impl Drop for ElectionObserver {
    /// Removes this election from the count of elections without a quorum. Records no Event, because the
    /// voters have not changed.
    fn drop(&mut self) {
        self.set_quorum(true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_rate_limit_is_per_reason_and_period() {
        let mut limit = RateLimit::default();
        let now = clock::now().at;
        let mut admitted = |reason, at| (0..10_000).filter(|_| limit.admits(reason, at)).count();
        assert_eq!(admitted("LeaderElected", now), 30);
        assert_eq!(admitted("LeaderElected", now.plus(RATE_LIMIT_PERIOD / 2)), 0);
        assert_eq!(admitted("LeaderLost", now.plus(RATE_LIMIT_PERIOD / 2)), 30);
        assert_eq!(admitted("LeaderElected", now.plus(RATE_LIMIT_PERIOD)), 30);
        assert_eq!(limit.suppressed["LeaderElected"], 29_940);
    }
}
