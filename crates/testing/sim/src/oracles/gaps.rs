//! A name that a healthy host wants does not stay without a holder. Durations are those at the default TTL.

use std::collections::BTreeSet;
use std::time::Duration;

use super::health::{self, Health};
use super::{Excuse, Oracle, Verdict, commands, first_excuse};
use crate::faults::Fault;
use crate::history::{Exit, Grant, History, Tenure, Wait};
use crate::time::{Span, TTL, length, overlap, steps};
use crate::workloads::NAME;

/// A poll's interval, an attempt that times out, and the longest backoff.
pub(crate) const HANDOVER_LIMIT: Duration = Duration::from_millis(500 + 500 + 1250);
/// The same, after a dead holder's record has stayed unchanged for 10.1 s.
pub(crate) const FAILOVER_LIMIT: Duration = HANDOVER_LIMIT.saturating_add(health::OBSERVER_WAIT);
/// How much longer a lower priority waits.
const LOWER_PRIORITY_DELAY: Duration = Duration::from_secs(2);
/// The release and its notification, a poll, the first grant, the other grants, and the confirmation.
const HANDOVER_ROUND_TRIPS: u32 = 5;
/// Three turns of tasks that come late, at any TTL.
const SCHEDULING_SLACK: Duration = Duration::from_millis(60);
/// A new standby has subscribed and read the notes after this time.
pub(crate) const SUBSCRIBE_TIME: Duration = Duration::from_secs(2);
/// A program that has missed the notification reads the end of a pause so much later.
const MISSED_NOTIFICATION_DELAY: Duration = Duration::from_secs(15);
/// For so long only the chosen candidate may take the lease.
const SWITCHOVER_RESERVATION: Duration = Duration::from_secs(5);
/// The members of a set have agreed on their shares so long after a change of names, and the wait for a
/// higher priority is over.
const NAME_CHANGE_SETTLE_TIME: Duration = Duration::from_secs(10);
/// How often a member of a set reads who else is there.
pub(crate) const MEMBER_POLL_INTERVAL: Duration = Duration::from_millis(2500);

/// A time in which no work runs.
struct Gap<'a> {
    history: &'a History,
    name: &'a str,
    span: Span,
    former: Option<&'a Tenure>,
    /// When an operator may keep candidates from taking the name.
    operator_windows: &'a [Span],
}

pub(super) fn are_short(history: &History, verdict: &mut Verdict) {
    for name in history.waits.iter().map(|wait| wait.name.as_str()).collect::<BTreeSet<_>>() {
        let operator_windows = &if name == NAME { operator_windows(history) } else { Vec::new() };
        // New voters wait, too.
        let joined = history.waits[0].span.start + history.scaled(health::MAX_REJOIN_TIME);
        let mut former: Option<&Tenure> = None;
        // Of the leases that a holder on another server has overtaken.
        let mut overtaken_end = Duration::ZERO;
        for next in history.tenures_of(name).map(Some).chain([None]) {
            let start = former.map_or(joined, |former| work_end(history, former)).max(overtaken_end);
            let span = start..next.map_or(history.ended, |next| next.span.start);
            if !span.is_empty() {
                Gap { history, name, span, former, operator_windows }.check(joined, verdict);
            }
            if let Some((former, next)) =
                former.zip(next).filter(|(former, next)| history.are_apart(former, next))
            {
                overtaken_end = overtaken_end.max(work_end(history, former).max(work_end(history, next)));
            }
            // A process that was stalled may get a lease that is over already.
            former = former.into_iter().chain(next).max_by_key(|tenure| tenure.term);
        }
    }
}

pub(crate) fn quick_handover_limit(round_trip: Duration) -> Duration {
    HANDOVER_ROUND_TRIPS * round_trip + SCHEDULING_SLACK
}

/// The work of a stalled host ends with its lease, although it notices that later.
fn work_end(history: &History, tenure: &Tenure) -> Duration {
    let kept = tenure.span.start..tenure.span.end.max(tenure.kept_until);
    let ended = history.while_alive(tenure.process, &kept).end;
    let mut faults = Health::of_host(history, tenure.host).faults();
    let is_stalled =
        faults.any(|(span, fault)| matches!(fault, Fault::Stall(_)) && span.contains(&tenure.promised_until));
    if is_stalled && tenure.last_act.is_some() { ended.min(tenure.promised_until) } else { ended }
}

/// A switchover that nothing disturbs is a handover like any other.
fn operator_windows(history: &History) -> Vec<Span> {
    let extended = |span: &Span, by| span.start..span.end + history.scaled(by);
    let switchovers = history.switchovers().filter(|&(command, to_host)| {
        history.is_set || commands::switchover_excuse(history, to_host, &command.span).is_some()
    });
    let pauses = history.pauses.iter().map(|pause| extended(&pause.possible, MISSED_NOTIFICATION_DELAY));
    pauses.chain(switchovers.map(|(command, _)| extended(&command.span, SWITCHOVER_RESERVATION))).collect()
}

impl Gap<'_> {
    /// The time runs from the first instant after which some host wants the name, and is healthy for as long
    /// as the limit.
    fn check(&self, joined: Duration, verdict: &mut Verdict) {
        let Self { history, name, span, .. } = self;
        let wider_limit = first_excuse! {
            SetChange if self.has_member_left() || self.has_member_joined(),
        };
        for (oracle, limit) in self.limits() {
            let mut start = None;
            for at in steps(span.start.max(joined)..span.end, history.ttl / 100) {
                let window = at..span.end.min(at + limit);
                // Most names of a set or of jobs are not wanted most of the time, which would swamp the count.
                if start.is_none() && history.waiters(name, &window).next().is_none() {
                    continue;
                }
                let excuse = start.map_or_else(|| self.excuse(oracle, &window), |_| None);
                start = start.or(excuse.is_none().then_some(at));
                verdict.is_excused(oracle, excuse.or(wider_limit));
            }
            if let Some(start) = start {
                verdict.check(oracle, span.end <= start + limit, || {
                    format!("nobody held {name} in {span:?}, healthy from {start:?}")
                });
            }
        }
        self.check_during_move(joined, verdict);
        if let Some(former) =
            self.former.filter(|former| former.loss.is_none() && history.is_single_election())
        {
            let limit = quick_handover_limit(history.round_trip);
            verdict.judge(
                Oracle::QuickHandover,
                self.excuse_for_slow_handover(former),
                length(span) <= limit,
                || format!("nobody held {name} in {span:?}, which is more than {limit:?}"),
            );
        }
    }

    /// While processes use two servers of a voter, the next holder may also have to wait for a new memory.
    fn check_during_move(&self, joined: Duration, verdict: &mut Verdict) {
        let Self { history, name, span, .. } = self;
        let [_, (_, failover)] = self.limits();
        let limit = failover + history.scaled(health::MAX_REJOIN_TIME);
        let applies = |&start: &Duration| {
            let window = start..span.end.min(start + limit);
            history.has_moved_by(start)
                && !history.address_changes().any(|at| window.contains(&at))
                && !history.exits.values().any(|exit| window.contains(&exit.at))
                && Health::of_all(history).apart_from_moves().reaches_all_voters(&window)
                && !self.overlaps_operator_window(&window)
                && history.waiters(name, &window).next().is_some()
        };
        let Some(start) = steps(span.start.max(joined)..span.end, history.ttl / 10).find(applies) else {
            return;
        };
        verdict.check(Oracle::Failover, span.end <= start + limit, || {
            format!("nobody held {name} in {span:?}, with steady addresses from {start:?}")
        });
    }

    fn limits(&self) -> [(Oracle, Duration); 2] {
        let history = self.history;
        let deferral =
            LOWER_PRIORITY_DELAY * u32::from(history.priorities.values().any(|&priority| priority > 0));
        let handover = HANDOVER_LIMIT + deferral + MEMBER_POLL_INTERVAL * u32::from(self.has_member_left());
        let failover = FAILOVER_LIMIT + deferral + TTL * u32::from(self.has_member_joined());
        [(Oracle::Handover, history.scaled(handover)), (Oracle::Failover, history.scaled(failover))]
    }

    /// The members of a set may leave the name to one that has just gone.
    fn has_member_left(&self) -> bool {
        let noticed = self.span.start.saturating_sub(MEMBER_POLL_INTERVAL)..self.span.end;
        self.former.filter(|_| self.history.is_set).is_some_and(|former| {
            let mut exits = self.history.exits.iter();
            exits.any(|(&process, exit)| process != former.process && noticed.contains(&exit.at))
        })
    }

    /// A new member of a set has to watch the lease anew. On the holder's own host it knows how old that is.
    fn has_member_joined(&self) -> bool {
        self.former.filter(|_| self.history.is_set).is_some_and(|former| {
            self.history.waits.iter().any(|wait| {
                wait.name == self.name && wait.host != former.host && self.span.contains(&wait.span.start)
            })
        })
    }

    fn excuse(&self, oracle: Oracle, window: &Span) -> Option<Excuse> {
        let Self { history, name, .. } = *self;
        let can_win = |wait: &Wait| {
            Health::of_host(history, wait.host).has_free_majority(name, window, |grant: &Grant| {
                if oracle == Oracle::Handover {
                    health::is_stranded(history, grant, wait.process, window)
                } else {
                    grant.renewed_by(window.end) > window.start
                        && health::cannot_release(history, grant, window)
                }
            })
        };
        let waiters = || history.waiters(name, window);
        if self.overlaps_operator_window(window) {
            Some(Excuse::Operator)
        } else if oracle == Oracle::Handover
            && waiters().any(can_win)
            && waiters().all(|wait| self.may_be_reserved(wait, window))
        {
            Some(Excuse::MovedAddress)
        } else if waiters().any(can_win) {
            if history.is_single_election() { None } else { self.excuse_by_peers(oracle, window) }
        } else {
            let of_host = |wait: &Wait| Health::of_host(history, wait.host).excuse(window);
            waiters().map(|wait| of_host(wait).unwrap_or(Excuse::StrandedGrant)).max()
        }
    }

    /// Whether the former holder at a single voter may have left a reservation on the waiter's server. That outlasts
    /// the release by up to a TTL.
    fn may_be_reserved(&self, wait: &Wait, window: &Span) -> bool {
        let history = self.history;
        let side = history.address_at(wait.host, 0, window.start);
        self.former.is_some_and(|former| {
            history.present_voters == (0..1)
                && window.start < former.span.end + history.ttl
                && history.side_of(former, 0) == Some(side.other())
        })
    }

    /// In a set, a queue or a rollout, a process may leave the name to another one that has failed.
    fn excuse_by_peers(&self, oracle: Oracle, window: &Span) -> Option<Excuse> {
        let history = self.history;
        let is_handover = oracle == Oracle::Handover;
        let since = if is_handover { self.span.start.saturating_sub(history.ttl) } else { window.start };
        let has_new_names =
            history.name_changes.iter().any(|&at| overlap(&(at..at + NAME_CHANGE_SETTLE_TIME), window));
        let is_recent_kill = |exit: &Exit| exit.is_killed && (since..window.end).contains(&exit.at);
        first_excuse! {
            PeerFault if !Health::of_all(history).is_healthy(window),
            SetChange if is_handover && has_new_names,
            ProcessEnded if history.exits.values().any(is_recent_kill),
        }
    }

    fn overlaps_operator_window(&self, window: &Span) -> bool {
        self.operator_windows.iter().any(|span| overlap(span, window))
    }

    /// A quick handover needs a standby of the highest priority, and nothing at all may be wrong.
    fn excuse_for_slow_handover(&self, former: &Tenure) -> Option<Excuse> {
        let Self { history, name, .. } = *self;
        let around = self.span.start.saturating_sub(history.scaled(SUBSCRIBE_TIME))..self.span.end;
        let is_successor = |wait: &Wait| {
            wait.process != former.process
                && history.priorities.get(&wait.process) == history.priorities.values().max()
        };
        let is_stranded =
            |grant: &Grant| overlap(&grant.span, &around) && health::cannot_release(history, grant, &around);
        let is_own_shutdown = |fault| matches!(fault, Fault::Shutdown(host) if host == former.host);
        let all = Health::of_all(history);
        all.excuse_unless(|health| health.faults_affecting(&around).all(is_own_shutdown)).or_else(|| {
            first_excuse! {
                VoterChange if !history.former_voters.is_empty(),
                Operator if self.overlaps_operator_window(&around),
                NoCandidate if !history.waiters(name, &around).any(is_successor),
                StrandedGrant if history.grants.iter().any(is_stranded),
            }
        })
    }
}
