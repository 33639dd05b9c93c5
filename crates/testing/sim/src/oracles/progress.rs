//! The rules that hold while processes run in time and reach a healthy majority.

use std::collections::BTreeSet;
use std::iter::successors;
use std::time::Duration;

use super::health::{self, has_unclean_exit, is_healthy};
use super::{Oracle, Verdict};
use crate::history::{History, Tenure};
use crate::time::{Span, TTL, overlap};

/// A poll's interval, an attempt that times out, and the longest backoff.
const HANDOVER: Duration = Duration::from_millis(500 + 500 + 1250);
/// How much longer a lower priority waits.
const LOWER_PRIORITY: Duration = Duration::from_secs(2);
/// The same, after a dead holder's record has stayed unchanged for 10.1 s.
const FAILOVER: Duration = HANDOVER.saturating_add(health::WATCH);
/// Work has to stop so long after its last renewal was sent.
const RENEWAL_WINDOW: Duration = Duration::from_millis(6400);
/// A program that has missed the notification reads the end of a pause so much later.
const UNHEARD: Duration = Duration::from_secs(15);
/// For so long only the chosen candidate may take the lease.
const RESERVED: Duration = Duration::from_secs(5);
/// The members of a set have agreed on their shares so long after a change of names, and the wait for a higher priority is over.
const NAMES_AGREED: Duration = Duration::from_secs(10);
/// How often a member of a set reads who else is there.
const MEMBERS_READ: Duration = Duration::from_millis(2500);
/// A voter's error is shown for so long after other requests have succeeded.
const ERROR_SHOWN: Duration = Duration::from_secs(10);
/// New voters join, and then the leases of the former list end.
const VOTER_CHANGE: Duration = Duration::from_secs(35);
const STEP: Duration = Duration::from_millis(100);

pub(super) fn leases_are_kept(history: &History, verdict: &mut Verdict) {
    for tenure in &history.tenures {
        let ended = history.while_alive(tenure.process, &tenure.span).end.min(history.ended);
        let ended = tenure.loss.map_or(ended, |(at, _)| at);
        let window = ended.saturating_sub(RENEWAL_WINDOW)..ended;
        let earlier = window.start.saturating_sub(TTL)..ended;
        if is_healthy(history, &window)
            && !has_unclean_exit(history, &earlier, ended)
            && !health::may_lack_spare(history, &tenure.name, &window)
            && !health::has_no_spare_yet(history, tenure)
            || health::is_only_slow(history, &earlier)
        {
            verdict.check(Oracle::LeaseKept, tenure.loss.is_none(), || format!("{tenure:?}"));
        }
    }
}

pub(super) fn gaps_are_short(history: &History, verdict: &mut Verdict) {
    for name in history.waits.iter().map(|wait| wait.name.as_str()).collect::<BTreeSet<_>>() {
        // New voters wait, too.
        let mut free_since = history.waits[0].span.start + health::REJOIN;
        let mut former = None;
        for tenure in history.tenures_of(name) {
            check_gap(history, name, &(free_since..tenure.span.start), former, verdict);
            free_since = free_since.max(history.while_alive(tenure.process, &tenure.span).end);
            former = Some(tenure);
        }
        check_gap(history, name, &(free_since..history.ended), former, verdict);
    }
}

/// How much longer a handover and a failover may take in a set whose members change meanwhile.
fn delays_of_set(history: &History, name: &str, gap: &Span, former: &Tenure) -> (Duration, Duration) {
    let noticed = gap.start.saturating_sub(MEMBERS_READ)..gap.end;
    let has_left =
        history.exits.iter().any(|(&process, exit)| process != former.process && noticed.contains(&exit.at));
    // On the holder's own host a process knows how old the lease is.
    let has_joined = history
        .waits
        .iter()
        .any(|wait| wait.name == name && wait.host != former.host && gap.contains(&wait.span.start));
    (MEMBERS_READ * u32::from(has_left), TTL * u32::from(has_joined))
}

/// The time runs from the first instant after which somebody wants the name, and all is healthy for as long as the limit.
fn check_gap(history: &History, name: &str, gap: &Span, former: Option<&Tenure>, verdict: &mut Verdict) {
    let deferral = LOWER_PRIORITY * u32::from(history.priorities.values().any(|&priority| priority > 0));
    let (after_leaving, after_joining) = former
        .filter(|_| history.is_set)
        .map(|former| delays_of_set(history, name, gap, former))
        .unwrap_or_default();
    for (oracle, usual) in
        [(Oracle::Handover, HANDOVER + after_leaving), (Oracle::Failover, FAILOVER + after_joining)]
    {
        let limit = usual + deferral;
        let applies = |&start: &Duration| {
            let window = start..gap.end.min(start + limit);
            // After a crash, a host waits for a ttl from its own first try, however late that is.
            let earlier = gap.start.saturating_sub(TTL)..window.end;
            let exits = if oracle == Oracle::Handover { &earlier } else { &window };
            let has_new_names =
                history.name_changes.iter().any(|&at| overlap(&(at..at + NAMES_AGREED), &window));
            is_wanted(history, name, &window)
                && !(has_new_names && oracle == Oracle::Handover)
                && is_healthy(history, &window)
                && !has_unclean_exit(history, exits, window.end)
                && !(oracle == Oracle::Handover && health::may_lack_spare(history, name, &window))
        };
        let mut starts =
            successors(Some(gap.start), |start| Some(*start + STEP)).take_while(|start| *start < gap.end);
        if let Some(start) = starts.find(applies) {
            verdict.check(oracle, gap.end <= start + limit, || {
                format!("nobody held {name} in {gap:?}, healthy from {start:?}")
            });
        }
    }
}

fn is_wanted(history: &History, name: &str, window: &Span) -> bool {
    let pauses = history.pauses.iter().map(|pause| (&pause.name, &pause.possible, UNHEARD));
    let switchovers =
        history.switchovers.iter().map(|switchover| (&switchover.name, &switchover.span, RESERVED));
    let is_steered = pauses
        .chain(switchovers)
        .any(|(of, span, after)| of == name && overlap(&(span.start..span.end + after), window));
    let waits = history.waits.iter().filter(|wait| wait.name == name);
    let mut spans = waits.map(|wait| history.while_alive(wait.process, &wait.span));
    !is_steered && spans.any(|span| span.start <= window.start && window.end <= span.end)
}

pub(super) fn no_leftovers(history: &History, verdict: &mut Verdict) {
    for (process, &tasks) in &history.leftover_tasks {
        let ended = history.exits[process].at;
        if is_healthy(history, &(ended.saturating_sub(TTL)..ended)) {
            verdict.check(Oracle::NoLeftovers, tasks == 0, || {
                format!("process {process} had {tasks} tasks at {ended:?}")
            });
        }
    }
}

pub(super) fn no_blame(history: &History, verdict: &mut Verdict) {
    for (at, voter, error) in &history.voter_reports {
        // A fault may have begun earlier in the same millisecond.
        let recently = at.saturating_sub(ERROR_SHOWN)..*at + Duration::from_millis(1);
        if history.present_voters.contains(voter) && health::is_blameless(history, *voter, &recently) {
            verdict.check(Oracle::NoBlame, error.is_none(), || format!("voter {voter} at {at:?}: {error:?}"));
        }
    }
}

/// A change needs all voters.
pub(super) fn voter_changes(history: &History, verdict: &mut Verdict) {
    for (span, has_succeeded) in &history.voter_changes {
        let limit = span.start + VOTER_CHANGE;
        let around = span.start.saturating_sub(TTL)..span.end.min(limit);
        if around.end <= history.ended && health::is_calm(history, &around) {
            verdict.check(Oracle::VoterChange, *has_succeeded && span.end <= limit, || {
                format!("the change of {span:?}")
            });
        }
    }
}
