//! A job with `--once` runs once for each scheduled start, within the limits of docs/hosts/cron.md.

use std::time::Duration;

use quorate_config::once::DEFAULT_HOLD_AT_LEAST;
use quorate_supervisor::gate::runner::NotElectedReason;

use super::health::{Health, has_kill_or_shutdown};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::faults::{Fault, RestartData};
use crate::history::{History, JobStart, Tenure};
use crate::time::{Span, overlap};

/// A host needs so long to find a holder.
const HOLDER_DISCOVERY_TIME: Duration = Duration::from_secs(1);
/// Five ttls, and the end of an attempt.
const MAX_WAIT: Duration = Duration::from_mins(1);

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

        if start.obstacle == Some(NotElectedReason::Holder) {
            // A run that lasts until the next one, or whose lease has yet to expire then, makes that one
            // stand back.
            let is_seen = |run: &Tenure| {
                let lease = hold_span(history, run);
                overlap(
                    &(lease.start..(lease.end + history.ttl).max(lease.start + DEFAULT_HOLD_AT_LEAST)),
                    &waiting,
                )
            };
            let is_true = runs.next().is_some() || history.tenures.iter().any(is_seen);
            verdict.judge(Oracle::Once, None, is_true, || {
                format!("{start:?} reports a run that nobody has made")
            });
        }

        let waiting = waiting.start..waiting.end.min(history.ended);
        let stall = first_excuse! { Stall if Health::of_host(history, start.host).has_stall(&waiting) };
        verdict.judge(Oracle::Once, stall, waiting.end < waiting.start + MAX_WAIT, || {
            format!("{start:?} hangs")
        });
        let is_done = start.obstacle == Some(NotElectedReason::Holder) || run_of(history, start).is_some();
        verdict.judge(Oracle::Once, excuse_for_failure(history, start, &waiting), is_done, || {
            format!("{start:?} fails with a healthy majority")
        });
    }
}

fn run_of<'a>(history: &'a History, start: &JobStart) -> Option<&'a Tenure> {
    history.tenures.iter().find(|tenure| tenure.process == start.process)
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
    let lately = waiting.start.saturating_sub(DEFAULT_HOLD_AT_LEAST)..waiting.end;
    let mut grants = history.grants.iter().filter(|grant| overlap(&grant.span, &lately));
    disturbance(start.host, waiting)
        .or_else(|| grants.find_map(|grant| disturbance(grant.host, &(grant.span.start..waiting.end))))
}

/// A host has to start in time for the hold of a run, and the voters have to keep a trace of that run. A
/// stalled process starts when its stall ends.
fn excuse_for_repeat(history: &History, start: &JobStart, first: &Tenure) -> Option<Excuse> {
    let health = Health::of_host(history, start.host);
    let stalls = health
        .faults()
        .filter(|(span, fault)| matches!(fault, Fault::Stall(_)) && overlap(span, &start.span));
    let began = stalls.map(|(span, _)| span.end).fold(start.span.start, Duration::max);
    let since_first = first.span.start..start.span.end;
    let keeps_data = |voter| {
        history.side_of(first, voter).is_none_or(|side| history.leads_to(start.host, voter, side, &start.span))
        && !history.faults.iter().any(|(span, fault)| {
            matches!(*fault, Fault::VoterRestart(hit, RestartData::Older | RestartData::Lost) if hit == voter)
                && overlap(span, &since_first)
        })
    };
    let mut grants = history.grants.iter().filter(|grant| grant.process == first.process);
    let has_trace = grants.clone().all(|grant| keeps_data(grant.voter))
        || grants.any(|grant| keeps_data(grant.voter) && health.reaches(grant.voter, &start.span));
    let hold_end = hold_span(history, first).end.min(first.promised_until);
    first_excuse! {
        LateStart if hold_end <= began.max(first.span.start) + HOLDER_DISCOVERY_TIME,
        MovedAddress if !has_trace && history.has_moved_by(start.span.end),
        LostData if !has_trace,
    }
}
