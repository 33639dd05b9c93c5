//! A short status of each of many elections, without a full snapshot.

use std::time::Duration;

use quorate_proto::{Moment, Now, Term, whole_ms};
use serde::Serialize;

use super::directory::Directory;
use super::events::{Leader, rfc3339};
use super::handle::ElectionHandle;
use super::status::{Phase, Role};
use super::voter_change::{VoterChangeStatus, voter_change};
use crate::WorkState;

/// The `/status` document of a candidate that takes part in several elections. Each election also has a longer one.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SetStatus {
    identity: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<String>,
    ttl_ms: u64,
    quorum: usize,
    voters: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    voter_change: Option<VoterChangeStatus>,
    elections: Vec<Summary>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    election: String,
    role: Role,
    phase: Phase,
    term: Option<Term>,
    since: String,
    validity_remaining_ms: u64,
    leader: Option<Leader>,
    /// The state of the leader's work.
    #[serde(skip_serializing_if = "Option::is_none")]
    work: Option<WorkState>,
}

impl SetStatus {
    /// The status at `now`.
    #[must_use]
    pub fn new(directory: &Directory, now: Now) -> Self {
        let info = directory.candidate_info();
        Self {
            identity: info.identity.clone(),
            namespace: info.namespace.clone(),
            node: info.node.clone(),
            ttl_ms: whole_ms(info.ttl),
            quorum: info.quorum(),
            voters: info.voters.list().asked().len(),
            voter_change: voter_change(&info.voters),
            elections: directory
                .all()
                .iter()
                .map(|entry| entry.handle.summary(now, entry.leader_work(now.at)))
                .collect(),
        }
    }
}

impl ElectionHandle {
    fn summary(&self, now: Now, work: Option<WorkState>) -> Summary {
        let term = self.term(now.at);
        let since_us = self.observations().role_since_us;
        Summary {
            election: self.candidate_info().election.clone(),
            role: if term.is_some() { Role::Leader } else { Role::Standby },
            phase: self.phase(now.at),
            term,
            since: rfc3339(since_us),
            validity_remaining_ms: whole_ms(self.remaining(now.at)),
            leader: self.leader(now.at),
            work,
        }
    }

    /// How many voters count towards this candidate's validity at `now`.
    #[must_use]
    pub fn voters_held(&self, now: Moment) -> usize {
        self.observations().voters_held(self.list(), self.holds(now), now)
    }

    /// The number of the other member of the group that leads at `now`, as far as it is known.
    #[must_use]
    pub fn leading_member(&self, now: Moment) -> Option<u64> {
        self.observations().observed.as_ref().filter(|observed| observed.is_live(now))?.member
    }

    /// That member, and when a poll has last shown it to renew.
    pub(super) fn last_renewal_by_member(&self, now: Moment) -> Option<(u64, Moment)> {
        let observations = self.observations();
        let observed = observations.observed.as_ref().filter(|observed| observed.is_live(now))?;
        Some((observed.member?, observed.last_seen_alive))
    }

    /// For how long this candidate has seen the present leader, if that is another one; else zero.
    pub(super) fn other_has_led_for(&self, now: Moment) -> Duration {
        let observations = self.observations();
        let is_led = observations.observed.as_ref().is_some_and(|observed| observed.is_live(now));
        observations
            .leader_since
            .filter(|_| is_led)
            .map_or(Duration::ZERO, |since| now.observer_elapsed(since))
    }

    /// Whether less than a third is left of another leader's lease. Rare polls do not make a sound leader look like that.
    pub(super) fn is_other_expiring(&self, now: Moment) -> bool {
        self.observations()
            .observed
            .as_ref()
            .is_some_and(|observed| observed.lease_left(now) < observed.ttl / 3)
    }

    /// Whether another leader has missed a renewal, as far as this candidate has seen.
    pub(super) fn is_other_late(&self) -> bool {
        self.observations().is_leader_late()
    }

    /// Whether nobody leads at `now`, as far as it is known, although a quorum of voters could elect somebody.
    #[must_use]
    pub fn is_free(&self, now: Moment) -> bool {
        let observations = self.observations();
        let is_led =
            self.holds(now) || observations.observed.as_ref().is_some_and(|observed| observed.is_live(now));
        !is_led && self.list().is_quorum(observations.voters_able())
    }
}
