//! How other candidates are related to this one: by workload and revision, and whether they are known to
//! work.

use quorate_runtime::{CandidateInfo, Leader};

use super::Revision;
use crate::notes::digest::Digest;
use crate::revision::ledger::Ledger;
use crate::revision::{RevisionNote, RevisionStanding};
use crate::roster::CandidateStatus;
use crate::roster::cluster_fingerprint::ClusterFingerprint;
use crate::roster::work::WorkNote;

/// The workload, revision and cluster of this candidate's pod.
#[derive(Debug)]
pub(super) struct PodOwner {
    pub(super) workload: Digest,
    pub(super) revision: Digest,
    cluster: Option<String>,
    /// The cluster's fingerprint at the last step. Kept out of `workload`, which is stored, and must stay the same
    /// when the fingerprint changes.
    pub(super) cluster_mark: Option<Box<ClusterFingerprint>>,
    namespace: Option<String>,
    /// What the names of the workload's pods begin with.
    pod_prefix: String,
    needs_trial: bool,
    is_deployment: bool,
}

/// Kubernetes cuts the name of a pod's owner to this length, to make room for the random part.
const MAX_POD_PREFIX: usize = 58;

impl PodOwner {
    pub(super) fn new(revision: &Revision, info: &CandidateInfo) -> Self {
        let cluster = info.cluster.as_deref().unwrap_or_default();
        let name = revision.workload.rsplit('/').next().unwrap_or_default();
        Self {
            workload: Digest::of(&format!("{cluster}\n{}", revision.workload)),
            revision: Digest::of(&revision.name),
            cluster: info.cluster.clone(),
            cluster_mark: None,
            namespace: info.namespace.clone(),
            pod_prefix: name.chars().chain(['-']).take(MAX_POD_PREFIX).collect(),
            needs_trial: revision.needs_trial,
            is_deployment: revision.workload.rsplit('/').nth(1) == Some("deployment"),
        }
    }

    /// Whether Kubernetes keeps the old leader until a new pod leads.
    pub(super) fn keeps_old_leader(&self) -> bool {
        self.needs_trial && self.is_deployment
    }

    fn is_in_other_cluster(&self, candidate: &CandidateStatus) -> bool {
        self.cluster_mark
            .as_ref()
            .zip(candidate.cluster.as_ref())
            .is_some_and(|(ours, theirs)| ours.differs_from(theirs))
    }

    /// The candidate's revision, if it belongs to this workload.
    pub(super) fn revision_of<'a>(&self, candidate: &'a CandidateStatus) -> Option<&'a RevisionNote> {
        candidate
            .revision
            .as_ref()
            .filter(|note| note.workload == self.workload && !self.is_in_other_cluster(candidate))
    }

    /// The candidate's revision, if it may be [the last old pod](super::last_pod): all other pods have this
    /// pod's revision.
    pub(super) fn last_old_pod<'a>(
        &self,
        candidate: &'a CandidateStatus,
        others: &[&CandidateStatus],
    ) -> Option<&'a RevisionNote> {
        let note = self.revision_of(candidate)?;
        let pods =
            others.iter().filter_map(|one| self.revision_of(one)).filter(|one| one.id() != self.revision);
        (self.keeps_old_leader() && note.id() != self.revision && pods.count() == 1).then_some(note)
    }
}

/// The relation of another candidate to this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    SameRevision,
    OtherRevision,
    /// The candidate belongs to another workload or cluster.
    Foreign,
}

/// Classifies other candidates by workload, revision and whether the revision is proven.
#[derive(Clone, Copy)]
pub(super) struct Peers<'a> {
    pub(super) pod_owner: &'a PodOwner,
    pub(super) ledger: &'a Ledger,
}

impl Peers<'_> {
    /// Classifies `candidate`. If it publishes no revision, as when its trials are off, only its pod
    /// name shows its workload.
    pub(super) fn relation(self, candidate: &CandidateStatus) -> Relation {
        match self.pod_owner.revision_of(candidate) {
            Some(note) if note.id() == self.pod_owner.revision => Relation::SameRevision,
            Some(_) => Relation::OtherRevision,
            None if candidate.revision.is_none()
                && candidate.identity.starts_with(&self.pod_owner.pod_prefix) =>
            {
                Relation::OtherRevision
            }
            None => Relation::Foreign,
        }
    }

    /// Classifies a leader, also by the cluster and namespace in its lease. A leader without a revision that
    /// may be in another cluster counts as foreign, unless the rollout cannot go on without a trial.
    pub(super) fn relation_of_leader(self, leader: &Leader, candidate: &CandidateStatus) -> Relation {
        let PodOwner { cluster, namespace, needs_trial, .. } = self.pod_owner;
        if candidate.revision.is_some() {
            return self.relation(candidate);
        }
        let differs = |ours: &Option<String>, theirs: &Option<String>| {
            ours.is_some() && theirs.is_some() && ours != theirs
        };
        let is_known = cluster.is_some() && leader.cluster.is_some();
        if differs(cluster, &leader.cluster) || differs(namespace, &leader.namespace) {
            Relation::Foreign
        } else if *needs_trial {
            Relation::OtherRevision
        } else if is_known {
            self.relation(candidate)
        } else {
            Relation::Foreign
        }
    }

    /// Whether `candidate` belongs to this workload, and runs a different revision that is proven to work.
    pub(super) fn is_proven_other_revision(self, candidate: &CandidateStatus) -> bool {
        self.relation(candidate) == Relation::OtherRevision && Self::is_proven(Some(self), candidate)
    }

    /// Whether the candidate's revision is proven. A candidate without a revision counts as proven.
    fn is_proven(peers: Option<Self>, candidate: &CandidateStatus) -> bool {
        match peers.and_then(|peers| Some(peers.ledger.get(peers.pod_owner.revision_of(candidate)?.id()))) {
            Some(record) => record.is_proven(),
            None => candidate.revision.as_ref().is_none_or(|note| note.standing == RevisionStanding::Proven),
        }
    }

    /// The proven candidate that should take over. Prefers this workload, then priority, then the given
    /// order.
    pub(super) fn successor<'a>(
        peers: Option<Self>,
        others: &[&'a CandidateStatus],
        has_slots: bool,
    ) -> Option<&'a CandidateStatus> {
        let is_leading =
            |one: &CandidateStatus| has_slots && one.work.as_ref().is_some_and(WorkNote::is_leading);
        let able = others.iter().copied().filter(|one| one.unable.is_none() && !is_leading(one));
        able.filter(|one| Self::is_proven(peers, one)).min_by_key(|one| {
            let is_foreign = peers.is_some_and(|peers| peers.relation(one) == Relation::Foreign);
            (is_foreign, std::cmp::Reverse(one.priority))
        })
    }
}
