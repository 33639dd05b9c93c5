//! An election that a program takes part in.

use std::fmt;
use std::future::pending;
use std::pin::pin;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_runtime::{
    self as driver, CandidateControl, Cause, ElectionProgress, ForeignRecord, Leader, Snapshot,
    TRY_LOCK_ROUND_TRIPS, Verifier, VoterStatus,
};
use quorate_steering::{HistoryWriter, JoinedElection, Node};
use tokio::runtime::Handle;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::builder::ElectionBuilder;
use super::error::{Error, NotAcquired};
use super::hosting::Outage;
use super::leadership::{HoldLimit, Leadership};
use super::leadership_slot::{LeadershipSlot, SlotState};
use super::observer::Observer;
use super::overload::attribute_to_overload;

/// How long a lock is waited for before the log says that voters are missing.
const WARN_AFTER: Duration = Duration::from_secs(5);

/// The error text for a voter that has neither responded nor failed.
const NO_RESPONSE_YET: &str = "no answer yet";

/// When a campaign gives up before its time limit. A wrong list of voters ends the campaign in any case.
#[derive(Clone, Copy, PartialEq, Eq)]
enum GiveUpPolicy {
    Never,
    /// Give up if another holder has a lease that has not expired.
    IfTaken,
    /// Give up as soon as the campaign would have to wait for any reason.
    AtOnce,
}

/// One candidate in one election.
///
/// The candidate watches the voters from its start, and campaigns when [`campaign`](Self::campaign) is
/// called. Dropping the `Election` stops the candidate, once every [`Leadership`] that it returned has been
/// dropped.
///
/// ```
/// # use quorate_api as quorate;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// let mut election = quorate::Election::builder("migration").start(&voters)?;
/// election.lead(|leadership| migrate(leadership.term())).await?;
/// election.end().await;
/// # Ok(()) });
/// # async fn migrate(_: u64) {}
/// ```
pub struct Election {
    inner: Arc<SharedElection>,
    heartbeat_timeout: Option<Duration>,
}

/// The state that an `Election` shares with its leaderships. Dropping this state ends the election's task.
pub(super) struct SharedElection {
    pub(super) handle: driver::WorkHandle,
    pub(super) verifier: Verifier,
    pub(super) control: CandidateControl,
    pub(super) slot: LeadershipSlot,
    /// The limit of the leadership that the program has, if any.
    pub(super) limit: Mutex<Option<HoldLimit>>,
    /// The latest term whose work has failed before it was told to stop, or else 0.
    pub(super) failed_term: AtomicU64,
    /// Why the election's task failed, if it did.
    pub(super) ended: Arc<OnceLock<String>>,
    pub(super) shutdown: CancellationToken,
    node: Node,
    pub(super) runtime: Handle,
    /// How long a campaign that does not wait for the lease may wait for the voters' responses.
    pub(super) try_acquire_timeout: Duration,
    /// Cancelled when the election has ended, and its last history entry and its departure are written to the
    /// voters. `None` for a lock, and for an election of a set.
    departure_written: Option<CancellationToken>,
    /// `None` for a lock, and for an election of a set.
    pub(super) history: Option<HistoryWriter>,
}

impl Election {
    /// The election, which does not campaign yet, and the future that runs it.
    pub(super) fn new(
        joined: JoinedElection,
        voter_timeout: Duration,
    ) -> (Self, impl Future<Output = ()> + use<>) {
        joined.task.control.stop_campaigning(Cause::Resigned);
        let inner = SharedElection {
            handle: joined.task.work_handle(),
            verifier: joined.task.verifier.clone(),
            control: joined.task.control.clone(),
            slot: LeadershipSlot::new(),
            limit: Mutex::default(),
            failed_term: AtomicU64::new(0),
            ended: Arc::default(),
            shutdown: CancellationToken::new(),
            node: joined.node.clone(),
            runtime: Handle::current(),
            try_acquire_timeout: voter_timeout * TRY_LOCK_ROUND_TRIPS,
            departure_written: joined.candidacy_ended(),
            history: joined.history_writer(),
        };

        let running = joined.run(inner.slot.clone(), inner.shutdown.clone());
        let cause = Arc::clone(&inner.ended);
        let run = async move {
            if let Err(failure) = running.await {
                // Cannot fail: nothing else sets `cause`.
                let _ = cause.set(failure.to_string());
            }
        };

        (Self { inner: Arc::new(inner), heartbeat_timeout: None }, run)
    }

    pub(super) fn with_heartbeat_timeout(self, heartbeat_timeout: Option<Duration>) -> Self {
        Self { heartbeat_timeout, ..self }
    }

    /// Describes a candidate. All candidates use the same name `election`: one line of printable text of 1 to
    /// 200 bytes. Composed and decomposed characters are the same (NFC); capital and small letters are not.
    pub fn builder(election: impl Into<String>) -> ElectionBuilder {
        ElectionBuilder::new(election.into())
    }

    /// Campaigns until this candidate is elected. The call takes a few round trips if a majority of voters
    /// responds and nobody leads. While another candidate leads, the call waits.
    ///
    /// Dropping the future ends the campaign, including an attempt under way. Use `tokio::time::timeout` if
    /// the program has something else to do. While too few voters can be reached, the campaign waits;
    /// [`status`](Self::status) shows which voters fail, and why. If a
    /// [`heartbeat_timeout`](ElectionBuilder::heartbeat_timeout) has released the last lease, the campaign
    /// begins when the work has dropped all clones of that leadership.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// let leadership = election.campaign().await?;
    /// tokio::select! {
    ///     () = send_reports(leadership.term()) => {}
    ///     reason = leadership.wait() => eprintln!("stopped early: {reason:?}"),
    /// }
    /// leadership.resign().await;
    /// # Ok(()) });
    /// # async fn send_reports(_: u64) {}
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::StillHeld`], [`Error::Ended`]. [`Error::OtherVoters`] or [`Error::OtherFormat`] while no
    /// majority of the voters has data that fits this candidate; it can campaign again once that is repaired.
    pub async fn campaign(&mut self) -> Result<Leadership, Error> {
        // With `GiveUpPolicy::Never` the result is never `None`.
        self.campaign_for(GiveUpPolicy::Never).await?.ok_or_else(|| self.ended())
    }

    /// As [`campaign`](Self::campaign), but for at most `limit`, even if no voter responds. Zero is a single
    /// try: it gives up as soon as the voters show that it would have to wait, or after four times the
    /// [`voter_timeout`](ElectionBuilder::voter_timeout).
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # use std::time::Duration;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut other = quorate::Election::builder("orders").start(&voters)?;
    /// # let _leader = other.campaign().await?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// match election.campaign_within(Duration::ZERO).await {
    ///     Ok(leadership) => {
    ///         println!("elected in term {}", leadership.term());
    ///         leadership.resign().await;
    ///     }
    ///     Err(quorate::Error::Locked { holder, .. }) => println!("led by {holder:?}"),
    ///     Err(error) => return Err(error.into()),
    /// }
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// Once `limit` has passed, the reason why this candidate does not lead: [`Error::Locked`], [`Error::Reserved`],
    /// [`Error::VotersMissing`], [`Error::VotersStarted`], [`Error::Paused`], [`Error::Undecided`] or
    /// [`Error::Overloaded`]. Before that, the errors of [`campaign`](Self::campaign).
    pub async fn campaign_within(&mut self, limit: Duration) -> Result<Leadership, Error> {
        self.campaign_explained(limit).await.map_err(|refused| refused.error)
    }

    /// As [`campaign_within`](Self::campaign_within), with an error that also says when to try again.
    ///
    /// # Errors
    ///
    /// The errors of [`campaign_within`](Self::campaign_within), wrapped in a [`NotAcquired`].
    pub async fn campaign_explained(&mut self, limit: Duration) -> Result<Leadership, NotAcquired> {
        let (result, waited) = if limit.is_zero() {
            (self.try_once(None).await, self.inner.try_acquire_timeout)
        } else {
            (self.campaign_until(limit, GiveUpPolicy::Never).await, limit)
        };
        result.map_err(|refused| attribute_to_overload(&self.inner.node, refused, waited))
    }

    /// Campaigns without a time limit, and logs a warning if too few voters respond.
    pub(super) async fn campaign_with_warning(&mut self) -> Result<Leadership, Error> {
        let inner = Arc::clone(&self.inner);
        let mut campaign = pin!(self.campaign());
        if let Ok(ended) = tokio::time::timeout(WARN_AFTER, &mut campaign).await {
            return ended;
        }
        if let error @ Error::VotersMissing { .. } = inner.explain_not_acquired(WARN_AFTER).error {
            warn!(%error, "still waiting for a lock");
        }
        campaign.await
    }

    /// Campaigns, but gives up as soon as another leader is seen. Waits for recently started voters or for a
    /// crashed holder only if `limit` is given.
    pub(super) async fn try_once(&mut self, limit: Option<Duration>) -> Result<Leadership, NotAcquired> {
        match limit {
            Some(limit) => self.campaign_until(limit, GiveUpPolicy::IfTaken).await,
            None => self.campaign_until(self.inner.try_acquire_timeout, GiveUpPolicy::AtOnce).await,
        }
    }

    async fn campaign_until(
        &mut self,
        limit: Duration,
        give_up: GiveUpPolicy,
    ) -> Result<Leadership, NotAcquired> {
        let expiry = async {
            if give_up == GiveUpPolicy::AtOnce {
                sleep_while_running(limit).await;
            } else {
                sleep(limit).await;
            }
        };
        let outcome = tokio::select! {
            biased;
            outcome = self.campaign_for(give_up) => outcome?,
            () = expiry => None,
        };
        if let Some(leadership) = outcome {
            return Ok(leadership);
        }
        if let SlotState::Revoked { term, .. } = self.inner.slot.state() {
            return Err(Error::StillHeld { term }.into());
        }
        let refused = self.inner.explain_not_acquired(limit);
        // The process may exit right after the error, so a lock first stores its waiting time at the voters.
        // The election's task limits that step. The timeout here covers a task that is not running.
        let mut progress = self.inner.control.progress();
        let departure_written = progress.wait_for(|progress| !progress.is_lock_attempt_running);
        let _ = tokio::time::timeout(self.inner.try_acquire_timeout, departure_written).await;
        Err(refused)
    }

    /// Campaigns until the candidate is elected. Returns `None` if the condition `give_up` is met first.
    async fn campaign_for(&mut self, give_up: GiveUpPolicy) -> Result<Option<Leadership>, Error> {
        let inner = &self.inner;
        match inner.slot.state() {
            SlotState::Revoked { .. } if give_up == GiveUpPolicy::Never => {
                self.hung_work_returned().await;
            }
            SlotState::Held { term, .. } | SlotState::Revoked { term, .. } => {
                return Err(Error::StillHeld { term });
            }
            SlotState::Vacant | SlotState::Elected(_) | SlotState::Dropped { .. } => {}
        }

        let mut changes = inner.slot.watch();
        let mut progress = inner.control.progress();
        let campaign = CampaignGuard::begin(&inner.control);

        loop {
            if let Some(term) = inner.slot.take() {
                campaign.won();
                let leadership = Leadership::new(term, Arc::clone(inner));
                leadership.expect_heartbeats(self.heartbeat_timeout);
                return Ok(Some(leadership));
            }

            let ElectionProgress {
                foreign,
                lacks_usable_quorum,
                is_taken,
                is_queued,
                try_lock_cannot_succeed,
                ..
            } = progress.borrow_and_update().clone();
            // One voter stores another list of voters or another format. If a majority still matches this
            // candidate, that voter blocks the campaign only while it shows a holder, so a caller that can
            // wait keeps waiting.
            if let Some(foreign) = foreign
                && (lacks_usable_quorum || give_up != GiveUpPolicy::Never)
            {
                return Err(inner.mismatch_error(&foreign));
            }

            if (is_taken || is_queued) && give_up != GiveUpPolicy::Never
                || try_lock_cannot_succeed && give_up == GiveUpPolicy::AtOnce
            {
                return Ok(None);
            }

            tokio::select! {
                // Cannot fail: `inner` has the sender.
                _ = changes.changed() => {}
                further = progress.changed() => further.map_err(|_| self.ended())?,
            }
        }
    }

    /// Returns a handle that reads this candidate's view of the election, even during a campaign.
    #[must_use]
    pub fn observer(&self) -> Observer {
        Observer::new(self.handle(), self.inner.control.progress())
    }

    /// Who leads, as far as this candidate has seen.
    #[must_use]
    pub fn leader(&self) -> Option<Leader> {
        self.inner.handle.view().leader(clock::now().at)
    }

    pub(super) fn downgrade(&self) -> Weak<SharedElection> {
        Arc::downgrade(&self.inner)
    }

    pub(super) fn handle(&self) -> driver::ElectionHandle {
        driver::ElectionHandle::clone(&self.inner.handle)
    }

    /// Waits until the voters' data matches this candidate's configuration again, or until the election's
    /// task has ended.
    pub(super) async fn mismatch_resolved(&self) {
        let _ = self.inner.control.progress().wait_for(|progress| progress.foreign.is_none()).await;
    }

    /// Shuts the candidate down, as dropping does, and waits until the voters have recorded the shutdown. The
    /// last leadership is then in the history, and `quorate pause` no longer waits for this candidate. Call
    /// this before the program exits, after the last [`Leadership`] is resigned or dropped. Work that hangs
    /// delays the call for no longer than its [`heartbeat_timeout`](ElectionBuilder::heartbeat_timeout) keeps
    /// the lease.
    pub async fn end(self) {
        let mut progress = self.inner.control.progress();
        let departure_written = self.inner.departure_written.clone();
        let slot = self.inner.slot.clone();
        let shutdown = self.inner.shutdown.clone();
        drop(self);
        let shut_down_if_revoked = async {
            // Work that hangs keeps the election's shared state, whose drop would begin the shutdown.
            slot.wait_for(SlotState::is_revoked).await;
            shutdown.cancel();
            pending::<()>().await;
        };
        tokio::select! {
            biased;
            // The error says that the election's task has ended.
            _ = progress.wait_for(|_| false) => {}
            () = shut_down_if_revoked => {}
        }
        if let Some(departure_written) = departure_written {
            departure_written.cancelled().await;
        }
    }

    /// Returns when no work is left whose lease has been revoked.
    pub(super) async fn hung_work_returned(&self) {
        self.inner.slot.wait_for(|state| !state.is_revoked()).await;
    }

    /// A snapshot of the candidate's view of the election and the voters, for display or serialisation as
    /// JSON.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// # let leadership = election.campaign().await?;
    /// for voter in election.status().voter {
    ///     if let Some(error) = voter.error {
    ///         eprintln!("voter {}: {error}", voter.name);
    ///     }
    /// }
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn status(&self) -> Snapshot {
        self.inner.handle.view().snapshot(clock::now())
    }

    fn ended(&self) -> Error {
        let default_cause = || "because it failed or its runtime is shutting down".to_owned();
        Error::Ended { cause: self.inner.ended.get().cloned().unwrap_or_else(default_cause) }
    }
}

impl fmt::Debug for Election {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let info = self.inner.handle.candidate_info();
        f.debug_struct("Election")
            .field("election", &info.election)
            .field("identity", &info.identity)
            .field("state", &self.inner.slot.state())
            .field("heartbeat_timeout", &self.heartbeat_timeout)
            .finish()
    }
}

impl SharedElection {
    fn mismatch_error(&self, foreign: &ForeignRecord) -> Error {
        match foreign {
            ForeignRecord::Voters(theirs) => {
                let ours = self.handle.candidate_info().voters.text().to_owned();
                // Strip the version number that precedes the names in a stored list of voters.
                let theirs = theirs.split_once(' ').map_or(theirs.as_str(), |(_, names)| names);
                Error::OtherVoters { theirs: theirs.to_owned(), ours }
            }
            &ForeignRecord::Trust { theirs, ours } => Error::OtherTrustServers { theirs, ours },
            ForeignRecord::Format(theirs) => Error::OtherFormat { theirs: theirs.clone() },
        }
    }

    /// Why this candidate does not lead, according to the voters' latest responses.
    pub(super) fn explain_not_acquired(&self, waited: Duration) -> NotAcquired {
        if let Some(foreign) = &self.control.progress().borrow().foreign {
            return self.mismatch_error(foreign).into();
        }

        let now = clock::now();
        let view = self.handle.view();
        let wait = view.wait();
        let Snapshot { election: lock, leader, voter: voters, .. } = view.snapshot(now);
        let retry_in = wait.as_ref().map(|wait| wait.left(now.at));
        let renewed_ago = wait.as_ref().and_then(|wait| wait.renewed_ago(now.at));
        let mut holder = leader.map(Box::new).or_else(|| wait?.holder);
        if let Some(holder) = &mut holder {
            (holder.renewed_ago, holder.retry_in) = (renewed_ago, retry_in);
        }

        let (responding, silent): (Vec<_>, Vec<_>) = voters.into_iter().partition(|voter| voter.reachable);
        let has_no_responses = responding.is_empty() && silent.iter().all(|voter| voter.error.is_none());
        if let Some(pause) = &view.steering.pause {
            return Error::Paused { election: lock, details: pause.details() }.into();
        }

        let mut has_pending_voter = false;
        let error = if has_no_responses && waited < self.try_acquire_timeout / TRY_LOCK_ROUND_TRIPS {
            // The caller's time limit was too short for any response.
            Error::Undecided { lock, waited, holder: None }
        } else if !view.has_quorum() {
            let cause = |voter: VoterStatus| voter.error.unwrap_or_else(|| NO_RESPONSE_YET.to_owned());
            // If the failed voters alone prevent a quorum, do not report a voter whose response is still
            // pending.
            let not_failed = responding.iter().chain(silent.iter().filter(|voter| voter.error.is_none()));
            let names = not_failed.map(|voter| voter.name.as_str());
            let needs_pending = view.info.voters.is_quorum(names);
            has_pending_voter = needs_pending && silent.iter().any(|voter| voter.error.is_none());
            let blamed = silent.into_iter().filter(|voter| needs_pending || voter.error.is_some());
            let missing = blamed.map(|voter| (voter.name.clone(), cause(voter))).collect();
            Error::VotersMissing { lock, missing }
        } else if !view.has_leader(now.at) && view.is_reserved(now.at) {
            Error::Reserved { lock }
        } else if holder.is_some() && view.has_expired_holder(now.at) {
            // Another kind of Redis lock may have taken the key since the lease expired.
            if view.is_taken() {
                Error::Locked { lock, holder: None }
            } else {
                Error::Undecided { lock, waited, holder }
            }
        } else if holder.is_some() || view.is_taken() {
            Error::Locked { lock, holder }
        } else if !view.has_eligible_quorum() {
            Error::VotersStarted { lock }
        } else if self.control.progress().borrow().is_queued {
            Error::Locked { lock, holder: None }
        } else {
            Error::Undecided { lock, waited, holder: None }
        };

        let outage = match &error {
            Error::VotersMissing { missing, .. } => {
                Outage::from_kinds(missing.keys().map(|voter| view.voter_error_kind(voter)))
            }
            _ => None,
        };
        NotAcquired { error, retry_in, has_pending_voter, outage }
    }
}

impl Drop for SharedElection {
    fn drop(&mut self) {
        self.shutdown.cancel();
    }
}

/// Sleeps for `duration`, without counting the time by which this process runs late. A try thus waits for the
/// voters, and not for its own process: a stall of any length costs it only one step.
async fn sleep_while_running(duration: Duration) {
    /// A try is scheduled at least this many times. A poll and an attempt need about five, so a few attempts
    /// may fail.
    const STEPS: u32 = 20;
    let mut steps = interval(duration / STEPS);
    steps.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The first tick is immediate.
    for _ in 0..=STEPS {
        steps.tick().await;
    }
}

/// Stops campaigning when it is dropped, unless the campaign was won.
struct CampaignGuard<'a> {
    control: &'a CandidateControl,
    is_won: bool,
}

impl<'a> CampaignGuard<'a> {
    fn begin(control: &'a CandidateControl) -> Self {
        control.campaign();
        Self { control, is_won: false }
    }

    fn won(mut self) {
        self.is_won = true;
    }
}

impl Drop for CampaignGuard<'_> {
    fn drop(&mut self) {
        if !self.is_won {
            self.control.stop_campaigning(Cause::Resigned);
        }
    }
}
