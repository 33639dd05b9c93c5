//! What the controller of a Deployment decides in a rolling update, with a surge of one pod.

/// How many pods may be unavailable, and which are Ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strategy {
    /// `maxUnavailable: 25%`.
    Default,
    /// `maxUnavailable: 1`.
    OneUnavailable,
    /// `readiness: leader`, with `maxUnavailable: 99%`.
    LeaderOnly,
}

/// The pods of one revision.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReplicaSet {
    pub(super) wanted: usize,
    pub(super) available: usize,
}

impl ReplicaSet {
    fn unavailable(self) -> usize {
        self.wanted.saturating_sub(self.available)
    }
}

/// Changes how many pods each revision is to have. `sets` has the oldest first.
pub(super) fn reconcile(sets: &mut [ReplicaSet], new: usize, replicas: usize, strategy: Strategy) {
    let total = |sets: &[ReplicaSet]| sets.iter().map(|set| set.wanted).sum::<usize>();
    let room = (replicas + 1).saturating_sub(total(sets)).min(replicas.saturating_sub(sets[new].wanted));
    if room > 0 {
        sets[new].wanted += room;
        return;
    }
    let max_unavailable = match strategy {
        Strategy::Default => replicas / 4,
        Strategy::OneUnavailable => 1,
        Strategy::LeaderOnly => replicas * 99 / 100,
    };
    let min_available = replicas - max_unavailable;
    let mut budget = total(sets).saturating_sub(min_available + sets[new].unavailable());
    if budget == 0 {
        return;
    }
    let mut surplus = sets.iter().map(|set| set.available).sum::<usize>().saturating_sub(min_available);
    for (_, old) in sets.iter_mut().enumerate().filter(|(revision, _)| *revision != new) {
        let unhealthy = old.unavailable().min(budget);
        old.wanted -= unhealthy;
        budget -= unhealthy;
    }
    for (_, old) in sets.iter_mut().enumerate().filter(|(revision, _)| *revision != new) {
        let removed = old.wanted.min(surplus);
        old.wanted -= removed;
        surplus -= removed;
    }
}
