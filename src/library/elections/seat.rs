//! One election of a set: campaigns and hands over as ordered, and passes each leadership to the program.

use std::time::Duration;

use tokio::sync::{mpsc, watch};

use super::Assignment;
use crate::balance::Order;
use crate::core::{EndReason, Term};
use crate::library::election::{Election, SharedElection};
use crate::library::error::Error;

/// Sends assignments to the program.
pub(super) type Tell = mpsc::UnboundedSender<Result<Assignment, Error>>;

pub(super) struct Seat {
    pub(super) election: Election,
    pub(super) name: String,
    pub(super) orders: watch::Receiver<Order>,
    /// Unbounded, because it holds at most a `Lead` and a `Stop` for each election: nothing is won again before the
    /// program has dropped the leadership.
    pub(super) tell: Tell,
    /// How long this program does not campaign after it has resigned the election by itself.
    pub(super) pause: Duration,
}

impl Seat {
    /// Runs until the sender of orders is dropped and the last leadership is released.
    pub(super) async fn take_part(mut self) {
        while told_to_campaign(&mut self.orders).await {
            let won = tokio::select! {
                biased;
                won = self.election.campaign() => won,
                () = changed_from(&mut self.orders, Order::Campaign) => continue,
            };
            let leadership = match won {
                Ok(leadership) => leadership,
                Err(error) => {
                    let may_pass = matches!(error, Error::OtherVoters { .. } | Error::OtherFormat { .. });
                    // The program may have dropped the receiver.
                    let _ = self.tell.send(Err(error));
                    // Keeps the election until its name is removed, because others may read its status.
                    tokio::select! {
                        _ = self.orders.wait_for(|_| false) => return,
                        () = self.election.repaired(), if may_pass => continue,
                    }
                }
            };
            let (term, inner) = (leadership.term(), leadership.inner());
            let unheard = self.tell.send(Ok(Assignment::Lead(leadership)));
            if let Err(mpsc::error::SendError(Ok(Assignment::Lead(leadership)))) = unheard {
                leadership.has_stopped();
            }
            self.lead(term, &inner).await;
        }
    }

    /// Returns when the leadership is dropped and every voter has acknowledged the release or timed out.
    async fn lead(&mut self, term: Term, inner: &SharedElection) {
        let is_own_wish = tokio::select! {
            reason = inner.must_stop(term) => match reason {
                None | Some(EndReason::Resigned) => true,
                Some(reason) => {
                    self.stop(term, reason);
                    false
                }
            },
            () = told_to_release(&mut self.orders) => {
                inner.give_up(term);
                self.stop(term, EndReason::Resigned);
                false
            }
        };
        let mut progress = inner.control.progress();
        // An error means that the election's task is gone.
        let _ = progress.wait_for(|progress| progress.settled >= term).await;
        if is_own_wish {
            // Ends early if the sender of orders is dropped.
            let _ = tokio::time::timeout(self.pause, self.orders.wait_for(|_| false)).await;
        }
    }

    fn stop(&self, term: Term, reason: EndReason) {
        // The program may have dropped the receiver.
        let _ = self.tell.send(Ok(Assignment::Stop { election: self.name.clone(), term, reason }));
    }
}

/// Waits for the order to campaign. False if the sender is dropped: then its last order does not count.
async fn told_to_campaign(orders: &mut watch::Receiver<Order>) -> bool {
    orders.wait_for(|order| *order == Order::Campaign).await.is_ok() && orders.has_changed().is_ok()
}

/// Returns when the order is not this one, or the sender is dropped.
async fn changed_from(orders: &mut watch::Receiver<Order>, order: Order) {
    let _ = orders.wait_for(|now| *now != order).await;
}

/// Returns on the order to hand over, or when the sender is dropped. The order to watch does not end a leadership: it
/// is for elections that another program seems to lead.
async fn told_to_release(orders: &mut watch::Receiver<Order>) {
    let _ = orders.wait_for(|order| *order == Order::HandOver).await;
}
