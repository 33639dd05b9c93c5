//! The rules that hold while processes run in time and reach a healthy majority.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::time::Duration;

use super::health::{self, has_unclean_exit, is_healthy};
use super::{Oracle, Verdict};
use crate::faults::Fault;
use crate::history::History;
use crate::time::{NEVER, Span, TTL, overlap};

/// A poll's interval, an attempt that times out, the longest backoff, and the 2 s that a lower priority waits.
const HANDOVER: Duration = Duration::from_millis(500 + 500 + 1250 + 2000);
/// The same, after a dead holder's record has stayed unchanged for 10.1 s.
const FAILOVER: Duration = HANDOVER.saturating_add(Duration::from_millis(10_100));
/// Work has to stop so long after its last renewal was sent.
const RENEWAL_WINDOW: Duration = Duration::from_millis(6400);
/// A program that has missed the notification reads the end of a pause so much later.
const UNHEARD: Duration = Duration::from_secs(15);
/// For so long only the chosen candidate may take the lease.
const RESERVED: Duration = Duration::from_secs(5);
/// At the end of a run, for so long no name of a set moves.
const SETTLED: Duration = Duration::from_secs(20);
const STEP: Duration = Duration::from_millis(100);

pub(super) fn leases_are_kept(history: &History, verdict: &mut Verdict) {
    for tenure in &history.tenures {
        let ended = history.while_alive(tenure.process, &tenure.span).end.min(history.ended);
        let ended = tenure.loss.map_or(ended, |(at, _)| at);
        let window = ended.saturating_sub(RENEWAL_WINDOW)..ended;
        let earlier = window.start.saturating_sub(TTL)..ended;
        if is_healthy(history, &window) && !has_unclean_exit(history, &earlier, ended) {
            verdict.check(Oracle::LeaseKept, tenure.loss.is_none(), || format!("{tenure:?}"));
        }
    }
}

pub(super) fn gaps_are_short(history: &History, verdict: &mut Verdict) {
    for name in history.waits.iter().map(|wait| wait.name.as_str()).collect::<BTreeSet<_>>() {
        let held = history.tenures_of(name).map(|tenure| history.while_alive(tenure.process, &tenure.span));
        // New voters wait, too.
        let mut free_since = history.waits[0].span.start + health::REJOIN;
        for span in held.chain(std::iter::once(history.ended..NEVER)) {
            check_gap(history, name, &(free_since..span.start), verdict);
            free_since = free_since.max(span.end);
        }
    }
}

/// The time runs from the first instant after which somebody wants the name, and all is healthy for as long as the limit.
fn check_gap(history: &History, name: &str, gap: &Span, verdict: &mut Verdict) {
    for (oracle, limit) in [(Oracle::Handover, HANDOVER), (Oracle::Failover, FAILOVER)] {
        let applies = |&start: &Duration| {
            let window = start..gap.end.min(start + limit);
            // After a crash, a host waits for a ttl from its own first try, however late that is.
            let earlier = gap.start.saturating_sub(TTL)..window.end;
            let exits = if oracle == Oracle::Handover { &earlier } else { &window };
            is_wanted(history, name, &window)
                && is_healthy(history, &window)
                && !has_unclean_exit(history, exits, window.end)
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

pub(super) fn switchovers(history: &History, verdict: &mut Verdict) {
    for switchover in &history.switchovers {
        let Some(term) = switchover.ended_term else { continue };
        let Some(next) = history.tenures_of(&switchover.name).find(|tenure| tenure.term > term) else {
            continue;
        };
        let around = switchover.span.start.saturating_sub(2 * TTL)..switchover.span.end;
        let ends_a_process = |(span, fault): &(Span, Fault)| {
            matches!(fault, Fault::Kill(_) | Fault::Shutdown(_)) && overlap(span, &around)
        };
        if is_healthy(history, &switchover.span) && !history.faults.iter().any(ends_a_process) {
            verdict.check(Oracle::Switchover, next.host == switchover.to_host, || {
                format!("{switchover:?} led to {next:?}")
            });
        }
    }
}

/// Operators and priorities override the balance.
pub(super) fn shares(history: &History, verdict: &mut Verdict) {
    let priorities: BTreeSet<_> = history.set_members.values().collect();
    if priorities.len() != 1 || !history.switchovers.is_empty() || !history.pauses.is_empty() {
        return;
    }
    let members = history.set_members.keys().filter(|process| !history.exits.contains_key(process));
    let share = |process| {
        history.tenures.iter().filter(|one| one.process == process && one.span.end == NEVER).count()
    };
    let shares: BTreeMap<_, _> = members.map(|&process| (process, share(process))).collect();
    let is_even = shares.values().all(|one| shares.values().all(|other| one.abs_diff(*other) <= 1));
    let moved = history.tenures.last().map(|tenure| tenure.span.start).unwrap_or_default();
    let is_settled = moved + SETTLED <= history.ended;
    verdict.check(Oracle::Shares, is_even && is_settled, || {
        format!("the shares are {shares:?} since {moved:?}")
    });
}
