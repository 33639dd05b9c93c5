//! Passes requests of the candidate's owner to the core, and reports progress to the owner.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Cooldown, Event};

use crate::control::{DesiredState, ForeignRecord};
use crate::driver::Driver;
use crate::metrics_sink::OperationKind;
use crate::observed::CandidateActivity;
use crate::port::{VoterPort, Work};
use crate::resigning::Resignation;

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    /// Applies the desired state. The same state twice changes nothing.
    pub(super) fn apply_desired(&mut self, desired: DesiredState) {
        if self.shutdown.is_some() {
            return;
        }
        let DesiredState { campaign, over, defer } = desired;
        if campaign {
            self.begin_queueing();
        }
        if std::mem::replace(&mut self.deferring, defer) != defer {
            self.turn(Event::Defer { by: defer });
        }
        let only_watched = std::mem::replace(&mut self.only_watches, !campaign);
        if campaign && only_watched {
            if self.leading_term.is_none() {
                self.handle.set_activity(CandidateActivity::Observing);
            } else if self.resigning.is_some() {
                self.resigning = Some(Cooldown::For(Duration::ZERO));
            }
            self.turn(Event::Campaign);
        }
        if !campaign && !only_watched {
            self.begin_parting(clock::now().at);
        }
        let is_over = self.leading_term.is_some_and(|term| term <= over);
        // During a handover, other changes of the desired state come here, too. They must not resign again.
        if !campaign || is_over && self.resigning.is_none() {
            let stand_back = if campaign { Cooldown::For(Duration::ZERO) } else { Cooldown::ForGood };
            self.resigning = Some(stand_back);
            self.turn(Event::Resign { cooldown: stand_back });
            self.note_resigned();
        }
    }

    /// Does nothing while the process ends: the core has resigned for good then.
    pub(super) fn resign(&mut self, resignation: Resignation) {
        if self.shutdown.is_some() {
            return;
        }
        let stand_back = match resignation {
            Resignation::Asked(stand_back) => stand_back,
            Resignation::RanOut(term) if self.leading_term != Some(term) => return,
            Resignation::RanOut(_) => {
                self.ran_out = true;
                Cooldown::For(Duration::ZERO)
            }
        };
        self.resigning = self.resigning.max(Some(stand_back));
        self.turn(Event::Resign { cooldown: stand_back });
        self.note_resigned();
    }

    /// Reports to the owner which data makes this candidate inert, or that none does any more.
    pub(super) fn found(&self, foreign: Option<ForeignRecord>) {
        self.progress.send_modify(|progress| progress.foreign = foreign);
    }

    /// Reports the release of the last leadership to the owner once it has ended, even if the next one has begun by
    /// then.
    pub(super) fn settle(&mut self) {
        let is_over = self.leading_term.is_some() || !self.holds_release_back();
        if is_over
            && self.in_flight.open(OperationKind::Release) == 0
            && let Some(term) = self.unsettled.take()
        {
            self.log_release();
            self.progress.send_modify(|progress| progress.settled = term);
        }
    }
}
