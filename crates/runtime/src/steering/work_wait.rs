//! Waits until the work of a new leader is ready, as its notes at the voters show it.

use std::time::Duration;

use quorate_proto::Term;

use super::note_store::NoteStore;
use super::rollout::RevisionStanding;
use super::work_note::Listing;
use crate::WorkState;

/// The time between two reads of the leader's note, which it writes at most twice a second.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What became of the work of a leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkOutcome {
    /// It is ready, or the leader publishes no state.
    Ready,
    /// It is not ready, or has not been ready for long enough to prove its revision.
    NotYet(WorkState),
    /// It has failed, or its leadership has ended.
    Ended,
}

/// The work of one leadership.
#[derive(Clone, Copy)]
pub struct AwaitedWork<'a> {
    /// The notes of the election.
    pub note_store: &'a NoteStore,
    /// The name of the election.
    pub election: &'a str,
    /// The [number](super::CandidateStatus::id) of the leader.
    pub candidate: &'a str,
    /// The term that it leads.
    pub term: Term,
}

impl AwaitedWork<'_> {
    /// Returns when the work is ready or has ended, or after `timeout`. `still_leads` says whether the term may go on.
    pub async fn outcome<F: Future<Output = bool>>(
        self,
        timeout: Duration,
        still_leads: impl Fn() -> F,
    ) -> WorkOutcome {
        let mut last = WorkOutcome::NotYet(WorkState::Starting);
        let polling = async {
            loop {
                let outcome = self.read().await;
                // A note says nothing about a leadership that has ended since.
                last = if still_leads().await { outcome.unwrap_or(last) } else { WorkOutcome::Ended };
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

    /// `None` if the leader has not written about this term yet.
    async fn read(self) -> Option<WorkOutcome> {
        let candidates = self.note_store.candidates().await;
        let leader = candidates.iter().find(|one| one.id == self.candidate)?;
        let Some(work) = &leader.work else { return Some(WorkOutcome::Ready) };
        let Listing::Listed(state) = work.listing(self.election, self.term) else { return None };
        // Work without a probe is ready as soon as it runs, even if it crashes a second later.
        let is_proven =
            leader.revision_status().is_none_or(|status| status.standing == RevisionStanding::Proven);
        Some(match state.unwrap_or(WorkState::Ready) {
            WorkState::Ready if is_proven => WorkOutcome::Ready,
            state => WorkOutcome::NotYet(state),
        })
    }
}
