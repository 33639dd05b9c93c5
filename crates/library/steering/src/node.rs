//! Assembles the elections and locks that a process has under one key prefix.
//!
//! A [`Node`] takes locks, and has candidacies. A candidacy is for a set of elections, and a single election
//! is a set of one. One scheduler follows pauses, switchovers, priorities and balance for all candidacies. A
//! lock has no candidacy, so it starts no scheduler.

mod election_set;
mod joined;
mod renewal_load;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_host::clock;
use quorate_redis::{Scope, Voter, VoterError, VoterLists};
use quorate_runtime::admission::{Admission, Permit};
use quorate_runtime::{
    ElectionError, ElectionSettings, ElectionTask, LockLog, MetricsSink, NodeResources, ScopedVoter,
};

pub use self::election_set::ElectionSet;
use self::joined::Candidacy;
pub use self::joined::JoinedElection;
use crate::candidacy::local_candidate::Preference;
use crate::directory::{Directory, ElectionEntry, Mode};
use crate::pause::PauseRules;
use crate::scheduler::handles::Schedulers;

/// Creates a process's elections and locks under one key prefix. Clones share their state.
#[derive(Clone)]
pub struct Node {
    shared: Arc<NodeState>,
}

struct NodeState {
    voters: Arc<[Voter]>,
    lists: Arc<VoterLists>,
    key_prefix: String,
    resources: NodeResources,
    schedulers: Schedulers,
    /// When the node was created, in Unix microseconds. Stands for the start of the process.
    started_us: u64,
}

impl Node {
    /// Creates a node without connecting to any voter. The settings of its elections must have the same
    /// `lists`. Nodes that share their connections share the `admission`, too.
    #[must_use]
    pub fn new(voters: &[Voter], lists: Arc<VoterLists>, key_prefix: &str, admission: Admission) -> Self {
        let voters: Arc<[Voter]> = voters.iter().map(|voter| voter.for_prefix(key_prefix)).collect();
        let resources = NodeResources::new(voters.len(), admission);
        let key_prefix = key_prefix.to_owned();
        let schedulers = Schedulers::default();
        let started_us = clock::now().wall_us;
        let state = NodeState { voters, lists, key_prefix, resources, schedulers, started_us };
        Self { shared: Arc::new(state) }
    }

    /// The names of the node's voters, and which of them count for a quorum.
    #[must_use]
    pub fn lists(&self) -> &Arc<VoterLists> {
        &self.shared.lists
    }

    /// Limits how many of the node's candidates send requests at a time.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        self.shared.resources.admission()
    }

    /// See [`NodeResources::pending_release`].
    #[must_use]
    pub fn pending_release(&self, name: &str) -> Option<quorate_runtime::BoxFuture<()>> {
        self.shared.resources.pending_release(name)
    }

    /// The name and last error of each failing voter; `None` while the remaining voters are a quorum.
    #[must_use]
    pub fn missing_voters(&self) -> Option<BTreeMap<String, VoterError>> {
        let voters = &self.shared.voters;
        let list = self.lists().list().for_leases();
        let failure =
            |index: usize| voters[index].failure().filter(|error| !error.may_affect_only_one_election());
        let responding = list.active_voters().iter().filter(|&index| failure(index).is_none()).collect();
        let cause = |index: usize| Some((voters[index].name().to_owned(), failure(index)?));
        (!list.is_quorum(responding)).then(|| list.active_voters().iter().filter_map(cause).collect())
    }

    /// Takes part in the elections with these names, which `directory` lists. `template` has all other
    /// settings.
    ///
    /// Must be called within the tokio runtime that runs the elections.
    ///
    /// # Errors
    ///
    /// If the operating system gives no random bits.
    pub fn join_set(
        &self,
        names: BTreeSet<String>,
        template: ElectionSettings,
        preference: Preference,
        directory: Directory,
    ) -> Result<ElectionSet, ElectionError> {
        let candidacy = Candidacy::start(self, &template, preference, directory, &names)?;
        Ok(ElectionSet::new(candidacy, template, names))
    }

    /// Takes part in one election: a set of one whose name never changes.
    ///
    /// Must be called within the tokio runtime that runs the election.
    ///
    /// # Errors
    ///
    /// If the operating system gives no random bits.
    pub fn join(
        &self,
        settings: ElectionSettings,
        preference: Preference,
        metrics_sink: Arc<dyn MetricsSink>,
    ) -> Result<JoinedElection, ElectionError> {
        Ok(self.join_with_entry(settings, preference, metrics_sink)?.0)
    }

    /// As [`join`](Self::join), and returns the election's entry, for [`Directory::list`].
    ///
    /// # Errors
    ///
    /// If the operating system gives no random bits.
    pub fn join_with_entry(
        &self,
        settings: ElectionSettings,
        preference: Preference,
        metrics_sink: Arc<dyn MetricsSink>,
    ) -> Result<(JoinedElection, Arc<ElectionEntry>), ElectionError> {
        let directory = Directory::new(settings.candidate_info.clone(), Mode::One, metrics_sink);
        let names = BTreeSet::from([settings.candidate_info.election.clone()]);
        Ok(Candidacy::start(self, &settings, preference, directory, &names)?.join(settings))
    }

    /// Takes part in the election for a lock. Locks ignore pauses: they are held for a moment, and a pause is
    /// not a reason to interrupt what they protect. A lock that `uses_lock_queue` respects the queue of its
    /// waiters.
    #[must_use]
    pub fn lock(
        &self,
        settings: ElectionSettings,
        lock_log: LockLog,
        uses_lock_queue: bool,
        permit: Permit,
    ) -> JoinedElection {
        let mut joined =
            JoinedElection::new(self, ElectionTask::new(settings, PauseRules::COPY_ONLY), uses_lock_queue);
        joined.task.start_as_lock(lock_log, permit);
        joined
    }

    /// Each voter, with the keys of this election.
    pub fn scoped(&self, election: &str) -> impl Iterator<Item = ScopedVoter> {
        let NodeState { voters, lists, key_prefix, .. } = &*self.shared;
        let scope = Scope::with_lists(key_prefix, election, Arc::clone(lists), "");
        voters.iter().map(move |voter| ScopedVoter { voter: voter.clone(), scope: scope.at(voter.name()) })
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::assert_matches;
    use std::time::Duration;

    use tokio::runtime;
    use tokio_util::sync::CancellationToken;

    use super::*;
    use quorate_redis::{Credentials, Endpoint, VoterSettings};
    use quorate_runtime::{CandidateInfo, NoWork};

    #[test]
    fn election_fails_when_steering_task_exits() {
        let runtime = || runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let voter = |name: &str| {
            let (endpoint, _) =
                Endpoint::parse(&format!("unix://{}/{name}", directory.path().display())).unwrap();
            Voter::new(VoterSettings {
                name: name.to_owned(),
                endpoint,
                credentials: Credentials::default(),
                trust: quorate_proto::TrustServers::None,
                listed: quorate_redis::Listed::Present,
            })
        };

        let voters = ["a", "b", "c"].map(voter);
        let node = Node::new(&voters, VoterLists::from_voters(&voters), "quorate", Admission::default());
        let settings = ElectionSettings::example(CandidateInfo::example("orders", Duration::from_secs(10)));

        // The task ends with the runtime on which it was started.
        let joined =
            runtime().block_on(async { node.join(settings, Preference::default(), Arc::new(())).unwrap() });
        let ended = runtime().block_on(async {
            tokio::time::timeout(Duration::from_secs(30), joined.run(NoWork, CancellationToken::new())).await
        });
        assert_matches!(ended, Ok(Err(ElectionError::Steering)));
    }
}
