//! Dispatches each action of the protocol core to the part of the driver that executes it.

use std::time::Duration;

use quorate_proto::{
    Action, EndReason, Moment, Now, Operation, RecordVersion, RequestId, Term, VoterIndex, VoterRequest,
    VoterSet,
};

use super::diagnostics::inertness;
use super::follow_ups::FollowUp;
use super::leadership::ElectionWin;
use super::{Driver, PendingRelease};
use crate::control::verify::Verification;
use crate::report::metrics_sink::{AttemptResult, MetricEvent, OperationKind};
use crate::state::ballot_store::StoredBallot;
use crate::state::observed::CandidateActivity;
use crate::voters::pauses::PauseCopyPlan;
use crate::voters::send::{SendMode, SentRequest};
use crate::work::Work;

impl<W: Work> Driver<W> {
    /// Executes an action of the core. If a confirm request is sent, adds the voter to `confirms_sent_to`.
    pub(super) fn execute_action(&mut self, now: Now, action: &Action, confirms_sent_to: &mut VoterSet) {
        match *action {
            // While the work is stuck, the lease has to expire (protocol.md rule 10). Drop confirms and
            // grants, which the core treats as lost requests.
            Action::SendRequest {
                request: VoterRequest { operation: Operation::Confirm { .. } | Operation::Grant { .. }, .. },
                ..
            } if self.reporter.handle.view().work.is_stuck() => {}
            Action::SendRequest { id, voter, ref request } => {
                if matches!(request.operation, Operation::Observe { .. }) {
                    self.poll_duty.record_poll();
                }

                if let Some(result) = self.result_without_request(now.at, id, voter, &request.operation) {
                    return self.follow_ups.push(result);
                }

                if matches!(request.operation, Operation::Confirm { .. }) {
                    confirms_sent_to.insert(voter);
                }
                self.send(now, id, voter, request);
            }
            Action::Elected { term, until, took } => {
                // Before the work begins, because the caller may then try the name again.
                self.queueing.record_elected(self.reporter.election(), term);
                self.reporter.handle.record_succession(term, self.predecessor.succession(now.at));
                let (reason, gap) = self.predecessor.take_outcome(now.at);
                self.leadership.begin(now, ElectionWin { term, until, took, reason, gap }, &self.reporter);
                self.store_ballot(now);
            }
            Action::Extended { until } => {
                if let Some(follow_up) = self.leadership.extend(now, until, &self.reporter) {
                    self.follow_ups.push(follow_up);
                }
                self.store_ballot(now);
            }
            Action::StopWork { reason } => self.stop_work(now, reason),
            Action::Ended { term, reason } => self.ended(now, term, reason),
            Action::Recovered { term } => {
                self.reporter.count(MetricEvent::Recovered);
                tracing::info!(election = %self.reporter.election(), term,
                    "lease recovered: the voter had lost its data, and stores the lease again");
            }
            Action::RecoveryRefused { cause } => {
                tracing::info!(election = %self.reporter.election(), cause, "the lease cannot be recovered");
            }
            Action::AttemptFailed => {
                self.reporter.count(MetricEvent::Attempt(AttemptResult::Failed));
                self.reporter.handle.set_activity(CandidateActivity::Observing);
                tracing::debug!(election = %self.reporter.election(), "attempt failed");
            }
            Action::Verified { request, term } => self.on_verified(now.at, request, term),
            Action::EpochReset { kind, floor } => {
                inertness::report_epoch_reset(now, kind, floor, &self.core, &self.reporter);
            }
            Action::Halted { kind } => self.inertness.halt(now, kind, &self.reporter),
            Action::Inert(mismatch) => self.inertness.set_mismatch(now, mismatch, &self.core, &self.reporter),
            Action::TtlsApart { theirs } => {
                inertness::report_ttl_mismatch(now, theirs, self.timing().ttl, &self.reporter);
            }
        }
    }

    /// Answers a request locally if another election of this process has already sent an equivalent request.
    /// `None` if the request has to be sent.
    fn result_without_request(
        &self,
        at: Moment,
        id: RequestId,
        voter: VoterIndex,
        operation: &Operation,
    ) -> Option<FollowUp> {
        match *operation {
            Operation::Observe { .. } => {
                let reading = match self.core.instance_for_shared_poll(voter) {
                    Some(memory) => {
                        self.in_flight.share_poll(voter, memory, self.timing().observe_interval)?
                    }
                    // This poll became due together with a renewal or release, and would overtake candidates
                    // that wait for admission permits. Reuse the last reading instead. The core learns
                    // nothing new from that reading, and polls again once this candidate has a permit.
                    None if self.leadership.has_lease() && self.admission_state.would_overtake_waiters() => {
                        self.in_flight
                            .known(voter)
                            .filter(|known| !self.core.needs_own_poll(voter, known))?
                            .reading
                    }
                    None => return None,
                };
                Some(FollowUp::SharedPoll { id, at, reading })
            }
            // This request to re-admit a voter only reports waiting time that another election has already
            // reported, so skip it. The voter would refuse the request, and the refusal would cause another
            // poll.
            Operation::Join { instance, floor: None, waited, .. }
                if self.admission_state.is_process_busy() =>
            {
                let memory = self.in_flight.known(voter)?.memory;
                (memory.instance == instance && memory.waited > waited)
                    .then_some(FollowUp::Skipped { id, at })
            }
            _ => None,
        }
    }

    fn send(&mut self, now: Now, id: RequestId, voter: VoterIndex, request: &VoterRequest) {
        if let Operation::Grant { ballot, .. } = request.operation
            && self.attempts.ballot() != Some(ballot)
        {
            self.attempts.begin(now, ballot, self.reporter.handle.candidate_info());
            self.predecessor.record_attempt(ballot);
            if !self.leadership.is_leading() {
                self.reporter.handle.set_activity(CandidateActivity::Electing);
            }
        }

        let released_predecessor = match request.operation {
            Operation::Grant { seen: RecordVersion { holder, released: true, .. }, .. } => holder,
            _ => None,
        };
        let ballot_to_release = match request.operation {
            Operation::Release { ballot } => Some(ballot),
            _ => None,
        };

        let delay = self.releasing.as_mut().and_then(|releasing| {
            releasing.record_request(voter, request, self.attempts.granted(), &self.core, &self.in_flight)
        });
        let at = delay.map_or(now.at, |delay| now.at.plus(delay));
        let sent = SentRequest {
            id,
            voter,
            operation: OperationKind::from(&request.operation),
            at,
            released_predecessor,
            ballot_to_release,
            sets_floor: matches!(request.operation, Operation::Join { floor: Some(_), .. }),
        };
        self.debug_log.request(&sent, &self.reporter);

        let send_mode = match request.operation {
            Operation::Confirm { .. } if self.leadership.is_leading() => SendMode::Renewal,
            Operation::Confirm { .. } => SendMode::Confirmation,
            Operation::Join { instance, floor: Some(_), .. } => {
                SendMode::Floor(PauseCopyPlan::new(&self.core, voter, instance))
            }
            _ => delay.map_or(SendMode::Plain, SendMode::Delayed),
        };

        let holder_json =
            matches!(request.operation, Operation::Grant { .. }).then(|| self.attempts.holder_json());
        self.in_flight.send(
            sent,
            Box::new(*request),
            holder_json.unwrap_or_default(),
            send_mode,
            self.core.voter_timeout(),
        );
    }

    /// Stores the ballot of the leadership that has just begun or been renewed, for a release after a crash.
    fn store_ballot(&self, now: Now) {
        let handle = &self.reporter.handle;
        handle.ballot_keeper().write(self.reporter.election(), || {
            let claim = handle.claim()?;
            Some(StoredBallot {
                ballot: self.attempts.ballot()?,
                term: claim.term,
                elected_us: claim.since_wall_us,
                renewed_us: now.wall_us,
                fence_margin: handle.candidate_info().margins.fence_margin,
            })
        });
    }

    fn on_verified(&mut self, now: Moment, request: u64, term: Option<Term>) {
        let margin = self.reporter.handle.candidate_info().margins.fence_margin;
        self.verify_rounds.on_response(request, term, |term, at_most| {
            let handle = &self.reporter.handle;
            let left = handle.claim().map_or(Duration::ZERO, |claim| claim.hard.observer_elapsed(now));
            if at_most != Duration::MAX && left < at_most {
                return Verification::TooLong(left);
            }
            let cause = "a client may rely on time that /verify has promised";
            if handle.ballot_keeper().close(self.reporter.election(), cause).is_err() {
                return Verification::Stopping;
            }
            self.core
                .promise(now, term, at_most, margin)
                .map_or(Verification::Stopping, Verification::Promised)
        });
        if let Some(request) = self.verify_rounds.begin(now, self.timing().voter_timeout * 2) {
            self.follow_ups.push(FollowUp::Verify { request });
        }
    }

    fn stop_work(&mut self, now: Now, reason: EndReason) {
        if let Some(follow_up) = self.leadership.stop_work(now, reason, &self.core, &self.reporter) {
            self.follow_ups.push(follow_up);
        }
    }

    fn ended(&mut self, now: Now, term: Term, reason: EndReason) {
        let reason = self.leadership.end(now, term, reason, &self.reporter);
        if let Some(ballot) = self.attempts.ballot() {
            let is_released = reason == EndReason::Resigned;
            self.predecessor.record_own_end(ballot, now.at, is_released);
            if is_released {
                self.releasing = Some(Box::new(PendingRelease::new(term, ballot)));
            }
        }
        self.stop_work(now, reason);
        if self.leadership.is_resigning() {
            self.publish_cooldown();
        }
    }
}
