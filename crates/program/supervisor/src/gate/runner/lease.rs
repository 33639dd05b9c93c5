//! The lease that work depends on: the fence moves with each renewal, and the end has a reason and a limit.

use std::rc::Rc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::{Claim, StopDecision};
use tokio::sync::{mpsc, oneshot};

use super::kill_deadline::Limit;
use super::{ElectionLink, GateCommand, Report};
use crate::gate::fence::Fence;

/// Killed processes that outlive this part of the fence margin are logged. After half of it the fence kills this one.
const EXIT_TIMEOUT_PART: u32 = 4;

pub(super) struct Lease {
    link: Rc<ElectionLink>,
    drain_timeout: Duration,
    pub(super) term: Term,
    /// The last one seen. It still counts after the election has withdrawn it.
    pub(super) claim: Claim,
    /// Where to report "closed", once nothing acts for this term any more.
    pub(super) closing: Vec<oneshot::Sender<()>>,
}

impl Lease {
    /// The lease of this term, if work may still start under it.
    pub(super) fn for_term(
        link: &Rc<ElectionLink>,
        term: Term,
        drain_timeout: Duration,
        now: Now,
    ) -> Option<Self> {
        let election = link.name();
        let Some(claim) = usable_claim(link, term, now) else {
            tracing::debug!(
                election,
                term,
                "not starting the work: the term has ended, or its soft deadline has passed"
            );
            return None;
        };
        log_deadlines(&election, &claim, now.at, "elected");
        Some(Self { link: Rc::clone(link), drain_timeout, term, claim, closing: Vec::new() })
    }

    pub(super) fn apply_renewals(&mut self, fence: &mut Fence, now: Moment) {
        let before = self.claim.until;
        if let Some(claim) = self.link.leadership().claim().filter(|claim| claim.term == self.term) {
            self.claim = claim;
        }
        if let Err(error) = fence.arm(&self.claim, now) {
            tracing::error!(%error, "cannot set the timer that kills the command in time");
        }
        if self.claim.until != before {
            log_deadlines(&self.link.name(), &self.claim, now, "renewed");
        }
    }

    /// Whether the work must stop because of the time: the reason, and when the work is killed.
    pub(super) fn check_soft_deadline(
        &mut self,
        gate_commands: &mut mpsc::Receiver<GateCommand>,
        now: Now,
    ) -> Option<(EndReason, Limit)> {
        match self.link.leadership().seal_past_soft(now) {
            StopDecision::Leads => return None,
            StopDecision::RanOut => self.link.report(Report::RanOut(self.term)),
            // The election has given up the lease. Its reason is queued, or will follow: no need to wait for it.
            StopDecision::GivenUp => {
                if let Ok(order) = gate_commands.try_recv() {
                    return self.apply_command(Some(order));
                }
            }
        }
        Some((EndReason::Lapsed, Limit::hard(&self.claim)))
    }

    /// Whether the work must stop because of a command from the election.
    pub(super) fn apply_command(&mut self, order: Option<GateCommand>) -> Option<(EndReason, Limit)> {
        let now = clock::now().at;
        match order {
            Some(GateCommand::Close(reason, done)) => {
                self.closing.push(done);
                Some((reason, Limit::of(reason, &self.claim, now, self.drain_timeout)))
            }
            // The election closes a gate before it opens it again.
            Some(GateCommand::Open(_)) => None,
            // The election has ended without waiting for this gate.
            None => Some((
                EndReason::Resigned,
                Limit::of(EndReason::ClockStood, &self.claim, now, Duration::ZERO),
            )),
        }
    }

    /// How long killed processes may take to exit before that is logged.
    pub(super) fn exit_timeout(&self) -> Duration {
        self.claim.until.leader_elapsed(self.claim.hard) / EXIT_TIMEOUT_PART
    }
}

/// The claim of `term`, if work may still start under it. Seals a claim whose soft deadline has passed.
pub(super) fn usable_claim(link: &ElectionLink, term: Term, now: Now) -> Option<Claim> {
    let leadership = link.leadership();
    let is_current = |claim: &Claim| claim.term == term && claim.leads_before_soft(now.at);
    // A late renewal would leave a leader whose work never starts.
    if leadership.claim()?.term == term && leadership.seal_past_soft(now) == StopDecision::RanOut {
        link.report(Report::RanOut(term));
    }
    leadership.claim().filter(is_current)
}

fn log_deadlines(election: &str, claim: &Claim, now: Moment, reason: &'static str) {
    let left_ms = |deadline: Moment| whole_ms(deadline.observer_elapsed(now));
    tracing::debug!(
        election,
        term = claim.term,
        reason,
        stop_in_ms = left_ms(claim.soft),
        kill_in_ms = left_ms(claim.hard),
        "deadlines of the work, unless the lease is renewed"
    );
}
