//! The library as `quorate agent` uses it: locks and elections with the settings of a configuration, and
//! leaderships whose work runs in another process or in Python. The crate `quorate` exports nothing of this
//! module.

use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::lease::Deadlines;
use quorate_proto::{EndReason, Term};
use quorate_redis::{Voter, VoterErrorKind};
use quorate_runtime::{ElectionSettings, EndCause, MetricsSink};
use quorate_steering::{ElectionEntry, Node, Preference};
use tokio::sync::watch;

use super::builder::{AgentSettings, ElectionBuilder};
use super::election::{Election, SharedElection};
use super::error::{Error, NotAcquired};
use super::leadership::Leadership;
use super::leadership_slot::SlotState;
use super::lock::{Lock, LockBuilder};
use super::voters::Voters;

/// Makes the locks and elections of an agent.
pub struct Host {
    voters: Voters,
    template: ElectionBuilder,
}

/// A handle that can read and end a leadership, but does not keep the lease from being released.
#[derive(Clone)]
pub struct LeadershipView {
    inner: Arc<SharedElection>,
    term: Term,
}

/// Tells why a candidate does not lead, even while another task campaigns with it. Does not keep the candidate
/// alive.
#[derive(Clone)]
pub struct Explainer(Weak<SharedElection>);

/// A cause of [`Error::VotersMissing`] that waiting does not cure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// A missing voter has the data of another configuration.
    Mismatch,
    /// Each missing voter is down, or refuses the login.
    Refused,
}

impl Explainer {
    /// Creates an explainer for `election`.
    #[must_use]
    pub fn of(election: &Election) -> Self {
        Self(election.downgrade())
    }

    /// The error of a campaign that gives up now, after `waited`. `None` if the candidate has ended.
    #[must_use]
    pub fn explain(&self, waited: Duration) -> Option<NotAcquired> {
        Some(self.0.upgrade()?.explain_not_acquired(waited))
    }
}

impl Outage {
    /// Why the voters are missing, if that has caused the refusal and their errors tell.
    #[must_use]
    pub fn of(refused: &NotAcquired) -> Option<Self> {
        refused.outage
    }

    /// `kinds` has an entry for each missing voter, which is `None` if no request to that voter has failed.
    pub(crate) fn from_kinds(kinds: impl Iterator<Item = Option<VoterErrorKind>>) -> Option<Self> {
        let mut outage = Some(Self::Refused);
        for kind in kinds {
            match kind {
                Some(VoterErrorKind::Mismatch) => return Some(Self::Mismatch),
                Some(VoterErrorKind::Refused | VoterErrorKind::NoAuth | VoterErrorKind::WrongPass) => {}
                _ => outage = None,
            }
        }
        outage
    }
}

impl Host {
    /// Creates the factory for an agent's locks and elections on `node`, which must belong to `voters` and
    /// `key_prefix`. A lease whose TTL differs from the TTL in `settings` gets the default timing.
    #[must_use]
    pub fn new(
        node: Node,
        voters: &[Voter],
        key_prefix: &str,
        settings: ElectionSettings,
        preference: Preference,
        lock_sink: Arc<dyn MetricsSink>,
    ) -> Self {
        let template = ElectionBuilder::configured(AgentSettings { settings, lock_sink }, preference);
        Self {
            voters: Voters::from_node(voters, key_prefix, node),
            template: template.key_prefix(key_prefix),
        }
    }

    /// Creates a builder for a lock with the agent's settings.
    pub fn lock(&self, name: &str, ttl: Duration) -> LockBuilder {
        self.voters.lock(name).with_candidate(self.template.for_lock(Some(name), 0).ttl(ttl))
    }

    /// Starts a candidate that does not campaign yet, and returns it with an entry for the agent's directory
    /// of elections.
    ///
    /// # Errors
    ///
    /// As [`ElectionBuilder::start`].
    pub fn election(
        &self,
        name: &str,
        ttl: Duration,
        sink: Arc<dyn MetricsSink>,
    ) -> Result<(Election, Arc<ElectionEntry>), Error> {
        self.template.for_lock(Some(name), 0).ttl(ttl).start_with_entry(&self.voters, sink)
    }
}

/// Converts a lock into a leadership whose work runs in another process, and so does not stop when a guard is
/// dropped.
pub fn into_leadership(lock: Lock) -> Leadership {
    lock.into_leadership()
}

/// As [`Leadership::resign`], but returns as soon as the next leader can be elected.
pub async fn hand_over(leadership: Leadership) {
    leadership.hand_over().await;
}

/// How long the work may go on without a renewal; `None` once it must stop. Meant for a timer in the work's
/// own thread.
#[must_use]
pub fn time_to_stop(leadership: &Leadership) -> Option<Duration> {
    Some(leadership.work_deadline()?.observer_elapsed(clock::now().at))
}

impl LeadershipView {
    /// Creates a view of `leadership`.
    #[must_use]
    pub fn of(leadership: &Leadership) -> Self {
        Self { inner: leadership.inner(), term: leadership.term() }
    }

    /// The leadership's current deadlines, or `None` once the leadership is over.
    #[must_use]
    pub fn deadlines(&self) -> Option<Deadlines> {
        let claim = self.inner.handle.claim().filter(|claim| claim.term == self.term)?;
        Some(Deadlines { soft: claim.soft, hard: claim.hard, until: claim.until })
    }

    /// Notifies when the deadlines may have moved.
    #[must_use]
    pub fn deadline_changes(&self) -> watch::Receiver<()> {
        self.inner.handle.deadline_changes()
    }

    /// Why the election wants the work to stop, if it does.
    #[must_use]
    pub fn ending(&self) -> Option<EndReason> {
        match self.inner.slot.state() {
            SlotState::Held { term, ending } if term == self.term => ending,
            SlotState::Revoked { term, reason } if term == self.term => Some(reason),
            _ => None,
        }
    }

    /// Begins to give up the leadership. The lease is still renewed until the handover.
    pub fn give_up(&self, cause: impl Into<EndCause>) {
        self.inner.give_up(self.term, cause);
    }

    /// Shows the candidate as unable to lead, because its process is ending.
    pub fn drain(&self) {
        self.inner.handle.drain();
    }

    /// Returns when every voter has acknowledged the release, or its timeout has passed.
    pub async fn settled(&self) {
        // An error means that the election's task is gone.
        let _ = self.inner.control.progress().wait_for(|progress| progress.is_settled(self.term)).await;
    }

    /// Completes when the candidate's task has ended. The task retries a release for a while, if no quorum
    /// has acknowledged the release. **Drop this view before you wait**, because it keeps the task alive.
    pub fn ended(&self) -> impl Future<Output = ()> + use<> {
        let mut progress = self.inner.control.progress();
        // The error says that the task has ended.
        async move { while progress.changed().await.is_ok() {} }
    }
}
