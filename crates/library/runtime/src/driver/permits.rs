//! A candidate's permit (`crate::admission`), and the events that it keeps for later while it waits for one.

use std::future::pending;
use std::time::Duration;

use quorate_host::alarm::Unfinished;
use quorate_host::clock;
use quorate_proto::{Moment, VoterResponse};

use super::inputs::WakeReason;
use super::shedding::Shedding;
use crate::admission::{Admission, Permit, QueuedPermit, Sample};
use crate::control::DesiredState;
use crate::in_flight::CompletedRequest;

/// One candidate at the admission control of its process. Without one, it is never held back.
#[derive(Default)]
pub(crate) struct Admitted {
    admission: Option<Admission>,
    permit: Option<Permit>,
    /// When a lock has started with this permit.
    started: Option<Moment>,
    held_back: Option<Box<HeldBack>>,
    /// What a leader has in place of a permit, from its paced alarm until a quorum has responded.
    pub(super) unfinished: Option<Unfinished>,
    pub(super) shedding: Shedding,
}

/// A candidate that waits for a permit, and the events that its core has not seen yet.
pub(super) struct HeldBack {
    pub(super) since: Moment,
    permit: QueuedPermit,
    desired: Option<DesiredState>,
    others: Vec<WakeReason>,
}

impl Admitted {
    pub(crate) fn new(admission: Admission) -> Self {
        Self { admission: Some(admission), ..Self::default() }
    }

    pub(crate) fn start_with(&mut self, permit: Permit) {
        self.permit = Some(permit);
        self.started = Some(clock::now().at);
    }

    /// When a lock has started with the present permit.
    pub(super) fn started(&self) -> Option<Moment> {
        self.started
    }

    pub(super) fn has_permit(&self) -> bool {
        self.permit.is_some()
    }

    pub(super) fn is_held_back(&self) -> bool {
        self.held_back.is_some()
    }

    /// Whether anybody in this process waits for a permit.
    pub(super) fn is_process_busy(&self) -> bool {
        self.admission.as_ref().is_some_and(Admission::has_queue)
    }

    /// Whether a request would be sent without a permit while others wait for one.
    pub(super) fn would_pass_others(&self) -> bool {
        !self.has_permit() && self.is_process_busy()
    }

    /// Takes a permit unless the candidate has or awaits one. If none is free, begins to wait, and returns where.
    pub(super) fn ask_for_permit(&mut self, now: Moment) -> Option<&Admission> {
        let (Some(admission), None, None) = (&self.admission, &self.permit, &self.held_back) else {
            return None;
        };
        self.permit = admission.try_permit();
        if self.permit.is_some() {
            return None;
        }
        let permit = admission.permit_to_go_on();
        self.held_back = Some(Box::new(HeldBack { since: now, permit, desired: None, others: Vec::new() }));
        Some(admission)
    }

    /// Keeps an event of a candidate that is held back.
    pub(super) fn keep(&mut self, woken: WakeReason) {
        let Some(held_back) = &mut self.held_back else { return };
        match woken {
            WakeReason::Desired(desired) => held_back.desired = Some(desired),
            // The permit wakes the core anyway.
            WakeReason::Timer => {}
            other => held_back.others.push(other),
        }
    }

    /// Returns when the awaited permit has come. Never returns if none is awaited. Dropping the future loses nothing.
    pub(super) async fn permitted(&mut self) {
        let Some(held_back) = &mut self.held_back else { return pending().await };
        self.permit = Some((&mut held_back.permit).await);
    }

    /// Ends the wait, because the permit has come or an event cannot wait for it.
    pub(super) fn stop_waiting(&mut self) -> Option<Box<HeldBack>> {
        self.held_back.take()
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
            permit.sample = Some(Sample { voter: sent.voter, took, timeout });
        }
    }

    pub(super) fn make_way_for_renewals(&self) {
        self.admission.iter().for_each(Admission::make_way_for_renewals);
    }

    pub(super) fn return_permit(&mut self) {
        self.permit = None;
        self.started = None;
    }
}

impl HeldBack {
    /// The events that were kept and the one that has ended the wait, in the order in which to handle them.
    ///
    /// What the owner wants comes first, so that nobody leads in a pause. The responses come before the next polls.
    pub(super) fn into_events(self, last: WakeReason) -> impl Iterator<Item = WakeReason> {
        let desired =
            self.desired.filter(|_| !matches!(last, WakeReason::Desired(_))).map(WakeReason::Desired);
        let (before, after) = match last {
            WakeReason::Permitted => (None, Some(last)),
            urgent => (Some(urgent), None),
        };
        desired.into_iter().chain(before).chain(self.others).chain(after)
    }
}
