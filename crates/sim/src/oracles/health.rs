//! When the promise of progress applies.

use std::time::Duration;

use crate::faults::Fault;
use crate::history::History;
use crate::network::LinkFault;
use crate::time::{Span, TTL, overlap};

/// After a fault, to notice a dead connection and open a new one: a poll's interval, a voter timeout and an attempt.
const RECONNECT: Duration = Duration::from_secs(2);
/// The longest one without a fault.
const ROUND_TRIP: Duration = Duration::from_millis(30);
/// The longest wait of a voter that has lost its data, by docs/safety.md.
pub(super) const REJOIN: Duration = Duration::from_millis(20_200);

/// Whether all processes ran in time throughout, and reached the same majority of voters that could vote.
pub(super) fn is_healthy(history: &History, span: &Span) -> bool {
    has_majority(history, span) && !has_stall(history, span)
}

pub(super) fn has_stall(history: &History, span: &Span) -> bool {
    felt_in(history, span).any(|fault| matches!(fault, Fault::Stall(_) | Fault::ClientsCutOff(_)))
}

pub(super) fn has_majority(history: &History, span: &Span) -> bool {
    is_majority(history, |voter| !felt_in(history, span).any(|fault| hits(fault, voter)))
}

/// Of both lists.
fn is_majority(history: &History, counts: impl Fn(usize) -> bool) -> bool {
    let mut lists = [&history.present_voters, &history.former_voters].into_iter();
    lists.all(|list| list.is_empty() || list.clone().filter(|&voter| counts(voter)).count() > list.len() / 2)
}

/// Whether round trips took at most 2 s, and nothing else was wrong.
pub(super) fn is_only_slow(history: &History, span: &Span) -> bool {
    felt_in(history, span)
        .all(|fault| matches!(fault, Fault::Link(_, LinkFault::Slow(by)) if by <= Duration::from_secs(1)))
}

/// Whether nothing at all was wrong.
pub(super) fn is_calm(history: &History, span: &Span) -> bool {
    felt_in(history, span).next().is_none()
}

/// Whether nothing was wrong with this voter, and all processes ran in time.
pub(super) fn is_blameless(history: &History, voter: usize, span: &Span) -> bool {
    !felt_in(history, span).any(|fault| hits(fault, voter) || matches!(fault, Fault::Stall(_)))
}

/// Whether a process was killed or asked to end on one of these hosts.
pub(super) fn ends_a_process(history: &History, span: &Span, is_meant: impl Fn(usize) -> bool) -> bool {
    felt_in(history, span)
        .any(|fault| matches!(fault, Fault::Kill(host) | Fault::Shutdown(host) if is_meant(host)))
}

/// Whether a process has ended that may have left a ballot at a voter that is needed `later`.
pub(super) fn has_unclean_exit(history: &History, span: &Span, later: Duration) -> bool {
    let mut exits = history.exits.values().filter(|exit| span.contains(&exit.at));
    exits.any(|exit| {
        let is_released = |voter| {
            // It does not stay to send a script that a voter has lost.
            let is_flush = |fault| matches!(fault, Fault::ScriptFlush(flushed) if flushed == voter);
            !felt_in(history, &(exit.at..exit.at + ROUND_TRIP)).any(is_flush)
                && !felt_in(history, &(exit.at..later.max(exit.at) + RECONNECT))
                    .any(|fault| hits(fault, voter))
        };
        exit.is_killed || !is_majority(history, is_released)
    })
}

/// The faults that had begun, and from which programs need not have recovered.
fn felt_in(history: &History, span: &Span) -> impl Iterator<Item = Fault> {
    let is_felt = |(own, fault): &&(Span, Fault)| {
        own.start < span.end && overlap(&(own.start..recovered(history, *fault, own.end)), span)
    };
    history.faults.iter().filter(is_felt).map(|&(_, fault)| fault)
}

/// When programs have recovered from a fault that has `ended`.
fn recovered(history: &History, fault: Fault, ended: Duration) -> Duration {
    RECONNECT
        + match fault {
            Fault::VoterRestart(voter, _) => first_reached(history, voter, ended) + REJOIN,
            Fault::Link(_, LinkFault::Slow(by)) => ended + by,
            // A lease whose client has given up before the response came has to expire.
            Fault::ClientsCutOff(_) => ended + TTL,
            _ => ended,
        }
}

/// The wait of a restarted voter begins when a candidate reaches it.
fn first_reached(history: &History, voter: usize, started: Duration) -> Duration {
    let hindrances = history.faults.iter().filter(|(_, fault)| hits(*fault, voter));
    hindrances.fold(started, |reached, (span, _)| if span.contains(&reached) { span.end } else { reached })
}

fn hits(fault: Fault, voter: usize) -> bool {
    match fault {
        Fault::Link(links, _) => links.voter.is_none_or(|hit| hit == voter),
        Fault::VoterRestart(hit, _) | Fault::VoterError(hit, _) | Fault::VoterClockStep(hit, _) => {
            hit == voter
        }
        Fault::ScriptFlush(_)
        | Fault::Stall(_)
        | Fault::ClientsCutOff(_)
        | Fault::Kill(_)
        | Fault::Shutdown(_) => false,
    }
}
