//! Requests a handover without shutting the process down.

use quorate_proto::{Cooldown, Term};

use super::inbox::Inbox;
use crate::report::history::Cause;

/// A request to give up a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resignation {
    /// A handover was requested. The candidate does not campaign during the given cooldown.
    Requested(Cooldown),
    /// The soft deadline of the given term has passed, and the work is being stopped irreversibly.
    RanOut(Term),
}

/// Requests a handover: the work stops first, then the lease is released.
#[derive(Clone)]
pub struct Resigner {
    inbox: Inbox,
}

impl Resigner {
    pub(crate) fn new(inbox: Inbox) -> Self {
        Self { inbox }
    }

    /// Hands over if this candidate leads. Leader or not, the candidate stops campaigning for `cooldown`.
    pub fn resign(&self, cooldown: Cooldown, cause: Cause) {
        self.inbox.add_resignation(Resignation::Requested(cooldown), None, cause);
    }

    /// Reports that the work of `term` is being stopped at the soft deadline. The leadership then ends, even
    /// if a later renewal succeeds.
    pub fn ran_out(&self, term: Term) {
        self.inbox.add_resignation(Resignation::RanOut(term), Some(term), Cause::Lapsed);
    }
}
