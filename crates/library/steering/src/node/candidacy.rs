//! A process as the other candidates of its elections know it, and the way to the scheduler that steers them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_host::random;
use quorate_proto::balance::MemberId;
use quorate_runtime::{ElectionError, ElectionSettings, ElectionTask};
use tokio_util::sync::CancellationToken;

use super::Node;
use super::joined::{JoinedElection, Membership};
use crate::directory::{Directory, ElectionEntry};
use crate::{Change, EntryId, PauseRules, Preference, SteeringPort, SteeringSettings};

/// Clones are the same candidacy. When all are dropped, the scheduler writes its last notes.
#[derive(Clone)]
pub(super) struct Candidacy {
    shared: Arc<CandidacyState>,
}

struct CandidacyState {
    node: Node,
    member: MemberId,
    directory: Directory,
    port: SteeringPort,
    entries: AtomicU64,
}

impl Candidacy {
    /// Adds a candidacy for the elections with these names to the scheduler.
    pub(super) fn start(
        node: &Node,
        template: &ElectionSettings,
        preference: Preference,
        directory: Directory,
        names: &BTreeSet<String>,
    ) -> Result<Self, ElectionError> {
        let member = random::u64()?;
        let admission = node.admission().clone();
        let settings = SteeringSettings { member, preference, directory: directory.clone(), admission };
        let voters = || node.scoped("").collect();
        let port = node.shared.schedulers.add(voters, template.timing.voter_timeout, settings, names);
        let state =
            CandidacyState { node: node.clone(), member, directory, port, entries: AtomicU64::new(0) };
        Ok(Self { shared: Arc::new(state) })
    }

    /// Adds an election, and lists it in the directory.
    pub(super) fn join(&self, settings: ElectionSettings) -> (JoinedElection, Arc<ElectionEntry>) {
        let CandidacyState { node, member, directory, port, entries } = &*self.shared;
        let takes_turns = settings.policy.takes_turns();
        let pauses = PauseRules::checked_by(port.pause_check());
        let task = ElectionTask::new(settings, pauses).as_member(directory.is_set().then_some(*member));
        // Only the scheduler ends this wait, when it knows who goes first.
        task.control.defer(Duration::MAX);
        let handle = task.steering_handle();
        handle.report_events_to(Box::new(port.events()));
        let entry_id = EntryId {
            election: task.handle.candidate_info().election.clone(),
            number: entries.fetch_add(1, Ordering::Relaxed),
        };
        self.change(Change::Join(entry_id.clone(), handle.clone(), task.control.clone()));
        let entry = directory.enter(&task, port.switchovers.clone());
        let membership = Membership { candidacy: self.clone(), entry_id, handle, entry: Arc::clone(&entry) };
        (JoinedElection::new(node, task, takes_turns).with(membership), entry)
    }

    pub(super) fn change(&self, change: Change) {
        self.shared.port.change(change);
    }

    pub(super) fn directory(&self) -> &Directory {
        &self.shared.directory
    }

    /// Returns if the scheduler has ended although it is needed.
    pub(super) async fn broken(&self) {
        self.shared.port.ended.cancelled().await;
    }

    /// Returns when all clones are dropped, and the last notes are written or their limit has passed.
    pub(super) fn ended(&self) -> impl Future<Output = ()> + Send + use<> {
        self.ended_token().cancelled_owned()
    }

    /// The same as a token.
    pub(super) fn ended_token(&self) -> CancellationToken {
        self.shared.port.ended.clone()
    }
}
