//! When a lock enters the queue of its waiters, and when it leaves it.

use quorate_proto::Event;

use crate::driver::{Driver, WorkState};
use crate::port::{VoterPort, Work};
use crate::turns::Turns;

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    /// Must come before the core may campaign.
    pub(super) fn begin_queueing(&mut self) {
        let name = &self.handle.candidate_info().election;
        if let Some(event) = self.turns.as_mut().and_then(|turns| turns.begin(name)) {
            self.turn(event);
        }
    }

    /// A lock is in the queue from when it sees another holder until it has the lease or gives up. So the next waiter
    /// gets ready while this one works.
    pub(super) fn keep_place(&mut self) {
        let Some(turns) = &mut self.turns else { return };
        let is_one_try = self.lock_log.as_ref().is_some_and(|log| log.is_one_try);
        let event = if self.leading_term.is_some() {
            turns.note_held(&self.handle.candidate_info().election);
            turns.leave()
        } else if self.only_watches || self.shutdown.is_some() || !matches!(self.work_state, WorkState::Idle)
        {
            turns.leave()
        } else if turns.is_awaited() {
            let shown = (0..self.handle.candidate_info().voters.names().len())
                .filter_map(|voter| self.core.voter(voter).observation);
            let term = shown.map(|shown| shown.term).max().filter(|_| !self.handle.is_taken());
            // So long that a further poll has confirmed it.
            turns.note_free(term, self.timing.standby_interval * 3 / 2);
            None
        } else if !is_one_try && !self.core.is_electing() && self.handle.is_taken() {
            turns.wait()
        } else {
            None
        };
        if let Some(event) = event {
            self.turn(event);
        }
    }
}

/// Never returns unless a turn is awaited.
pub(super) async fn next_turn(turns: &mut Option<Box<Turns>>) -> Event {
    match turns {
        Some(turns) => turns.next().await,
        None => std::future::pending().await,
    }
}
