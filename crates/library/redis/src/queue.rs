//! Tickets in the queue that a voter keeps for a lock (`queue.lua`). A queue decides who asks, never who holds.
//!
//! A process hears of all its turns on one channel. An error here is not a reason to replace the connection: the voter may
//! still vote.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::Notify;

use super::error::{VoterError, VoterErrorKind};
use super::{Scope, Voter, lock};

/// What a waiter does at a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueVisit {
    /// As [`Self::Wait`], but only if others wait or the lease is held.
    Peek,
    /// Enters unless it has, and passes over a first waiter that does not take the free lease.
    Wait,
    /// As [`Self::Wait`], but the lease counts as held. The holder need not have this voter.
    WaitForHolder,
    /// Keeps the queue from expiring.
    Stay,
    /// Leaves. If it was the first, the next one is called.
    Leave,
}

/// Where a waiter is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueuePlace {
    /// How many wait in front of it.
    pub ahead: u32,
    /// The lease is free: when to see whether the first has taken it.
    pub check_in: Option<Duration>,
}

/// One wait for one lock at one voter. Dropping it does not leave the queue.
pub struct Ticket {
    voter: Voter,
    scope: Scope,
    /// The numbers of the process and of the wait, in 16 and 8 hexadecimal digits.
    text: String,
    calls: Arc<Calls>,
}

/// What a voter has published about one ticket.
#[derive(Default)]
struct Calls {
    first: Notify,
    second: Notify,
}

/// The tickets that this process has at one voter, by their text.
#[derive(Default)]
pub(super) struct Tickets(Mutex<HashMap<String, Arc<Calls>>>);

impl Ticket {
    pub(super) fn new(voter: &Voter, scope: &Scope, process: u64, number: u32) -> Self {
        let text = format!("{process:016x}{number:08x}");
        let calls = Arc::default();
        lock(&voter.root.tickets.0).insert(text.clone(), Arc::clone(&calls));
        Self { voter: voter.clone(), scope: scope.clone(), text, calls }
    }

    /// Returns `None` if a [`QueueVisit::Peek`] finds nothing to wait for.
    ///
    /// # Errors
    ///
    /// Why there is no response.
    pub async fn visit(
        &self,
        visit: QueueVisit,
        timeout: Duration,
    ) -> Result<Option<QueuePlace>, VoterError> {
        let action = match visit {
            QueueVisit::Peek => "look",
            QueueVisit::Wait => "wait",
            QueueVisit::WaitForHolder => "held",
            QueueVisit::Stay => "stay",
            QueueVisit::Leave => "leave",
        };
        let channels = format!("{}turn:", self.scope.prefix());
        let queue = format!("{}:queue", self.scope.keys_begin());
        let visiting = async {
            let connection = self.voter.connection(timeout).await?;
            connection.subscribe_once(format!("{channels}{}", &self.text[..16])).await?;
            let keys = [&queue, self.scope.lease_key(), self.scope.memory_key()];
            connection.queue(&keys, &[action, &self.text, &channels]).await
        };
        let timed_out = |_| VoterError::new(VoterErrorKind::Timeout);
        let (ahead, check_in_ms) = tokio::time::timeout(timeout, visiting).await.map_err(timed_out)??;
        let check_in = u64::try_from(check_in_ms).ok().filter(|&ms| ms > 0).map(Duration::from_millis);
        Ok(u32::try_from(ahead).ok().map(|ahead| QueuePlace { ahead, check_in }))
    }

    /// Returns when the voter has said that this ticket is the first. Dropping the future loses nothing.
    pub async fn called(&self) {
        self.calls.first.notified().await;
    }

    /// The same for the second place. A waiter of commit a473ba2 that leaves does not make the voter say that.
    pub async fn became_second(&self) {
        self.calls.second.notified().await;
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        lock(&self.voter.root.tickets.0).remove(&self.text);
    }
}

impl Tickets {
    /// Handles a message that may be the text of a ticket.
    pub(super) fn call(&self, message: &str) {
        let second = message.strip_suffix(" second");
        if let Some(calls) = lock(&self.0).get(second.unwrap_or(message)) {
            let call = if second.is_some() { &calls.second } else { &calls.first };
            call.notify_one();
        }
    }
}
