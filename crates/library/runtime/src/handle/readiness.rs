//! Whether a candidate can take part. Others see this as its readiness.

use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_proto::{ListStage, Moment, VoterSet, quorum_of};

use super::{ElectionHandle, WorkRecord};
use crate::observed::Observations;

/// A command that crashes at start ends sooner than this.
const STEADY_AFTER: Duration = Duration::from_secs(3);

impl ElectionHandle {
    /// Whether this candidate can take part: a quorum of voters has responded once, and it is not ending, stuck,
    /// preparing or unhealthy.
    #[must_use]
    pub fn is_able(&self) -> bool {
        self.shared.able.load(Ordering::Relaxed)
            && !self.is_ending()
            && !self.is_stuck()
            && !self.is_preparing()
            && !self.is_unhealthy()
    }

    /// The voters that count for [`Self::is_able`]. Before a change, new voters count only once they can vote: a rollout
    /// must not replace the leader by a candidate that cannot be elected yet.
    pub(super) fn voters_usable(&self, observations: &Observations) -> VoterSet {
        let list = self.shared.candidate_info.voters.list();
        let added = if list.version().stage == ListStage::Former { list.added() } else { VoterSet::EMPTY };
        observations.voters_answering().without(added.among(observations.voters_joining()))
    }

    /// Cause and remedy, if this candidate has `formerVoters` and lacks a majority of the new list.
    #[must_use]
    pub fn new_list_obstacle(&self) -> Option<String> {
        let lists = &self.shared.candidate_info.voters;
        let observations = self.observations();
        let list = lists.list();
        let usable = self.voters_usable(&observations);
        if list.former().is_empty() || list.is_present_majority(usable) {
            return None;
        }
        let names = |voters: VoterSet| lists.sorted(voters).join(",");
        let present = list.present();
        let answering = observations.voters_answering();
        let cause = if list.is_present_majority(answering) {
            format!(
                "waiting for {} to join, which takes up to a ttl",
                names(present.among(answering).without(usable))
            )
        } else {
            format!(
                "no answer from {}; run `quorate check` with this configuration",
                names(present.without(answering))
            )
        };
        let needed = quorum_of(present.len());
        Some(format!(
            "with formerVoters a candidate also needs {needed} of the new list {}: {cause}",
            names(present)
        ))
    }

    /// Whether the process is ending.
    #[must_use]
    pub fn is_ending(&self) -> bool {
        self.shared.draining.load(Ordering::Relaxed)
    }

    /// Records that the process is ending: see [`Self::is_ending`].
    pub fn drain(&self) {
        self.shared.draining.store(true, Ordering::Relaxed);
    }

    /// Whether the work of a leadership has ended, and a gate has not closed in time. The lease is not renewed then.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        self.shared.stuck.load(Ordering::Relaxed)
    }

    /// See [`Self::is_stuck`].
    pub fn set_stuck(&self, is_stuck: bool) {
        self.shared.stuck.store(is_stuck, Ordering::Relaxed);
    }

    /// Whether it does not campaign because its work could not begin yet.
    pub(crate) fn is_preparing(&self) -> bool {
        self.shared.preparing.load(Ordering::Relaxed)
    }

    /// While this is set, the candidate shows that its work cannot begin yet.
    pub fn set_preparing(&self, is_preparing: bool) {
        self.shared.preparing.store(is_preparing, Ordering::Relaxed);
    }

    /// Whether it does not campaign because its worker fails its health check.
    #[must_use]
    pub fn is_unhealthy(&self) -> bool {
        self.shared.unhealthy.load(Ordering::Relaxed)
    }

    pub(crate) fn set_unhealthy(&self, is_unhealthy: bool) {
        self.shared.unhealthy.store(is_unhealthy, Ordering::Relaxed);
    }

    /// Whether its work has failed, and is not tried again here yet.
    #[must_use]
    pub fn has_failed_work(&self, now: Moment) -> bool {
        now.boot_ns() < self.shared.failed_until_boot_ns.load(Ordering::Relaxed)
            || self.term(now) == Some(self.shared.failed_term.load(Ordering::Relaxed))
    }

    /// Whether its work has failed, and was not to be tried again here at some time since then.
    pub(crate) fn has_failed_since(&self, since: Moment) -> bool {
        since.boot_ns() < self.shared.failed_until_boot_ns.load(Ordering::Relaxed)
    }

    /// Records that the command of this term has failed.
    pub fn term_failed(&self, term: quorate_proto::Term) {
        self.shared.failed_term.store(term, Ordering::Relaxed);
    }

    /// Records that the work failed, and is not tried again here before `until`.
    pub fn work_failed(&self, until: Moment) {
        self.shared.failed_until_boot_ns.store(until.boot_ns(), Ordering::Relaxed);
    }

    /// Records that this candidate runs a command while it leads.
    pub fn expect_work(&self) {
        self.observations().work.get_or_insert_with(|| Box::new(WorkRecord::new()));
        self.shared.is_work_untried.store(true, Ordering::Relaxed);
    }

    /// Records that the command has ended well.
    pub fn work_succeeded(&self) {
        self.shared.is_work_untried.store(false, Ordering::Relaxed);
    }

    /// Whether the command may still crash at start: since the process began it has not ended well here, and no leader
    /// has renewed its lease for a few seconds. False once a pause, or what makes this candidate inert, has kept it from
    /// finding out.
    #[must_use]
    pub fn has_untried_work(&self, now: Moment) -> bool {
        if !self.shared.is_work_untried.load(Ordering::Relaxed) {
            return false;
        }
        let observations = self.observations();
        let steady = match self.claim().filter(|claim| claim.holds(now)) {
            Some(claim) => now.observer_elapsed(claim.since),
            // A crashed leader is shown as one until its lease is over.
            None => observations
                .observed
                .as_ref()
                .zip(observations.leader_since)
                .map_or(Duration::ZERO, |(observed, since)| observed.last_seen_alive.observer_elapsed(since)),
        };
        let is_tried = steady >= STEADY_AFTER
            || observations.operator_state.pause.is_some()
            || observations.inert_reason.is_some();
        self.shared.is_work_untried.fetch_and(!is_tried, Ordering::Relaxed);
        !is_tried
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CandidateInfo;
    use crate::observed::ObservedLeader;
    use quorate_host::clock;
    use quorate_proto::{Ballot, Now};

    #[test]
    fn a_leader_that_does_not_renew_does_not_show_that_the_command_works() {
        let ttl = Duration::from_secs(10);
        let now = clock::now();
        let handle = ElectionHandle::new(CandidateInfo::example("orders", ttl), now);
        handle.expect_work();
        let after = |seconds| Now { at: now.at.plus(Duration::from_secs(seconds)), ..now };
        let seen = |last_seen_alive: Moment| {
            let leader = handle.candidate_info().leading(7);
            Some(ObservedLeader { ballot: Ballot(7), leader, last_seen_alive, ttl, member: None })
        };
        handle.observe(now, seen(now.at));
        assert!(handle.has_untried_work(after(5).at), "it may have crashed");
        handle.observe(after(5), seen(after(5).at));
        assert!(!handle.has_untried_work(after(5).at));
    }
}
