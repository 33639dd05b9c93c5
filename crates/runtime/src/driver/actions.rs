//! Carries out the core's actions: one function for each, and one log line for each transition.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use quorate_proto::{
    Action, Ballot, Cooldown, EndReason, Event, FORMAT, Mismatch, Moment, Now, Operation, RecordLocation,
    RecordVersion, RequestId, ResetKind, TRUST_REMEDY, Term, VoterIndex, VoterRequest, VoterResponse,
    VoterSet, trust_of_format, whole_ms,
};

use crate::control::ForeignRecord;
use crate::driver::{Driver, InertSetting, LatestAttempt, Releasing, WorkState};
use crate::events::{HolderInfo, rfc3339};
use crate::handle::LeaderChange;
use crate::in_flight::{CompletedRequest, SentRequest};
use crate::metrics_sink::{AttemptResult, MetricEvent, OperationKind, end_word, reset_word};
use crate::observed::{CandidateActivity, ObservedLeader};
use crate::port::{VoterPort, Work};
use crate::predecessor::ObservedRecord;
use crate::status::InertReason;

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    /// Carries out an action. Returns the operation if it is a request to a voter.
    pub(super) fn act(&mut self, now: Now, action: &Action) -> Option<OperationKind> {
        match *action {
            // The lease has to expire (protocol.md rule 10). For the core these requests are lost.
            Action::Ask {
                request: VoterRequest { operation: Operation::Confirm { .. } | Operation::Grant { .. }, .. },
                ..
            } if self.handle.is_stuck() => {}
            Action::Ask { id, voter, ref request } if self.is_needless(voter, &request.operation) => {
                let response = VoterResponse::Silent;
                self.follow_ups.push_back(Event::Response { id, received: now.at, response });
            }
            Action::Ask { id, voter, ref request } => {
                return Some(self.ask(now, id, voter, request));
            }
            Action::Elected { term, until, took } => self.elected(now, term, until, took),
            Action::Extended { until } => self.extended(now, until),
            Action::StopWork { reason } => self.stop_work(now, reason),
            Action::Ended { term, reason } => self.ended(now, term, reason),
            Action::AttemptFailed => {
                self.metrics_sink.note(MetricEvent::Attempt(AttemptResult::Failed));
                self.handle.set_activity(CandidateActivity::Observing);
                tracing::debug!(election = %self.handle.candidate_info().election, "attempt failed");
            }
            Action::Verified { request, term } => self.verified(now.at, request, term),
            Action::EpochReset { kind, floor } => self.epoch_reset(now, kind, floor),
            Action::Halted { kind } => {
                self.is_halted = true;
                self.handle.set_inert_reason(Some(InertReason::Halted));
                self.handle.remember(now, "halted", None, reset_word(kind));
                tracing::error!(election = %self.handle.candidate_info().election, kind = reset_word(kind),
                    "halted: a majority of voters lost their data, and onEpochReset is halt; \
                     to begin a new epoch stop all candidates, run `quorate reset`, and start them");
            }
            Action::Inert(mismatch) => self.inert(now, mismatch),
            Action::TtlsApart { theirs } => self.ttls_apart(now, theirs),
        }
        None
    }

    fn ask(&mut self, now: Now, id: RequestId, voter: VoterIndex, request: &VoterRequest) -> OperationKind {
        let shared = |memory| self.in_flight.share_poll(voter, memory, self.timing.observe_interval);
        if matches!(request.operation, Operation::Observe { .. })
            && let Some(reading) =
                self.core.shares_poll(voter).map_or_else(|| self.reading_instead_of_poll(voter), shared)
        {
            let response = VoterResponse::Unchanged(reading);
            self.follow_ups.push_back(Event::Response { id, received: now.at, response });
            return OperationKind::Observe;
        }
        if let Operation::Grant { ballot, .. } = request.operation
            && self.attempt.as_ref().is_none_or(|attempt| attempt.ballot != ballot)
        {
            let who = self.describe(now);
            self.attempt = Some(LatestAttempt { ballot, begun: now.at, who, granted: VoterSet::EMPTY });
            self.predecessor.attempted(ballot);
            if self.leading_term.is_none() {
                self.handle.set_activity(CandidateActivity::Electing);
            }
        }
        let over = match request.operation {
            Operation::Grant { seen: RecordVersion { holder, released: true, .. }, .. } => holder,
            _ => None,
        };
        let who = self.attempt.as_ref().map_or_else(|| Arc::from("{}"), |attempt| Arc::clone(&attempt.who));
        let operation = OperationKind::from(&request.operation);
        let after = self.may_wait(voter, request);
        let at = now.at.plus(after.unwrap_or_default());
        self.in_flight.send(SentRequest { id, voter, operation, at, over }, *request, who, after);
        operation
    }

    /// What voters store about this candidate. `since` is the beginning of the attempt.
    fn describe(&self, now: Now) -> Arc<str> {
        let info = self.handle.candidate_info();
        let who = HolderInfo {
            identity: Some(info.identity.clone()),
            cluster: info.cluster.clone(),
            namespace: info.namespace.clone(),
            node: info.node.clone(),
            address: info.address.clone(),
            since: Some(rfc3339(now.wall_us)),
            member: self.member,
            lists: Some(info.voters.text())
                .filter(|_| !info.voters.list().former().is_empty())
                .map(str::to_owned),
        };
        serde_json::to_string(&who).map_or_else(|_| Arc::from("{}"), Arc::from)
    }

    fn elected(&mut self, now: Now, term: Term, until: Moment, took: Duration) {
        let (why, leaderless) = self.predecessor.succeeded(now.at);
        self.leading_term = Some(term);
        self.ran_out = false;
        self.work_state = WorkState::Running;
        if let Some(leaderless) = leaderless {
            self.handle.note_gap(term, leaderless);
        }
        self.handle.elected(now, term, until, why);
        self.work.start(term);
        self.metrics_sink.note(MetricEvent::Attempt(AttemptResult::Won));
        self.metrics_sink.note(MetricEvent::Elected(why));
        if let Some(took) = leaderless {
            self.metrics_sink.note(MetricEvent::FailedOver { kind: why, took });
        }
        let (took_ms, validity_ms) = (milliseconds(took), whole_ms(until.observer_elapsed(now.at)));
        tracing::info!(election = %self.handle.candidate_info().election, term, reason = why.word(), took_ms, validity_ms,
            "elected");
    }

    fn extended(&mut self, now: Now, until: Moment) {
        let Some(before) = self.handle.claim() else { return };
        if let Some((took, headroom)) = self.renewals.landed(now.at, before.until, until) {
            self.metrics_sink.note(MetricEvent::Renewed { took, headroom });
        }
        let Some(claim) = self.handle.extended(now, until) else { return };
        if claim.sealed && !before.sealed {
            // Past `hard` watchers count this leadership as over. It must not come back under the same term.
            tracing::warn!(election = %self.handle.candidate_info().election, term = claim.term,
                "a renewal was acknowledged too late to continue: handing over");
            self.resigning.get_or_insert(Cooldown::For(Duration::ZERO));
            self.follow_ups.push_back(Event::Resign { cooldown: Cooldown::For(Duration::ZERO) });
        } else if !before.leads_before_soft(now.at) && !claim.sealed {
            tracing::info!(election = %self.handle.candidate_info().election, term = claim.term, "no longer in jeopardy: a renewal was acknowledged");
        }
    }

    fn verified(&mut self, now: Moment, request: u64, term: Option<Term>) {
        let margin = self.handle.candidate_info().margins.fence_margin;
        self.rounds.answered(request, term, |term, at_most| self.core.promise(now, term, at_most, margin));
        if let Some(request) = self.rounds.begin(now, self.timing.voter_timeout * 2) {
            self.follow_ups.push_back(Event::Verify { request });
        }
    }

    fn stop_work(&mut self, now: Now, reason: EndReason) {
        if !matches!(self.work_state, WorkState::Running) {
            return;
        }
        let reason = self.as_told(reason);
        let mut stop = self.work.stop(reason);
        match stop.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(()) => {
                self.note_work_stopped(now, reason);
                self.follow_ups.push_back(Event::WorkStopped);
            }
            Poll::Pending => {
                self.handle.give_up(now, reason);
                self.work_state = WorkState::Stopping(stop, reason);
            }
        }
    }

    /// Withdraws the claim, unless a promise delays the release: for others that is work that takes longer to stop.
    pub(super) fn note_work_stopped(&mut self, now: Now, reason: EndReason) {
        self.work_state = WorkState::Idle;
        let Some(left) = self.core.promise_left(now.at) else {
            self.handle.withdraw(now, reason);
            return;
        };
        self.handle.give_up(now, reason);
        tracing::info!(election = %self.handle.candidate_info().election, term = self.leading_term.or(self.unsettled),
            left_ms = whole_ms(left),
            "keeping the lease for the time that /verify has promised; callers can ask for less with forMs");
    }

    /// For the core, a leader that ran out of time resigns; for people, it lost its leadership.
    fn as_told(&self, reason: EndReason) -> EndReason {
        if self.ran_out && reason == EndReason::Resigned { EndReason::Lapsed } else { reason }
    }

    fn ended(&mut self, now: Now, term: Term, reason: EndReason) {
        let reason = self.as_told(reason);
        self.handle.withdraw(now, reason);
        self.leading_term = None;
        if let Some(attempt) = &self.attempt {
            self.predecessor.was_ourselves(attempt.ballot, now.at, reason == EndReason::Resigned);
        }
        self.unsettled = Some(term);
        if self.renewals.ended() && reason != EndReason::Resigned {
            self.metrics_sink.note(MetricEvent::RenewalFailed);
        }
        self.metrics_sink.note(MetricEvent::Ended(reason));
        let election = &self.handle.candidate_info().election;
        match reason {
            EndReason::Resigned => {
                tracing::info!(%election, term, "releasing");
                self.releasing = self.attempt.as_ref().map(|attempt| Releasing::new(term, attempt.ballot));
            }
            _ => {
                tracing::warn!(%election, term, reason = end_word(reason), "lost");
            }
        }
        self.stop_work(now, reason);
        self.note_resigned();
    }

    /// If a resignation was requested and the leadership is over, shows that this candidate does not campaign.
    pub(super) fn note_resigned(&mut self) {
        if self.leading_term.is_some() {
            return;
        }
        match self.resigning.take() {
            Some(Cooldown::ForGood) => self.handle.set_activity(CandidateActivity::Resigned(None)),
            Some(Cooldown::For(pause)) if !pause.is_zero() => {
                self.handle.set_activity(CandidateActivity::Resigned(Some(
                    quorate_host::clock::now().at.plus(pause),
                )));
            }
            Some(Cooldown::For(_)) | None => {}
        }
    }

    fn epoch_reset(&mut self, now: Now, kind: ResetKind, floor: Term) {
        let mut shown = (0..self.handle.candidate_info().voters.names().len())
            .filter_map(|voter| self.core.voter(voter).observation);
        if kind == ResetKind::First && shown.any(|shown| shown.location == RecordLocation::Memory) {
            tracing::info!(election = %self.handle.candidate_info().election, floor,
                "upgrade: the voters begin to store format 2; their data is kept");
            return;
        }
        self.metrics_sink.note(MetricEvent::EpochReset(kind));
        self.handle.remember(now, "epoch-reset", None, reset_word(kind));
        let election = &self.handle.candidate_info().election;
        match kind {
            ResetKind::First => tracing::info!(%election, floor, "first epoch: the voters had no data"),
            ResetKind::Forgotten => tracing::warn!(%election, kind = reset_word(kind), floor,
                "epoch reset: a majority of voters lost their data; started a new epoch above the highest known term"),
            ResetKind::Unreadable => tracing::warn!(%election, kind = reset_word(kind), floor,
                "epoch reset: a voter lost its data, and too few others can be reached to tell the highest term; started a new \
                 epoch above the highest known one"),
        }
    }

    fn inert(&mut self, now: Now, mismatch: Option<Mismatch>) {
        let inert = mismatch.map(InertSetting::from);
        if std::mem::replace(&mut self.inert, inert) == inert {
            return;
        }
        let election = &self.handle.candidate_info().election;
        self.found(None);
        match mismatch {
            None => tracing::info!(%election, "no longer inert"),
            Some(Mismatch::Electorate { voter }) => self.log_foreign_record(now, voter),
            Some(Mismatch::Ttl { voter, theirs, ours }) => self.log_rarely(("lock", "ttl"), now.at, || {
                let (name, theirs_ms, ours_ms) =
                    (self.voter_health.name(voter), whole_ms(theirs), whole_ms(ours));
                tracing::error!(%election, voter = name, theirs_ms, ours_ms,
                    "inert: timing.ttl differs from the leader's ttl by more than a factor of two; change it in smaller steps");
            }),
        }
        let inert_reason = mismatch.map(|mismatch| match mismatch {
            Mismatch::Electorate { voter } if self.voter_health.foreign_format(voter).is_some() => {
                InertReason::Format
            }
            Mismatch::Electorate { .. } => InertReason::Electorate,
            Mismatch::Ttl { .. } => InertReason::Ttl,
        });
        self.handle.set_inert_reason(inert_reason.or_else(|| self.is_halted.then_some(InertReason::Halted)));
        self.handle.remember(now, "inert", None, inert_reason.map_or("ended", InertReason::word));
    }

    fn ttls_apart(&self, now: Now, theirs: Duration) {
        let (theirs_ms, ours_ms) = (whole_ms(theirs), whole_ms(self.timing.ttl));
        self.log_rarely(("lock", "former ttl"), now.at, || {
            tracing::warn!(election = %self.handle.candidate_info().election, theirs_ms, ours_ms,
                "the last holder's ttl differs from this candidate's by more than a factor of two, so a loss of data \
                 at a voter may give two holders; use one ttl for this name");
        });
    }

    /// Reports a record that other candidates wrote for other voters or in another format, and logs the remedy.
    fn log_foreign_record(&self, now: Now, voter: VoterIndex) {
        let election = &self.handle.candidate_info().election;
        let name = self.voter_health.name(voter);
        let (format, ours) = (self.voter_health.foreign_format(voter), self.core.trust_servers());
        if let Some(theirs) = format.and_then(trust_of_format).filter(|&theirs| theirs != ours) {
            self.found(Some(ForeignRecord::Trust { theirs, ours }));
            self.log_rarely(("lock", "format"), now.at, || {
                tracing::error!(%election, voter = name,
                    "inert: this voter's data was written with trustServers: {theirs}, and this candidate has {ours}; {TRUST_REMEDY}");
            });
            return;
        }
        if let Some(theirs) = format {
            self.found(Some(ForeignRecord::Format(theirs.to_owned())));
            self.log_rarely(("lock", "format"), now.at, || {
                tracing::error!(%election, voter = name, theirs, ours = FORMAT,
                    "inert: this voter's record has the format of another version of Quorate; run one version everywhere");
            });
            return;
        }
        let theirs = self.voter_health.electorate(voter).unwrap_or("unreadable");
        let ours = self.handle.candidate_info().voters.electorate();
        self.found(Some(ForeignRecord::Voters(theirs.to_owned())));
        self.log_rarely(("lock", "electorate"), now.at, || {
            tracing::error!(%election, voter = name, theirs, ours,
                "inert: this voter's record belongs to another list of voters; `quorate status` with this \
                 configuration says which list to configure, also in a change of voters. To discard that list, stop its \
                 candidates and run `quorate reset` with the configured one");
        });
    }

    /// Notes which other candidate leads, and whether it still renews its lease.
    pub(super) fn watch_leader(&mut self, now: Now, answered: &CompletedRequest, renewed: bool) {
        if self.leading_term.is_some() {
            return;
        }
        let is_another = |&(ballot, ..): &(Ballot, Term, VoterIndex)| !self.predecessor.is_own(ballot);
        let leader = self.core.observed_leader(now.at).filter(is_another);
        if let VoterResponse::Observed(observation) = &answered.reply.response {
            let (voter, received) = (answered.sent.voter, answered.reply.received);
            let ballot = leader.map(|(ballot, ..)| ballot);
            self.predecessor.observed(ballot, ObservedRecord { voter, observation, received, renewed });
        }
        if let Some((ballot, ..)) = leader
            && let Some(renewal) = self.core.last_renewal(ballot)
        {
            self.predecessor.renewed_by(ballot, renewal);
        }
        let observed = leader.and_then(|(ballot, term, voter)| {
            let who = self.voter_health.who(voter).map(HolderInfo::parse).unwrap_or_default();
            let (member, leader) = (who.member, who.leading(term));
            let ttl = self.core.voter(voter).observation.and_then(|seen| seen.ttl);
            let last_sign = self.predecessor.last_sign(ballot)?;
            let ttl = ttl.unwrap_or(self.timing.ttl);
            Some(ObservedLeader { ballot, leader, last_sign, ttl, member })
        });
        let observed = observed.filter(|leader| leader.is_live(now.at));
        let ballot = observed.as_ref().map(|leader| leader.ballot);
        let change = self.handle.observe(now, observed);
        let election = &self.handle.candidate_info().election;
        let until = || self.handle.leased_until(now);
        match change {
            LeaderChange::None => {}
            LeaderChange::To(leader) => tracing::info!(%election, term = leader.term,
                leader = leader.identity.as_deref().unwrap_or("unknown"), until = until(), "leader changed"),
            LeaderChange::ToNobody => tracing::info!(%election, "no leader is seen"),
        }
        // A lock logs this wait as a warning.
        if !self.is_lock
            && ballot.is_some_and(|ballot| self.predecessor.falls_silent(ballot, now.at))
            && let Some(leader) = self.handle.leader(now.at)
        {
            let name = leader.identity.as_deref().unwrap_or("unknown");
            tracing::info!(%election, term = leader.term, leader = name, until = until(),
                "waiting: the leader does not renew its lease, and may have crashed; nobody else can lead before the lease ends");
        }
    }
}

/// For people, rounded to a microsecond.
fn milliseconds(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 1e6).round() / 1e3
}
