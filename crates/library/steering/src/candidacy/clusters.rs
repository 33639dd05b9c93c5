//! Refreshes this candidate's [`ClusterMark`], and counts the candidates of other clusters. Sends no request.

use quorate_proto::Moment;
use quorate_runtime::OtherClusters;

use crate::directory::Directory;
use crate::pacing::interval;
use crate::placement::SteeringEntries;
use crate::roster::cluster_mark::{AMBIGUOUS_CLUSTERS, ClusterMark};
use crate::roster::{CandidateStatus, Roster};

#[derive(Default)]
pub(super) struct ClusterWatch {
    last_read: Option<Moment>,
    has_warned: bool,
    sees_other_cluster: bool,
}

impl ClusterWatch {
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
            me.cluster = ClusterMark::read(info.cluster.as_deref(), pod);
            self.last_read = Some(now);
        }
        if let Some(mark) = &mut me.cluster {
            mark.has_bare_quorum = self.sees_other_cluster && !has_spare_voter(entries);
        }
    }

    /// Counts the candidates of other clusters for the metrics, and warns once if clusters cannot be told apart.
    pub(super) fn report(
        &mut self,
        election: &str,
        me: &CandidateStatus,
        roster: &Roster,
        entries: &SteeringEntries,
        now: Moment,
    ) {
        let mut count = OtherClusters::default();
        for other in roster.present(now).filter(|one| one.id != me.id) {
            let Some((ours, theirs)) = me.cluster.as_ref().zip(other.cluster.as_ref()) else { continue };
            if ours.differs_from(theirs) {
                let has_failed = other.revision_status().is_some_and(|revision| revision.has_failed());
                // The other candidate's quorum may depend on this cluster's voter, so count it as unable to take over. If
                // this candidate lacks a voter, too, the alert about the missing voter fires instead.
                let may_need_us = theirs.has_bare_quorum && has_spare_voter(entries);
                if other.is_able_soon() && !has_failed && !may_need_us {
                    count.able += 1;
                } else {
                    count.unable += 1;
                }
            } else if ours.is_ambiguous(theirs) && !std::mem::replace(&mut self.has_warned, true) {
                tracing::warn!(%election, other = other.identity, "{AMBIGUOUS_CLUSTERS}");
            }
        }
        self.sees_other_cluster = count.able + count.unable > 0;
        entries.iter().for_each(|entry| entry.handle.set_other_clusters(count));
    }
}

fn has_spare_voter(entries: &SteeringEntries) -> bool {
    entries.iter().any(|entry| {
        let (responding, _) = entry.handle.voters_responding();
        responding > entry.handle.candidate_info().quorum()
    })
}
