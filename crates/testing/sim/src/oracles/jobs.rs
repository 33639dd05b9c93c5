//! A job with `--once` runs once for each scheduled start, within the limits of docs/hosts/cron.md.

use std::time::Duration;

use quorate_config::once::DEFAULT_HOLD_AT_LEAST;
use quorate_supervisor::command::runner::NotElectedReason;

use super::health::{Health, has_kill_or_shutdown};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::faults::{Fault, RestartData};
use crate::history::{History, JobStart, Tenure};
use crate::time::{Span, overlap};

/// A host needs so long to find a holder.
const HOLDER_DISCOVERY_TIME: Duration = Duration::from_secs(1);
/// Five ttls, and the end of an attempt.
pub(crate) const MAX_WAIT: Duration = Duration::from_mins(1);
/// A lease of this age belongs to an earlier run, and a host skips a run that has begun in the same minute.
const MINUTE: Duration = Duration::from_mins(1);
/// How far two clocks drift apart in a run, plus the time from an election to the start of its job.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(3);
/// A leader needs so long to write its entry in the history.
const RECORDING_TIME: Duration = Duration::from_secs(2);

pub(super) fn run_once(history: &History, verdict: &mut Verdict) {
    for start in &history.job_starts {
        let same_job = history.job_starts.iter().filter(|other| other.number == start.number);
        let mut runs = same_job.filter_map(|other| run_of(history, other));
        let waiting = history.while_alive(start.process, &start.span);

        for first in runs.clone().filter(|run| run.process != start.process && run.span.start < waiting.end) {
            let excuse = excuse_for_repeat(history, start, first);
            verdict.judge(Oracle::Once, excuse, run_of(history, start).is_none(), || {
                format!("{start:?} repeats {first:?}")
            });
        }

        // A run that lasts until the next one, or whose lease has yet to expire then, makes that one stand back.
        let mut seen = history.tenures.iter().filter(|run| {
            let lease = hold_span(history, run);
            overlap(
                &(lease.start..(lease.end + history.ttl).max(lease.start + DEFAULT_HOLD_AT_LEAST)),
                &waiting,
            )
        });
        if start.obstacle == Some(NotElectedReason::Holder) {
            let is_true = runs.next().is_some()
                || seen.any(|run| start.span.start < run.span.start + MINUTE + CLOCK_TOLERANCE)
                || history.job_starts.iter().any(|other| {
                    run_of(history, other).is_some()
                        && other.host != start.host
                        && elected_minutes(other).contains(&minute(start.wall_span.start))
                });
            verdict.judge(Oracle::Once, None, is_true, || {
                format!("{start:?} reports a run that nobody has made")
            });
        } else if start.obstacle == Some(NotElectedReason::EarlierRun) {
            let is_true = seen.any(|run| run.span.start + MINUTE < waiting.end + CLOCK_TOLERANCE);
            verdict.judge(Oracle::Once, None, is_true, || {
                format!("{start:?} blames an earlier run that is over")
            });
        }

        let waiting = waiting.start..waiting.end.min(history.ended);
        let stall = first_excuse! { Stall if Health::of_host(history, start.host).has_stall(&waiting) };
        verdict.judge(Oracle::Once, stall, waiting.end < waiting.start + MAX_WAIT, || {
            format!("{start:?} hangs")
        });
        let is_done = matches!(start.obstacle, Some(NotElectedReason::Holder | NotElectedReason::EarlierRun))
            || run_of(history, start).is_some();
        verdict.judge(Oracle::Once, excuse_for_failure(history, start, &waiting), is_done, || {
            format!("{start:?} fails with a healthy majority")
        });
    }
}

fn run_of<'a>(history: &'a History, start: &JobStart) -> Option<&'a Tenure> {
    history.tenures.iter().find(|tenure| tenure.process == start.process)
}

fn minute(wall_time: Duration) -> u64 {
    wall_time.as_secs() / 60
}

/// The minutes in which a process that has run the job may have been elected, by its own clock.
fn elected_minutes(start: &JobStart) -> [u64; 2] {
    let Span { start: began, end } = start.wall_span;
    [end.saturating_sub(CLOCK_TOLERANCE).max(began), end].map(minute)
}

/// Whether nothing has kept this run from writing its entry in the history.
fn could_write_entry(history: &History, run: &Tenure) -> bool {
    let recording = run.span.start..run.span.start + RECORDING_TIME;
    !has_kill_or_shutdown(history, &recording, |hit| hit == run.host)
        && Health::of_host(history, run.host).excuse(&recording).is_none()
}

/// Whether `start` has to find the run `first` in the history, as one of another host in the same minute.
fn must_find_in_history(history: &History, start: &JobStart, first: &Tenure) -> bool {
    let reading = start.span.start..start.span.end + Duration::from_millis(1);
    let is_same_minute = history.job_starts.iter().any(|other| {
        other.process == first.process
            && elected_minutes(other) == [minute(start.wall_span.start); 2]
            && start.wall_span.start + CLOCK_TOLERANCE < other.wall_span.end + MINUTE
    });
    is_same_minute
        && first.host != start.host
        && first.span.start + RECORDING_TIME <= start.span.start
        && could_write_entry(history, first)
        && Health::of_host(history, start.host).excuse(&reading).is_none()
}

/// From the start of the job to the end of its hold.
fn hold_span(history: &History, run: &Tenure) -> Span {
    history.while_alive(run.process, &run.span)
}

/// The host needs a healthy majority, and so does each host that has lately held a voter. These
/// majorities may differ.
fn excuse_for_failure(history: &History, start: &JobStart, waiting: &Span) -> Option<Excuse> {
    let disturbance = |host, span: &Span| {
        // A kill or a signal may be what ends the span.
        let with_end = &(span.start..span.end + Duration::from_millis(1));
        Health::of_host(history, host).excuse(span).or_else(
            || first_excuse! { ProcessEnded if has_kill_or_shutdown(history, with_end, |hit| hit == host) },
        )
    };
    // A run of the same minute whose outcome is unknown lets this start fail.
    let since_full_minute = Duration::from_secs(start.wall_span.start.as_secs() % 60) + CLOCK_TOLERANCE;
    let lately = waiting.start.saturating_sub(DEFAULT_HOLD_AT_LEAST.max(since_full_minute))..waiting.end;
    let mut grants = history.grants.iter().filter(|grant| overlap(&grant.span, &lately));
    disturbance(start.host, waiting)
        .or_else(|| grants.find_map(|grant| disturbance(grant.host, &(grant.span.start..waiting.end))))
}

/// A host has to start in time for the hold of a run, or in its minute, and the voters have to keep a trace of that run. A
/// stalled process starts when its stall ends.
fn excuse_for_repeat(history: &History, start: &JobStart, first: &Tenure) -> Option<Excuse> {
    let health = Health::of_host(history, start.host);
    let stalls = health
        .faults()
        .filter(|(span, fault)| matches!(fault, Fault::Stall(_)) && overlap(span, &start.span));
    let began = stalls.map(|(span, _)| span.end).fold(start.span.start, Duration::max);
    let since_first = first.span.start..start.span.end;
    // After any restart, a voter discards its record of the holder. It keeps only the history.
    let erases_run =
        |data| matches!(data, RestartData::Older | RestartData::Lost) || !could_write_entry(history, first);
    let keeps_data = |voter| {
        history
            .side_of(first, voter)
            .is_none_or(|side| history.leads_to(start.host, voter, side, &start.span))
            && !history.faults.iter().any(|(span, fault)| {
                matches!(*fault, Fault::VoterRestart(hit, data) if hit == voter && erases_run(data))
                    && overlap(span, &since_first)
            })
    };
    let mut grants = history.grants.iter().filter(|grant| grant.process == first.process);
    let has_trace = grants.clone().all(|grant| keeps_data(grant.voter))
        || grants.any(|grant| keeps_data(grant.voter) && health.reaches(grant.voter, &start.span));
    let hold_end = hold_span(history, first).end.min(first.promised_until);
    let is_recorded = must_find_in_history(history, start, first)
        && history.grants.iter().all(|grant| keeps_data(grant.voter));
    first_excuse! {
        LateStart if hold_end <= began.max(first.span.start) + HOLDER_DISCOVERY_TIME && !is_recorded,
        MovedAddress if !has_trace && history.has_moved_by(start.span.end),
        LostData if !has_trace,
    }
}
