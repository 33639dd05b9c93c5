//! Refreshes this candidate's [`ClusterFingerprint`], and counts the candidates of other clusters. Sends no
//! request.

use quorate_proto::Moment;
use quorate_runtime::{ElectionHandle, OtherClusterCandidates};

use crate::directory::Directory;
use crate::pacing::interval;
use crate::placement::SteeringEntries;
use crate::roster::cluster_fingerprint::{AMBIGUOUS_CLUSTERS, ClusterFingerprint};
use crate::roster::{CandidateStatus, Roster};

#[derive(Default)]
pub(super) struct OtherClusterMonitor {
    last_read: Option<Moment>,
    has_warned: bool,
    sees_other_cluster: bool,
}

impl OtherClusterMonitor {
    /// Rereads the Kubernetes cluster's fingerprint once per interval: a pod may outlive a whole rotation of
    /// its cluster's credentials.
    pub(super) fn refresh(
        &mut self,
        me: &mut CandidateStatus,
        directory: &Directory,
        entries: &SteeringEntries,
        now: Moment,
    ) {
        let info = directory.candidate_info();
        if self.last_read.is_none_or(|last| now.observer_elapsed(last) >= interval(info.ttl)) {
            let pod = directory.work_policy().and_then(|policy| policy.revision.as_ref()?.in_cluster);
            me.cluster = ClusterFingerprint::read(info.cluster.as_deref(), pod);
            self.last_read = Some(now);
        }
        if let Some(mark) = &mut me.cluster {
            mark.has_bare_quorum = self.sees_other_cluster && !has_spare_voter(entries);
        }
    }

    /// Counts the candidates of other clusters for the metrics, and warns once if clusters cannot be told
    /// apart.
    pub(super) fn report(
        &mut self,
        election: &str,
        me: &CandidateStatus,
        roster: &Roster,
        entries: &SteeringEntries,
        now: Moment,
    ) {
        let mut count = OtherClusterCandidates::default();
        for other in roster.present(now).filter(|peer| peer.id != me.id) {
            let Some((ours, theirs)) = me.cluster.as_ref().zip(other.cluster.as_ref()) else { continue };
            if ours.differs_from(theirs) {
                let has_failed = other.revision_status().is_some_and(|revision| revision.has_failed());
                // The other candidate's quorum may depend on this cluster's voter, so count it as unable to
                // take over. If this candidate lacks a voter, too, the alert about the missing voter fires
                // instead.
                let may_need_us = theirs.has_bare_quorum && has_spare_voter(entries);
                if other.can_lead_now_or_after_handover() && !has_failed && !may_need_us {
                    count.able += 1;
                } else {
                    count.unable += 1;
                }
            } else if ours.is_ambiguous(theirs) && !std::mem::replace(&mut self.has_warned, true) {
                tracing::warn!(%election, other = other.identity, "{AMBIGUOUS_CLUSTERS}");
            }
        }

        let saw_other_cluster =
            std::mem::replace(&mut self.sees_other_cluster, count.able + count.unable > 0);
        for entry in entries.iter() {
            entry.handle.set_other_clusters(count);
            if !self.sees_other_cluster {
                entry.handle.set_passive(false);
            } else if let Some(is_passive) = is_led_elsewhere(&entry.handle, me, roster, now) {
                entry.handle.set_passive(is_passive);
            } else if !saw_other_cluster {
                // A new candidate may not know the leader yet, and one scrape would raise the alert.
                entry.handle.set_passive(true);
            }
        }
    }
}

/// Whether the leader runs in another cluster; `None` if no listed candidate leads.
fn is_led_elsewhere(
    handle: &ElectionHandle,
    me: &CandidateStatus,
    roster: &Roster,
    now: Moment,
) -> Option<bool> {
    if handle.holds(now) {
        return Some(false);
    }
    let leader = handle.view().leader(now)?;
    let info = handle.candidate_info();
    // Prefer the names of the clusters, because pods of a StatefulSet have the same identities in each.
    if let Some((ours, theirs)) = info.cluster.as_ref().zip(leader.cluster.as_ref()) {
        return Some(ours != theirs);
    }
    let others = roster.present(now).filter(|peer| peer.id != me.id);
    let leader = CandidateStatus::for_leader(others, &info.election, &leader)?;
    Some(
        me.cluster
            .as_ref()
            .zip(leader.cluster.as_ref())
            .is_some_and(|(ours, theirs)| ours.differs_from(theirs)),
    )
}

fn has_spare_voter(entries: &SteeringEntries) -> bool {
    entries.iter().any(|entry| {
        let (responding, _) = entry.handle.view().voters_responding();
        responding > entry.handle.candidate_info().quorum()
    })
}
