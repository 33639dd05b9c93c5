//! How long a candidate leaves a free election to others before it asks for the lease itself.
//!
//! The caller sets this for a pause, a switchover to another candidate, priorities, or the turns of those who wait for
//! a lock. It cannot cause two leaders, because no rule requires a candidate to ask.

use std::time::Duration;

use super::{Candidate, State};
use crate::decision::WaitReason;
use crate::time::Moment;

/// The requested delay, and since when the election has been free.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Deferral {
    by: Duration,
    free_since: Option<Moment>,
    /// Others are ahead in a queue.
    pub(super) awaits_turn: bool,
    /// It has waited for its turn, and has not attempted since.
    pub(super) has_turn: bool,
}

impl Deferral {
    /// An endless delay, as in a pause, leaves the election to nobody. So a delay that follows it counts from now.
    pub(super) fn set(&mut self, by: Duration) {
        if std::mem::replace(&mut self.by, by) == Duration::MAX {
            self.free_since = None;
        }
    }

    /// Somebody leads. The next delay begins when the election is free again.
    pub(super) fn note_led(&mut self) {
        self.free_since = None;
    }

    /// Whether the delay is over, for an election that is free at `now`.
    fn is_over(&mut self, now: Moment) -> bool {
        let since = *self.free_since.get_or_insert(now);
        !self.awaits_turn && (self.by.is_zero() || now.observer_elapsed(since) >= self.by)
    }

    pub(super) fn reason(&self) -> WaitReason {
        match self.by {
            _ if self.awaits_turn => WaitReason::Queued,
            Duration::MAX => WaitReason::Paused,
            by => WaitReason::Deferring { by },
        }
    }

    /// When the delay is over; `None` if it is endless or has not begun.
    pub(super) fn ends(&self) -> Option<Moment> {
        self.free_since.filter(|_| self.by < Duration::MAX).map(|since| since.plus(self.by))
    }
}

impl Candidate {
    pub(super) fn on_queued(&mut self, now: Moment) {
        self.deferral.awaits_turn = true;
        if self.expects_free {
            self.poll_before_asking(now);
        }
    }

    pub(super) fn on_turn(&mut self, now: Moment, has_waited: bool) {
        self.deferral.awaits_turn = false;
        self.deferral.has_turn = has_waited;
        if has_waited {
            self.poll_before_asking(now);
        }
    }

    /// A grant that compares an old version would be refused, and the pause after that would keep the whole queue waiting.
    ///
    /// A notification of the last round trip is kept: the holder's release may overtake the turn that its election has
    /// caused. The release before that one is at least three round trips old.
    fn poll_before_asking(&mut self, now: Moment) {
        if matches!(self.state, State::Standby) {
            let recent = now.minus(self.round_trip());
            for tracked in &mut self.voters {
                tracked.forget_release_notified_before(recent);
                tracked.outdated = Some(now);
                tracked.poll_by(now);
            }
        }
    }

    /// Whether this candidate may ask now that a quorum of voters could grant.
    pub(super) fn may_ask(&mut self, now: Moment) -> bool {
        self.deferral.is_over(now)
    }

    /// Called when no quorum of voters could grant. A failed attempt of another candidate does not restart the delay.
    pub(super) fn note_whether_led(&mut self, now: Moment) {
        if self.deferral.free_since.is_some() && self.observed_leader(now).is_some() {
            self.deferral.note_led();
        }
    }
}
