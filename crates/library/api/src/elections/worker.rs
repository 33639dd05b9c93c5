//! One election of a set: campaigns, and passes each leadership to the program.

use std::time::Duration;

use quorate_proto::{EndReason, Term};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::Assignment;
use crate::election::{Election, SharedElection};
use crate::error::Error;

/// Sends assignments to the program. Unbounded, because it holds at most a `Lead` and a `Stop` for each election:
/// nothing is won again before the program has dropped the leadership.
pub(super) type AssignmentSender = mpsc::UnboundedSender<Result<Assignment, Error>>;

pub(super) struct ElectionWorker {
    pub(super) election: Election,
    /// Cancelled when the program takes no more part in this election.
    pub(super) removed: CancellationToken,
    pub(super) assignments: AssignmentSender,
    /// How long this program does not campaign after it has resigned the election by itself.
    pub(super) pause: Duration,
}

impl ElectionWorker {
    /// Runs until the election is removed and the last leadership is released.
    pub(super) async fn run(mut self) {
        while let Some(won) = self.removed.run_until_cancelled(self.election.campaign()).await {
            let leadership = match won {
                Ok(leadership) => leadership,
                Err(error) => {
                    let may_pass = matches!(
                        error,
                        Error::OtherVoters { .. }
                            | Error::OtherFormat { .. }
                            | Error::OtherTrustServers { .. }
                    );
                    // The program may have dropped the receiver.
                    let _ = self.assignments.send(Err(error));
                    // Keeps the election until its name is removed, because others may read its status.
                    tokio::select! {
                        () = self.removed.cancelled() => return,
                        () = self.election.repaired(), if may_pass => continue,
                    }
                }
            };
            let term = leadership.term();
            let inner = leadership.inner();
            let unheard = self.assignments.send(Ok(Assignment::Lead(leadership)));
            if let Err(mpsc::error::SendError(Ok(Assignment::Lead(leadership)))) = unheard {
                leadership.has_stopped();
            }
            self.lead(term, &inner).await;
        }
    }

    /// Returns when the leadership is dropped and every voter has acknowledged the release or timed out.
    async fn lead(&self, term: Term, inner: &SharedElection) {
        // `None`: the program has ended it by itself, and needs no word of that.
        let reason = tokio::select! {
            reason = inner.must_stop(term) => {
                reason.filter(|reason| *reason != EndReason::Resigned || inner.handle.is_handed_over(term))
            }
            () = self.removed.cancelled() => {
                inner.handle.drain();
                inner.give_up(term);
                Some(EndReason::Resigned)
            }
        };
        if let Some(reason) = reason {
            let election = inner.handle.candidate_info().election.clone();
            // The program may have dropped the receiver.
            let _ = self.assignments.send(Ok(Assignment::Stop { election, term, reason }));
        }
        let mut progress = inner.control.progress();
        // An error means that the election's task is gone.
        let _ = progress.wait_for(|progress| progress.settled >= term).await;
        if reason.is_none() {
            let _ = tokio::time::timeout(self.pause, self.removed.cancelled()).await;
        }
    }
}
