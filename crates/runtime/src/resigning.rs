//! Requests a handover while the process goes on.

use quorate_proto::{Cooldown, Term};
use tokio::sync::mpsc;

/// How many requests may wait. If the queue is full, a further one is not needed: those that wait hand over as well.
pub(super) const REQUESTS_WAITING: usize = 4;

/// Why a leadership is to be handed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resignation {
    /// On request. Afterwards this candidate does not campaign for a while.
    Asked(Cooldown),
    /// `soft` of this term has passed, and the work is being stopped, which cannot be undone.
    RanOut(Term),
}

/// Requests a handover: the work stops first, then the lease is released.
#[derive(Clone)]
pub struct Resigner {
    pub(super) requests: mpsc::Sender<Resignation>,
}

impl Resigner {
    /// Hands over if this candidate leads. In any case it does not campaign for a while.
    pub fn resign(&self, stand_back: Cooldown) {
        // If the queue is full, a handover is requested already. If it is closed, the election is over.
        let _ = self.requests.try_send(Resignation::Asked(stand_back));
    }

    /// The work of this term is being stopped because `soft` has passed: no renewal may bring it back.
    pub fn ran_out(&self, term: Term) {
        let _ = self.requests.try_send(Resignation::RanOut(term));
    }
}
