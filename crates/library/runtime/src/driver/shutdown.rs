//! The deadlines of a task whose process ends: it stops leading, releases the lease, and waits for the acknowledgements.

use std::time::Duration;

use quorate_proto::{Moment, Timing};

use super::release::REMAINING_RELEASES_DELAY;
use super::reporter::Reporter;

pub(super) struct Shutdown {
    /// By this instant the leadership is over in any case: the work was killed after its drain timeout, every promise
    /// has passed, and a lease that was not released has expired.
    last: Moment,
    /// Until when to wait for the releases to be sent. Set when the leadership has ended.
    release_deadline: Option<Moment>,
    /// A leadership has to be released, and no release has been sent yet.
    owes_release: bool,
}

impl Shutdown {
    pub(super) fn begin(now: Moment, drain_timeout: Duration, timing: &Timing, is_leading: bool) -> Self {
        let last = now.plus(drain_timeout + timing.ttl + timing.voter_timeout);
        Self { last, release_deadline: None, owes_release: is_leading }
    }

    /// When to check again whether the shutdown is complete.
    pub(super) fn next_deadline(&self) -> Moment {
        self.release_deadline.unwrap_or(self.last)
    }

    /// Whether the last deadline has passed, which it logs.
    pub(super) fn gives_up(&self, now: Moment, reporter: &Reporter) -> bool {
        let is_overdue = !now.is_before(self.last);
        if is_overdue {
            tracing::warn!(election = %reporter.election(), "gave up waiting for a clean shutdown");
        }
        is_overdue
    }

    pub(super) fn record_release_sent(&mut self) {
        self.owes_release = false;
        self.release_deadline = None;
    }

    /// Until when to wait for a release that has not been sent yet, counted from the first call. `None` if none is owed.
    pub(super) fn release_deadline(&mut self, now: Moment, timing: &Timing) -> Option<Moment> {
        let deadline = now.plus(REMAINING_RELEASES_DELAY + timing.voter_timeout);
        self.owes_release.then(|| *self.release_deadline.get_or_insert(deadline))
    }
}
