//! A candidate's state at admission control (`crate::admission`): its permit or its place in the renewal
//! queue, and the events that wait meanwhile.

use std::io;
use std::time::Duration;

use futures_util::future::OptionFuture;
use quorate_host::clock;
use quorate_host::deadline_timer::DeadlineTimer;
use quorate_proto::{Moment, VoterResponse};

use super::inputs::WakeReason;
use super::pacing::RenewalPacing;
use super::schedule::NextWait;
use crate::admission::{
    Admission, LatencySample, Load, Permit, QueuedPermit, RenewalSchedule, RenewalTicket,
};
use crate::control::DesiredState;
use crate::voters::send::CompletedRequest;

/// One candidate's state in the admission control of its process. Without admission control, the candidate
/// never has to wait.
#[derive(Default)]
pub(crate) struct AdmissionState {
    admission: Option<Admission>,
    permit: Option<Permit>,
    /// When the lock request got its first permit. `None` for an election, and once that permit has been
    /// returned.
    started: Option<Moment>,
    permit_wait: Option<Box<PermitWait>>,
    pub(super) pacing: RenewalPacing,
    /// When a leader in the renewal queue has to wake without losing its place.
    pub(super) recheck_at: Option<Moment>,
    pub(super) shed: Option<Box<ShedState>>,
    /// Whether overload has postponed this candidate's renewal, and the process has not caught up since.
    pub(super) was_shed: bool,
}

/// The state of a leader that postpones its events, because the overloaded process has put its renewal last.
pub(super) struct ShedState {
    pub(super) wait: NextWait,
    /// When the leader handles its events even if its turn to renew has not come.
    pub(super) limit: Moment,
    pub(super) defers_shutdown: bool,
    /// The postponed events. They are stored here because their sources will not deliver them again.
    pub(super) postponed: Vec<WakeReason>,
}

/// A candidate that waits for a permit, and the events that its core has not seen yet.
pub(super) struct PermitWait {
    pub(super) since: Moment,
    permit: QueuedPermit,
    desired: Option<DesiredState>,
    others: Vec<WakeReason>,
}

impl AdmissionState {
    pub(crate) fn new(admission: Admission) -> Self {
        Self { admission: Some(admission), ..Self::default() }
    }

    pub(crate) fn start_with(&mut self, permit: Permit) {
        self.permit = Some(permit);
        self.started = Some(clock::now().at);
    }

    /// When the lock request got its first admission permit, if it still has that permit.
    pub(super) fn started(&self) -> Option<Moment> {
        self.started
    }

    pub(super) fn has_permit(&self) -> bool {
        self.permit.is_some()
    }

    pub(super) fn is_waiting_for_permit(&self) -> bool {
        self.permit_wait.is_some()
    }

    /// Whether anybody in this process waits for a permit.
    pub(super) fn is_process_busy(&self) -> bool {
        self.load().queued > 0
    }

    pub(super) fn load(&self) -> Load {
        self.admission.as_ref().map_or_default(Admission::load)
    }

    /// Whether the task reads release notifications now. They stay in their channels while overload makes the
    /// candidate wait.
    pub(super) fn accepts_notifications(&self) -> bool {
        self.permit_wait.is_none() && self.shed.is_none()
    }

    pub(super) fn accepts_shutdown(&self) -> bool {
        self.shed.as_ref().is_none_or(|shed| !shed.defers_shutdown)
    }

    pub(super) fn wait_while_shed(&self) -> Option<NextWait> {
        self.shed.as_ref().map(|shed| shed.wait)
    }

    /// Whether a request would be sent without a permit while others wait for one.
    pub(super) fn would_overtake_waiters(&self) -> bool {
        !self.has_permit() && self.is_process_busy()
    }

    /// Takes a permit unless the candidate has or awaits one. If none is free, queues the candidate, and
    /// returns the admission control.
    pub(super) fn request_permit(&mut self, now: Moment) -> Option<&Admission> {
        let (Some(admission), None, None) = (&self.admission, &self.permit, &self.permit_wait) else {
            return None;
        };
        self.permit = admission.try_permit();
        if self.permit.is_some() {
            return None;
        }
        let permit = admission.queue_for_permit();
        self.permit_wait =
            Some(Box::new(PermitWait { since: now, permit, desired: None, others: Vec::new() }));
        Some(admission)
    }

    /// Stores an event until the candidate gets the admission permit that it is waiting for.
    pub(super) fn postpone(&mut self, woken: WakeReason) {
        let Some(permit_wait) = &mut self.permit_wait else { return };
        match woken {
            WakeReason::DesiredStateChanged(desired) => permit_wait.desired = Some(desired),
            // Drop the timer event: the core runs anyway when the permit arrives.
            WakeReason::Timer => {}
            other => permit_wait.others.push(other),
        }
    }

    /// Waits until the core needs its next step. Under load, waits for the candidate's admission permit or
    /// its turn to renew as well. Cancel safe.
    pub(super) async fn wait(
        &mut self,
        deadline_timer: &mut DeadlineTimer,
        next: &NextWait,
    ) -> io::Result<WakeReason> {
        let permit = OptionFuture::from(self.permit_wait.as_mut().map(|permit_wait| &mut permit_wait.permit));
        let ticket = self.pacing.ticket();
        let is_paced = ticket.is_some();
        let timer = if is_paced {
            self.recheck_at.map(|at| (at, clock::now().at))
        } else {
            Some((next.until, next.from))
        };

        tokio::select! {
            biased;
            Some(permit) = permit => {
                self.permit = Some(permit);
                Ok(WakeReason::PermitGranted)
            }
            Some(()) = OptionFuture::from(ticket.map(RenewalTicket::ready)) => {
                self.was_shed = self.pacing.start();
                Ok(WakeReason::Timer)
            }
            Some(fired) = OptionFuture::from(timer.map(|(at, now)| deadline_timer.wait(at, now))) => {
                fired.map(|()| if is_paced { WakeReason::Recheck } else { WakeReason::Timer })
            }
        }
    }

    /// Stops waiting for an admission permit, because it has come or an event is urgent. Returns the
    /// postponed events.
    pub(super) fn stop_waiting(&mut self) -> Option<Box<PermitWait>> {
        self.permit_wait.take()
    }

    /// Lets the admission control learn how fast the voters respond.
    pub(super) fn record_sample(
        &mut self,
        CompletedRequest { sent, reply }: &CompletedRequest,
        timeout: Duration,
    ) {
        if let Some(permit) = &mut self.permit {
            let took =
                (reply.response != VoterResponse::Silent).then(|| reply.received.leader_elapsed(sent.at));
            permit.sample = Some(LatencySample { voter: sent.voter, took, timeout });
        }
    }

    pub(super) fn queue_renewal(&mut self, due: RenewalSchedule, now: Moment) {
        if let Some(admission) = &self.admission {
            self.pacing.schedule(admission, due, now);
        }
    }

    pub(super) fn return_permit(&mut self) {
        self.permit = None;
        self.started = None;
    }
}

impl PermitWait {
    /// The postponed events, and `last`, which ended the wait for a permit, in the order in which to handle
    /// them.
    ///
    /// The desired state comes first, so that the candidate does not lead during a pause. Responses come
    /// before the next polls.
    pub(super) fn into_events(self, last: WakeReason) -> impl Iterator<Item = WakeReason> {
        let desired = if matches!(last, WakeReason::DesiredStateChanged(_)) {
            None
        } else {
            self.desired.map(WakeReason::DesiredStateChanged)
        };
        let (before, after) = match last {
            WakeReason::PermitGranted => (None, Some(last)),
            urgent => (Some(urgent), None),
        };
        desired.into_iter().chain(before).chain(self.others).chain(after)
    }
}
