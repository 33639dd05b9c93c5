//! Keeps the state with which [`quorate_proto::moved_address`] decides whether a connection's address has moved.

use std::collections::HashMap;
use std::sync::Arc;

use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::moved_address::AddressState;
use quorate_proto::{Moment, VoterResponse};
use tokio::sync::Notify;

use super::VoterConnection;
use crate::scope::Scope;

/// What is known about the address since a connection was opened. Each key prefix has its own data on a
/// server, and so its own state.
pub(crate) struct AddressStates {
    opened: Moment,
    by_prefix: Mutex<HashMap<Box<str>, PrefixState>>,
}

pub(crate) struct PrefixState {
    pub(crate) address: AddressState<Arc<VoterConnection>>,
    /// Wakes the reservations that wait for the running check.
    pub(crate) check_ended: Arc<Notify>,
}

impl AddressStates {
    pub(crate) fn new() -> Self {
        Self { opened: clock::now().at, by_prefix: Mutex::default() }
    }

    pub(crate) fn record_response(&self, scope: &Scope, response: &VoterResponse, received: Moment) {
        if let VoterResponse::Observed(observation) = response {
            self.update(scope, |state| state.address.on_poll(scope.election(), observation, received));
        }
    }

    /// The connection to the server to which the address has moved, if a move is known.
    pub(crate) fn other_connection(&self, scope: &Scope) -> Option<Arc<VoterConnection>> {
        self.update(scope, |state| state.address.other_connection())
    }

    pub(crate) fn update<T>(&self, scope: &Scope, update: impl FnOnce(&mut PrefixState) -> T) -> T {
        let mut by_prefix = self.by_prefix.lock();
        // The entry API would allocate a key for each request.
        if let Some(state) = by_prefix.get_mut(scope.prefix()) {
            return update(state);
        }
        let new = PrefixState { address: AddressState::new(self.opened), check_ended: Arc::default() };
        update(by_prefix.entry(scope.prefix().into()).or_insert(new))
    }
}
