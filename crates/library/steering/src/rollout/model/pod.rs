//! A pod of the model, its process, and what its work does.

use std::time::Duration;

use quorate_fakes::deployment::{Behavior, back_off};
use quorate_proto::Moment;
use quorate_runtime::WorkState;

use crate::revision::ledger::Ledger;
use crate::revision::reports::TrialReports;
use crate::rollout::Rollout;
use crate::roster::CandidateStatus;

/// The state of the work after this time, and how long it has had that.
pub(super) fn work_state(behavior: Behavior, age: Duration) -> (WorkState, Duration) {
    match behavior {
        Behavior::ReadyAfter(start) if age >= start => (WorkState::Ready, age.saturating_sub(start)),
        Behavior::CrashesAfter(life) if age >= life => (WorkState::Failed, Duration::ZERO),
        Behavior::CrashesAfter(_) => (WorkState::Ready, age),
        Behavior::ReadyAfter(_) | Behavior::NeverReady => (WorkState::Starting, age),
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
        self.next_start = now.plus(back_off(self.restarts));
        self.restarts += 1;
        self.is_ready = false;
        self.process.take()
    }
}
