//! This candidate's own leadership: publishes the claim (its term and deadlines), starts and stops the work,
//! and logs each transition.

use std::task::{Context, Poll, Waker};
use std::time::Duration;

use quorate_proto::{Candidate, EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::Claim;

use super::diagnostics::renewal_evidence::RenewalEvidence;
use super::diagnostics::renewal_metrics::Renewals;
use super::diagnostics::reporter::{Reporter, milliseconds};
use super::follow_ups::FollowUp;
use crate::report::history::Cause;
use crate::report::history::meaning::explain;
use crate::report::metrics_sink::{AttemptResult, ElectionReason, MetricEvent, end_reason_str};
use crate::work::{BoxFuture, Work};

pub(super) struct Leadership<W> {
    work: W,
    work_state: WorkState,
    /// How long the work may take to stop when the process ends.
    drain_timeout: Duration,
    /// The current term, set from `Action::Elected` until `Action::Ended`.
    term: Option<Term>,
    /// The term of an ended leadership whose release has yet to be reported as acknowledged or timed out at
    /// every voter.
    releasing_term: Option<Term>,
    /// Whether a resignation was requested, until the leadership has ended.
    is_resigning: bool,
    /// Whether the leadership is ending because its soft deadline has passed, instead of on request.
    missed_soft_deadline: bool,
    renewals: Renewals,
    pub(super) evidence: RenewalEvidence,
}

enum WorkState {
    /// The work has not started, or has stopped.
    Idle,
    /// The work has started, and has not been asked to stop.
    Running,
    /// The work was asked to stop for the given reason. The future completes when the work has stopped.
    Stopping(BoxFuture<()>, EndReason),
}

#[derive(Clone, Copy)]
pub(super) struct ElectionWin {
    pub(super) term: Term,
    /// When the leadership's validity ends unless the lease is renewed.
    pub(super) until: Moment,
    pub(super) took: Duration,
    pub(super) reason: ElectionReason,
    /// How long the election had no leader, if known.
    pub(super) gap: Option<Duration>,
}

impl<W: Work> Leadership<W> {
    pub(super) fn new(work: W, ttl: Duration, drain_timeout: Duration) -> Self {
        Self {
            work,
            work_state: WorkState::Idle,
            drain_timeout,
            term: None,
            releasing_term: None,
            is_resigning: false,
            missed_soft_deadline: false,
            renewals: Renewals::new(ttl),
            evidence: RenewalEvidence::default(),
        }
    }

    pub(super) fn term(&self) -> Option<Term> {
        self.term
    }

    pub(super) fn is_leading(&self) -> bool {
        self.term.is_some()
    }

    /// Whether this candidate leads, or is still releasing the lease of its last leadership.
    pub(super) fn has_lease(&self) -> bool {
        self.term.is_some() || self.releasing_term.is_some()
    }

    pub(super) fn is_resigning(&self) -> bool {
        self.is_resigning
    }

    /// Whether the work runs, and nobody has asked to end the leadership.
    pub(super) fn is_steady(&self) -> bool {
        matches!(self.work_state, WorkState::Running) && !self.is_resigning
    }

    pub(super) fn is_work_idle(&self) -> bool {
        matches!(self.work_state, WorkState::Idle)
    }

    pub(super) fn drain_timeout(&self) -> Duration {
        self.drain_timeout
    }

    /// Whether the release has to wait, for the work to stop or for the time that `/verify` has promised.
    pub(super) fn delays_release(&self, core: &Candidate) -> bool {
        !self.is_work_idle() || core.is_release_delayed_by_promise()
    }

    /// Takes the term of the last ended leadership, once nothing delays its release. Each term is returned
    /// once, even if the next leadership has already begun.
    pub(super) fn take_releasing_term(&mut self, core: &Candidate) -> Option<Term> {
        let is_over = self.is_leading() || !self.delays_release(core);
        self.releasing_term.take_if(|_| is_over)
    }

    pub(super) fn begin(&mut self, now: Now, win: ElectionWin, reporter: &Reporter) {
        let ElectionWin { term, until, took, reason, gap } = win;
        self.term = Some(term);
        self.missed_soft_deadline = false;
        self.work_state = WorkState::Running;
        self.evidence.record_election(until, reporter.handle.candidate_info(), now.at);
        if let Some(gap) = gap {
            reporter.handle.record_gap(term, gap);
        }
        reporter.record_unreleased(term);
        self.work.prepare(&Claim::new(
            term,
            now.at,
            now.wall_us,
            until,
            reporter.handle.candidate_info().margins,
        ));
        reporter.handle.elected(now, term, until, reason);
        self.work.start(term);
        reporter.count(MetricEvent::Attempt(AttemptResult::Won));
        reporter.count(MetricEvent::Elected(reason));
        if let Some(took) = gap {
            reporter.count(MetricEvent::FailedOver { kind: reason, took });
        }
        tracing::info!(election = %reporter.election(), term, reason = reason.word(),
            took_ms = milliseconds(took), validity_ms = whole_ms(until.observer_elapsed(now.at)), "elected");
    }

    /// Records the start of a renewal round, and counts an unfinished previous round as failed. Does nothing
    /// unless this candidate leads.
    pub(super) fn record_renewal_sent(&mut self, now: Moment, reporter: &Reporter) {
        if self.is_leading() && self.renewals.sent(now) {
            reporter.count(MetricEvent::RenewalFailed);
        }
    }

    /// Extends the leadership's deadlines after a renewal. Returns a handover if the renewal came too late to
    /// continue.
    pub(super) fn extend(&mut self, now: Now, until: Moment, reporter: &Reporter) -> Option<FollowUp> {
        let before = reporter.handle.claim()?;
        if let Some((took, headroom)) = self.renewals.on_acknowledged(now.at, before.until, until) {
            reporter.count(MetricEvent::Renewed { took, headroom });
        }
        let claim = reporter.handle.extended(now, until)?;
        self.evidence.record_renewal(until, claim.sealed, reporter.handle.candidate_info(), now.at);
        if claim.sealed && !before.sealed {
            reporter.handle.for_work().offer_cause(claim.term, Cause::Lapsed);
            self.missed_soft_deadline = true;
            // After the hard deadline, watchers consider the leadership over, so the term must not resume.
            tracing::warn!(election = %reporter.election(), term = claim.term,
                "a renewal was acknowledged too late to continue: handing over");
            self.is_resigning = true;
            return Some(FollowUp::HandOver);
        }
        if !before.is_before_soft_deadline(now.at) && !claim.sealed {
            tracing::info!(election = %reporter.election(), term = claim.term,
                "no longer in jeopardy: a renewal was acknowledged");
        }
        None
    }

    pub(super) fn begin_resigning(&mut self) {
        self.is_resigning = true;
    }

    pub(super) fn end_resigning(&mut self) {
        self.is_resigning = false;
    }

    /// Records that the soft deadline forces the next resignation, which is therefore reported as a loss.
    pub(super) fn record_soft_deadline_missed(&mut self) {
        self.missed_soft_deadline = true;
    }

    /// Asks running work to stop. The actions for which clients were promised time count as work. Returns a
    /// follow-up if the work stops at once. Otherwise [`Self::poll_work_stopped`] reports the stop later.
    pub(super) fn stop_work(
        &mut self,
        now: Now,
        reason: EndReason,
        core: &Candidate,
        reporter: &Reporter,
    ) -> Option<FollowUp> {
        if !matches!(self.work_state, WorkState::Running) {
            return None;
        }
        let reason = self.reported_reason(reason);
        let promises = reporter.handle.for_work().promises();
        promises.close();
        let stopped = self.work.stop(reason);
        let mut stop = Box::pin(async move {
            stopped.await;
            promises.passed().await;
        });
        if stop.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready() {
            self.record_work_stopped(now, reason, core, reporter);
            return Some(FollowUp::WorkStopped);
        }
        reporter.handle.give_up(now, reason);
        self.work_state = WorkState::Stopping(stop, reason);
        None
    }

    /// Polls for the work to finish stopping. Always pending if no stop is in progress.
    pub(super) fn poll_work_stopped(&mut self, context: &mut Context<'_>) -> Poll<EndReason> {
        match &mut self.work_state {
            WorkState::Stopping(stop, reason) => stop.as_mut().poll(context).map(|()| *reason),
            WorkState::Idle | WorkState::Running => Poll::Pending,
        }
    }

    /// Records that the work has stopped, and stops reporting this candidate as leader. If a promise of
    /// `/verify` still delays the release, the leadership is only closed to new work, so watchers see the
    /// work as still stopping.
    pub(super) fn record_work_stopped(
        &mut self,
        now: Now,
        reason: EndReason,
        core: &Candidate,
        reporter: &Reporter,
    ) {
        self.work_state = WorkState::Idle;
        let Some(left) = core.promised_time_remaining(now.at) else {
            self.withdraw(now, reason, reporter);
            return;
        };
        reporter.handle.give_up(now, reason);
        tracing::info!(election = %reporter.election(), term = self.term.or(self.releasing_term),
            left_ms = whole_ms(left),
            "keeping the lease for the time that /verify has promised; callers can ask for less with forMs");
    }

    /// Stops reporting this candidate as leader; the work may still run. Returns the reason that was
    /// reported.
    pub(super) fn end(&mut self, now: Now, term: Term, reason: EndReason, reporter: &Reporter) -> EndReason {
        let reason = self.reported_reason(reason);
        self.withdraw(now, reason, reporter);
        self.term = None;
        self.releasing_term = Some(term);
        if self.renewals.ended() && reason != EndReason::Resigned {
            reporter.count(MetricEvent::RenewalFailed);
        }
        reporter.count(MetricEvent::Ended(reason));
        let election = reporter.election();
        // A lock has no entry in the history.
        let recorded = || {
            let view = reporter.handle.view();
            view.steering.ended_term(term).map(|ended| explain(&ended.cause, ended.by.as_deref(), None))
        };
        if reason == EndReason::Resigned {
            tracing::info!(%election, term, cause = recorded(), "releasing");
        } else {
            let lapse_cause = self.lapse_cause(reason, reporter);
            let cause = recorded().unwrap_or_else(|| explain(&lapse_cause, None, None));
            tracing::warn!(%election, term, reason = end_reason_str(reason), cause,
                next = after_loss(&lapse_cause, reason), hint = quorate_host::cpu::throttling(), "lost");
        }
        reason
    }

    /// Stops reporting this candidate as leader, and records the cause. Returns `false` if that was done before.
    pub(super) fn withdraw(&self, now: Now, reason: EndReason, reporter: &Reporter) -> bool {
        reporter.handle.withdraw(now, reason, self.lapse_cause(reason, reporter)).is_some()
    }

    /// Why the lease has run out or was lost, if it has.
    fn lapse_cause(&self, reason: EndReason, reporter: &Reporter) -> Cause {
        if reason == EndReason::Lapsed && reporter.handle.view().work.is_stuck() {
            return Cause::Stuck;
        }
        self.evidence.cause(reason, reporter.handle.candidate_info().voters.names())
    }

    /// The end reason for logs and metrics. A missed deadline is a resignation to the core, but is reported
    /// as a lapsed lease.
    fn reported_reason(&self, reason: EndReason) -> EndReason {
        if self.missed_soft_deadline && reason == EndReason::Resigned { EndReason::Lapsed } else { reason }
    }
}

/// What happens after a lease was lost, for the log.
fn after_loss(cause: &Cause, reason: EndReason) -> &'static str {
    match cause {
        Cause::Stuck => "another candidate may lead now",
        _ if reason == EndReason::Lost => {
            "the work stops; voters that lost their data elect a leader again after about one TTL"
        }
        Cause::Voters { .. } => {
            "the work stops, and the next leader is a candidate that reaches a majority of voters"
        }
        _ => "the work stops, and the candidates elect a leader again",
    }
}
