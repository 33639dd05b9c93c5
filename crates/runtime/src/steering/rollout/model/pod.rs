//! A pod of the model, its process, and what its work does.

use std::time::Duration;

use quorate_proto::Moment;

use crate::WorkState;
use crate::steering::rollout::{Ledger, Rollout, TrialReports};
use crate::steering::roster::CandidateStatus;

/// What the work of a revision does after each start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Behavior {
    ReadyAfter(Duration),
    CrashesAfter(Duration),
    NeverReady,
}

impl Behavior {
    pub(super) fn works(self) -> bool {
        matches!(self, Self::ReadyAfter(_))
    }

    /// The state of the work after this time, and how long it has had that.
    pub(super) fn state(self, age: Duration) -> (WorkState, Duration) {
        match self {
            Self::ReadyAfter(start) if age >= start => (WorkState::Ready, age.saturating_sub(start)),
            Self::CrashesAfter(life) if age >= life => (WorkState::Failed, Duration::ZERO),
            // It has no probe.
            Self::CrashesAfter(_) => (WorkState::Ready, age),
            Self::ReadyAfter(_) | Self::NeverReady => (WorkState::Starting, age),
        }
    }
}

pub(super) struct Pod {
    pub(super) name: String,
    pub(super) revision: usize,
    pub(super) process: Option<Process>,
    /// The files in its volume.
    pub(super) ledger: Ledger,
    pub(super) reports: TrialReports,
    pub(super) next_start: Moment,
    pub(super) restarts: u32,
    pub(super) is_ready: bool,
}

pub(super) struct Process {
    pub(super) rollout: Rollout,
    pub(super) status: CandidateStatus,
    /// The notes as it read them last.
    pub(super) others: Vec<CandidateStatus>,
    pub(super) next_read: Moment,
    pub(super) begun: Moment,
}

impl Pod {
    /// Ends its container, which the kubelet starts again after its back-off.
    pub(super) fn stop(&mut self, now: Moment) -> Option<Process> {
        let back_off = self.restarts.checked_sub(1).map_or(1, |doublings| 10 << doublings.min(5));
        self.next_start = now.plus(Duration::from_secs(back_off.min(300)));
        self.restarts += 1;
        self.is_ready = false;
        self.process.take()
    }
}
