//! A job with `--once` runs once for each scheduled start, within the limits of docs/hosts/cron.md.

use std::time::Duration;

use quorate_config::once::DEFAULT_HOLD_AT_LEAST;
use quorate_supervisor::gate::runner::NotElectedReason;

use super::health::{Health, has_kill_or_shutdown};
use super::{Oracle, Verdict};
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
            if must_notice(history, start, first) {
                verdict.check(Oracle::Once, run_of(history, start).is_none(), || {
                    format!("{start:?} repeats {first:?}")
                });
            }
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
            verdict.check(Oracle::Once, is_true, || format!("{start:?} reports a run that nobody has made"));
        }

        let waiting = waiting.start..waiting.end.min(history.ended);
        if !Health::of_host(history, start.host).has_stall(&waiting) {
            verdict
                .check(Oracle::Once, waiting.end < waiting.start + MAX_WAIT, || format!("{start:?} hangs"));
        }
        if must_succeed(history, start, &waiting) {
            let is_done =
                start.obstacle == Some(NotElectedReason::Holder) || run_of(history, start).is_some();
            verdict.check(Oracle::Once, is_done, || format!("{start:?} fails with a healthy majority"));
        }
    }
}

fn run_of<'a>(history: &'a History, start: &JobStart) -> Option<&'a Tenure> {
    history.tenures.iter().find(|tenure| tenure.process == start.process)
}

/// From the start of the job to the end of its hold.
fn hold_span(history: &History, run: &Tenure) -> Span {
    history.while_alive(run.process, &run.span)
}

/// Whether the host has a healthy majority, and so had each host that has lately held a voter. These
/// majorities may differ.
fn must_succeed(history: &History, start: &JobStart, waiting: &Span) -> bool {
    let is_undisturbed = |host, span: &Span| {
        // A kill or a signal may be what ends the span.
        let with_end = &(span.start..span.end + Duration::from_millis(1));
        Health::of_host(history, host).is_healthy(span)
            && !has_kill_or_shutdown(history, with_end, |hit| hit == host)
    };
    let lately = waiting.start.saturating_sub(DEFAULT_HOLD_AT_LEAST)..waiting.end;
    let mut grants = history.grants.iter().filter(|grant| overlap(&grant.span, &lately));
    is_undisturbed(start.host, waiting)
        && grants.all(|grant| is_undisturbed(grant.host, &(grant.span.start..waiting.end)))
}

/// Whether a host has started in time for the hold of a run, and the voters have kept a trace of that run. A
/// stalled process starts when its stall ends.
fn must_notice(history: &History, start: &JobStart, first: &Tenure) -> bool {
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
    has_trace
        && began.max(first.span.start) + HOLDER_DISCOVERY_TIME
            < hold_span(history, first).end.min(first.promised_until)
}
