//! The shared client of the commands that read or write notes, such as pauses, which the voters store for all
//! candidates.

use std::iter::zip;
use std::time::Duration;
use std::{env, fmt};

use nix::unistd::gethostname;
use quorate_config::Config;
use quorate_redis::{Listed, MAX_SLOTS, VoterError, slot_name};
use quorate_runtime::{Leader, printable};
use quorate_steering::{NoteStore, OperatorRequests, RequestStore, unreadable_voters};
use rustix::process::geteuid;

use crate::status::remarks;
use crate::status::report::{Report, State};
use crate::status::voter::VoterCondition;
use crate::voters::VoterClients;

/// The minimum request timeout. No lease depends on these requests, so a slow voter can be given more time.
pub(crate) const MIN_TIMEOUT: Duration = Duration::from_secs(1);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(30);
/// How long an operation waits before it reports what it is waiting for.
pub(crate) const REPORT_WAIT_AFTER: Duration = Duration::from_secs(2);
/// The maximum length, in characters, of the user name and the host name that are stored as the author of a
/// request.
const MAX_NAME_LENGTH: usize = 60;

/// A voter at which a request has failed.
#[derive(Clone, Debug)]
pub struct VoterFailure {
    /// The voter's name.
    pub voter: String,
    /// Why the request has failed.
    pub error: VoterError,
}

/// Fewer than a quorum of voters have served a request. Displays a line for each voter that failed, and a
/// summary line.
#[derive(Debug, thiserror::Error)]
pub enum QuorumError {
    /// Too few voters can be read.
    #[error("{}fewer than a quorum of voters answer", format_failures(.0))]
    Unreadable(Vec<VoterFailure>),
    /// The servers belong to another list of voters, so the candidates would not see a request stored there.
    /// Holds one message per server.
    #[error(
        "{}\nthese servers are not the voters of this configuration: give the names, addresses and settings of the candidates",
        .0.join("\n")
    )]
    OtherVoters(Vec<String>),
    /// Fewer than a quorum of voters have stored the operator's request. The successful writes are not rolled
    /// back.
    #[error("{}fewer than a quorum of voters have stored the request: it may still take effect, but some candidates may not see it; try again", format_failures(.0))]
    PartlyWritten(Vec<VoterFailure>),
}

impl fmt::Display for VoterFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.voter, self.error)
    }
}

fn format_failures(failures: &[VoterFailure]) -> String {
    failures.iter().map(|failure| failure.to_string() + "\n").collect()
}

fn to_voter_failures(errors: Vec<(String, VoterError)>) -> Vec<VoterFailure> {
    errors.into_iter().map(|(voter, error)| VoterFailure { voter, error }).collect()
}

/// An operator command's connections to the voters of one election.
pub(crate) struct AdminClient {
    pub(crate) election: String,
    pub(crate) note_store: NoteStore,
    pub(crate) voters: VoterClients,
}

impl AdminClient {
    pub(crate) async fn new(config: &Config) -> Self {
        let mut voters = VoterClients::new(config);
        voters.connect().await;
        voters.timeout = voters.timeout.max(MIN_TIMEOUT);
        if config.voters.iter().any(|voter| voter.listed != Listed::Present) {
            // During a change of voters, poll first to learn whether the former or the new voters form the
            // quorum.
            voters.poll().await;
        }
        Self { election: config.election.clone(), note_store: voters.note_store(), voters }
    }

    pub(crate) async fn poll(&self) -> Report {
        Report::new(&self.election, &self.voters.poll().await)
    }

    /// Polls like [`Self::poll`], and checks that the servers are the configured voters. Call this before
    /// relying on stored pauses, switchovers or history, because any server stores and returns those, even a
    /// retired voter.
    ///
    /// # Errors
    ///
    /// If some servers belong to another list of voters or are duplicates, and fewer than a quorum of the
    /// rest can vote.
    pub(crate) async fn verify_voters(&self) -> Result<Report, QuorumError> {
        let polls = self.voters.poll().await;
        let report = Report::new(&self.election, &polls);
        let wrong: Vec<_> = zip(&polls, &report.voter)
            .filter(|(_, voter)| matches!(voter.state, VoterCondition::Mismatch | VoterCondition::Duplicate))
            .flat_map(|(poll, voter)| remarks::about_voter(poll, voter.state, &polls))
            .collect();
        if wrong.is_empty() || report.list.is_quorum(report.members) {
            return Ok(report);
        }
        Err(QuorumError::OtherVoters(wrong))
    }

    /// The election names of all slots that `exec --limit` could use, because the voters do not know the
    /// actual limit.
    pub(crate) fn slots(&self) -> impl Iterator<Item = String> {
        (0..MAX_SLOTS).map(|slot| slot_name(&self.election, slot))
    }

    /// Polls every possible `--limit` slot of the configured election, in slot order.
    pub(crate) async fn poll_slots(&self) -> Vec<Report> {
        let slots: Vec<_> = self.slots().collect();
        self.voters.reports(&slots.iter().map(String::as_str).collect::<Vec<_>>()).await
    }

    /// The pauses and switchovers that operators have requested.
    pub(crate) async fn read_from_quorum(&self) -> Result<OperatorRequests, QuorumError> {
        let mut requests = OperatorRequests::default();
        if RequestStore(&self.note_store).read(&mut requests).await {
            return Ok(requests);
        }
        Err(self.explain_no_quorum().await)
    }

    /// Finds out why fewer than a quorum of voters can be read.
    pub(crate) async fn explain_no_quorum(&self) -> QuorumError {
        QuorumError::Unreadable(to_voter_failures(unreadable_voters(&self.note_store).await))
    }

    /// Checks that a write has reached a quorum despite the `failed` voters, and returns their failures.
    /// Candidates later copy the written data to those voters.
    pub(crate) fn require_quorum(
        &self,
        failed: Vec<(String, VoterError)>,
    ) -> Result<Vec<VoterFailure>, QuorumError> {
        if self.note_store.is_written(&failed) {
            Ok(to_voter_failures(failed))
        } else {
            Err(QuorumError::PartlyWritten(to_voter_failures(failed)))
        }
    }
}

/// The leader, if the report shows one with certainty.
pub(crate) fn leader(report: &Report) -> Option<Leader> {
    Some(report.leader.as_ref()?.leader.clone())
}

/// Whether the report shows a leader, or cannot rule one out.
pub(crate) fn may_have_leader(report: &Report) -> bool {
    matches!(report.state, State::Leading | State::Unclear | State::Reserved | State::NoQuorum)
}

/// `user@host` of the operator who runs this command, taken from the environment. Stored as the author of the
/// operator's requests.
pub(crate) fn operator_identity() -> String {
    let user = ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| env::var(name).ok());
    let user = user.filter(|user| !user.is_empty()).unwrap_or_else(|| format!("uid {}", geteuid().as_raw()));
    let host = gethostname().ok().and_then(|name| name.into_string().ok()).unwrap_or_default();
    let short = |name: &str| printable(name).chars().take(MAX_NAME_LENGTH).collect::<String>();
    format!("{}@{}", short(&user), short(&host))
}
