//! An election that a program takes part in.

use std::fmt;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::builder::{ElectionBuilder, QUESTIONS_OF_ONE_TRY};
use super::error::Error;
use super::holding::{LeadershipSlot, SlotState};
use super::leadership::Leadership;
use super::onlooker::Onlooker;
use super::releases::ReleaseListener;
use crate::clock;
use crate::election::{
    self as driver, CandidateControl, ElectionProgress, ForeignRecord, Leader, Snapshot, StandingWord,
    Verifier, VoterStatus,
};

/// How long a lock is waited for before the log says that voters are missing.
const PATIENCE: Duration = Duration::from_secs(5);

/// One candidate in one election.
///
/// It watches the voters from its start on, and campaigns when [`campaign`](Self::campaign) is called. Dropping it ends
/// both, once no [`Leadership`] of it is held any more.
pub struct Election {
    inner: Arc<SharedElection>,
}

/// Shared by the election and its leaderships. The election's task ends when this is dropped.
pub(super) struct SharedElection {
    pub(super) handle: driver::ElectionHandle,
    pub(super) verifier: Verifier,
    pub(super) control: CandidateControl,
    pub(super) slot: LeadershipSlot,
    pub(super) releases: ReleaseListener,
    /// Why the task failed, if it did.
    pub(super) ended: Arc<OnceLock<String>>,
    pub(super) shutdown: CancellationToken,
    /// How long a single try may take.
    pub(super) longest_try: Duration,
}

impl Election {
    pub(super) fn new(inner: SharedElection) -> Self {
        Self { inner: Arc::new(inner) }
    }

    /// Describes a candidate. All candidates use the same name `election`: one line of printable text of 1 to 200
    /// bytes. Composed and decomposed characters are the same (NFC); capital and small letters are not.
    pub fn builder(election: impl Into<String>) -> ElectionBuilder {
        ElectionBuilder::new(election.into())
    }

    /// Campaigns until this candidate is elected. That takes a few round trips if a majority of voters responds and
    /// nobody leads. While another candidate leads, it waits.
    ///
    /// Dropping the future ends the campaign, including an attempt under way. Use `tokio::time::timeout` if the program
    /// has something else to do. While too few voters can be reached it waits; [`status`](Self::status) shows which,
    /// and why.
    ///
    /// # Errors
    ///
    /// [`Error::StillHeld`], [`Error::OtherVoters`], [`Error::OtherFormat`], [`Error::Ended`].
    pub async fn campaign(&mut self) -> Result<Leadership, Error> {
        // Without `only_if_free` the result is never `None`.
        self.campaign_for(false).await?.ok_or_else(|| self.ended())
    }

    /// As [`campaign`](Self::campaign), but for at most `limit`, even if no voter responds. Zero is a single try: it
    /// gives up when it sees another leader, or after four times the [`voter_timeout`](ElectionBuilder::voter_timeout).
    ///
    /// # Errors
    ///
    /// After the limit, why this candidate does not lead: [`Error::Locked`], [`Error::VotersMissing`],
    /// [`Error::VotersStarted`], [`Error::Paused`] or [`Error::Undecided`]. Before it, the errors of
    /// [`campaign`](Self::campaign).
    pub async fn campaign_within(&mut self, limit: Duration) -> Result<Leadership, Error> {
        if limit.is_zero() { self.try_once(None).await } else { self.campaign_until(limit, false).await }
    }

    /// Campaigns, and logs if there are too few voters for it.
    pub(super) async fn campaign_patiently(&mut self) -> Result<Leadership, Error> {
        let inner = Arc::clone(&self.inner);
        let mut campaign = pin!(self.campaign());
        if let Ok(ended) = tokio::time::timeout(PATIENCE, &mut campaign).await {
            return ended;
        }
        if let error @ Error::VotersMissing { .. } = inner.why_not(PATIENCE) {
            warn!(%error, "still waiting for a lock");
        }
        campaign.await
    }

    /// Gives up as soon as another leader is seen.
    pub(super) async fn try_once(&mut self, limit: Option<Duration>) -> Result<Leadership, Error> {
        self.campaign_until(limit.unwrap_or(self.inner.longest_try), true).await
    }

    async fn campaign_until(&mut self, limit: Duration, only_if_free: bool) -> Result<Leadership, Error> {
        match tokio::time::timeout(limit, self.campaign_for(only_if_free)).await {
            Ok(Ok(Some(leadership))) => Ok(leadership),
            Ok(Err(error)) => Err(error),
            Ok(Ok(None)) | Err(_) => Err(self.inner.why_not(limit)),
        }
    }

    /// Campaigns. With `only_if_free` returns `None` as soon as another leader is seen.
    async fn campaign_for(&mut self, only_if_free: bool) -> Result<Option<Leadership>, Error> {
        let inner = &self.inner;
        if let SlotState::Held { term, .. } = inner.slot.state() {
            return Err(Error::StillHeld { term });
        }
        let (mut changes, mut progress) = (inner.slot.watch(), inner.control.progress());
        let campaign = Campaign::begin(&inner.control);
        loop {
            if let Some(term) = inner.slot.take() {
                campaign.won();
                return Ok(Some(Leadership::new(term, Arc::clone(inner))));
            }
            let ElectionProgress { foreign, is_taken, .. } = progress.borrow_and_update().clone();
            if let Some(foreign) = foreign {
                return Err(self.in_vain(&foreign));
            }
            if is_taken && only_if_free {
                return Ok(None);
            }
            if is_taken {
                inner.releases.hear_late();
            }
            tokio::select! {
                // Cannot fail: `inner` has the sender.
                _ = changes.changed() => {}
                further = progress.changed() => further.map_err(|_| self.ended())?,
            }
        }
    }

    /// Reads what this candidate sees, also while it campaigns.
    #[must_use]
    pub fn onlooker(&self) -> Onlooker {
        Onlooker::new(self.handle())
    }

    /// Who leads, as far as this candidate has seen.
    #[must_use]
    pub fn leader(&self) -> Option<Leader> {
        self.inner.handle.leader(clock::now().at)
    }

    pub(super) fn handle(&self) -> driver::ElectionHandle {
        self.inner.handle.clone()
    }

    pub(super) fn hear_of_releases(&self) {
        self.inner.releases.hear();
    }

    /// Everything that this candidate knows, for people and for JSON.
    #[must_use]
    pub fn status(&self) -> Snapshot {
        self.inner.handle.snapshot(clock::now())
    }

    fn in_vain(&self, foreign: &ForeignRecord) -> Error {
        match foreign {
            ForeignRecord::Voters(theirs) => {
                let mut ours = self.inner.handle.candidate_info().voters.to_vec();
                ours.sort_unstable();
                // In a record, a generation precedes the names.
                let theirs = theirs.split_once(' ').map_or(theirs.as_str(), |(_, names)| names);
                Error::OtherVoters { theirs: theirs.to_owned(), ours: ours.join(",") }
            }
            ForeignRecord::Format(theirs) => Error::OtherFormat { theirs: theirs.clone() },
        }
    }

    fn ended(&self) -> Error {
        let unasked = || "because it broke or its runtime is shutting down".to_owned();
        Error::Ended { cause: self.inner.ended.get().cloned().unwrap_or_else(unasked) }
    }
}

impl fmt::Debug for Election {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let info = self.inner.handle.candidate_info();
        f.debug_struct("Election")
            .field("election", &info.election)
            .field("identity", &info.identity)
            .field("state", &self.inner.slot.state())
            .finish()
    }
}

impl SharedElection {
    /// Why this candidate does not lead, according to the voters' latest responses.
    fn why_not(&self, waited: Duration) -> Error {
        let Snapshot { election: lock, quorum, leader, voter: voters, .. } =
            self.handle.snapshot(clock::now());
        let (answering, silent): (Vec<_>, Vec<_>) = voters.into_iter().partition(|voter| voter.reachable);
        let joining = answering.iter().filter(|voter| voter.standing == Some(StandingWord::Joining)).count();
        let has_no_news = answering.is_empty() && silent.iter().all(|voter| voter.error.is_none());
        if let Some(pause) = self.handle.pause() {
            Error::Paused { election: lock, details: pause.details() }
        } else if has_no_news && waited < self.longest_try / QUESTIONS_OF_ONE_TRY {
            // The limit was too short for any response.
            Error::Undecided { lock, waited }
        } else if answering.len() < quorum {
            let cause = |voter: VoterStatus| voter.error.unwrap_or_else(|| "no answer yet".to_owned());
            let missing = silent.into_iter().map(|voter| (voter.name.clone(), cause(voter))).collect();
            Error::VotersMissing { lock, missing }
        } else if leader.is_some() || self.handle.is_taken() {
            Error::Locked { lock, holder: leader.map(Box::new) }
        } else if answering.len() - joining < quorum {
            Error::VotersStarted { lock }
        } else {
            Error::Undecided { lock, waited }
        }
    }
}

impl Drop for SharedElection {
    fn drop(&mut self) {
        self.shutdown.cancel();
    }
}

/// Stops campaigning when it is dropped, unless the campaign was won.
struct Campaign<'a> {
    control: &'a CandidateControl,
    is_won: bool,
}

impl<'a> Campaign<'a> {
    fn begin(control: &'a CandidateControl) -> Self {
        control.campaign();
        Self { control, is_won: false }
    }

    fn won(mut self) {
        self.is_won = true;
    }
}

impl Drop for Campaign<'_> {
    fn drop(&mut self) {
        if !self.is_won {
            self.control.stop_campaigning();
        }
    }
}
