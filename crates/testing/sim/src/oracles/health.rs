//! When the promise of progress applies. Durations are those at the default TTL.

use std::time::Duration;

use super::Excuse;
use crate::faults::Fault;
use crate::history::{Grant, History, Tenure, Wait};
use crate::network::LinkFault;
use crate::time::{NEVER, Span, overlap};

/// After a fault, to notice a dead connection and open a new one: a poll's interval, a voter timeout and an
/// attempt.
pub(crate) const RECONNECT_TIME: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const VOTER_TIMEOUT: Duration = Duration::from_millis(500);
/// The longest one without a fault, at any TTL.
const ROUND_TRIP: Duration = Duration::from_millis(30);
/// A held record that has stayed unchanged for so long may be taken.
pub(super) const OBSERVER_WAIT: Duration = Duration::from_millis(10_100);
/// The longest wait of a voter that has lost its data, by docs/reference/guarantees.md.
pub(crate) const MAX_REJOIN_TIME: Duration = Duration::from_millis(20_200);

/// The faults that one host feels, or those that any host does.
#[derive(Clone, Copy)]
pub(super) struct Health<'a> {
    history: &'a History,
    host: Option<usize>,
    counts_moves: bool,
}

impl<'a> Health<'a> {
    pub(super) fn of_all(history: &'a History) -> Self {
        Self { history, host: None, counts_moves: true }
    }

    pub(super) fn of_host(history: &'a History, host: usize) -> Self {
        Self { history, host: Some(host), counts_moves: true }
    }

    /// Takes an address that has moved for a healthy one.
    pub(super) fn apart_from_moves(self) -> Self {
        Self { counts_moves: false, ..self }
    }

    /// The excuse if this condition does not hold.
    pub(super) fn excuse_unless(self, holds: impl Fn(Self) -> bool) -> Option<Excuse> {
        let is_due_to_move = || self.history.has_moved_by(NEVER) && holds(self.apart_from_moves());
        (!holds(self)).then(|| if is_due_to_move() { Excuse::MovedAddress } else { Excuse::Fault })
    }

    /// The excuse unless [`Self::is_healthy`] holds.
    pub(super) fn excuse(self, span: &Span) -> Option<Excuse> {
        self.excuse_unless(|health| health.is_healthy(span))
    }

    /// Whether the processes ran in time throughout, and reached the same majority of voters that could vote.
    pub(super) fn is_healthy(self, span: &Span) -> bool {
        is_majority(self.history, |voter| self.reaches(voter, span))
    }

    /// Like [`Self::is_healthy`], without the voters that have a grant which `blocks` the name. A voter that has
    /// moved for other hosts cannot stand in for those, because its former server may be superseded.
    pub(super) fn has_free_majority(self, name: &str, span: &Span, blocks: impl Fn(&Grant) -> bool) -> bool {
        let is_blocked = |voter| {
            self.history.grants_at(name, voter).any(|grant| overlap(&grant.span, span) && blocks(grant))
        };
        let has_moved = |voter| {
            let mut faults = Self { host: None, ..self }.faults_affecting(span);
            faults.any(|fault| matches!(fault, Fault::AddressMove(_)) && affects_voter(fault, voter))
        };
        let needs_spare = || (0..self.history.present_voters.end).any(is_blocked);
        is_majority(self.history, |voter| {
            self.reaches(voter, span) && !is_blocked(voter) && !(has_moved(voter) && needs_spare())
        })
    }

    /// Whether the processes ran in time, and reached all voters.
    pub(super) fn reaches_all_voters(self, span: &Span) -> bool {
        (0..self.history.present_voters.end).all(|voter| self.reaches(voter, span))
    }

    /// The same for this voter.
    pub(super) fn reaches(self, voter: usize, span: &Span) -> bool {
        !self.faults_affecting(span).any(|fault| affects_voter(fault, voter) || is_stall(fault))
    }

    pub(super) fn has_stall(self, span: &Span) -> bool {
        self.faults_affecting(span).any(is_stall)
    }

    pub(super) fn has_majority(self, span: &Span) -> bool {
        is_majority(self.history, |voter| {
            !self.faults_affecting(span).any(|fault| affects_voter(fault, voter))
        })
    }

    /// Whether round trips took at most 2 s, and nothing else was wrong.
    pub(super) fn is_only_slow(self, span: &Span) -> bool {
        let max_delay = self.history.scaled(Duration::from_secs(1));
        self.faults_affecting(span)
            .all(|fault| matches!(fault, Fault::Link(_, LinkFault::Slow(by)) if by <= max_delay))
    }

    /// The faults that had begun, and from which programs need not have recovered.
    pub(super) fn faults_affecting(self, span: &Span) -> impl Iterator<Item = Fault> {
        let is_in_effect = move |(own, fault): &&(Span, Fault)| {
            own.start < span.end && overlap(&(own.start..recovered_at(self.history, *fault, own.end)), span)
        };
        self.faults().filter(is_in_effect).map(|&(_, fault)| fault)
    }

    pub(super) fn faults(self) -> impl Iterator<Item = &'a (Span, Fault)> {
        let concerns = move |fault: Fault| self.host.zip(fault.host()).is_none_or(|(own, hit)| own == hit);
        let counts = move |fault| match fault {
            Fault::AddressMove(_) => self.counts_moves,
            Fault::Promotion(_) => false,
            _ => true,
        };
        self.history.faults.iter().filter(move |&&(_, fault)| concerns(fault) && counts(fault))
    }
}

/// Of both lists.
fn is_majority(history: &History, counts: impl Fn(usize) -> bool) -> bool {
    let mut lists = [&history.present_voters, &history.former_voters].into_iter();
    lists.all(|list| list.is_empty() || list.clone().filter(|&voter| counts(voter)).count() > list.len() / 2)
}

/// Whether a process was killed or asked to end on one of these hosts.
pub(super) fn has_kill_or_shutdown(
    history: &History,
    span: &Span,
    includes_host: impl Fn(usize) -> bool,
) -> bool {
    Health::of_all(history)
        .faults_affecting(span)
        .any(|fault| matches!(fault, Fault::Kill(host) | Fault::Shutdown(host) if includes_host(host)))
}

/// Whether a fault keeps the owner of a grant from releasing it, and `process` has not watched it for long
/// enough to take it.
pub(super) fn is_stranded(history: &History, grant: &Grant, process: usize, window: &Span) -> bool {
    let watched = window.start.saturating_sub(history.scaled(OBSERVER_WAIT + RECONNECT_TIME))..window.start;
    let waiters = history.waiters(&grant.name, &watched).map(|wait| (wait.process, wait.host));
    let holders = history.tenures_of(&grant.name).filter(|tenure| tenure.span.contains(&watched.start));
    let mut watchers = waiters.chain(holders.map(|tenure| (tenure.process, tenure.host)));
    let is_expired = grant.renewed_by(window.end) < watched.start
        && watchers.any(|(one, host)| {
            one == process && Health::of_host(history, host).reaches(grant.voter, &watched)
        });
    !is_expired && cannot_release(history, grant, window)
}

/// Whether the owner of a grant is cut off from its voter, or has gone without a chance to release it.
pub(super) fn cannot_release(history: &History, grant: &Grant, window: &Span) -> bool {
    let owner = Health::of_host(history, grant.host);
    let exit = history.exits.get(&grant.process).filter(|exit| exit.at < window.end);
    let dropped = history.voters_dropped.get(&grant.process).copied().filter(|&at| at < window.end);
    let Some(gone) = dropped.or(exit.map(|exit| exit.at)) else {
        return !owner.reaches(grant.voter, window);
    };
    // A program that exits once a majority has its release does not wait until the others are written. Nor
    // does it stay to send a script that one of them has lost.
    let leaving = window.start.min(gone)..gone + ROUND_TRIP;
    let is_flush = |fault| matches!(fault, Fault::ScriptFlush(voter) if voter == grant.voter);
    let is_spare_needed = !Health::of_all(history).reaches_all_voters(&(leaving.start..window.end));
    exit.is_some_and(|exit| exit.is_killed || exit.has_late_task && is_spare_needed)
        || !owner.reaches(grant.voter, &leaving)
        || is_spare_needed && owner.faults_affecting(&leaving).any(is_flush)
}

/// Whether the holder lost a voter before it could renew for the first time, and each spare had a rival's
/// later term. It has to see the rival's release, poll, and confirm.
pub(super) fn has_no_spare_yet(history: &History, tenure: &Tenure) -> bool {
    let first_round_trips = tenure.span.start..tenure.span.start + 4 * ROUND_TRIP;
    let has_failed = |voter| !Health::of_host(history, tenure.host).reaches(voter, &first_round_trips);
    tenure.stopping_at < tenure.span.start + history.ttl
        && !tenure.later_terms.is_empty()
        && (0..history.present_voters.end).any(has_failed)
        && !is_majority(history, |voter| !has_failed(voter) && !tenure.later_terms.contains(&voter))
}

/// When programs have recovered from a fault that has `ended`.
fn recovered_at(history: &History, fault: Fault, ended: Duration) -> Duration {
    history.scaled(RECONNECT_TIME)
        + match fault {
            Fault::VoterRestart(voter, _) => {
                first_reached(history, voter, ended) + history.scaled(MAX_REJOIN_TIME)
            }
            Fault::AddressMove(links) => {
                let moved = (0..history.present_voters.end)
                    .filter(|&voter| links.voter.is_none_or(|hit| hit == voter));
                moved.map(|voter| move_completed_at(history, voter)).max().unwrap_or(ended)
            }
            Fault::OldServerStop(voter) => move_completed_at(history, voter).max(ended),
            Fault::Link(_, LinkFault::Slow(by)) => ended + by,
            // A lease whose client has given up before the response came has to expire.
            Fault::ClientsCutOff(_) => ended + history.ttl,
            _ => ended,
        }
}

/// When all processes use one server of a voter, and that server can vote.
fn move_completed_at(history: &History, voter: usize) -> Duration {
    first_reached(history, voter, history.reunited_at(voter)) + history.scaled(MAX_REJOIN_TIME)
}

/// The wait of a restarted voter begins when a candidate reaches it.
fn first_reached(history: &History, voter: usize, started: Duration) -> Duration {
    let is_harmless = |fault| match fault {
        Fault::Link(_, LinkFault::Slow(by)) => 2 * by + ROUND_TRIP < history.scaled(VOTER_TIMEOUT),
        _ => matches!(fault, Fault::VoterClockStep(..) | Fault::AddressMove(_)),
    };
    let hindrances =
        history.faults.iter().filter(|&&(_, fault)| affects_voter(fault, voter) && !is_harmless(fault));
    let wanted = start_of_next_candidate(history, started).unwrap_or(started);
    let asked = end_of_common_stall(history, wanted).unwrap_or(wanted);
    hindrances.fold(asked, |reached, (span, _)| if span.contains(&reached) { span.end } else { reached })
}

/// When the next wait begins, unless somebody who waits or holds a lease `at` this time stays for its next poll.
fn start_of_next_candidate(history: &History, at: Duration) -> Option<Duration> {
    let polled = at + history.scaled(POLL_INTERVAL);
    let stays = |process, span: &Span| history.while_alive(process, span).contains(&polled);
    if history.tenures.iter().any(|tenure| stays(tenure.process, &tenure.span)) {
        return None;
    }
    // A process that is shutting down ends its wait at once, without a request.
    let asks = |wait: &&Wait| {
        if wait.span.start < at { stays(wait.process, &wait.span) } else { !wait.span.is_empty() }
    };
    history.waits.iter().filter(asks).map(|wait| wait.span.start.max(at)).min()
}

/// When the first host runs again, if the hosts of all candidates are stalled `at` this time.
fn end_of_common_stall(history: &History, at: Duration) -> Option<Duration> {
    let stall_end = |host| {
        let mut faults = Health::of_host(history, host).faults();
        let (span, _) =
            faults.find(|(span, fault)| matches!(fault, Fault::Stall(_)) && span.contains(&at))?;
        Some(span.end)
    };
    let ends: Option<Vec<_>> = history.waits.iter().map(|wait| stall_end(wait.host)).collect();
    ends?.into_iter().min()
}

fn is_stall(fault: Fault) -> bool {
    matches!(fault, Fault::Stall(_) | Fault::ClientsCutOff(_))
}

pub(super) fn affects_voter(fault: Fault, voter: usize) -> bool {
    match fault {
        Fault::Link(links, _) | Fault::AddressMove(links) => links.voter.is_none_or(|hit| hit == voter),
        Fault::VoterRestart(hit, _)
        | Fault::VoterError(hit, _)
        | Fault::VoterClockStep(hit, _)
        | Fault::OldServerStop(hit) => hit == voter,
        Fault::ScriptFlush(_)
        | Fault::Promotion(_)
        | Fault::Stall(_)
        | Fault::ClientsCutOff(_)
        | Fault::Kill(_)
        | Fault::Shutdown(_) => false,
    }
}
