//! Events that the driver's own actions cause. The core handles these follow-ups before any new event.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_proto::{ClockReading, Cooldown, Event, Moment, RequestId, VoterResponse};

/// A queued event for the core, at a fifth of the size of an [`Event`]. The size matters because an idle
/// leader queues one follow-up per voter in every round of polls.
pub(super) enum FollowUp {
    /// A poll that was not sent, because another election of this process has polled the same voter.
    SharedPoll {
        id: RequestId,
        at: Moment,
        reading: ClockReading,
    },
    /// A request that was not sent, and counts as unanswered.
    Skipped {
        id: RequestId,
        at: Moment,
    },
    WorkStopped,
    /// Resign, and campaign again at once.
    HandOver,
    Verify {
        request: u64,
    },
    /// A new event that has to wait behind earlier follow-ups.
    Postponed(Box<Event>),
}

impl FollowUp {
    /// Whether the follow-up is the result of a request that was never sent. Such a result takes no time, so
    /// the driver need not read the clocks again.
    pub(super) fn is_immediate(&self) -> bool {
        matches!(self, Self::SharedPoll { .. } | Self::Skipped { .. })
    }
}

impl From<FollowUp> for Event {
    fn from(follow_up: FollowUp) -> Self {
        match follow_up {
            FollowUp::SharedPoll { id, at, reading } => {
                Self::Response { id, received: at, response: VoterResponse::Unchanged(reading) }
            }
            FollowUp::Skipped { id, at } => {
                Self::Response { id, received: at, response: VoterResponse::Silent }
            }
            FollowUp::WorkStopped => Self::WorkStopped,
            FollowUp::HandOver => Self::Resign { cooldown: Cooldown::For(Duration::ZERO) },
            FollowUp::Verify { request } => Self::Verify { request },
            FollowUp::Postponed(event) => *event,
        }
    }
}

/// The queue of pending follow-ups, oldest first.
#[derive(Default)]
pub(super) struct FollowUps(VecDeque<FollowUp>);

impl FollowUps {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn push(&mut self, follow_up: FollowUp) {
        self.0.push_back(follow_up);
    }

    pub(super) fn pop(&mut self) -> Option<FollowUp> {
        let next = self.0.pop_front();
        if self.0.is_empty() {
            // Free the buffer: a process may run thousands of elections, and few have follow-ups at once.
            self.0 = VecDeque::new();
        }
        next
    }
}
