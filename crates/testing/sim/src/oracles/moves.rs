//! The rules for an address that moves while the old server stays up (docs/design/protocol.md §14).

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::TrustServers;

use super::health::Health;
use super::safety::{has_ended_by, successions};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::addresses::Side;
use crate::faults::Fault;
use crate::history::{History, Pause, Tenure};
use crate::process::max_clock_skew;
use crate::time::{Span, overlap, steps};

/// For so long caches may keep the former address. One of several voters is checked as seldom.
const SETTLING_TIME: Duration = Duration::from_mins(1);
/// The pauses before a check gets its turn, and its round trips, at any TTL.
const CHECK_TIME: Duration = Duration::from_millis(400 + 16 * 30);

/// For so long the other voters remember a voter's new server, by clocks that may be fast.
const REMEMBERED_TIME: Duration = Duration::from_secs(590);

/// Whether two leases are on different servers of a voter, and the other voters need not keep them apart.
pub(super) fn may_be_split(history: &History, one: &Tenure, other: &Tenure) -> bool {
    history.are_apart(one, other) && !is_move_harmless(history, one.span.start.max(other.span.start))
}

/// Whether up to this time only one of several voters has moved, lately, and nothing else has failed. All
/// promises of safety then hold as without a move.
pub(super) fn is_move_harmless(history: &History, at: Duration) -> bool {
    let Some(moved_at) = history.address_changes().min() else { return false };
    let moves = history.faults.iter().filter_map(|(_, fault)| match fault {
        Fault::AddressMove(links) => Some(links.voter),
        _ => None,
    });
    let is_harmless = |fault| {
        matches!(fault, Fault::Kill(_) | Fault::Shutdown(_) | Fault::ScriptFlush(_) | Fault::OldServerStop(_))
    };
    [&history.present_voters, &history.former_voters].iter().all(|list| list.len() != 1)
        && history.trust == TrustServers::None
        && moves.collect::<BTreeSet<_>>().len() == 1
        && at < moved_at + REMEMBERED_TIME
        && Health::of_all(history).apart_from_moves().faults_affecting(&(moved_at..at)).all(is_harmless)
}

/// Two holders on different servers overlap only until one of them can have noticed the other server.
pub(super) fn one_server(history: &History, verdict: &mut Verdict) {
    for (next, earlier) in successions(history) {
        let began = next.span.start;
        for before in earlier.into_iter().filter(|before| may_be_split(history, before, next)) {
            let is_prevented = has_reserved(history, before, next) || must_check_first(history, next, before);
            let mut together = steps(began..history.ended, history.ttl / 10)
                .take_while(|&at| !has_ended_by(history, before, at) && !has_ended_by(history, next, at));
            // Leases that are far apart in time would swamp the count.
            if began < before.promised_until + history.ttl {
                verdict.is_excused(Oracle::OneServer, first_excuse! { MovedAddress if !is_prevented });
            }
            let error = together.find(|&at| {
                // After its check, a holder finds its lease lost, and keeps what it has promised.
                let noticing = at.saturating_sub(notice_time(history) + history.ttl).max(began)..at;
                is_prevented
                    || at >= began + notice_time(history) + history.ttl
                        && (can_see(history, before, next, &noticing)
                            || can_see(history, next, before, &noticing))
            });
            verdict.check(Oracle::OneServer, error.is_none(), || {
                format!("both work at {:?}: {before:?}, and {next:?}", error.unwrap_or_default())
            });
        }
    }
}

/// A holder has reserved its name so long after its address has moved.
fn notice_time(history: &History) -> Duration {
    let is_single = history.present_voters.len() == 1;
    history.ttl * 3 / 5 + CHECK_TIME + if is_single { Duration::ZERO } else { SETTLING_TIME }
}

/// Whether `holder` had the time to reserve its name before `rival` began, and before it was killed.
fn has_reserved(history: &History, holder: &Tenure, rival: &Tenure) -> bool {
    let until = history.while_alive(holder.process, &(holder.span.start..rival.span.start)).end;
    let mut since = until.saturating_sub(notice_time(history));
    // An election on a new memory waits for a TTL, so only a late address or a crash is an excuse.
    let waits = history.present_voters.len() == 1
        && until == rival.span.start
        && history.trust == TrustServers::None
        && history.priorities.contains_key(&rival.process)
        && history.side_of(rival, 0) == Some(Side::Spare);
    if waits {
        since = since.max(history.address_changes().min().unwrap_or_default());
    }
    can_see(history, holder, rival, &(since..rival.span.start))
        && (holder.span.start <= since || must_check_first(history, holder, rival))
}

/// Whether the grant of `winner` had to wait for a check that leads to the server of `rival`. A winner relies
/// on the checks of those whose renewals it has seen within half a TTL.
fn must_check_first(history: &History, winner: &Tenure, rival: &Tenure) -> bool {
    let began = winner.span.start;
    let lately = began.saturating_sub(notice_time(history) + history.ttl / 2)..began;
    let mut predecessors = history.tenures.iter().filter(|one| {
        overlap(&(one.span.start..one.promised_until), &lately) && history.are_apart(one, rival)
    });
    can_see(history, winner, rival, &lately) && predecessors.all(|one| can_see(history, one, rival, &lately))
}

/// Whether the addresses of `holder` have led to the servers of `rival` throughout the span, and no fault has
/// hindered its checks.
fn can_see(history: &History, holder: &Tenure, rival: &Tenure, span: &Span) -> bool {
    let leads_there = |voter| {
        history.side_of(rival, voter).is_none_or(|side| history.leads_to(holder.host, voter, side, span))
    };
    history.present_voters.clone().all(leads_there)
        && history
            .present_voters
            .clone()
            .any(|voter| history.side_of(holder, voter) != history.side_of(rival, voter))
        && Health::of_host(history, holder.host).apart_from_moves().reaches_all_voters(span)
}

/// Else a fenced resource would refuse the only leader.
pub(super) fn largest_term(history: &History, verdict: &mut Verdict) {
    for (next, earlier) in successions(history).filter(|(next, _)| history.has_moved_by(next.span.start)) {
        let has_led_with = |one: &Tenure| !has_ended_by(history, one, next.span.start);
        // Only the hosts' wall clocks order the terms of two servers.
        let is_ordered = |before: &Tenure| {
            before.span.start + max_clock_skew(next.span.start) < next.span.start
                || !may_be_split(history, before, next)
        };
        let excuse = first_excuse! {
            TwoLeaders if earlier.iter().copied().any(has_led_with),
            ClockSkew if !earlier.iter().copied().all(is_ordered),
        };
        verdict.is_excused(Oracle::LargestTerm, excuse);
        if excuse != Some(Excuse::TwoLeaders) {
            let larger = earlier.iter().find(|before| before.term >= next.term && is_ordered(before));
            verdict.check(Oracle::LargestTerm, larger.is_none(), || format!("{larger:?}, then {next:?}"));
        }
    }
}

/// Whether the holder's addresses have lately led to other servers than those on which the operator has paused.
pub(super) fn may_miss_pause(history: &History, pause: &Pause, tenure: &Tenure) -> bool {
    let paused_at = pause.possible.start;
    let until = pause.guaranteed.as_ref().map_or(paused_at, |span| span.start).max(tenure.span.start);
    let lately = paused_at.saturating_sub(notice_time(history))..until;
    let agrees = |voter| {
        let side = history.address_at(pause.host, voter, paused_at);
        [pause.host, tenure.host].into_iter().all(|host| history.leads_to(host, voter, side, &lately))
    };
    !is_move_harmless(history, until) && !history.present_voters.clone().all(agrees)
}

/// Whether a majority has formed around each server of one of several voters. One of the two holders has to lose.
pub(super) fn shares_voters_with_rival(history: &History, tenure: &Tenure, at: Duration) -> bool {
    history.present_voters.len() > 1 && has_rival(history, tenure, at)
}

/// With `trustServers: all`, a rival's reservation replaces the lease key, and so ends the lease at once.
pub(super) fn may_be_evicted_by_rival(history: &History, tenure: &Tenure, at: Duration) -> bool {
    history.trust == TrustServers::All && has_rival(history, tenure, at)
}

/// A rival takes voters before its work begins, and the holder may notice that only after the rival has gone.
fn has_rival(history: &History, tenure: &Tenure, at: Duration) -> bool {
    let around = at.saturating_sub(history.ttl)..at + history.ttl;
    let is_rival = |other: &Tenure| {
        let held = history.while_alive(other.process, &other.span);
        overlap(&held, &tenure.span) && overlap(&held, &around) && may_be_split(history, tenure, other)
    };
    history.tenures_of(&tenure.name).any(is_rival)
}

/// A follower that has seen later versions in the other copy of a trusted memory takes this copy for a backup.
/// That stops the holders which were there, within a TTL.
pub(super) fn may_look_restored(history: &History, tenure: &Tenure, at: Duration) -> bool {
    history.trust != TrustServers::None
        && history.follower_resets.iter().any(|reset| {
            history.side_of(tenure, reset.voter) == Some(reset.side)
                && tenure.span.start < reset.at + history.round_trip
                && (reset.at..reset.at + history.ttl).contains(&at)
        })
}

/// Whether the move has lasted, or another process holds a name there that this process wants, too.
pub(super) fn may_follow(history: &History, tenure: &Tenure, at: Duration) -> bool {
    let Some(own) = history.side_of(tenure, 0) else { return false };
    let has_led_away = |span: &Span| !history.leads_to(tenure.host, 0, own, span);
    let lately = at.saturating_sub(2 * history.ttl)..at;
    // A host's clock may be fast.
    let has_lasted = has_led_away(&lately)
        && has_led_away(&(Duration::ZERO..at.saturating_sub(SETTLING_TIME.mul_f64(0.995))));
    let is_taken = history.grants.iter().any(|grant| {
        grant.side == own.other()
            && overlap(&(grant.span.start..grant.renewed_by(at) + history.ttl), &lately)
            && (grant.name == tenure.name
                || history.waits.iter().any(|wait| wait.process == tenure.process && wait.name == grant.name))
    });
    has_lasted || is_taken && has_led_away(&(lately.start.saturating_sub(SETTLING_TIME)..at))
}
