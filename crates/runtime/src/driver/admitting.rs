//! When the election's task needs a permit (`crate::admission`), and what it keeps for later while it waits for one.
//!
//! A standby needs one for everything but its end. A leader needs one only to poll between two renewals.

use std::future::pending;

use quorate_host::clock;
use quorate_proto::{ClockReading, Memory, Moment, Operation, VoterIndex, VoterResponse};

use super::event_loop::Woken;
use crate::REQUESTS_OF_ONE_TRY;
use crate::admission::{Admission, Permit, QueuedPermit, Sample};
use crate::control::DesiredState;
use crate::driver::{Driver, WorkState};
use crate::in_flight::CompletedRequest;
use crate::port::{VoterPort, Work};

/// One candidate at the admission control of its process. Without one, it is never held back.
#[derive(Default)]
pub(crate) struct Admitted {
    admission: Option<Admission>,
    permit: Option<Permit>,
    /// When a lock has started with this permit. It is kept even if the voters are known to be silent: else every request
    /// that waits would become a candidate.
    started: Option<Moment>,
    held_back: Option<Box<HeldBack>>,
}

/// A candidate that waits for a permit, and the events that its core has not seen yet.
struct HeldBack {
    permit: QueuedPermit,
    desired: Option<DesiredState>,
    others: Vec<Woken>,
}

impl Admitted {
    pub(crate) fn new(admission: Admission) -> Self {
        Self { admission: Some(admission), ..Self::default() }
    }

    pub(crate) fn start_with(&mut self, permit: Permit) {
        (self.permit, self.started) = (Some(permit), Some(clock::now().at));
    }

    pub(super) fn is_held_back(&self) -> bool {
        self.held_back.is_some()
    }

    /// Whether anybody in this process waits for a permit.
    fn is_busy(&self) -> bool {
        self.admission.as_ref().is_some_and(Admission::has_queue)
    }

    /// Returns when the awaited permit has come. Never returns if none is awaited. Dropping the future loses nothing.
    pub(super) async fn permitted(&mut self) {
        let Some(held_back) = &mut self.held_back else { return pending().await };
        self.permit = Some((&mut held_back.permit).await);
    }

    /// Takes a permit unless the candidate has one. If none is free, returns its place in the queue.
    fn take_permit(&mut self) -> Option<&mut HeldBack> {
        if let (Some(admission), None, None) = (&self.admission, &self.permit, &self.held_back) {
            self.permit = admission.try_permit();
            if self.permit.is_none() {
                let permit = admission.permit_to_go_on();
                self.held_back = Some(Box::new(HeldBack { permit, desired: None, others: Vec::new() }));
            }
        }
        self.held_back.as_deref_mut()
    }
}

impl HeldBack {
    fn keep(&mut self, woken: Woken) {
        match woken {
            Woken::Desired(desired) => self.desired = Some(desired),
            // The permit wakes the core anyway.
            Woken::Alarm => {}
            other => self.others.push(other),
        }
    }
}

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    /// The first turn.
    pub(super) fn begin(&mut self, desired: DesiredState) {
        if let Some(held_back) = self.admitted.take_permit() {
            return held_back.keep(Woken::Desired(desired));
        }
        self.apply_desired(desired);
        self.handle_woken(Woken::Alarm);
        self.verify();
    }

    /// Handles an event, or keeps it until there is a permit.
    pub(super) fn handle_or_keep(&mut self, woken: Woken) {
        if let Woken::Answered(answered) = &woken {
            self.note_sample(answered);
        }
        let now = clock::now().at;
        if self.can_wait(&woken, now)
            && let Some(held_back) = self.admitted.take_permit()
        {
            held_back.keep(woken);
            return self.handle.stepped(now);
        }
        let Some(held_back) = self.admitted.held_back.take() else { return self.handle_woken(woken) };
        let HeldBack { permit: _, desired, others } = *held_back;
        // What the owner wants comes first, so that nobody leads in a pause. The responses come before the next polls.
        let desired = desired.filter(|_| !matches!(woken, Woken::Desired(_))).map(Woken::Desired);
        let (before, after) = match woken {
            Woken::Permitted => (None, Some(woken)),
            urgent => (Some(urgent), None),
        };
        desired
            .into_iter()
            .chain(before)
            .chain(others)
            .chain(after)
            .for_each(|woken| self.handle_woken(woken));
    }

    fn can_wait(&self, woken: &Woken, now: Moment) -> bool {
        match woken {
            Woken::Alarm => self.polls_can_wait_until(now).is_some(),
            Woken::Answered(_) | Woken::Notified(_) | Woken::Turn(_) => self.is_plain_standby(now),
            Woken::Desired(desired) => desired.campaign && self.is_plain_standby(now),
            Woken::Permitted | Woken::WorkStopped(_) | Woken::Resign(_) | Woken::Shutdown => false,
        }
    }

    /// Whether it has no ballot and is not ending.
    fn is_plain_standby(&self, now: Moment) -> bool {
        let has_ballot = self.leading_term.is_some() || self.unsettled.is_some() || self.core.is_electing();
        !has_ballot && !self.holds_release_back() && self.shutdown.is_none() && !self.is_parting(now)
    }

    /// For a leader that only works, its next renewal. `None` if the candidate has to act in time.
    pub(super) fn polls_can_wait_until(&self, now: Moment) -> Option<Moment> {
        if self.is_plain_standby(now) {
            return Some(now.plus(self.timing.ttl));
        }
        let only_works = matches!(self.work_state, WorkState::Running) && self.resigning.is_none();
        let soft = self.handle.claim().filter(|_| only_works && self.rounds.is_idle())?.soft;
        Some(self.core.next_renewal()?.earliest(soft)).filter(|&due| now.is_before(due))
    }

    /// Whether a busy process leaves this request out: it adds waiting time to a memory to which another election has
    /// added it already. The voter would refuse it, and a poll would follow.
    pub(super) fn is_needless(&self, voter: VoterIndex, operation: &Operation) -> bool {
        let &Operation::Join { instance, floor: None, waited, .. } = operation else { return false };
        let is_counted = |memory: Memory| memory.instance == instance && memory.waited > waited;
        self.admitted.is_busy() && self.in_flight.known(voter).is_some_and(|known| is_counted(known.memory))
    }

    /// What stands in for a poll that has become due together with a renewal or a release, while others wait for permits.
    /// The core takes it as no news of the voter, and polls again when this candidate has a permit.
    pub(super) fn reading_instead_of_poll(&self, voter: VoterIndex) -> Option<ClockReading> {
        let has_led = self.leading_term.is_some() || self.unsettled.is_some();
        let is_skipped = has_led && self.admitted.permit.is_none() && self.admitted.is_busy();
        Some(is_skipped.then(|| self.in_flight.known(voter))??.reading)
    }

    fn note_sample(&mut self, CompletedRequest { sent, reply }: &CompletedRequest) {
        if let Some(permit) = &mut self.admitted.permit {
            let took =
                (reply.response != VoterResponse::Silent).then(|| reply.received.leader_elapsed(sent.at));
            permit.sample = Some(Sample { voter: sent.voter, took, timeout: self.timing.voter_timeout });
        }
    }

    /// Gives the permit back once a quorum has responded, so that a voter that hangs does not keep it.
    pub(super) fn return_permit(&mut self) {
        if self.admitted.permit.is_none() || self.core.is_electing() || self.is_in_single_try() {
            return;
        }
        let (list, asked) = (self.core.list().for_leases(), self.in_flight.asked());
        // Standbys have to go on polling silent voters: that proves them unreadable for an epoch reset.
        let skips_silent = self.admitted.started.is_none() && self.leading_term.is_none();
        if !list.blocks(asked) || skips_silent && !list.blocks(self.in_flight.not_silent(asked)) {
            (self.admitted.permit, self.admitted.started) = (None, None);
        }
    }

    /// A single try keeps its permit between its attempts, or its time would pass in the queue.
    fn is_in_single_try(&self) -> bool {
        let is_trying = self.leading_term.is_none() && !self.only_watches && self.shutdown.is_none();
        let is_recent = |started| {
            clock::now().at.leader_elapsed(started) < self.timing.voter_timeout * REQUESTS_OF_ONE_TRY
        };
        is_trying
            && self.lock_log.as_ref().is_some_and(|log| log.is_one_try)
            && self.admitted.started.is_some_and(is_recent)
    }
}
