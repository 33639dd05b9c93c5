//! A job with `--once` runs once for each scheduled start, within the limits of docs/exec.md.

use std::time::Duration;

use quorate_config::once::DEFAULT_HOLD;
use quorate_supervisor::gate::runner::Obstacle;

use super::health::{Health, ends_a_process};
use super::{Oracle, Verdict};
use crate::faults::{Data, Fault};
use crate::history::{History, JobStart, Tenure};
use crate::time::{Span, overlap};

/// A host needs so long to find a holder.
const TIME_TO_LOOK: Duration = Duration::from_secs(1);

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
        if start.obstacle == Some(Obstacle::Holder) {
            // A run that lasts until the next one, or whose lease has yet to expire then, makes that one stand back.
            let is_seen = |run: &Tenure| {
                let lease = held(history, run);
                overlap(&(lease.start..(lease.end + history.ttl).max(lease.start + DEFAULT_HOLD)), &waiting)
            };
            let is_true = runs.next().is_some() || history.tenures.iter().any(is_seen);
            verdict.check(Oracle::Once, is_true, || format!("{start:?} reports a run that nobody has made"));
        }
        let lately = waiting.start.saturating_sub(DEFAULT_HOLD)..waiting.end.min(history.ended);
        if Health::of_all(history).is_healthy(&lately) && !ends_a_process(history, &lately, |_| true) {
            let is_done = start.obstacle == Some(Obstacle::Holder) || run_of(history, start).is_some();
            verdict.check(Oracle::Once, is_done, || format!("{start:?} fails with a healthy majority"));
        }
    }
}

fn run_of<'a>(history: &'a History, start: &JobStart) -> Option<&'a Tenure> {
    history.tenures.iter().find(|tenure| tenure.process == start.process)
}

/// From the start of the job to the end of its hold.
fn held(history: &History, run: &Tenure) -> Span {
    history.while_alive(run.process, &run.span)
}

/// Whether a host has started during or before the hold of a run, has not been stalled, and the voters have kept the run's traces.
fn must_notice(history: &History, start: &JobStart, first: &Tenure) -> bool {
    let lease_end = held(history, first).end.min(first.promised_until);
    let since_first = first.span.start..start.span.end;
    let loses_data = |(span, fault): &(Span, Fault)| {
        matches!(fault, Fault::VoterRestart(_, Data::Older | Data::Lost)) && overlap(span, &since_first)
    };
    start.span.start.max(first.span.start) + TIME_TO_LOOK < lease_end
        && !Health::of_host(history, start.host).has_stall(&start.span)
        && !history.faults.iter().any(loses_data)
}
