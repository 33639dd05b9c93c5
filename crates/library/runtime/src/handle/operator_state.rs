//! The pause and the history of an election, and the reasons for handovers.

use std::time::Duration;

use quorate_proto::{EndReason, Now, Term};

use super::ElectionHandle;
use crate::metrics_sink::end_word;
use crate::steering::{HandoverReason, Pause, Tenure};
use crate::{JobEnd, RunResult};

/// The part of the status that `steering` reads and writes.
#[derive(Default)]
pub(crate) struct OperatorState {
    pub(crate) pause: Option<Pause>,
    pub(crate) history: Vec<Tenure>,
    /// How long nobody had led before this term.
    gap: Option<(Term, Duration)>,
    /// The last leadership that has ended.
    ended: Option<EndedTerm>,
    /// Why this leadership is handed over, and who requested it.
    cause: Option<(Term, HandoverReason, Option<String>)>,
    /// How the job of this term ended.
    job: Option<(Term, JobEnd)>,
}

/// A leadership that has ended, with times by the wall clock in microseconds.
#[derive(Clone)]
pub(crate) struct EndedTerm {
    term: Term,
    from_us: u64,
    /// When its lease ended: earlier than a process that was suspended notices it.
    pub(crate) to_us: u64,
    pub(crate) why: &'static str,
    /// Who requested it.
    pub(crate) by: Option<String>,
    pub(crate) run: RunResult,
}

impl ElectionHandle {
    /// The present pause, if there is one.
    #[must_use]
    pub fn pause(&self) -> Option<Pause> {
        self.observations().operator_state.pause.clone()
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.observations().operator_state.pause.is_some()
    }

    /// Returns whether that is a change.
    pub(crate) fn set_pause(&self, pause: Option<&Pause>) -> bool {
        let shown = &mut self.observations().operator_state.pause;
        let is_change = shown.as_ref() != pause;
        if is_change {
            *shown = pause.cloned();
        }
        is_change
    }

    /// Whether this leadership ends for a pause, a switchover, a priority or the balance of a set.
    #[must_use]
    pub fn is_handed_over(&self, term: Term) -> bool {
        self.observations().operator_state.cause.as_ref().is_some_and(|(of, ..)| *of == term)
    }

    /// When leaderships ended because their work failed, in seconds since 1970, the latest first.
    #[cfg(feature = "metrics")]
    pub(crate) fn failure_times(&self) -> Vec<f64> {
        let observations = self.observations();
        let failed = observations.operator_state.history.iter().rev();
        let failed = failed.filter(|tenure| tenure.has_failed());
        let ends = failed.filter_map(|tenure| tenure.to.as_ref()?.parse::<jiff::Timestamp>().ok());
        ends.map(|end| end.as_duration().as_secs_f64()).collect()
    }

    pub(crate) fn set_history(&self, history: Vec<Tenure>) {
        self.observations().operator_state.history = history;
    }

    /// To be called before the event about the election of this term.
    pub(crate) fn record_gap(&self, term: Term, gap: Duration) {
        self.observations().operator_state.gap = Some((term, gap));
    }

    /// How long nobody had led before this term, if this candidate knows when the leader before ended.
    pub(crate) fn gap_before(&self, term: Term) -> Option<Duration> {
        self.observations().operator_state.gap.filter(|(of, _)| *of == term).map(|(_, gap)| gap)
    }

    /// When this leadership began, by the wall clock in microseconds.
    pub(crate) fn start_of(&self, term: Term) -> Option<u64> {
        let present = self.claim().filter(|claim| claim.term == term).map(|claim| claim.since_wall_us);
        present.or_else(|| Some(self.end_of(term)?.from_us))
    }

    /// How this leadership ended, unless a later one has ended, too.
    pub(crate) fn end_of(&self, term: Term) -> Option<EndedTerm> {
        self.observations().operator_state.ended.clone().filter(|ended| ended.term == term)
    }

    /// To be called before the event about the end of the present leadership.
    pub(super) fn record_end(&self, now: Now, reason: EndReason) {
        // A lock has no history.
        let Some(claim) = self.shared.steering.get().and_then(|_| self.claim()) else { return };
        let late_us = u64::try_from(now.at.observer_elapsed(claim.until).as_micros()).unwrap_or(u64::MAX);
        let term = claim.term;
        let from_us = claim.since_wall_us;
        let to_us = now.wall_us.saturating_sub(late_us);
        let (why, by) = self.cause_of_end(term, end_word(reason));
        let run = self.run_result(term);
        self.observations().operator_state.ended = Some(EndedTerm { term, from_us, to_us, why, by, run });
    }

    pub(crate) fn set_cause(&self, term: Term, cause: HandoverReason, by: Option<String>) {
        // A process that is ending hands over for that reason.
        if !self.is_ending() {
            self.observations().operator_state.cause = Some((term, cause, by));
        }
    }

    /// Records for the history how the job of this term ended. To be called before the lease is released.
    pub fn job_ended(&self, term: Term, end: JobEnd) {
        self.observations().operator_state.job = Some((term, end));
    }

    /// Why this leadership ended, and who requested it. More exact than `reason`, which the election's task gives.
    fn cause_of_end(&self, term: Term, reason: &'static str) -> (&'static str, Option<String>) {
        const RESIGNED: &str = "resigned";
        let job = self.observations().operator_state.job.filter(|(of, _)| *of == term).map(|(_, end)| end);
        // What happens to the lease after the end of a job does not change its result.
        if let Some(end @ (JobEnd::Completed | JobEnd::Failed)) = job {
            return (end.word(), None);
        }
        if reason != RESIGNED {
            return (reason, None);
        }
        let cause = self.observations().operator_state.cause.clone().filter(|(of, ..)| *of == term);
        match cause {
            Some((_, cause, by)) => (cause.word(), by),
            None if job.is_some() => (JobEnd::Interrupted.word(), None),
            None if self.is_ending() => ("shutdown", None),
            None if self.is_unhealthy() || self.has_failed_work(quorate_host::clock::now().at) => {
                ("failed", None)
            }
            None => (RESIGNED, None),
        }
    }
}
