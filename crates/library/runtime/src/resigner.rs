//! Requests a handover while the process goes on.

use quorate_proto::{Cooldown, Term};

use super::inbox::Inbox;

/// Why a leadership is to be handed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resignation {
    /// On request. Afterwards this candidate does not campaign for a while.
    Asked(Cooldown),
    /// `soft` of this term has passed, and the work is being stopped, which cannot be undone.
    RanOut(Term),
}

/// Requests a handover: the work stops first, then the lease is released.
#[derive(Clone)]
pub struct Resigner {
    inbox: Inbox,
}

impl Resigner {
    pub(super) fn new(inbox: Inbox) -> Self {
        Self { inbox }
    }

    /// Hands over if this candidate leads. In any case it does not campaign for a while.
    pub fn resign(&self, stand_back: Cooldown) {
        self.inbox.add_resignation(Resignation::Asked(stand_back));
    }

    /// The work of this term is being stopped because `soft` has passed: no renewal may bring it back.
    pub fn ran_out(&self, term: Term) {
        self.inbox.add_resignation(Resignation::RanOut(term));
    }
}
