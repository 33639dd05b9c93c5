//! Tickets in the queue that a voter keeps for a lock (`queue.lua`). The queue only orders the attempts to
//! acquire the lock, and never grants the lock.
//!
//! A process receives the notifications for all its tickets on one channel. A queue error does not replace
//! the connection, because the voter may still vote.

use std::sync::Arc;
use std::time::Duration;

use crate::connection::commands;
use crate::error::{VoterError, VoterErrorKind};
use crate::link::Link;
use crate::link::tickets::TurnNotifiers;
use crate::scope::Scope;

/// The first waiter may need so many round trips to take a free lease: for the queue's response, a
/// subscription, a poll and the grant, of which the first and the last count half.
const ROUND_TRIPS_PER_TURN: u32 = 3;
/// A ticket lengthens its waiter's grace period in steps of this size, as `queue.lua` reads them.
const GRACE_STEP: Duration = Duration::from_millis(50);

/// An operation of a waiter on a lock's queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueOperation {
    /// As [`Self::Wait`], but only if others wait or the lease is held.
    Peek,
    /// Joins the queue unless already queued. Skips the first waiter if that waiter fails to take the free
    /// lease.
    Wait,
    /// Like [`Self::Wait`], but treats the lease as held, because the holder's quorum may not include this
    /// voter.
    WaitForHolder,
    /// Keeps the queue from expiring.
    Stay,
    /// Leaves the queue. If the waiter was first, the next waiter is notified.
    Leave,
}

/// A waiter's position in a lock's queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueuePosition {
    /// How many waiters are ahead in the queue.
    pub ahead: u32,
    /// If the lease is free, the delay after which to check whether the first waiter has taken it.
    pub check_in: Option<Duration>,
}

/// A waiter's entry in the queue for one lock at one voter. Dropping the ticket does not leave the queue.
pub struct Ticket {
    link: Link,
    scope: Scope,
    /// The ticket's ID: 16 hexadecimal digits that identify the process, one for the steps of its grace
    /// period, and 7 that identify the ticket within the process.
    id: String,
    notifiers: Arc<TurnNotifiers>,
}

impl Ticket {
    pub(crate) fn new(link: &Link, scope: &Scope, process: u64, number: u32, round_trip: Duration) -> Self {
        let grace_steps = ((round_trip * ROUND_TRIPS_PER_TURN).as_millis() / GRACE_STEP.as_millis()).min(0xf);
        let id = format!("{process:016x}{grace_steps:x}{:07x}", number & 0xfff_ffff);
        let notifiers = link.root.tickets.add(id.clone());
        Self { link: link.clone(), scope: scope.clone(), id, notifiers }
    }

    /// Runs a queue operation, and returns the ticket's position. Returns `None` if a
    /// [`QueueOperation::Peek`] finds nothing to wait for.
    ///
    /// # Errors
    ///
    /// Fails if the voter does not respond, or refuses the request.
    pub async fn visit(
        &self,
        operation: QueueOperation,
        timeout: Duration,
    ) -> Result<Option<QueuePosition>, VoterError> {
        let action = match operation {
            QueueOperation::Peek => "look",
            QueueOperation::Wait => "wait",
            QueueOperation::WaitForHolder => "held",
            QueueOperation::Stay => "stay",
            QueueOperation::Leave => "leave",
        };

        let channels = [self.scope.prefix(), "turn:"].concat();
        let queue = [self.scope.election_key_prefix(), ":queue"].concat();
        let visiting = async {
            let connection = self.link.connection(timeout).await?;
            connection.subscribe_once([&channels, &self.id[..16]].concat()).await?;
            let keys = [&queue, self.scope.lease_key(), self.scope.memory_key()];
            commands::visit_queue(&connection, &keys, &[action, &self.id, &channels]).await
        };

        let timed_out = |_| VoterError::new(VoterErrorKind::Timeout);
        let (ahead, check_in_ms) = tokio::time::timeout(timeout, visiting).await.map_err(timed_out)??;
        let check_in = u64::try_from(check_in_ms).ok().filter(|&ms| ms > 0).map(Duration::from_millis);
        Ok(u32::try_from(ahead).ok().map(|ahead| QueuePosition { ahead, check_in }))
    }

    /// Waits until the voter announces that this ticket is first in the queue. Cancel-safe.
    pub async fn became_first(&self) {
        self.notifiers.first.notified().await;
    }

    /// Waits until the voter announces that this ticket is second in the queue.
    pub async fn became_second(&self) {
        self.notifiers.second.notified().await;
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.link.root.tickets.remove(&self.id);
    }
}
