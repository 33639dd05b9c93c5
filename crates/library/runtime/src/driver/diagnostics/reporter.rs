//! The driver's outputs: the election's handle, the progress channel, the metrics and the log.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{Moment, Now, Term, VoterIndex};
use quorate_redis::{Message, VoterErrorKind, Warnings};
use tokio::sync::watch;
use tracing::{Dispatch, Level};

use crate::control::{ElectionProgress, ForeignRecord};
use crate::driver::settings::LockLog;
use crate::report::metrics_sink::{MetricEvent, MetricsSink};
use crate::state::handle::DriverHandle;
use crate::voters::health_log::{HIDDEN_SENTINELS, VoterHealth};
use crate::voters::send::CompletedRequest;

pub(crate) struct Reporter {
    pub(crate) handle: DriverHandle,
    pub(crate) voters: VoterHealth,
    metrics_sink: Arc<dyn MetricsSink>,
    progress: watch::Sender<ElectionProgress>,
    /// The last published obstacles. Comparing with this copy avoids locking `progress` at every wakeup.
    obstacles: Obstacles,
    /// The caller's log settings if the candidate is a lock taken through the library, otherwise `None`.
    caller: Option<Box<LockCaller>>,
}

/// The fields of [`ElectionProgress`] that say what keeps a candidate from being elected.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(crate) struct Obstacles {
    pub(crate) is_taken: bool,
    pub(crate) is_queued: bool,
    pub(crate) try_lock_cannot_succeed: bool,
    pub(crate) lacks_usable_quorum: bool,
    pub(crate) is_lock_attempt_running: bool,
}

/// The log settings of the code that takes a lock through the library. The caller's subscriber is kept
/// because the lock's task runs under a subscriber that discards every line.
struct LockCaller {
    subscriber: Dispatch,
    is_debug_enabled: bool,
    is_try_lock: bool,
}

impl From<LockLog> for LockCaller {
    fn from(LockLog { dispatch, is_try_lock }: LockLog) -> Self {
        let is_debug_enabled = tracing::dispatcher::with_default(&dispatch, is_debug_enabled);
        Self { subscriber: dispatch, is_debug_enabled, is_try_lock }
    }
}

fn is_debug_enabled() -> bool {
    tracing::enabled!(target: "quorate_runtime::driver::diagnostics::debug_log", Level::DEBUG)
}

impl Reporter {
    pub(crate) fn new(
        handle: DriverHandle,
        voters: VoterHealth,
        metrics_sink: Arc<dyn MetricsSink>,
        progress: watch::Sender<ElectionProgress>,
        lock_log: Option<LockLog>,
    ) -> Self {
        let caller = lock_log.map(|lock_log| Box::new(lock_log.into()));
        Self { handle, voters, metrics_sink, progress, obstacles: Obstacles::default(), caller }
    }

    pub(crate) fn election(&self) -> &str {
        &self.handle.candidate_info().election
    }

    pub(crate) fn is_library_lock(&self) -> bool {
        self.caller.is_some()
    }

    /// Whether the candidate is a try-lock, which gives up if the lock is held.
    pub(crate) fn is_try_lock(&self) -> bool {
        self.caller.as_ref().is_some_and(|caller| caller.is_try_lock)
    }

    pub(crate) fn count(&self, event: MetricEvent) {
        self.metrics_sink.record(event);
    }

    pub(crate) fn publish_obstacles(&mut self, obstacles: Obstacles) {
        if std::mem::replace(&mut self.obstacles, obstacles) == obstacles {
            return;
        }
        let Obstacles {
            is_taken,
            is_queued,
            try_lock_cannot_succeed,
            lacks_usable_quorum,
            is_lock_attempt_running,
        } = obstacles;
        self.progress.send_modify(|progress| {
            progress.is_taken = is_taken;
            progress.is_queued = is_queued;
            progress.try_lock_cannot_succeed = try_lock_cannot_succeed;
            progress.lacks_usable_quorum = lacks_usable_quorum;
            progress.is_lock_attempt_running = is_lock_attempt_running;
        });
    }

    /// Sets [`ElectionProgress::foreign`], and notifies the subscribers.
    pub(crate) fn publish_foreign_record(&self, foreign: Option<ForeignRecord>) {
        self.progress.send_modify(|progress| progress.foreign = foreign);
    }

    /// Records that a leadership begins. Call this before anybody can learn of `term`.
    pub(crate) fn record_unreleased(&self, term: Term) {
        self.progress.send_if_modified(|progress| {
            progress.unreleased = Some(term);
            progress.unsettled = Some(term);
            // The subscribers are notified when the previous release settles.
            false
        });
    }

    /// Publishes that enough voters have released `term` for a successor to be elected.
    pub(crate) fn publish_released(&self, term: Term) {
        self.progress.send_if_modified(|progress| progress.unreleased.take_if(|own| *own == term).is_some());
    }

    /// Publishes that every voter has acknowledged the release of `term`, or has timed out.
    pub(crate) fn publish_settled(&self, term: Term) {
        self.progress.send_modify(|progress| _ = progress.unsettled.take_if(|own| *own == term));
    }

    pub(crate) fn is_debug_enabled(&self) -> bool {
        self.caller.as_ref().map_or_else(is_debug_enabled, |caller| caller.is_debug_enabled)
    }

    /// Runs `log`. For a library lock, uses the caller's subscriber, because the task's subscriber discards
    /// all lines.
    pub(crate) fn log_to_caller(&self, log: impl FnOnce()) {
        match &self.caller {
            Some(caller) => tracing::dispatcher::with_default(&caller.subscriber, log),
            None => log(),
        }
    }

    /// Like [`Self::log_to_caller`], but a library lock skips a message that was logged recently. A process
    /// may take thousands of locks.
    pub(crate) fn log_rate_limited(&self, message: Message, now: Moment, log: impl FnOnce()) {
        if self.caller.is_none() || self.voters.is_new(message, now) {
            self.log_to_caller(log);
        }
    }

    /// Counts how a request ended, and logs changes of its voter's health. Returns whether an observation
    /// showed that the holder had changed the record.
    pub(crate) fn record_response(
        &mut self,
        now: Now,
        completed: &CompletedRequest,
        warnings: Warnings,
    ) -> bool {
        let voter = completed.sent.voter;
        let renewed = self.voters.record(now, completed, &*self.metrics_sink);
        self.voters.record_warnings(now, voter, warnings, &*self.metrics_sink);
        if self.is_library_lock() {
            self.log_mismatch(completed);
            self.log_hidden_sentinels(voter, now.at);
        }
        renewed
    }

    /// Warns a lock's caller about a voter with data from another configuration. The lock can succeed without
    /// that voter, so no error would reveal the problem.
    fn log_mismatch(&self, completed: &CompletedRequest) {
        let error = completed.reply.error.as_ref();
        let Some(error) = error.filter(|error| error.kind == VoterErrorKind::Mismatch) else { return };
        self.log_rate_limited(("lock", "odd voter"), completed.reply.received, || {
            tracing::warn!(election = %self.election(),
                voter = self.voters.name(completed.sent.voter), kind = error.kind.word(), "voter error: {error}");
        });
    }

    /// Warns a lock's caller that a single Sentinel decides on a voter's primary. The caller would not find
    /// out otherwise: a lock has no metrics, and its usual warnings about voters are discarded.
    fn log_hidden_sentinels(&self, voter: VoterIndex, now: Moment) {
        let Some(error) = self.voters.hidden_sentinels(voter) else { return };
        self.log_rate_limited(("lock", "hidden sentinels"), now, || {
            tracing::warn!(election = %self.election(), voter = self.voters.name(voter),
                kind = error.kind.word(), "{HIDDEN_SENTINELS}: {error}");
        });
    }
}

/// Converts a duration to milliseconds for the log, rounded to a microsecond.
pub(crate) fn milliseconds(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 1e6).round() / 1e3
}
