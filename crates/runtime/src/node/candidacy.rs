//! A process as the other candidates of its elections know it, and the handle of the task that steers them.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_proto::balance::MemberId;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::Node;
use super::joined::{JoinedElection, Membership};
use crate::directory::{Directory, ElectionEntry, Mode};
use crate::steering::{self, Change, NoteStore, Preference, SeatId, SteeringPorts, SteeringSettings};
use crate::{ElectionError, ElectionSettings, ElectionTask};

/// Clones are the same candidacy. Its task writes the last notes and ends when all are dropped.
#[derive(Clone)]
pub(super) struct Candidacy {
    shared: Arc<CandidacyState>,
}

pub(super) struct WeakCandidacy(Weak<CandidacyState>);

struct CandidacyState {
    node: Node,
    member: MemberId,
    directory: Directory,
    ports: SteeringPorts,
    /// How long a new election waits for the task's first decision.
    first_wait: Duration,
    seats: AtomicU64,
    /// Cancelled when the task has ended.
    ended: CancellationToken,
    announced: Option<Arc<()>>,
}

impl Candidacy {
    /// Starts its task. Without `announced` it writes no notes about itself.
    pub(super) fn start(
        node: &Node,
        template: &ElectionSettings,
        preference: Preference,
        directory: Directory,
        announced: Option<Arc<()>>,
    ) -> Result<Self, ElectionError> {
        let member = getrandom::u64()?;
        let note_store = NoteStore::new(node.scoped("").collect(), template.timing.voter_timeout);
        let first_wait = match directory.mode() {
            Mode::Set { weight: Some(_) } => Duration::MAX,
            Mode::Set { weight: None } | Mode::One => steering::first_read_limit(&note_store),
        };
        let settings = SteeringSettings {
            member,
            preference,
            is_announced: announced.is_some(),
            directory: directory.clone(),
        };
        let (ports, task) = steering::steering(note_store, settings);
        let ended = CancellationToken::new();
        let guard = ended.clone().drop_guard();
        tokio::spawn(async move {
            let _guard = guard;
            task.await;
        });
        let (node, seats) = (node.clone(), AtomicU64::new(0));
        let state = CandidacyState { node, member, directory, ports, first_wait, seats, ended, announced };
        Ok(Self { shared: Arc::new(state) })
    }

    /// Adds an election, and lists it in `directory`.
    pub(super) fn join(
        &self,
        settings: ElectionSettings,
        directory: &Directory,
    ) -> (JoinedElection, Arc<ElectionEntry>) {
        let CandidacyState { node, member, ports, first_wait, seats, .. } = &*self.shared;
        let takes_turns = settings.is_lock;
        let task = ElectionTask::new(settings).as_member(directory.is_set().then_some(*member));
        // Before the election begins, so that nobody leads in a pause.
        task.control.defer(*first_wait);
        task.handle.report_events_to(ports.events.clone());
        let seat = SeatId {
            election: task.handle.candidate_info().election.clone(),
            number: seats.fetch_add(1, Ordering::Relaxed),
        };
        self.change(Change::Join(seat.clone(), task.handle.clone(), task.control.clone()));
        let entry = directory.enter(&task, ports.switcher.clone());
        let membership = Membership {
            candidacy: self.clone(),
            seat,
            directory: directory.clone(),
            entry: Arc::clone(&entry),
        };
        (JoinedElection::new(node, task, takes_turns).with(membership), entry)
    }

    /// The names of all its elections, including those that have yet to join.
    pub(super) fn set_names(&self, names: BTreeSet<String>) {
        self.change(Change::Names(names));
    }

    pub(super) fn change(&self, change: Change) {
        // If the task has broken, each election notices that by `broken`.
        let _: Result<(), mpsc::error::SendError<_>> = self.shared.ports.changes.send(change);
    }

    pub(super) fn directory(&self) -> &Directory {
        &self.shared.directory
    }

    /// Returns if the task has ended although it is needed.
    pub(super) async fn broken(&self) {
        self.shared.ended.cancelled().await;
    }

    /// Returns when all clones are dropped, and the last notes are written or their limit has passed.
    pub(super) fn ended(&self) -> impl Future<Output = ()> + Send + use<> {
        self.shared.ended.clone().cancelled_owned()
    }

    /// The same as a token; `None` if unrelated elections share this candidacy.
    pub(super) fn ended_token(&self) -> Option<CancellationToken> {
        self.shared.announced.as_ref().map(|_| self.shared.ended.clone())
    }

    pub(super) fn downgrade(&self) -> WeakCandidacy {
        WeakCandidacy(Arc::downgrade(&self.shared))
    }
}

impl WeakCandidacy {
    pub(super) fn upgrade(&self) -> Option<Candidacy> {
        self.0.upgrade().filter(|shared| !shared.ended.is_cancelled()).map(|shared| Candidacy { shared })
    }
}
