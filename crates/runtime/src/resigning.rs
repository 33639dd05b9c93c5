//! Requests a handover while the process goes on.

use std::sync::{Arc, Mutex, PoisonError};

use quorate_proto::{Cooldown, Term};
use tokio::sync::watch;

use super::control::DesiredState;

/// How many requests may wait. If the queue is full, a further one is not needed: those that wait hand over as well.
const REQUESTS_WAITING: usize = 4;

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
    waiting: Resignations,
    /// Wakes the election's task, which looks for requests each time.
    wake: watch::Sender<DesiredState>,
}

/// The requests that wait. No channel, which would take a kilobyte for each election.
#[derive(Clone, Default)]
pub(super) struct Resignations(Arc<Mutex<Vec<Resignation>>>);

impl Resigner {
    /// For the election that `wake` wakes, and where its task finds the requests.
    pub(super) fn new(wake: watch::Sender<DesiredState>) -> (Self, Resignations) {
        let waiting = Resignations::default();
        (Self { waiting: waiting.clone(), wake }, waiting)
    }

    /// Hands over if this candidate leads. In any case it does not campaign for a while.
    pub fn resign(&self, stand_back: Cooldown) {
        self.request(Resignation::Asked(stand_back));
    }

    /// The work of this term is being stopped because `soft` has passed: no renewal may bring it back.
    pub fn ran_out(&self, term: Term) {
        self.request(Resignation::RanOut(term));
    }

    fn request(&self, resignation: Resignation) {
        let mut waiting = self.waiting.0.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.len() < REQUESTS_WAITING {
            waiting.push(resignation);
        }
        drop(waiting);
        self.wake.send_modify(|_| ());
    }
}

impl Resignations {
    pub(super) fn take(&self) -> Vec<Resignation> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
