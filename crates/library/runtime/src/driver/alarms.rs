//! The two alarms of an election's task: one that is on time, and a paced one for the renewals and polls of a leader.

use std::io;

use futures_util::future::OptionFuture;
use quorate_host::alarm::{Alarm, Unfinished};

use super::schedule::NextWait;

pub(super) struct Alarms {
    punctual: Alarm,
    /// Made when it is first needed. A short lock needs none.
    paced: Option<Alarm>,
}

/// Why [`Alarms::wait`] has returned.
pub(super) enum Rung {
    Due,
    /// It is due, and others wait until it has finished.
    InTurn(Unfinished),
    /// A deadline of the claim has come before its turn. It keeps its place: a lost lease costs the time of many renewals.
    Deadline,
}

impl Alarms {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { punctual: Alarm::new()?, paced: None })
    }

    pub(super) fn is_set_aside(&self) -> bool {
        self.paced.as_ref().is_some_and(Alarm::is_set_aside)
    }

    /// Dropping the future loses nothing.
    pub(super) async fn wait(&mut self, next: &NextWait) -> io::Result<Rung> {
        if next.cutoff.is_some() && self.paced.is_none() {
            // Without a further descriptor it does without.
            self.paced = Alarm::paced().ok();
        }
        let Some(paced) = self.paced.as_mut().filter(|_| next.cutoff.is_some()) else {
            self.paced.iter_mut().for_each(Alarm::disarm);
            return self.punctual.wait(next.until, next.from).await.map(|()| Rung::Due);
        };
        let deadline = OptionFuture::from(next.deadline.map(|at| self.punctual.wait(at, next.from)));
        tokio::select! {
            biased;
            rung = paced.wait_with_cutoff(next.until, next.from, next.cutoff) => rung.map(|()| Rung::InTurn(paced.unfinished())),
            Some(rung) = deadline => rung.map(|()| Rung::Deadline),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::time::Duration;

    use quorate_host::alarm::Cutoff;
    use quorate_host::clock;
    use tokio::task::JoinSet;

    use super::*;

    #[tokio::test]
    async fn a_leader_that_passes_a_deadline_keeps_its_place() {
        const LATE: u64 = 500;
        let from = clock::now().at;
        let never = from.plus(Duration::from_hours(1));
        let cutoff = Some(Cutoff { boot_ns: never.boot_ns(), grace_period: Duration::ZERO });
        let mut leaders = JoinSet::new();
        for number in 0..1000 {
            let until = from.plus(Duration::from_secs(1) + Duration::from_nanos(number));
            let deadline = Some(if number == LATE { until } else { never });
            let mut next = NextWait { from, until, cutoff, deadline, is_urgent: false };
            leaders.spawn(async move {
                let mut alarms = Alarms::new().unwrap();
                while matches!(alarms.wait(&next).await.unwrap(), Rung::Deadline) {
                    next = NextWait { from: clock::now().at, deadline: Some(never), ..next };
                }
                number
            });
        }
        assert_ne!(leaders.join_all().await.last(), Some(&LATE));
    }
}
