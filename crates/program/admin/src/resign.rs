//! Asks a candidate to hand over, and reports the next leader.
//!
//! Requests go to candidates over HTTP, never to voters. A candidate of another election is never asked to
//! resign.

mod candidate_client;
mod error;
mod find;
mod host;
mod set;
mod single;
mod status;
mod target;
mod waiting;

use std::io;
use std::time::Duration;

use serde::Serialize;

pub use self::error::{ResignError, TargetError};
use self::find::FoundCandidate;
pub use self::host::{CandidateFailure, HostReport, HostSurvey, StillLeading, resign_all, survey};
pub use self::set::{Handover, SetResignReport};
pub use self::single::SingleResignReport;
pub use self::status::SeenLeader;
pub use self::target::{Host, ResignTarget};

/// A progress event of a handover. Explanations come from the candidate, and are safe to print.
#[derive(Clone, Copy, Debug)]
pub enum ResignEvent<'a> {
    /// The candidate has not responded for some seconds. The response comes once its work has stopped.
    Waiting,
    /// The candidate has asked its work to stop, and is still waiting. Holds the candidate's explanation.
    Stopping(&'a str),
    /// The candidate does not lead any more, or has ended its wait.
    Resigned {
        /// The candidate's election, unless it takes part in a set of elections.
        election: Option<&'a str>,
        /// The candidate's description of what it has done.
        explanation: &'a str,
    },
}

/// What a candidate has released, and who leads now.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum ResignReport {
    /// The candidate takes part in a single election.
    One(SingleResignReport),
    /// The candidate takes part in a set of elections.
    Several(SetResignReport),
}

impl ResignReport {
    /// The resigned elections that nobody leads, although they are not paused.
    #[must_use]
    pub fn leaderless(&self) -> &[String] {
        match self {
            Self::One(report) => &report.leaderless,
            Self::Several(report) => &report.leaderless,
        }
    }

    /// The candidate's address.
    #[must_use]
    pub fn address(&self) -> &str {
        match self {
            Self::One(report) => &report.address,
            Self::Several(report) => &report.address,
        }
    }
}

/// Asks the candidate to hand over, and not to campaign for the time `campaign_delay`. Waits until its work
/// has stopped, and for a short time until others lead. A time of zero only ends the wait of earlier
/// requests.
///
/// # Errors
///
/// If not exactly one candidate fits the target, the candidate refuses, or its work does not stop.
pub async fn resign(
    target: ResignTarget,
    campaign_delay: Duration,
    mut progress: impl FnMut(ResignEvent<'_>) -> io::Result<()>,
) -> Result<ResignReport, ResignError> {
    let named_elections: Vec<_> = target.named_elections.iter().cloned().collect();
    // Read `/status` first, with a short timeout. A server that is not a candidate then fails fast, not after
    // the long timeout of `/resign`.
    let found = find::find(target, !campaign_delay.is_zero()).await?;
    resign_candidate(&found, &named_elections, campaign_delay, &mut progress).await
}

async fn resign_candidate(
    FoundCandidate { client, status }: &FoundCandidate,
    named_elections: &[String],
    campaign_delay: Duration,
    progress: &mut impl FnMut(ResignEvent<'_>) -> io::Result<()>,
) -> Result<ResignReport, ResignError> {
    if status.is_election_set() {
        set::resign(client, status, named_elections, campaign_delay, progress)
            .await
            .map(ResignReport::Several)
    } else {
        single::resign(client, status, campaign_delay, progress).await.map(ResignReport::One)
    }
}
