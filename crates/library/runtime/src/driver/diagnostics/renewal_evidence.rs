//! Finds out why a leader could not renew its lease: because it stalled, or because of which voters.
//!
//! The evidence is judged at the soft deadline, when the work has to stop. By the end of the leadership, the voters
//! may answer again. No decision of the protocol depends on the result.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{Ballot, EndReason, Moment, Timing, VoterResponse, VoterSet, leader_validity, whole_ms};
use quorate_redis::VoterErrorKind;

use crate::report::history::Cause;
use crate::state::candidate_info::CandidateInfo;
use crate::voters::send::CompletedRequest;

/// What has happened since the last renewal of this candidate's leadership.
#[derive(Default)]
pub(crate) struct RenewalEvidence {
    /// When the last acknowledged renewal was sent.
    renewed_at: Moment,
    /// The soft deadline, until it has been judged.
    soft: Option<Moment>,
    /// The sum of the task's long delays.
    stalled: Duration,
    /// The voters that were asked for a renewal, or have failed any request.
    asked: VoterSet,
    confirmed: VoterSet,
    /// The voters whose last failure was an error of the server.
    failing: VoterSet,
    /// The voters that were last seen without the lease, also before the last renewal.
    denying: VoterSet,
    /// Why the last soft deadline was missed, until a renewal lets the work go on.
    verdict: Option<Cause>,
}

impl RenewalEvidence {
    /// Begins anew for a leadership that is valid until `until`.
    pub(crate) fn record_election(&mut self, until: Moment, info: &CandidateInfo, now: Moment) {
        self.denying = VoterSet::EMPTY;
        self.record_renewal(until, false, info, now);
    }

    /// Forgets what the renewal that extends the lease to `until` has overcome. A leadership that `is_given_up` keeps its
    /// verdict.
    pub(crate) fn record_renewal(
        &mut self,
        until: Moment,
        is_given_up: bool,
        info: &CandidateInfo,
        now: Moment,
    ) {
        let renewed_at = until.minus(leader_validity(info.ttl));
        *self = Self {
            renewed_at,
            // Not the soft deadline of the claim, which stays behind during a handover.
            soft: Some(until.minus(info.margins.fence_margin + info.margins.stop_grace)),
            // A stall between the request and its response also shortens the new lease.
            stalled: self.stalled.min(now.leader_elapsed(renewed_at)),
            denying: self.denying,
            verdict: self.verdict.take().filter(|_| is_given_up),
            ..Self::default()
        };
    }

    /// Ignores a delay that is too short to make a request time out. A busy host has many, and still renews.
    pub(crate) fn record_delay(&mut self, delay: Duration, timing: &Timing) {
        if delay >= timing.voter_timeout / 2 {
            self.stalled = self.stalled.saturating_add(delay);
        }
    }

    pub(crate) fn record_confirms_sent(&mut self, voters: VoterSet) {
        self.asked = self.asked.with(voters);
    }

    /// Records a response to the leader whose ballot is `own`.
    pub(crate) fn record_response(
        &mut self,
        CompletedRequest { sent, reply }: &CompletedRequest,
        own: Option<Ballot>,
    ) {
        let voter = sent.voter;
        match &reply.response {
            VoterResponse::Granted { .. } => self.denying.remove(voter),
            VoterResponse::Confirmed { .. } => {
                self.denying.remove(voter);
                if self.renewed_at.is_before(sent.at) {
                    self.confirmed.insert(voter);
                }
            }
            VoterResponse::Lost | VoterResponse::Amnesia => self.denying.insert(voter),
            VoterResponse::Observed(observed) if observed.seen.holder != own => self.denying.insert(voter),
            _ => {
                let Some(error) = &reply.error else { return };
                self.asked.insert(voter);
                if is_silence(error.kind) { self.failing.remove(voter) } else { self.failing.insert(voter) }
            }
        }
    }

    /// Judges the evidence, once, if the soft deadline has passed.
    pub(crate) fn judge_if_overdue(&mut self, now: Moment, timing: &Timing, names: &[Arc<str>]) {
        if let Some(soft) = self.soft.take_if(|soft| !now.is_before(*soft)) {
            self.verdict = self.judge(soft, timing, names);
        }
    }

    /// Why the lease has run out or was lost, if it ends for `reason`.
    pub(crate) fn cause(&self, reason: EndReason, names: &[Arc<str>]) -> Cause {
        match reason {
            EndReason::Lost => blame([VoterSet::EMPTY, VoterSet::EMPTY, self.denying], names),
            EndReason::ClockDiverged | EndReason::ClockStood => Cause::Clock,
            _ => self.verdict.clone().unwrap_or(Cause::Lapsed),
        }
    }

    /// Why the `soft` deadline was missed. `None` if nothing explains the delay.
    fn judge(&self, soft: Moment, timing: &Timing, names: &[Arc<str>]) -> Option<Cause> {
        // A task that stalls reads no responses, so its voters seem silent. They are at fault only if they had at
        // least half of the time between the next renewal and the deadline.
        let time_to_renew = soft.observer_elapsed(self.renewed_at.plus(timing.renew_interval));
        if !self.stalled.is_zero() && self.stalled >= time_to_renew / 2 {
            return Some(Cause::Stall { ms: whole_ms(self.stalled) });
        }

        let unconfirmed = self.asked.without(self.confirmed);
        let failing = unconfirmed.intersection(self.failing);
        let silent = unconfirmed.without(failing).without(self.denying);
        let cause = blame([silent, failing, self.denying.without(failing)], names);
        (cause != Cause::UNNAMED_VOTERS).then_some(cause)
    }
}

fn blame(voters: [VoterSet; 3], names: &[Arc<str>]) -> Cause {
    let [silent, failing, denying] =
        voters.map(|set| set.iter().filter_map(|voter| names.get(voter)).map(ToString::to_string).collect());
    Cause::Voters { silent, failing, denying }
}

/// Whether no server has answered.
fn is_silence(kind: VoterErrorKind) -> bool {
    use VoterErrorKind::{Dns, Refused, Timeout, Unreachable, Witnesses};
    matches!(kind, Timeout | Refused | Unreachable | Dns | Witnesses)
}
