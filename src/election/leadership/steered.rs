//! The pause and the history of an election, and the reasons for handovers.

use std::time::Duration;

use super::ElectionHandle;
use crate::core::{Now, Term};
use crate::election::JobEnd;
use crate::election::claim::Claim;
use crate::election::steering::{HandoverReason, Pause, Tenure};

/// The part of the status that `steering` reads and writes.
#[derive(Default)]
pub(in crate::election) struct Steered {
    pub(in crate::election) pause: Option<Pause>,
    pub(in crate::election) history: Vec<Tenure>,
    /// How long nobody had led before this term.
    gap: Option<(Term, Duration)>,
    /// When the lease of this term ended, by the wall clock in microseconds: earlier than a process that was suspended
    /// notices it.
    ended: Option<(Term, u64)>,
    /// Why this leadership is handed over, and who requested it.
    cause: Option<(Term, HandoverReason, Option<String>)>,
    /// How the job of this term ended.
    job: Option<(Term, JobEnd)>,
}

impl Steered {
    /// To be called before the event about the end of this leadership.
    pub(super) fn note_end(&mut self, claim: &Claim, now: Now) {
        let late = u64::try_from(now.at.observer_elapsed(claim.until).as_micros()).unwrap_or(u64::MAX);
        self.ended = Some((claim.term, now.wall_us.saturating_sub(late)));
    }
}

impl ElectionHandle {
    /// The present pause, if there is one.
    #[must_use]
    pub fn pause(&self) -> Option<Pause> {
        self.observations().steered.pause.clone()
    }

    pub(in crate::election) fn set_pause(&self, pause: Option<Pause>) {
        let mut observations = self.observations();
        if observations.steered.pause == pause {
            return;
        }
        let election = &self.candidate_info().election;
        if let Some(Pause { by, reason, until, .. }) = &pause {
            tracing::warn!(%election, by, reason, until, "paused: nobody leads until then, or until `quorate resume`");
        } else {
            tracing::info!(%election, "the pause is over");
        }
        observations.steered.pause = pause;
    }

    pub(in crate::election) fn set_history(&self, history: Vec<Tenure>) {
        self.observations().steered.history = history;
    }

    /// To be called before the event about the election of this term.
    pub(in crate::election) fn note_gap(&self, term: Term, gap: Duration) {
        self.observations().steered.gap = Some((term, gap));
    }

    /// How long nobody had led before this term, if this candidate knows when the leader before ended.
    pub(in crate::election) fn gap_before(&self, term: Term) -> Option<Duration> {
        self.observations().steered.gap.filter(|(of, _)| *of == term).map(|(_, gap)| gap)
    }

    /// When this leadership ended: at the latest when nobody had renewed it any more.
    pub(in crate::election) fn end_of(&self, term: Term) -> Option<u64> {
        self.observations().steered.ended.filter(|(of, _)| *of == term).map(|(_, wall_us)| wall_us)
    }

    pub(in crate::election) fn set_cause(&self, term: Term, cause: HandoverReason, by: Option<String>) {
        // A process that is ending hands over for that reason.
        if !self.is_ending() {
            self.observations().steered.cause = Some((term, cause, by));
        }
    }

    /// Notes for the history how the job of this term ended. To be called before the lease is released.
    #[cfg(feature = "cli")]
    pub(crate) fn job_ended(&self, term: Term, end: JobEnd) {
        self.observations().steered.job = Some((term, end));
    }

    /// Why this leadership ended, and who requested it. More exact than `reason`, which the election's task gives.
    pub(in crate::election) fn cause_of_end(
        &self,
        term: Term,
        reason: Option<&'static str>,
    ) -> (&'static str, Option<String>) {
        const RESIGNED: &str = "resigned";
        let job = self.observations().steered.job.filter(|(of, _)| *of == term).map(|(_, end)| end);
        // What happens to the lease after the end of a job does not change its result.
        if let Some(end @ (JobEnd::Completed | JobEnd::Failed)) = job {
            return (end.word(), None);
        }
        let reason = reason.unwrap_or(RESIGNED);
        if reason != RESIGNED {
            return (reason, None);
        }
        let cause = self.observations().steered.cause.clone().filter(|(of, ..)| *of == term);
        match cause {
            Some((_, cause, by)) => (cause.word(), by),
            None if job.is_some() => (JobEnd::Interrupted.word(), None),
            None if self.is_ending() => ("shutdown", None),
            None if self.has_failed_work(crate::clock::now().at) => ("failed", None),
            None => (RESIGNED, None),
        }
    }
}
