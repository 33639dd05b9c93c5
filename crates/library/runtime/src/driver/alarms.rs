//! The two alarms of an election's task: one that is on time, and a paced one for the renewals and polls of a leader.

use std::io;

use quorate_host::alarm::{Alarm, Unfinished};

use super::schedule::NextWait;

pub(super) struct Alarms {
    punctual: Alarm,
    /// Made when it is first needed. A short lock needs none.
    paced: Option<Box<Alarm>>,
}

/// Why [`Alarms::wait`] has returned.
pub(super) enum Rung {
    Due,
    /// It is due, and others wait until it has finished.
    InTurn(Unfinished),
    /// A deadline of the claim has come before its turn.
    Deadline,
}

impl Alarms {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { punctual: Alarm::new()?, paced: None })
    }

    /// Dropping the future loses nothing.
    pub(super) async fn wait(&mut self, next: &NextWait) -> io::Result<Rung> {
        if next.paced_until.is_some() && self.paced.is_none() {
            // Without a further descriptor it does without.
            self.paced = Alarm::paced().ok().map(Box::new);
        }
        let Some((paced, deadline)) = self.paced.as_mut().zip(next.paced_until) else {
            return self.punctual.wait(next.until, next.from).await.map(|()| Rung::Due);
        };
        tokio::select! {
            biased;
            rung = paced.wait(next.until, next.from) => rung.map(|()| Rung::InTurn(paced.unfinished())),
            rung = self.punctual.wait(deadline, next.from) => {
                // Its work has to stop anyway, so those go first that can still be renewed in time.
                paced.disarm();
                rung.map(|()| Rung::Deadline)
            }
        }
    }
}
