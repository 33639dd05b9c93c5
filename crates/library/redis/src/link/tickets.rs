//! Passes the notifications of a voter's lock queues to the tickets that wait for them.

use std::collections::HashMap;
use std::sync::Arc;

use quorate_host::sync::Mutex;
use tokio::sync::Notify;

/// The notifications that a ticket has reached the first or the second place of its queue.
#[derive(Default)]
pub(crate) struct TurnNotifiers {
    pub(crate) first: Notify,
    pub(crate) second: Notify,
}

/// The entries (tickets) that this process has in the lock queues of one voter, by ID.
#[derive(Default)]
pub(crate) struct Tickets(Mutex<HashMap<String, Arc<TurnNotifiers>>>);

impl Tickets {
    pub(crate) fn add(&self, id: String) -> Arc<TurnNotifiers> {
        let notifiers = Arc::default();
        self.0.lock().insert(id, Arc::clone(&notifiers));
        notifiers
    }

    pub(crate) fn remove(&self, id: &str) {
        self.0.lock().remove(id);
    }

    /// Wakes the ticket that a published message names. Ignores all other messages.
    pub(crate) fn notify_turn(&self, message: &str) {
        let second = message.strip_suffix(" second");
        if let Some(notifiers) = self.0.lock().get(second.unwrap_or(message)) {
            let notifier = if second.is_some() { &notifiers.second } else { &notifiers.first };
            notifier.notify_one();
        }
    }
}
