//! Tells which scheduled run of a job a leadership belongs to. Quorate does not know the schedule.
//!
//! The pod of a `CronJob` knows from its Job's name when it was due. A host only knows when it has started.
//! Each host starts a job by its own clock, and stamps its term and its entry in the history with the same
//! clock, so a difference between the clocks cancels out. A term roughly equals the Unix time of its election
//! in milliseconds.

use std::time::Duration;

use quorate_config::once::{self, JOB_SEPARATOR};
use quorate_proto::Term;
use quorate_runtime::{CandidateInfo, HistoryEntry};
use quorate_supervisor::command::runner::Acquire;

/// The shortest period of cron and of a `CronJob`, and the default accuracy of a systemd timer.
const MINUTE: Duration = Duration::from_mins(1);
/// The longest time between two starts of one run in the same minute. A run that starts in the last moment of
/// a minute is elected in the next, and must not be taken for the run that is due a minute later.
const MAX_DELAY_IN_SAME_MINUTE: Duration = Duration::from_secs(59);
/// How late a host may start a job without a warning, if the hold lasts that long.
const USUAL_DELAY_OF_HOST: Duration = Duration::from_secs(30);
/// The maximum age of a leadership that is certain to belong to the same run, even with a long
/// `--hold-at-least`. Cron starts a job at most once a minute, and a host may be some seconds late.
const MAX_AGE_OF_SAME_RUN: Duration = Duration::from_secs(50);

/// The run of a job for which this process was started.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScheduledRun {
    /// When this process started, since 1970.
    pub(super) started: Duration,
    /// `--hold-at-least`.
    pub(super) hold: Duration,
    starter: Starter,
    /// Whether the runs that begin in one minute are the same run.
    is_once_per_minute: bool,
}

/// What has started this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Starter {
    /// Cron, a timer or a person, outside Kubernetes.
    Host,
    /// A `CronJob`.
    CronJob {
        /// When the run was due, in minutes since 1970.
        due_minute: u64,
    },
    /// Any other pod, such as that of a Job or with an init container. It cannot tell a completed run from its
    /// own, so its retry would repeat the run.
    OtherJob,
}

impl Starter {
    /// What has started this candidate.
    #[must_use]
    pub fn of(candidate: &CandidateInfo, is_in_pod: bool, now_wall_us: u64) -> Self {
        match candidate.job.as_deref().and_then(|job| once::due_minute(job, now_wall_us)) {
            Some(due_minute) => Self::CronJob { due_minute },
            None if is_in_pod => Self::OtherJob,
            None => Self::Host,
        }
    }

    /// Whether the runs that begin in one minute are the same run. That never holds in a pod: its retry has another
    /// name, and the next Job may follow at once.
    pub(super) fn runs_once_per_minute(self, acquire: Acquire) -> bool {
        self == Self::Host && matches!(acquire, Acquire::Once { has_default_hold: true, .. })
    }
}

/// The leadership that keeps this process from running the job.
pub(super) struct Holder<'a> {
    pub(super) term: Term,
    pub(super) identity: Option<&'a str>,
    /// The name of its Job, if the history has that.
    pub(super) job: Option<&'a str>,
}

impl ScheduledRun {
    pub(super) fn new(starter: Starter, acquire: Acquire, started_wall_us: u64, hold: Duration) -> Self {
        let is_once_per_minute = starter.runs_once_per_minute(acquire);
        Self { started: Duration::from_micros(started_wall_us), hold, starter, is_once_per_minute }
    }

    /// How long before this process started the holder of this term was elected.
    pub(super) fn age_of(&self, term: Term) -> Duration {
        self.started.saturating_sub(Duration::from_millis(term))
    }

    /// Whether the holder is known to do an earlier run.
    pub(super) fn is_behind(&self, holder: &Holder<'_>) -> bool {
        let is_old_at =
            |time: Duration| time.saturating_sub(Duration::from_millis(holder.term)) > self.hold.max(MINUTE);
        match self.starter {
            Starter::Host => is_old_at(self.started),
            Starter::CronJob { due_minute } => match self.due_minute_of(holder) {
                Some(other) => other < due_minute,
                // No run begins before it is due.
                None => is_old_at(Duration::from_mins(due_minute)),
            },
            Starter::OtherJob => false,
        }
    }

    /// Whether the holder is old enough that it may do an earlier run. Without `--hold-at-least` the command is
    /// not a periodic job, and a long holder is nothing special.
    pub(super) fn may_be_behind(&self, holder: &Holder<'_>) -> bool {
        if let (Starter::CronJob { due_minute }, Some(other)) = (self.starter, self.due_minute_of(holder)) {
            return other != due_minute;
        }
        // A shorter hold suggests a job that is due more often than cron can start one.
        let min_age = if self.hold < USUAL_DELAY_OF_HOST { Duration::ZERO } else { USUAL_DELAY_OF_HOST };
        let max_age = (self.hold / 2).clamp(min_age, MAX_AGE_OF_SAME_RUN);
        let is_same_minute = self.is_run_of_same_minute(Duration::from_millis(holder.term));
        !self.hold.is_zero() && self.age_of(holder.term) > max_age && !is_same_minute
    }

    /// Whether this leadership is this run because it has begun in the minute, in UTC, in which this process started.
    pub(super) fn shares_minute_with(&self, tenure: &HistoryEntry) -> bool {
        self.is_run_of_same_minute(tenure.from.since_1970())
    }

    fn is_run_of_same_minute(&self, elected: Duration) -> bool {
        self.is_once_per_minute
            && elected.as_secs() / 60 == self.started.as_secs() / 60
            && self.started.saturating_sub(elected) < MAX_DELAY_IN_SAME_MINUTE
    }

    /// When the holder's Job was due. The name of a pod begins with that of its Job, unless it was cut.
    fn due_minute_of(&self, holder: &Holder<'_>) -> Option<u64> {
        let now_us = u64::try_from(self.started.as_micros()).ok()?;
        if let Some(job) = holder.job {
            return once::due_minute(job, now_us);
        }
        let (pod, _) = holder.identity?.rsplit_once(JOB_SEPARATOR)?;
        pod.rmatch_indices('-').find_map(|(end, _)| once::due_minute(&pod[..end], now_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DUE: u64 = 30_000_000;

    /// A process that starts so many seconds after the minute [`DUE`] has begun.
    fn run(starter: Starter, second: u64, hold_s: u64) -> ScheduledRun {
        ScheduledRun {
            started: Duration::from_secs(DUE * 60 + second),
            hold: Duration::from_secs(hold_s),
            starter,
            is_once_per_minute: false,
        }
    }

    fn holder(run: &ScheduledRun, age_s: u64) -> Holder<'static> {
        Holder { term: (run.started.as_secs() - age_s) * 1000, identity: None, job: None }
    }

    #[test]
    fn host_is_behind_lease_that_is_older_than_hold_and_minute() {
        for (hold_s, limit_s) in [(0, 60), (30, 60), (600, 600)] {
            let run = run(Starter::Host, 0, hold_s);
            assert!(!run.is_behind(&holder(&run, limit_s)) && run.is_behind(&holder(&run, limit_s + 1)));
        }
        let pod = run(Starter::OtherJob, 0, 30);
        assert!(!pod.is_behind(&holder(&pod, 86_400)));
    }

    #[test]
    fn pod_of_cron_job_compares_when_jobs_were_due() {
        let run = run(Starter::CronJob { due_minute: DUE }, 600, 30);
        for (due, is_behind) in [(DUE - 1, true), (DUE, false), (DUE + 1, false)] {
            let job = format!("report-{due}");
            assert_eq!(run.is_behind(&Holder { job: Some(&job), ..holder(&run, 300) }), is_behind);
            for pod in [format!("{job}-bcdfg@job-1-2"), format!("{job}-0-24567@job-1")] {
                assert_eq!(run.is_behind(&Holder { identity: Some(&pod), ..holder(&run, 300) }), is_behind);
            }
        }
        // A Job that somebody has created by hand.
        assert!(!run.is_behind(&holder(&run, 660)) && run.is_behind(&holder(&run, 661)));
    }

    #[test]
    fn holder_that_may_do_earlier_run_is_suspected() {
        let is_suspected = |second, age_s, hold_s| {
            let run = run(Starter::Host, second, hold_s);
            run.may_be_behind(&holder(&run, age_s))
        };
        assert!(!is_suspected(0, 30, 60) && is_suspected(0, 31, 60));
        assert!(!is_suspected(0, 10, 20) && is_suspected(0, 15, 20));
        assert!(!is_suspected(0, 30, 30) && is_suspected(0, 31, 30));
        assert!(is_suspected(50, 45, 30), "a hold that was given");
        assert!(!is_suspected(0, 50, 3_600) && is_suspected(0, 59, 3_600));
        assert!(!is_suspected(0, 3_600, 0), "a lock");
    }

    #[test]
    fn holder_of_same_minute_is_not_suspected_on_host_with_default_hold() {
        let acquire = Acquire::Once { retries_failures: false, has_default_hold: true };
        let is_suspected = |starter, second: u64, age_s, hold_s| {
            let started_us = (DUE * 60 + second) * 1_000_000;
            let run = ScheduledRun::new(starter, acquire, started_us, Duration::from_secs(hold_s));
            run.may_be_behind(&holder(&run, age_s))
        };
        for hold_s in [2, 30] {
            assert!(!is_suspected(Starter::Host, 50, 45, hold_s));
            assert!(is_suspected(Starter::Host, 59, 59, hold_s));
            assert!(is_suspected(Starter::OtherJob, 50, 45, hold_s));
        }
    }
}
