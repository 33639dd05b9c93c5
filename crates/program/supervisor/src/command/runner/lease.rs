//! Tracks the lease of one term: postpones the kill timer with each renewal, and determines why and by when
//! the work must stop.

use std::rc::Rc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::{Claim, StopDecision};
use tokio::sync::{mpsc, oneshot};

use super::kill_deadline::KillDeadline;
use super::{ElectionLink, Report, Transition};
use crate::command::kill_timer::KillTimer;

/// The time from the hard deadline to the end of the lease, divided by this number, is how long killed
/// processes may survive before an error is logged. That is early enough to precede the timer that kills this
/// process.
const EXIT_TIMEOUT_DIVISOR: u32 = 4;

pub(super) struct Lease {
    link: Rc<ElectionLink>,
    drain_timeout: Duration,
    pub(super) term: Term,
    /// The latest deadlines seen for this term. They still apply after the election has ended the leadership.
    pub(super) claim: Claim,
    /// The senders that confirm to the election that the work has stopped, once no process acts for the term
    /// any more.
    pub(super) close_confirmations: Vec<oneshot::Sender<()>>,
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
        Some(Self { link: Rc::clone(link), drain_timeout, term, claim, close_confirmations: Vec::new() })
    }

    pub(super) fn apply_renewals(&mut self, kill_timer: &mut KillTimer, now: Moment) {
        let before = self.claim.until;
        if let Some(claim) = self.link.leadership().claim().filter(|claim| claim.term == self.term) {
            self.claim = claim;
        }
        if let Err(error) = kill_timer.arm(&self.claim, now) {
            tracing::error!(%error, "cannot set the timer that kills the command in time");
        }
        if self.claim.until != before {
            log_deadlines(&self.link.name(), &self.claim, now, "renewed");
        }
    }

    /// If the soft deadline has passed or the lease was given up, returns why the work must stop and when it
    /// is killed.
    pub(super) fn check_soft_deadline(
        &mut self,
        transitions: &mut mpsc::Receiver<Transition>,
        now: Now,
    ) -> Option<(EndReason, KillDeadline)> {
        match self.link.leadership().seal_past_soft_deadline(now) {
            StopDecision::MayContinue => return None,
            StopDecision::RanOut => self.link.report(Report::RanOut(self.term)),
            // The election has given up the lease. Use the reason from its `Close` if that is queued, but do
            // not wait for it.
            StopDecision::GivenUp => {
                if let Ok(transition) = transitions.try_recv() {
                    return self.apply_transition(Some(transition));
                }
            }
        }
        Some((EndReason::Lapsed, KillDeadline::at_hard_deadline(&self.claim)))
    }

    /// Handles an `Open` or `Close` message from the election. If the work must stop, returns the reason and
    /// the kill deadline.
    pub(super) fn apply_transition(
        &mut self,
        transition: Option<Transition>,
    ) -> Option<(EndReason, KillDeadline)> {
        let now = clock::now().at;
        match transition {
            Some(Transition::Close(reason, done)) => {
                self.close_confirmations.push(done);
                Some((reason, KillDeadline::for_end_reason(reason, &self.claim, now, self.drain_timeout)))
            }
            // Cannot happen: the election always sends `Close` before the next `Open`.
            Some(Transition::Open(_)) => None,
            // The election has ended without waiting for the work to stop, so kill the work at once.
            None => Some((
                EndReason::Resigned,
                KillDeadline::for_end_reason(EndReason::ClockStood, &self.claim, now, Duration::ZERO),
            )),
        }
    }

    /// How long killed processes may take to exit before an error is logged.
    pub(super) fn exit_timeout(&self) -> Duration {
        self.claim.until.leader_elapsed(self.claim.hard) / EXIT_TIMEOUT_DIVISOR
    }
}

/// The deadlines of `term`, if work may still start in that term. If the soft deadline has passed, ends the
/// leadership for good.
pub(super) fn usable_claim(link: &ElectionLink, term: Term, now: Now) -> Option<Claim> {
    let leadership = link.leadership();
    let is_current = |claim: &Claim| claim.term == term && claim.is_before_soft_deadline(now.at);
    // Make a missed soft deadline final. Otherwise a late renewal would keep this candidate leading although
    // its work never starts.
    if leadership.claim()?.term == term && leadership.seal_past_soft_deadline(now) == StopDecision::RanOut {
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
