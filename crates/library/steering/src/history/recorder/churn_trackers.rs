//! Feeds the churn tallies of a bucket's elections, and publishes their results for the metrics.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_host::clock;
use quorate_runtime::{HistoryEntry, Leader, SteeringHandle, Succession, WallTime};

use crate::churn::pods::PodStarts;
use crate::churn::revision_in_pod_name;
use crate::churn::tracker::ChurnTracker;

#[derive(Default)]
pub(super) struct ChurnTrackers {
    by_election: BTreeMap<String, ChurnTracker>,
    /// The history has been read since the last count.
    has_new_history: bool,
    /// The candidates have been read since the last count.
    has_new_pods: bool,
}

impl ChurnTrackers {
    pub(super) fn for_election(&mut self, election: &str) -> &mut ChurnTracker {
        self.by_election.entry(election.to_owned()).or_default()
    }

    pub(super) fn remove(&mut self, election: &str) {
        self.by_election.remove(election);
    }

    /// Records that another candidate leads.
    pub(super) fn on_leader(&mut self, handle: &SteeringHandle, leader: &Leader) {
        let mut tenure = new_tenure(handle, leader, clock::now().wall_us);
        let tracker = self.for_election(&tenure.election);
        if handle.view().steering.succession_of(leader.term).is_none() {
            return tracker.raise_term(&tenure.identity, leader.term);
        }
        // Without its entry, a handover in a set may be balancing, so the lenient rule of hosts applies.
        tenure.revision = revision_in_pod_name(&tenure.identity).filter(|_| leader.member().is_none());
        tracker.record_observed(tenure);
    }

    pub(super) fn on_read(&mut self, has_succeeded: bool) {
        let now = Duration::from_micros(clock::now().wall_us);
        self.by_election.values_mut().for_each(|tracker| tracker.on_read(has_succeeded, now));
        self.has_new_history = true;
    }

    /// In a full bucket, a missing entry may have been evicted, and so is no sign of a crash.
    pub(super) fn on_full_bucket(&mut self) {
        self.by_election.values_mut().for_each(ChurnTracker::clear_observed);
    }

    pub(super) fn on_pods(&mut self) {
        self.has_new_pods = true;
    }

    /// Counts again where the result may have changed. Returns the entries to amend in the elections that
    /// this process leads.
    pub(super) fn count(
        &mut self,
        elections: &BTreeMap<String, Vec<SteeringHandle>>,
        pods: &PodStarts,
    ) -> Vec<HistoryEntry> {
        let has_new_history = std::mem::take(&mut self.has_new_history);
        let mut amendments = Vec::new();
        if !std::mem::take(&mut self.has_new_pods) && !has_new_history {
            return amendments;
        }

        let now = clock::now().at;
        for (election, tracker) in
            self.by_election.iter_mut().filter(|(_, tracker)| has_new_history || tracker.awaits_pod_starts())
        {
            let Some(handles @ [first, ..]) = elections.get(election).map(Vec::as_slice) else { continue };
            let stored = first.view().steering.history.clone();
            tracker.count(&stored, pods);
            for handle in handles {
                handle.set_changes(tracker.changes());
            }

            if handles.iter().any(|handle| handle.holds(now)) {
                amendments.extend(tracker.take_tenures_to_rewrite(&stored));
            } else {
                show_rollout_findings(tracker, &stored, handles);
            }
        }

        amendments
    }
}

/// Amends the history in a standby's status as the leader amends it at the voters. A standby would read that
/// only after the next change of leader, and until then show a stop as undecided that its own metrics count.
fn show_rollout_findings(tracker: &ChurnTracker, stored: &[HistoryEntry], handles: &[SteeringHandle]) {
    let findings = tracker.with_new_findings(stored);
    if findings.is_empty() {
        return;
    }

    let mut history = stored.to_vec();
    for finding in findings {
        if let Some(tenure) = history.iter_mut().find(|tenure| tenure.term == finding.term) {
            *tenure = finding;
        }
    }
    for handle in handles {
        handle.set_history(history.clone());
    }
}

/// The entry of a leadership that has just begun, as far as any candidate knows it.
pub(super) fn new_tenure(handle: &SteeringHandle, leader: &Leader, from_us: u64) -> HistoryEntry {
    let succession = handle.view().steering.succession_of(leader.term);
    HistoryEntry {
        election: handle.candidate_info().election.clone(),
        identity: leader.identity.clone().unwrap_or_default(),
        cluster: leader.cluster.clone(),
        term: leader.term,
        from: WallTime::from_micros(from_us),
        after_release: matches!(succession, Some(Succession::Released)),
        expired_term: if let Some(Succession::Expired(term)) = succession { Some(term) } else { None },
        ..HistoryEntry::default()
    }
}
