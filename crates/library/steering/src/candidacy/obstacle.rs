//! Why a candidate could not lead now.

use quorate_proto::Moment;
use quorate_runtime::{Absence, CandidateControl, Cause, CooldownCause, ElectionView, InertReason, Phase};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Obstacle {
    Inert(InertReason),
    WorkFailed,
    WorkHangs,
    Preparing,
    WorkerUnhealthy,
    Ending,
    HandingOver,
    NotCampaigning,
    CommandEnded,
    Resigned,
    StatusFileLapsed,
    StatusFileUnwritable,
    WithdrawnFromSet,
    NoQuorum,
    VotersTooSlow,
}

impl Obstacle {
    /// Why the candidate could not lead this election.
    pub(super) fn in_election(
        view: &ElectionView,
        control: &CandidateControl,
        is_past_startup: bool,
        now: Moment,
    ) -> Option<Self> {
        match view.inert_reason() {
            Some(InertReason::Stuck) if control.latest_cause() == Some(Cause::StatusFile) => {
                return Some(Self::StatusFileUnwritable);
            }
            Some(reason) => return Some(Self::Inert(reason)),
            None => {}
        }
        let work = &view.work;
        match view.phase(now) {
            _ if view.has_failed_work(now) => Some(Self::WorkFailed),
            _ if work.is_hanging() => Some(Self::WorkHangs),
            _ if work.is_preparing() => Some(Self::Preparing),
            _ if work.is_worker_unhealthy() => Some(Self::WorkerUnhealthy),
            _ if view.is_ending => Some(Self::Ending),
            // Reported before the lease is released, so that no candidate defers to this one.
            Phase::Stopping => Some(Self::HandingOver),
            _ if let Some(absence) = control.absence() => Some(match absence {
                Absence::Requested => Self::Resigned,
                Absence::StatusFileLapsed => Self::StatusFileLapsed,
            }),
            _ if !control.is_campaigning() => {
                (is_past_startup && !control.repeats_campaigns()).then_some(Self::NotCampaigning)
            }
            // The next campaign has begun, and the election's task has yet to follow.
            Phase::Resigned if control.repeats_campaigns() => None,
            Phase::Resigned => work.cooldown_cause().map(|cause| match cause {
                CooldownCause::WorkFailed => Self::WorkFailed,
                CooldownCause::CommandEnded => Self::CommandEnded,
            }),
            _ => None,
        }
    }

    /// The reason as operators see it, without a full stop.
    pub(super) fn message(self) -> &'static str {
        match self {
            Self::Inert(reason) => reason.message(),
            Self::WorkFailed => "its work failed there, and is not tried again yet",
            Self::WorkHangs => {
                "its work sent no heartbeat, and has not returned yet; restart it if that lasts"
            }
            Self::Preparing => "its --demote is still running",
            Self::WorkerUnhealthy => "its worker is not healthy",
            Self::Ending => "it is being stopped",
            Self::HandingOver => "it is handing over",
            Self::NotCampaigning => "its program does not campaign now",
            Self::CommandEnded => {
                "its command has ended there, and is not started again yet; see `exec --on-exit restart`"
            }
            Self::Resigned => {
                "it was asked to resign, and campaigns again when the time of `resign --for` is over, or after `resign --for 0`"
            }
            Self::StatusFileLapsed => "it could not write its status file, and campaigns again after one TTL",
            Self::StatusFileUnwritable => "it cannot write its status file, and campaigns again when it can",
            Self::WithdrawnFromSet => {
                "it has resigned all its elections, is stuck or hangs in one, cannot write its status file, or its worker is unhealthy; its log says which"
            }
            Self::NoQuorum => "it does not reach a majority of the voters",
            Self::VotersTooSlow => "it is too far from a majority of the voters for timing.voterTimeout",
        }
    }
}
