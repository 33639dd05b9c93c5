//! The rules for who gets a name, while processes run in time and reach a healthy majority.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::health::{self, Health};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::history::{Command, CommandKind, History, Wait};
use crate::time::{NEVER, Span, overlap};
use crate::workloads::NAME;

/// At the end of a run, for so long no name of a set moves.
const FINAL_STABLE_PERIOD: Duration = Duration::from_secs(20);
/// A waiter has connected and entered the queue after this time.
const ENQUEUE_TIME: Duration = Duration::from_millis(500);
/// A process that takes no lock meanwhile learns of a change of voters in its next wait, at most so much
/// later.
const QUEUE_MOVE_TIME: Duration = Duration::from_secs(6);
/// For so long after a failure of its voter, a process uses the queue at the next one.
const QUEUE_FALLBACK_PERIOD: Duration = Duration::from_secs(10);
/// All others know of a candidate after this time, and have handed over the names for which they stood in.
const CANDIDATE_DISCOVERY_TIME: Duration = Duration::from_secs(15);

pub(super) fn order(history: &History, verdict: &mut Verdict) {
    // Before that, waiters are passed over because new voters grant nothing.
    let Some(first) = history.tenures.first().filter(|_| history.has_one_queue) else { return };

    for tenure in &history.tenures {
        let served = tenure.span.start;
        let Some(own) =
            history.waits.iter().find(|wait| wait.process == tenure.process && wait.span.end == served)
        else {
            continue;
        };

        let earlier = history.waits.iter().filter(|wait| {
            let span = history.while_alive(wait.process, &wait.span);
            first.span.start < span.start
                && span.start + ENQUEUE_TIME < own.span.start
                && own.span.start < span.end
        });
        let excuse = |wait: &Wait| {
            let waiting = wait.span.start.saturating_sub(QUEUE_FALLBACK_PERIOD)..served;
            // Waiters race after a holder has crashed (docs/reference/limits.md), also if its grant was still under way.
            let has_crashed_holder = history.grants.iter().any(|grant| {
                overlap(&grant.span, &waiting)
                    && history
                        .exits
                        .get(&grant.process)
                        .is_some_and(|exit| exit.is_killed && exit.at < grant.span.end)
            });
            let keeper = queue_keeper(history, wait.span.start);
            first_excuse! { ProcessEnded if has_crashed_holder, VoterChange if may_move_queue(history, &wait.span) }
                .or_else(|| Health::of_all(history).excuse_unless(|health| health.reaches(keeper, &waiting)))
                .or_else(|| Health::of_host(history, wait.host).excuse(&waiting))
        };

        for wait in earlier {
            let is_kept = history.while_alive(wait.process, &wait.span).end <= served;
            verdict.judge(Oracle::Order, excuse(wait), is_kept, || format!("{own:?} has passed {wait:?}"));
        }
    }
}

/// The first voter keeps the queue. After a change of voters, that is the first of the new list.
fn queue_keeper(history: &History, at: Duration) -> usize {
    let has_changed = history.commands.iter().any(|Command { kind, span, outcome, .. }| {
        *kind == CommandKind::ChangeVoters && span.end <= at && matches!(outcome, Some(Ok(())))
    });
    if has_changed { history.present_voters.start } else { 0 }
}

/// Whether the first voter, which keeps the queue, may be retired during a wait.
fn may_move_queue(history: &History, wait: &Span) -> bool {
    !history.present_voters.contains(&0)
        && history.commands.iter().any(|Command { kind, span, .. }| {
            *kind == CommandKind::ChangeVoters && overlap(&(span.start..span.end + QUEUE_MOVE_TIME), wait)
        })
}

/// A lower priority neither takes a name that a higher one wants, nor keeps one that it has only read first.
pub(super) fn priorities(history: &History, verdict: &mut Verdict) {
    let Some(highest) = history.priorities.values().max().filter(|&&priority| priority > 0) else { return };
    let known = history.scaled(CANDIDATE_DISCOVERY_TIME);
    let is_preferred = |process| history.priorities.get(&process) == Some(highest);

    for tenure in &history.tenures {
        let began = tenure.span.start;
        let was_known = |wait: &Wait| {
            history
                .waits
                .iter()
                .any(|first| first.process == wait.process && first.span.start + known < began)
        };
        let rivals = history
            .waits
            .iter()
            .filter(|wait| wait.name == tenure.name && is_preferred(wait.process) && was_known(wait));

        for wait in rivals {
            let due =
                began.max(wait.span.start + known) + if history.is_set { known } else { Duration::ZERO };
            let around = began.saturating_sub(if history.is_set { 2 * known } else { known })..due;
            if due < history.while_alive(wait.process, &wait.span).end.min(history.ended) {
                let ended = history.while_alive(tenure.process, &tenure.span).end;
                let is_kept = is_preferred(tenure.process) || ended < due;
                verdict.judge(Oracle::Priority, disturbance(history, &around), is_kept, || {
                    format!("{tenure:?}, although {wait:?}")
                });
            }
        }
    }
}

fn disturbance(history: &History, span: &Span) -> Option<Excuse> {
    Health::of_all(history).excuse(span).or_else(|| {
        first_excuse! {
            ProcessEnded if health::has_kill_or_shutdown(history, span, |_| history.is_set),
            Operator if history.switchovers().any(|(switchover, _)| overlap(&switchover.span, span)),
        }
    })
}

pub(super) fn switchovers(history: &History, verdict: &mut Verdict) {
    for (switchover, to_host) in history.switchovers() {
        let Some(term) = switchover.ended_term else { continue };
        let Some(next) = history.tenures_of(NAME).find(|tenure| tenure.term > term) else {
            continue;
        };
        let has_ended = health::has_kill_or_shutdown(history, &switchover.span, |_| true);
        // A target that starts after the leader's crash has to watch the lease for longer than the others.
        let leader = history.tenures_of(NAME).find(|tenure| tenure.term == term);
        let crash =
            leader.and_then(|leader| history.exits.get(&leader.process)).filter(|exit| exit.is_killed);
        let is_target_late = crash.is_some_and(|crash| {
            !history.waiters(NAME, &(crash.at..next.span.start)).any(|wait| wait.host == to_host)
        });
        let excuse = Health::of_all(history)
            .excuse(&switchover.span)
            .or(first_excuse! { ProcessEnded if has_ended || is_target_late });
        verdict.judge(Oracle::Switchover, excuse, next.host == to_host, || {
            format!("{switchover:?} led to {next:?}")
        });
    }
}

/// Operators and priorities override the balance.
pub(super) fn shares(history: &History, verdict: &mut Verdict) {
    let priorities: BTreeSet<_> = history.priorities.values().collect();
    let settling = history.ended.saturating_sub(2 * FINAL_STABLE_PERIOD)..history.ended;
    let excuse = first_excuse! {
        Priorities if priorities.len() != 1,
        Operator if history.switchovers().next().is_some() || !history.pauses.is_empty(),
        MovedAddress if history.has_moved_by(history.ended) && !Health::of_all(history).is_healthy(&settling),
    };
    if !history.is_set || verdict.is_excused(Oracle::Shares, excuse) {
        return;
    }
    let members = history.priorities.keys().filter(|process| !history.exits.contains_key(process));
    let share = |process| {
        history.tenures.iter().filter(|one| one.process == process && one.span.end == NEVER).count()
    };
    let shares: BTreeMap<_, _> = members.map(|&process| (process, share(process))).collect();
    let is_even = shares.values().all(|one| shares.values().all(|other| one.abs_diff(*other) <= 1));
    let moved = history.tenures.last().map_or_default(|tenure| tenure.span.start);
    let is_settled = moved + FINAL_STABLE_PERIOD <= history.ended;
    verdict.check(Oracle::Shares, is_even && is_settled, || {
        format!("the shares are {shares:?} since {moved:?}")
    });
}
