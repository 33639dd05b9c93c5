//! The rules that hold under all faults.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::default_fence_margin;

use super::health::Health;
use super::moves::{may_be_evicted_by_rival, may_be_split, may_miss_pause};
use super::{Oracle, Verdict, first_excuse};
use crate::faults::{Fault, RestartData};
use crate::history::{Grant, History, Notice, Tenure};
use crate::time::{NEVER, Span, overlap};

/// Work may take so long to stop, at the default TTL.
pub(crate) const STOP_GRACE: Duration = Duration::from_secs(3);

pub(super) fn one_holder(history: &History, verdict: &mut Verdict) {
    for (next, earlier) in successions(history) {
        let Some(&last) = earlier.last() else { continue };
        let excuse = first_excuse! {
            OtherServer if may_be_split(history, last, next),
            Stall if next.span.start < history.while_alive(last.process, &last.span).end,
        };
        verdict.is_excused(Oracle::OneHolder, excuse);
        let Some(before) = earlier.into_iter().rfind(|before| !may_be_split(history, before, next)) else {
            continue;
        };
        let is_kept = has_ended_by(history, before, next.span.start) && before.term < next.term;
        verdict.check(Oracle::OneHolder, is_kept, || format!("{before:?}, then {next:?}"));
    }
}

/// Each lease, with the earlier ones of its name.
pub(super) fn successions(history: &History) -> impl Iterator<Item = (&Tenure, Vec<&Tenure>)> {
    // A process that was stalled may get a lease that is over already, and can see that.
    let is_real = |tenure: &&Tenure| tenure.promised_until > tenure.span.start || tenure.last_act.is_some();
    let mut by_name: BTreeMap<&str, Vec<&Tenure>> = BTreeMap::new();
    history.tenures.iter().filter(is_real).map(move |next| {
        let all = by_name.entry(&next.name).or_default();
        let earlier = all.clone();
        all.push(next);
        (next, earlier)
    })
}

/// Whether another holder may work `at` this time.
pub(super) fn has_ended_by(history: &History, tenure: &Tenure, at: Duration) -> bool {
    let has_stopped = history.while_alive(tenure.process, &tenure.span).end <= at;
    let stopping = tenure.stopping_at.min(tenure.promised_until).min(at)..at;
    tenure.promised_until.min(tenure.span.end).min(earliest_crash_release(history, tenure)) <= at
        && tenure.verified_until <= at
        && tenure.last_act.is_none_or(|act| act <= at)
        && (has_stopped || Health::of_host(history, tenure.host).has_stall(&stopping))
}

/// When a restarted container may release this lease: a fence margin after it has found the note. Only the
/// dead work knew the lease's end. What `/verify` has promised to others still holds.
fn earliest_crash_release(history: &History, tenure: &Tenure) -> Duration {
    let restart = history.crash_restarts.iter().find(|restart| restart.dead_process == tenure.process);
    restart.map_or(NEVER, |restart| restart.at + default_fence_margin(history.ttl))
}

pub(super) fn validity(history: &History, verdict: &mut Verdict) {
    for promise in &history.promises {
        let tenure = &history.tenures[promise.tenure];
        let at = promise.span.start;
        let grace = at..at + history.scaled(STOP_GRACE);
        let needed = match promise.notice {
            Notice::None => promise.span.clone(),
            Notice::MayWork => at..promise.span.end.max(grace.end),
            Notice::Lapsed => grace.clone(),
        };
        let health = Health::of_host(history, tenure.host);
        verdict.judge(
            Oracle::Validity,
            first_excuse! {
                Stall if promise.notice == Notice::Lapsed && health.has_stall(&grace),
                TwoLeaders if may_be_evicted_by_rival(history, tenure, at),
            },
            is_granted_by_majority(history, &tenure.name, tenure.process, &needed),
            || format!("the voters have not granted {needed:?} ({:?}) to {tenure:?}", promise.notice),
        );
    }
}

/// Whether, at the start of the span, a majority had stored a renewal that lasts until its end. A later loss
/// of data changes nothing, because such a voter waits.
pub(super) fn is_granted_by_majority(history: &History, name: &str, process: usize, span: &Span) -> bool {
    let lasts = |grant: &Grant| {
        grant.process == process
            && !(grant.is_released && grant.span.end < span.start)
            && grant.span.start <= span.start
            && span.end <= grant.renewed_by(span.start) + history.ttl
    };
    let voters = history.present_voters.clone();
    voters.filter(|&voter| history.grants_at(name, voter).any(lasts)).count()
        > history.present_voters.len() / 2
}

pub(super) fn pauses(history: &History, verdict: &mut Verdict) {
    for pause in &history.pauses {
        let Some(mut guaranteed) = pause.guaranteed.clone().filter(|span| !span.is_empty()) else { continue };
        // The limit: a pause that only dead or emptied voters had.
        for (span, fault) in history.faults.iter().filter(|(span, _)| overlap(span, &pause.possible)) {
            let loses_data = matches!(fault, Fault::VoterRestart(_, RestartData::Older | RestartData::Lost));
            if loses_data && !Health::of_all(history).has_majority(&(span.start..span.end + history.ttl)) {
                guaranteed.end = guaranteed.end.min(span.end);
            }
        }
        let is_shortened = pause.guaranteed.as_ref() != Some(&guaranteed);
        let may_miss_it = |tenure: &&Tenure| may_miss_pause(history, pause, tenure);
        let mut earlier = history.tenures_of(&pause.name).filter(|tenure| tenure.span.start < guaranteed.end);
        let excuse = first_excuse! {
            LostData if is_shortened,
            MovedAddress if earlier.any(|tenure| may_miss_it(&tenure)),
        };
        verdict.is_excused(Oracle::Pause, excuse);
        if guaranteed.is_empty() {
            continue;
        }
        let acts_in_it = |tenure: &&Tenure| {
            tenure.span.start < guaranteed.end
                && tenure.last_act.unwrap_or_default().max(tenure.verified_until) > guaranteed.start
        };
        let work = history.tenures_of(&pause.name).filter(acts_in_it).find(|tenure| !may_miss_it(tenure));
        verdict.check(Oracle::Pause, work.is_none(), || format!("in the pause {guaranteed:?}: {work:?}"));
    }
}
