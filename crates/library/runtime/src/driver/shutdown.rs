//! The deadlines of a shutdown, in which the task stops leading, releases the lease and waits for the voters.

use std::time::Duration;

use quorate_proto::{Moment, Timing};

use super::diagnostics::reporter::Reporter;
use super::release::REMAINING_RELEASES_DELAY;

pub(super) struct Shutdown {
    /// The final deadline of the shutdown. By then the work has been killed after its drain timeout, every
    /// promise of `/verify` has ended, and an unreleased lease has expired.
    final_deadline: Moment,
    /// Until when to wait for the releases to be sent. Set when the leadership has ended.
    release_deadline: Option<Moment>,
    /// A leadership has to be released, and no release has been sent yet.
    is_release_unsent: bool,
}

impl Shutdown {
    pub(super) fn begin(now: Moment, drain_timeout: Duration, timing: &Timing, is_leading: bool) -> Self {
        let final_deadline = now.plus(drain_timeout + timing.ttl + timing.voter_timeout);
        Self { final_deadline, release_deadline: None, is_release_unsent: is_leading }
    }

    /// When to check again whether the shutdown is complete.
    pub(super) fn next_deadline(&self) -> Moment {
        self.release_deadline.unwrap_or(self.final_deadline)
    }

    /// Whether the final deadline of the shutdown has passed. Logs a warning if so.
    pub(super) fn check_timed_out(&self, now: Moment, reporter: &Reporter) -> bool {
        let is_overdue = !now.is_before(self.final_deadline);
        if is_overdue {
            tracing::warn!(election = %reporter.election(), "gave up waiting for a clean shutdown");
        }
        is_overdue
    }

    pub(super) fn record_release_sent(&mut self) {
        self.is_release_unsent = false;
        self.release_deadline = None;
    }

    /// The deadline for sending the outstanding release, fixed at the first call. `None` if no release is
    /// outstanding.
    pub(super) fn release_deadline(&mut self, now: Moment, timing: &Timing) -> Option<Moment> {
        let deadline = now.plus(REMAINING_RELEASES_DELAY + timing.voter_timeout);
        self.is_release_unsent.then(|| *self.release_deadline.get_or_insert(deadline))
    }
}
