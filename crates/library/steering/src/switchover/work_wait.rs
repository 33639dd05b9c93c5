//! Waits until the work of a new leader is ready, as its status at the voters shows it.

use std::time::Duration;

use quorate_runtime::{Leader, WorkState};

use crate::revision::RevisionStanding;
use crate::roster::CandidateStatus;
use crate::roster::store::RosterStore;
use crate::roster::work::PublishedWorkState;

/// The time between two reads of the leader's status, which it writes at most twice a second.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What became of the work of a leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkOutcome {
    /// The work is ready, or the leader publishes no state.
    Ready,
    /// The work is not ready, or has not been ready for long enough to prove its revision.
    NotYet(WorkState),
    /// The work has failed, or its leadership has ended.
    Ended,
}

impl WorkOutcome {
    fn of(leader: &CandidateStatus, state: Option<WorkState>) -> Self {
        // Work without a probe is ready as soon as it runs, even if it crashes a second later. So also wait
        // for its revision to be proven.
        let is_proven =
            leader.revision_status().is_none_or(|status| status.standing == RevisionStanding::Proven);
        match state.unwrap_or(WorkState::Ready) {
            WorkState::Ready if is_proven => Self::Ready,
            state => Self::NotYet(state),
        }
    }

    /// Adds what is wrong with the work, if anything, to a message about its leader.
    pub(super) fn append_work_problem(self, message: &str) -> String {
        match self {
            Self::Ready => message.to_owned(),
            Self::NotYet(WorkState::Ready) => format!("{message}; but its revision is not proven yet"),
            Self::NotYet(state) => format!("{message}; but its work is still {}", state.word()),
            Self::Ended => format!("{message}; but its leadership has ended before its work was ready"),
        }
    }
}

/// The leader's status, if its work is not ready yet.
pub(super) async fn unready_leader(
    roster_store: &RosterStore,
    election: &str,
    leader: &Leader,
) -> Option<CandidateStatus> {
    let candidates = roster_store.candidates().await;
    let candidate = CandidateStatus::for_leader(candidates.iter(), election, leader)?;
    let state = candidate.work.as_ref()?.awaited_state(election, leader.term);
    (WorkOutcome::of(candidate, state) != WorkOutcome::Ready).then(|| candidate.clone())
}

/// Identifies the leadership whose work a caller waits for.
#[derive(Clone, Copy)]
pub(super) struct AwaitedWork<'a> {
    /// The list of candidates in which the leader publishes the state of its work.
    pub(super) roster_store: &'a RosterStore,
    /// The name of the election.
    pub(super) election: &'a str,
    /// The [ID](crate::CandidateStatus::id) of the presumed leader. A namesake that lists the term takes its
    /// place.
    pub(super) candidate: &'a str,
    /// The leader, with its term.
    pub(super) leader: &'a Leader,
    /// The term has only just begun, so a published status that omits the term may predate it.
    pub(super) is_new: bool,
}

impl AwaitedWork<'_> {
    /// Returns when the work is ready or has ended, or after `timeout`. `still_leads` says whether the term
    /// may go on.
    pub(super) async fn outcome<F: Future<Output = bool>>(
        self,
        timeout: Duration,
        still_leads: impl Fn() -> F,
    ) -> WorkOutcome {
        let mut last = WorkOutcome::NotYet(WorkState::Starting);

        let polling = async {
            loop {
                let outcome = self.read().await;
                // Check that the term continues, because the published status may describe a leadership that
                // has ended since.
                let next = if still_leads().await { outcome.unwrap_or(last) } else { WorkOutcome::Ended };
                if std::mem::replace(&mut last, next) != next {
                    tracing::debug!(election = %self.election, term = self.leader.term, outcome = ?next,
                        "steering: the awaited work has changed its state");
                }

                if !matches!(last, WorkOutcome::NotYet(_)) {
                    return;
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };

        // After the timeout the last outcome counts.
        let _ = tokio::time::timeout(timeout, polling).await;
        last
    }

    /// Reads the work's state from the leader's published status; `None` if the status does not cover this
    /// term yet.
    async fn read(self) -> Option<WorkOutcome> {
        let mut candidates = self.roster_store.candidates().await;
        // While no status lists the term, the first one with the leader's name counts.
        candidates.sort_by_key(|one| one.id != self.candidate);
        let leader = CandidateStatus::for_leader(candidates.iter(), self.election, self.leader)?;
        let Some(work) = &leader.work else { return Some(WorkOutcome::Ready) };
        let is_covered =
            !self.is_new || work.listing(self.election, self.leader.term) != PublishedWorkState::Missing;
        is_covered.then(|| WorkOutcome::of(leader, work.awaited_state(self.election, self.leader.term)))
    }
}
