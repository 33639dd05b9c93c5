//! Write access for the election's task, which publishes the leadership's term and deadlines, and the state
//! of the voters.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Ballot, EndReason, Moment, Now, Term, VoterIndex, end_reason_str};
use quorate_work_contract::{Claim, FailureCause, JobEnd};

use super::shared::latch_work_tried;
use super::{ElectionHandle, SharedState, SteeringHandle, WorkHandle};
use crate::admission::Admission;
use crate::control::cause_slot::EndCause;
use crate::control::inbox::Inbox;
use crate::report::events::{ElectionEventKind, EventReason, Leader};
use crate::report::history::{Cause, EndedTerm, Meaning, Succession};
use crate::report::metrics_sink::ElectionReason;
use crate::report::status::InertReason;
use crate::report::waiting::Wait;
use crate::state::ballot_store::BallotKeeper;
use crate::state::candidate_info::CandidateInfo;
use crate::state::observed::{CandidateActivity, ObservedLeader, VoterState};
use crate::state::view::ElectionView;

/// The only handle that can begin or extend a leadership. All other handles are created from this handle.
#[derive(Clone)]
pub struct DriverHandle(ElectionHandle);

/// Whether the leader has changed.
pub enum LeaderChange {
    /// There is no change of leader to report.
    None,
    /// The given candidate is the new leader.
    To(Leader),
    /// Nobody leads now.
    ToNobody,
}

impl DriverHandle {
    /// Creates the state of a standby that has no response from any voter yet.
    #[must_use]
    pub fn new(info: CandidateInfo, now: Now) -> Self {
        Self(ElectionHandle { shared: Arc::new(SharedState::new(info, now)) })
    }

    /// Connects the inbox, so that the first watcher can wake the election's task. Without watchers the task
    /// sets no timer just to publish events.
    pub(crate) fn with_inbox(self, inbox: Inbox) -> Self {
        self.shared.inbox.get_or_init(|| inbox);
        self
    }

    /// Sets the admission control that [`is_alive`](ElectionHandle::is_alive) consults, so that a task that
    /// is delayed by overload still counts as alive.
    pub fn set_admission(&self, admission: &Admission) {
        self.shared.admission.get_or_init(|| admission.clone());
    }

    pub(crate) fn ballot_keeper(&self) -> &BallotKeeper {
        &self.shared.ballot_keeper
    }

    /// Returns a read-only handle to the same election.
    #[must_use]
    pub fn for_reading(&self) -> ElectionHandle {
        self.0.clone()
    }

    /// The handle for the code that runs the work.
    #[must_use]
    pub fn for_work(&self) -> WorkHandle {
        WorkHandle(self.0.clone())
    }

    /// The handle for the steering crate, which manages pauses, switchovers and history.
    #[must_use]
    pub fn for_steering(&self) -> SteeringHandle {
        SteeringHandle(self.0.clone())
    }

    pub(crate) fn report_jeopardy(&self, now: Now) {
        self.shared.report_jeopardy(now);
    }

    /// Records a heartbeat of the election's task, for [`is_alive`](ElectionHandle::is_alive).
    pub(crate) fn record_heartbeat(&self, now: Moment) {
        self.shared.update(|view| view.heartbeat_boot_ns = now.boot_ns());
    }

    /// Sets the activity that the status reports.
    pub(crate) fn set_activity(&self, activity: CandidateActivity) {
        self.shared.update(|view| view.observations.activity = activity);
    }

    /// Records how long the election had no leader before `term`. Call this method before [`Self::elected`]
    /// publishes the event.
    pub(crate) fn record_gap(&self, term: Term, gap: Duration) {
        self.shared.update(|view| view.steering.gap = Some((term, gap)));
    }

    /// Records how the lease came free before `term`. Call this method before the term's first event is
    /// published.
    pub(crate) fn record_succession(&self, term: Term, succession: Succession) {
        self.shared.update(|view| view.steering.succession = Some((term, succession)));
    }

    /// Begins a leadership that is valid until `until`.
    pub fn elected(&self, now: Now, term: Term, until: Moment, why: ElectionReason) {
        let claim = Claim::new(term, now.at, now.wall_us, until, self.candidate_info().margins);
        if let Some(inbox) = self.shared.inbox.get() {
            inbox.begin_term(term);
        }
        self.shared.update(|view| {
            latch_work_tried(view, now.at);
            self.shared.set_claim(view, Some(claim));
            view.observations.begin_role(now);
            view.observations.promises.reopen();
            // Forget the previous leader: after a release notification, no poll has cleared these fields.
            (view.observations.observed, view.observations.leader_since) = (None, None);
            self.shared.publish(
                view,
                now,
                ElectionEventKind::Elected,
                Some(term),
                Some(EventReason::Elected(why)),
            );
        });
        self.shared.notify_deadlines();
    }

    /// Records a renewal. Returns the term with its new deadlines.
    #[expect(clippy::must_use_candidate, reason = "it is called for its effect")]
    pub fn extended(&self, now: Now, until: Moment) -> Option<Claim> {
        let claim = self.shared.update(|view| {
            latch_work_tried(view, now.at);
            let claim = view.claim.as_ref()?.extended(now.at, until, view.info.margins);
            self.shared.set_claim(view, Some(claim));
            if !claim.sealed && std::mem::take(&mut view.observations.is_jeopardy_reported) {
                self.shared.publish(
                    view,
                    now,
                    ElectionEventKind::Safe,
                    Some(claim.term),
                    Some(EventReason::Renewed),
                );
            }
            Some(claim)
        })?;
        self.shared.notify_deadlines();
        Some(claim)
    }

    /// Marks the leadership as ending: no work may begin any more, though the lease is still held.
    pub(crate) fn give_up(&self, now: Now, reason: EndReason) {
        if self.claim().is_some() {
            let unreported = self.shared.update(|view| self.shared.seal(view, now, reason));
            self.shared.notify_deadlines();
            self.shared.log_jeopardy(unreported, now.at);
        }
    }

    /// Stops reporting this candidate as leader, then notifies event subscribers. Returns the ended
    /// leadership's term and deadlines. `lapse_cause` is the cause if the lease has run out or is lost.
    #[expect(clippy::must_use_candidate, reason = "it is called for its effect")]
    pub fn withdraw(&self, now: Now, reason: EndReason, lapse_cause: Cause) -> Option<Arc<Claim>> {
        let kind =
            if reason == EndReason::Resigned { ElectionEventKind::Released } else { ElectionEventKind::Lost };
        let claim = self.shared.update(|view| {
            latch_work_tried(view, now.at);
            let claim = view.claim.clone()?;
            // Skip locks, which keep no history. Only elections have `steering` set.
            if let (Some(inbox), Some(_)) = (self.shared.inbox.get(), self.shared.steering.get()) {
                self.shared.record_lapse(&claim, now.at);
                if reason != EndReason::Resigned {
                    inbox.offer_cause(Some(claim.term), Cause::Lapsed.into());
                }
                let passed = inbox.end_term();
                debug_assert!(passed.is_some(), "term {} has ended without a cause", claim.term);
                let mut end = passed.unwrap_or(Cause::Resigned.into());
                if end.cause == Cause::Lapsed {
                    end.cause = lapse_cause;
                }
                view.steering.ended = Some(Arc::new(ended_term(view, &claim, now, reason, end)));
            }
            if !claim.holds(now.at) {
                view.observations.mark_polls_outdated();
            }
            self.shared.set_claim(view, None);
            view.observations.begin_role(now);
            self.shared.publish(view, now, kind, Some(claim.term), Some(EventReason::Ended(reason)));
            Some(claim)
        })?;
        self.shared.notify_deadlines();
        Some(claim)
    }

    /// Stores what is known about a voter. Returns whether a quorum of voters responds.
    #[expect(clippy::must_use_candidate, reason = "it is called for its effect")]
    pub fn set_voter(&self, voter: VoterIndex, state: VoterState) -> bool {
        let all = self.candidate_info().voters.list();
        let list = all.for_leases();
        self.shared.update(|ElectionView { observations, has_reached_quorum, .. }| {
            observations.set_voter(voter, state);
            let is_quorate = list.is_quorum(observations.responding_voters());
            observations.no_quorum_since =
                (!is_quorate).then(|| observations.no_quorum_since.unwrap_or_else(|| clock::now().at));
            // Responding voters are distinct servers, so nothing below can change the flag then.
            if is_quorate && *has_reached_quorum {
                return true;
            }
            if list.is_quorum(observations.usable_voters(all)) {
                *has_reached_quorum = true;
            } else if !list.is_quorum(observations.distinct_voters()) {
                // Too many voters are the same server, so the earlier quorum was not real. A duplicate is
                // detected only after the server has responded under both names.
                *has_reached_quorum = false;
            }
            is_quorate
        })
    }

    /// Updates until when a voter holds this leader's lease. Cheaper than [`Self::set_voter`] after a
    /// renewal.
    pub(crate) fn set_held_until(&self, voter: VoterIndex, until: Option<Moment>) {
        self.shared.update(|view| view.observations.set_held_until(voter, until));
    }

    /// Stores which other candidate leads, according to the voters.
    #[expect(clippy::must_use_candidate, reason = "it is called for its effect")]
    pub fn observe(&self, now: Now, observed: Option<ObservedLeader>) -> LeaderChange {
        self.shared.update(|view| {
            let is_change = !view.observations.is_same_leader(observed.as_ref());
            if is_change {
                latch_work_tried(view, now.at);
                view.observations.leader_since = observed.as_ref().map(|_| now.at);
            }
            view.observations.observed = observed.map(Box::new);
            if !is_change || view.holds(now.at) {
                return LeaderChange::None;
            }
            let leader = view.leader(now.at);
            let term = leader.as_ref().map(|leader| leader.term);
            self.shared.publish(view, now, ElectionEventKind::LeaderChanged, term, None);
            leader.map_or(LeaderChange::ToNobody, LeaderChange::To)
        })
    }

    /// Updates when the known leader last renewed. Returns `false` if the ballot or term differs from the
    /// known leader's, or the lease has ended. The caller must then use [`Self::observe`].
    pub(crate) fn refresh_observed_leader(
        &self,
        now: Moment,
        ballot: Ballot,
        term: Term,
        last_seen_alive: Moment,
    ) -> bool {
        self.shared.update(|view| match &mut view.observations.observed {
            Some(known) if (known.ballot, known.leader.term) == (ballot, term) => {
                known.last_seen_alive = last_seen_alive;
                known.is_live(now)
            }
            _ => false,
        })
    }

    pub(crate) fn set_inert_reason(&self, inert_reason: Option<InertReason>) {
        self.shared.update(|view| {
            latch_work_tried(view, clock::now().at);
            view.observations.inert_reason = inert_reason;
        });
    }

    pub(crate) fn set_wait(&self, wait: Option<Wait>) {
        self.shared.update(|view| view.observations.wait = wait.map(Box::new));
    }

    /// Adds a transition to `/status` without publishing an event on `/watch`.
    pub(crate) fn record_transition(
        &self,
        now: Now,
        event: &'static str,
        term: Option<Term>,
        reason: &'static str,
    ) {
        self.shared.update(|view| view.observations.record_transition(now, event, term, Some(reason)));
    }
}

impl Deref for DriverHandle {
    type Target = ElectionHandle;

    fn deref(&self) -> &ElectionHandle {
        &self.0
    }
}

/// The end of the leadership of `claim`, for the history.
fn ended_term(view: &ElectionView, claim: &Claim, now: Now, reason: EndReason, end: EndCause) -> EndedTerm {
    let term = claim.term;
    let job = view.work.job_end(term);
    let EndCause { cause, by, last_alive } = match (job, view.work.failure(term), &end.cause) {
        // A finished job keeps its result, even if the lease is lost afterwards.
        (Some(JobEnd::Completed), ..) => Cause::Completed.into(),
        (Some(JobEnd::Failed), failure, _) => Cause::from(failure.unwrap_or(FailureCause::Other)).into(),
        // `exec` shuts down whenever it has stopped its job, so the shutdown does not say why.
        (Some(JobEnd::Interrupted), failure, Cause::Shutdown | Cause::Resigned) => match failure {
            Some(FailureCause::HeldTooLong) => Cause::HeldTooLong.into(),
            Some(failure) => Cause::from(failure).into(),
            None => Cause::Interrupted.into(),
        },
        _ => end,
    };
    let word = match cause {
        Cause::Voters { .. } | Cause::Clock | Cause::StatusFile if reason != EndReason::Resigned => {
            end_reason_str(reason)
        }
        // Other hosts may repeat a job that has `failed`, but not one that was stopped halfway.
        Cause::Operator | Cause::StatusFile | Cause::Work { .. } if job == Some(JobEnd::Interrupted) => {
            Meaning::of(&Cause::Interrupted).word
        }
        _ => Meaning::of(&cause).word,
    };

    let ended_at = last_alive.map_or(claim.until, |at| at.earliest(claim.until));
    let late_us = u64::try_from(now.at.observer_elapsed(ended_at).as_micros()).unwrap_or(u64::MAX);
    let to_us = now.wall_us.saturating_sub(late_us);
    let run = view.work.run_result(term);
    EndedTerm {
        term,
        from_us: claim.since_wall_us,
        to_us,
        word,
        cause,
        by,
        run,
        started: view.steering.started,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_reports_untested_command_until_another_leader_is_seen_renewing() {
        let ttl = Duration::from_secs(10);
        let now = clock::now();
        let handle = DriverHandle::new(CandidateInfo::example("orders", ttl), now);
        handle.for_work().report(crate::WorkEvent::CommandExpected);
        let after = |seconds| Now { at: now.at.plus(Duration::from_secs(seconds)), ..now };
        let seen = |last_seen_alive: Moment| {
            let leader = handle.candidate_info().leading(7);
            Some(ObservedLeader { ballot: Ballot(7), leader, last_seen_alive, ttl, member: None })
        };
        handle.observe(now, seen(now.at));
        assert!(handle.view().has_untried_work(after(5).at), "it may have crashed");
        handle.observe(after(5), seen(after(5).at));
        assert!(!handle.view().has_untried_work(after(5).at));
    }

    #[test]
    fn command_counts_as_tested_after_long_leadership_unless_crashed_at_start() {
        let ttl = Duration::from_mins(10);
        for (crashes_after, is_untried) in
            [(None, false), (Some(ttl / 100), false), (Some(Duration::ZERO), true)]
        {
            let now = clock::now();
            let elected = Now { at: now.at.minus(crashes_after.unwrap_or_default()), ..now };
            let ended = Now { at: now.at.plus(ttl / 2), ..now };
            let handle = DriverHandle::new(CandidateInfo::example("orders", ttl), elected);
            handle.shared.update(|view| view.has_reached_quorum = true);
            handle.for_work().report(crate::WorkEvent::CommandExpected);
            handle.elected(elected, 7, now.at.plus(ttl), ElectionReason::Vacant);
            if crashes_after.is_some() {
                handle.for_work().report(crate::WorkEvent::Crashed(7, 1));
            }
            handle.withdraw(ended, EndReason::Resigned, Cause::Lapsed);
            assert_eq!(handle.view().has_untried_work(ended.at), is_untried, "{crashes_after:?}");
        }
    }
}
