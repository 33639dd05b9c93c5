//! Passes a leadership between the election's task and the program, and tracks whether the program still
//! holds it.
//!
//! Promise: the election's task releases nothing before the last clone of a [`Leadership`](super::Leadership)
//! is dropped. Unless the program said that its work has stopped, the task also waits until every validity
//! that was reported to the program has passed. Only `hold_at_most` and `heartbeat_timeout` release a lease
//! while clones exist, once they all report its end. Each change of state is atomic, so a leadership that is
//! being given up is never handed out.

use std::sync::Arc;

use quorate_proto::{EndReason, Moment, Term};
use quorate_runtime::{BoxFuture, Work};
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::deadline::wait_until;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SlotState {
    Vacant,
    /// The candidate was elected, but `campaign` has not returned the leadership yet.
    Elected(Term),
    /// The program holds the leadership.
    Held {
        term: Term,
        /// Why the work must stop, or `None` while the work may continue.
        ending: Option<EndReason>,
    },
    /// The program still has the leadership, but its limit has passed, so the lease is released.
    Revoked {
        term: Term,
        /// Why the work had to stop.
        reason: EndReason,
    },
    /// The program has dropped the last clone of the leadership.
    Dropped {
        /// When the leadership's work is certainly over. `None` if the work is known to have stopped.
        until: Option<Moment>,
    },
}

impl SlotState {
    pub(super) fn is_revoked(self) -> bool {
        matches!(self, Self::Revoked { .. })
    }
}

/// The state of the candidate's current leadership. Clones of the slot share that state.
#[derive(Clone, Debug)]
pub(super) struct LeadershipSlot {
    state: Arc<watch::Sender<SlotState>>,
}

impl LeadershipSlot {
    pub(super) fn new() -> Self {
        Self { state: Arc::new(watch::Sender::new(SlotState::Vacant)) }
    }

    pub(super) fn state(&self) -> SlotState {
        *self.state.borrow()
    }

    pub(super) fn watch(&self) -> watch::Receiver<SlotState> {
        self.state.subscribe()
    }

    /// Takes a new leadership, if nobody has taken it yet.
    pub(super) fn take(&self) -> Option<Term> {
        let mut taken = None;
        self.state.send_if_modified(|state| {
            if let SlotState::Elected(term) = *state {
                taken = Some(term);
                *state = SlotState::Held { term, ending: None };
            }
            taken.is_some()
        });
        taken
    }

    /// Records that the last clone of the leadership is dropped.
    pub(super) fn mark_dropped(&self, until: Option<Moment>) {
        self.state.send_modify(|state| {
            *state = if state.is_revoked() { SlotState::Vacant } else { SlotState::Dropped { until } };
        });
    }

    /// Lets the election's task release the lease of `revoked`, whose work was told to stop and has not.
    pub(super) fn revoke(&self, revoked: Term) {
        self.state.send_if_modified(|state| match *state {
            SlotState::Held { term, ending: Some(reason) } if term == revoked => {
                *state = SlotState::Revoked { term, reason };
                true
            }
            _ => false,
        });
    }

    /// Returns when the state meets the condition.
    pub(super) async fn wait_for(&self, condition: fn(SlotState) -> bool) {
        // Cannot fail: `self` has the sender.
        let _ = self.watch().wait_for(|state| condition(*state)).await;
    }

    /// Records that the work of the term `ended` must stop. Only the first reason is kept.
    pub(super) fn end(&self, ended: Term, reason: EndReason) {
        self.state.send_if_modified(|state| match state {
            SlotState::Held { term, ending } if *term == ended && ending.is_none() => {
                *ending = Some(reason);
                true
            }
            _ => false,
        });
    }

    /// Returns when the work of the leadership has stopped, or the lease is revoked.
    async fn stopped(self) {
        let mut changes = self.watch();
        loop {
            let state = *changes.borrow_and_update();
            match state {
                SlotState::Held { .. } => {}
                SlotState::Revoked { .. } => return,
                SlotState::Dropped { until: Some(until) } => wait_until(until, &Handle::current()).await,
                SlotState::Vacant | SlotState::Elected(_) | SlotState::Dropped { until: None } => break,
            }
            if matches!(state, SlotState::Dropped { .. }) {
                break;
            }
            // Cannot fail: `self` has the sender.
            let _ = changes.changed().await;
        }
        self.state.send_replace(SlotState::Vacant);
    }
}

impl Work for LeadershipSlot {
    fn start(&mut self, term: Term) {
        self.state.send_replace(SlotState::Elected(term));
    }

    fn stop(&mut self, reason: EndReason) -> BoxFuture<()> {
        self.state.send_if_modified(|state| match state {
            SlotState::Elected(_) => {
                *state = SlotState::Vacant;
                true
            }
            SlotState::Held { ending, .. } if ending.is_none() => {
                *ending = Some(reason);
                true
            }
            SlotState::Held { .. }
            | SlotState::Revoked { .. }
            | SlotState::Vacant
            | SlotState::Dropped { .. } => false,
        });
        Box::pin(self.clone().stopped())
    }
}
