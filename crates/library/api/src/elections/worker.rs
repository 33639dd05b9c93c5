//! One election of a set: campaigns, and passes each leadership to the program.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_proto::EndReason;
use quorate_runtime::Cause;
use tokio::sync::{Mutex, mpsc};
use tokio_util::sync::CancellationToken;

use super::Assignment;
use super::stops::StopSender;
use crate::election::Election;
use crate::error::Error;
use crate::leadership::Leadership;

/// Sends assignments to the program. The channel needs no bound, because it holds at most a `Lead` and a
/// `Stop` for each election: nothing is won again before the program has dropped the leadership.
pub(super) type AssignmentSender = mpsc::UnboundedSender<Message>;

pub(super) enum Message {
    Lead(Leadership, Weak<StopSender>),
    /// A stop or an error, which is passed to the program unchanged.
    Other(Result<Assignment, Error>),
}

pub(super) struct ElectionWorker {
    pub(super) election: Election,
    /// Cancelled when the program takes no more part in this election.
    pub(super) removed: CancellationToken,
    pub(super) assignments: AssignmentSender,
    /// How long this program does not campaign after it has resigned the election by itself.
    pub(super) cooldown: Duration,
    /// The name's mutex from [`NameTurns`]. `None` without a heartbeat timeout, because work then keeps its lease
    /// until it has returned.
    pub(super) turn: Option<Arc<Mutex<()>>>,
}

/// A mutex for each name, which its worker holds until the work has returned. So a name that is removed from the
/// set and added again is not won while its former work hangs.
#[derive(Default)]
pub(super) struct NameTurns(BTreeMap<String, Weak<Mutex<()>>>);

impl NameTurns {
    pub(super) fn of(&mut self, name: &str) -> Arc<Mutex<()>> {
        let known = self.0.entry(name.to_owned()).or_default();
        let turn = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&turn);
        turn
    }

    pub(super) fn forget_unused(&mut self) {
        self.0.retain(|_, turn| turn.strong_count() > 0);
    }
}

impl ElectionWorker {
    /// Runs until the election is removed and the last leadership is released.
    pub(super) async fn run(mut self) {
        let _turn = match self.turn.take() {
            Some(turn) => self.removed.run_until_cancelled(turn.lock_owned()).await,
            None => None,
        };
        while let Some(won) = self.removed.run_until_cancelled(self.election.campaign()).await {
            let leadership = match won {
                Ok(leadership) => leadership,
                Err(error) => {
                    let is_transient = matches!(
                        error,
                        Error::OtherVoters { .. }
                            | Error::OtherFormat { .. }
                            | Error::OtherTrustServers { .. }
                    );
                    // The program may have dropped the receiver.
                    let _ = self.assignments.send(Message::Other(Err(error)));
                    // Keeps the election until its name is removed, because others may read its status.
                    tokio::select! {
                        () = self.removed.cancelled() => return,
                        () = self.election.mismatch_resolved(), if is_transient => continue,
                    }
                }
            };

            let stop = Arc::new(StopSender::new(&leadership, self.assignments.clone()));
            let send_result = self.assignments.send(Message::Lead(leadership, Arc::downgrade(&stop)));
            if let Err(mpsc::error::SendError(Message::Lead(leadership, _))) = send_result {
                leadership.mark_work_stopped();
            }

            self.lead(&stop).await;
        }

        // Work that hangs keeps the name's turn, but must not delay the end of the set.
        let is_set_ending = tokio::select! {
            biased;
            () = self.election.hung_work_returned() => false,
            () = self.assignments.closed() => true,
        };
        if is_set_ending {
            self.election.end().await;
        }
    }

    /// Returns when the leadership is dropped or revoked, and every voter has acknowledged the release or timed out.
    async fn lead(&self, stop: &StopSender) {
        let inner = &stop.inner;
        let term = stop.term;
        let was_stop_sent = tokio::select! {
            reason = inner.wait_for_stop(term) => reason.is_some_and(|reason| stop.report(reason)),
            () = self.removed.cancelled() => {
                inner.handle.drain();
                // If the program has already ended the leadership, this removal is not the cause.
                inner.give_up(term, inner.control.cause_of(term).unwrap_or(Cause::Shutdown));
                stop.send(EndReason::Resigned);
                true
            }
        };
        let mut progress = inner.control.progress();
        // An error means that the election's task is gone.
        let _ = progress.wait_for(|progress| progress.is_settled(term)).await;
        if !was_stop_sent {
            let _ = tokio::time::timeout(self.cooldown, self.removed.cancelled()).await;
        }
    }
}
