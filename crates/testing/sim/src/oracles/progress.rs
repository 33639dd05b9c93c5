//! The rules that hold while processes run in time and reach a healthy majority.

use std::time::Duration;

use quorate_proto::default_fence_margin;

use super::gaps::HANDOVER_LIMIT;
use super::health::{self, Health};
use super::moves::{may_be_evicted_by_rival, may_follow, may_look_restored, shares_voters_with_rival};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::faults::Fault;
use crate::history::{Grant, History, Tenure};
use crate::network::LinkFault;
use crate::time::{TTL, length, overlap, steps};

/// Work has to stop so long after its last renewal was sent, at the default TTL.
const RENEWAL_WINDOW: Duration = Duration::from_millis(6400);
/// A holder survives a restart of its only voter that takes so long, at the default TTL.
const BRIEF_RESTART: Duration = Duration::from_millis(3500);
/// A voter's error is shown for so long after other requests have succeeded.
const ERROR_RETENTION: Duration = Duration::from_secs(10);
/// A process that ends repeats its release for so long, at any TTL.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) fn leases_are_kept(history: &History, verdict: &mut Verdict) {
    for tenure in &history.tenures {
        let held =
            history.while_alive(tenure.process, &(tenure.span.start..tenure.stopping_at.min(history.ended)));
        let is_bystander = history.has_moved_by(held.end)
            && !Health::of_host(history, tenure.host)
                .faults()
                .any(|(span, fault)| matches!(fault, Fault::AddressMove(_)) && span.start <= held.end);
        let oracle = if is_bystander { Oracle::Unmoved } else { Oracle::LeaseKept };
        let excuse = excuse_for_loss(history, tenure, held.end);
        verdict.judge(oracle, excuse, tenure.loss.is_none(), || format!("{tenure:?}"));
        // The lease could have been lost at any earlier time, too.
        for at in steps(held, history.ttl / 5).skip(1) {
            verdict.is_excused(Oracle::LeaseKept, excuse_for_loss(history, tenure, at));
        }
    }
}

/// Why a loss at this instant would not break the promise.
fn excuse_for_loss(history: &History, tenure: &Tenure, at: Duration) -> Option<Excuse> {
    let window = at.saturating_sub(history.scaled(RENEWAL_WINDOW))..at;
    let holder = Health::of_host(history, tenure.host);
    let is_stranded = |grant: &Grant| {
        grant.process != tenure.process && health::is_stranded(history, grant, tenure.process, &window)
    };
    let fault = holder.excuse(&window).or_else(|| {
        first_excuse! {
            StrandedGrant if !holder.has_free_majority(&tenure.name, &window, is_stranded),
            NoSpareYet if health::has_no_spare_yet(history, tenure),
        }
    });
    let fault = fault.filter(|_| {
        !holder.is_only_slow(&(window.start.saturating_sub(history.ttl)..at))
            && !must_recover(history, tenure, at)
    });

    // The holder at a single voter keeps its lease although its address has moved, until it has to follow.
    let must_stay = history.present_voters.len() == 1
        && history.has_moved_by(at)
        && holder.apart_from_moves().is_healthy(&window);
    let fault = fault.and_then(|fault| {
        if must_stay {
            first_excuse! { Following if may_follow(history, tenure, at) }
        } else {
            Some(fault)
        }
    });
    fault.or_else(|| {
        first_excuse! {
            TakenForBackup if may_look_restored(history, tenure, at),
            TwoLeaders if shares_voters_with_rival(history, tenure, at)
                || may_be_evicted_by_rival(history, tenure, at),
        }
    })
}

/// Whether the only recent fault is one brief restart of the only voter, after the lease had begun, and the
/// holder's address still leads to that server.
fn must_recover(history: &History, tenure: &Tenure, at: Duration) -> bool {
    // Includes `at`, because a connection that is reset fails its request in the same instant.
    let recently = at.saturating_sub(history.ttl)..at + Duration::from_nanos(1);
    let mut faults =
        Health::of_host(history, tenure.host).faults().filter(|(span, _)| overlap(span, &recently));
    let (Some((outage, Fault::VoterRestart(..))), None) = (faults.next(), faults.next()) else {
        return false;
    };
    history.present_voters.len() == 1
        && tenure.span.start < outage.start
        && length(outage) <= history.scaled(BRIEF_RESTART)
        && history.side_of(tenure, 0).is_none_or(|side| history.leads_to(tenure.host, 0, side, outage))
}

/// A candidate that reaches a voter leaves no ballot there that it does not use.
pub(super) fn releases(history: &History, verdict: &mut Verdict) {
    let limit = history.scaled(HANDOVER_LIMIT);
    // Nobody asks a retired voter.
    let present = history.grants.iter().filter(|grant| history.present_voters.contains(&grant.voter));
    for grant in present.filter(|grant| history.priorities.contains_key(&grant.process)) {
        let held = history.while_alive(grant.process, &(grant.span.start..grant.span.end.min(history.ended)));
        let own = history.tenures_of(&grant.name).filter(|tenure| tenure.process == grant.process);
        let used = own.filter(|tenure| tenure.span.start < held.end).map(|tenure| tenure.span.end).max();
        let unused = used.unwrap_or_default().max(held.start)..held.end;
        if unused.is_empty() {
            continue;
        }
        let owner = Health::of_host(history, grant.host);
        // Without a healthy majority the voter timeout has backed off, so the attempt itself may take almost
        // a ttl.
        let is_slow = !owner.is_healthy(&(held.start.saturating_sub(limit)..held.start));
        let attempted = if is_slow { held.start + history.ttl * 3 / 4 } else { held.start };
        let mut starts = steps(unused.start.max(attempted)..unused.end, history.ttl / 100).peekable();
        let excuse = |start: Duration| {
            owner.excuse_unless(|health| health.reaches(grant.voter, &(start..held.end.min(start + limit))))
        };
        let at_first = starts.peek().copied().and_then(excuse);
        verdict.is_excused(Oracle::Release, at_first.or(first_excuse! { Fault if is_slow }));
        if let Some(start) = starts.find(|&start| excuse(start).is_none()) {
            verdict.check(Oracle::Release, held.end <= start + limit, || {
                format!("in reach from {start:?}: {grant:?}")
            });
        }
    }
}

/// A leader that resigns frees a majority, even if it exits and its connections are refused for a moment.
pub(super) fn last_releases(history: &History, verdict: &mut Verdict) {
    for tenure in
        history.tenures.iter().filter(|tenure| history.is_single_election() && tenure.loss.is_none())
    {
        let trying = tenure.span.end..tenure.span.end + EXIT_TIMEOUT;
        let owner = Health::of_host(history, tenure.host);
        let is_reset = |fault| matches!(fault, Fault::Link(_, LinkFault::Reset) | Fault::Shutdown(_));
        let later = trying.start + EXIT_TIMEOUT / 2..trying.end;
        let excuse = owner.excuse_unless(|health| {
            health.faults_affecting(&trying).all(is_reset)
                && !health.faults().any(|(span, _)| overlap(span, &later))
        });
        // A process keeps its lease until its last promise has passed, and may be killed meanwhile.
        let is_killed =
            history.exits.get(&tenure.process).is_some_and(|exit| exit.is_killed && exit.at < trying.start);
        let excuse = excuse.or(first_excuse! { ProcessEnded if is_killed });

        if trying.end < history.ended && !verdict.is_excused(Oracle::Release, excuse) {
            let is_left = |grant: &Grant| {
                grant.process == tenure.process
                    && grant.span.start < trying.start
                    && trying.end < grant.span.end
            };
            let voters = history.present_voters.clone();
            let held = voters.filter(|&voter| history.grants_at(&tenure.name, voter).any(is_left)).count();
            verdict.check(Oracle::Release, held <= history.present_voters.len() / 2, || {
                format!("{held} voters have missed the release of {tenure:?}")
            });
        }
    }
}

/// A restarted container that reaches a majority frees it of the dead ballot, unless the lease expires anyway.
pub(super) fn crash_releases(history: &History, verdict: &mut Verdict) {
    for restart in &history.crash_restarts {
        let due = restart.at + default_fence_margin(history.ttl) + history.scaled(HANDOVER_LIMIT);
        let releasing = restart.at..due;
        let grants = || history.grants.iter().filter(|grant| grant.process == restart.dead_process);
        let has_lease = history
            .tenures
            .iter()
            .any(|tenure| tenure.process == restart.dead_process && due < tenure.promised_until);
        let is_running = history.while_alive(restart.process, &releasing).end == due;
        let excuse = first_excuse! { ProcessEnded if !is_running }
            .or_else(|| Health::of_host(history, restart.host).excuse(&releasing));

        if has_lease && due < history.ended && !verdict.is_excused(Oracle::CrashRelease, excuse) {
            let voters = history.present_voters.clone();
            let is_held =
                |&voter: &usize| grants().any(|grant| grant.voter == voter && grant.span.contains(&due));
            let held = voters.filter(is_held).count();
            verdict.check(Oracle::CrashRelease, held <= history.present_voters.len() / 2, || {
                format!("{held} voters have the dead ballot at {due:?}, after {restart:?}")
            });
        }
    }
}

pub(super) fn no_leaked_tasks(history: &History, verdict: &mut Verdict) {
    for (process, &tasks) in &history.leaked_tasks {
        let ended = history.exits[process].at;
        let excuse = Health::of_all(history).apart_from_moves().excuse(&(ended.saturating_sub(TTL)..ended));
        verdict.judge(Oracle::NoLeftovers, excuse, tasks == 0, || {
            format!("process {process} had {tasks} tasks at {ended:?}")
        });
    }
}

pub(super) fn no_false_voter_errors(history: &History, verdict: &mut Verdict) {
    for (at, host, voter, error) in &history.voter_reports {
        // A fault may have begun earlier in the same millisecond.
        let recently = at.saturating_sub(history.scaled(ERROR_RETENTION))..*at + Duration::from_millis(1);
        if history.present_voters.contains(voter) {
            let excuse =
                Health::of_host(history, *host).excuse_unless(|health| health.reaches(*voter, &recently));
            verdict.judge(Oracle::NoBlame, excuse, error.is_none(), || {
                format!("voter {voter} at {at:?}: {error:?}")
            });
        }
    }
}
