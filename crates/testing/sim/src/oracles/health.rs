//! When the promise of progress applies.

use std::time::Duration;

use crate::faults::Fault;
use crate::history::{Exit, History, Tenure};
use crate::network::LinkFault;
use crate::time::{Span, TTL, overlap};

/// After a fault, to notice a dead connection and open a new one: a poll's interval, a voter timeout and an attempt.
const RECONNECT: Duration = Duration::from_secs(2);
const VOTER_TIMEOUT: Duration = Duration::from_millis(500);
/// The longest one without a fault.
const ROUND_TRIP: Duration = Duration::from_millis(30);
/// A held record that has stayed unchanged for so long may be taken.
pub(super) const WATCH: Duration = Duration::from_millis(10_100);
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

/// Whether a process has ended, or dropped its voters, that may have left a ballot at one that is needed `later`.
pub(super) fn has_unclean_exit(history: &History, span: &Span, later: Duration) -> bool {
    let mut exits = history.exits.values().filter(|exit| span.contains(&exit.at));
    let mut drops = history.voters_dropped.iter().filter(|&at| span.contains(at));
    // A program that exits once a majority has its release does not wait until the others are written.
    let may_lose_release =
        |exit: &Exit| exit.has_late_task && !is_calm(history, &(exit.at..later.max(exit.at)));
    exits.any(|exit| exit.is_killed || may_lose_release(exit) || may_miss_release(history, exit.at, later))
        || drops.any(|&at| may_miss_release(history, at, later))
}

/// Whether a voter is faulty, and the one that has to replace it may still have the ballot of a process that has ended.
/// It is a spare again only when a candidate has watched it for the whole wait, which short locks do not.
pub(super) fn may_lack_spare(history: &History, name: &str, window: &Span) -> bool {
    let waits = history.waits.iter().filter(|wait| wait.name == name).map(|wait| (wait.process, &wait.span));
    let tenures = history.tenures_of(name).map(|tenure| (tenure.process, &tenure.span));
    let watches = waits.chain(tenures).map(|(process, span)| history.while_alive(process, span));
    let last_whole_watch = watches
        .filter_map(|watch| {
            watch.end.min(window.start).checked_sub(WATCH).filter(|&from| watch.start <= from)
        })
        .max();
    let unwatched = last_whole_watch.unwrap_or_default()..window.end;
    !is_calm(history, window) && has_unclean_exit(history, &unwatched, window.end)
}

/// Whether the holder lost a voter before it could renew for the first time, and each spare had a rival's later term. It has to
/// see the rival's release, poll, and confirm.
pub(super) fn has_no_spare_yet(history: &History, tenure: &Tenure) -> bool {
    let first_round_trips = tenure.span.start..tenure.span.start + 4 * ROUND_TRIP;
    let has_failed = |voter| felt_in(history, &first_round_trips).any(|fault| hits(fault, voter));
    tenure.span.end < tenure.span.start + TTL
        && !tenure.later_terms.is_empty()
        && (0..history.present_voters.end).any(has_failed)
        && !is_majority(history, |voter| !has_failed(voter) && !tenure.later_terms.contains(&voter))
}

/// Whether each healthy majority has a voter that the last release of a process need not have reached.
fn may_miss_release(history: &History, exited: Duration, later: Duration) -> bool {
    let span = exited..later.max(exited) + RECONNECT;
    let has_failed = |voter| felt_in(history, &span).any(|fault| hits(fault, voter));
    // Once a majority has the release, the process does not stay to send a script that another voter has lost.
    let is_flushed = |voter| {
        let is_flush = |fault| matches!(fault, Fault::ScriptFlush(flushed) if flushed == voter);
        felt_in(history, &(exited..exited + ROUND_TRIP)).any(is_flush)
    };
    (0..history.present_voters.end).any(has_failed)
        && !is_majority(history, |voter| !has_failed(voter) && !is_flushed(voter))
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
    let is_harmless = |fault| match fault {
        Fault::Link(_, LinkFault::Slow(by)) => 2 * by + ROUND_TRIP < VOTER_TIMEOUT,
        _ => matches!(fault, Fault::VoterClockStep(..)),
    };
    let hindrances = history.faults.iter().filter(|&&(_, fault)| hits(fault, voter) && !is_harmless(fault));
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
