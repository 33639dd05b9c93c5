//! The exported churn agrees with how the leaderships really ended (docs/reference/churn.md).
//!
//! Each scrape has a time for each change that must count, and no more times than changes that may count. The
//! two differ where a fault has hidden a cause from the candidates.

use std::time::Duration;

use super::health::{Health, has_kill_or_shutdown};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::faults::Fault;
use crate::history::{Grant, History, Scrape, Tenure};
use crate::time::{NEVER, Span, length, overlap, steps};
use crate::workloads::NAME;

/// A leader has written its entry after this time, at any TTL.
const HISTORY_WRITE_TIME: Duration = Duration::from_secs(2);
/// A candidate has read the history and the other candidates after this time.
const HISTORY_READ_TIME: Duration = Duration::from_secs(12);
/// How far the wall clock of a host may be wrong at the end of a run.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(2);
const MAX_RESTARTS: usize = 3;
const LOOP_STOPS: usize = 9;
const REPLACEMENT_TIME: Duration = Duration::from_mins(1);
/// How many leaderships of each election the voters keep at least.
const MIN_HISTORY_ENTRIES: usize = 10;

/// How a leadership really ended.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Cause {
    Crash,
    LossOrFailure,
    Switchover,
    Eviction,
    Rollout,
    Restart,
    Planned,
}

struct TenureEnd<'a> {
    tenure: &'a Tenure,
    next: Option<&'a Tenure>,
    at: Duration,
    cause: Cause,
}

pub(super) fn scrapes(history: &History, verdict: &mut Verdict) {
    for scrape in &history.scrapes {
        let tenures: Vec<_> =
            history.tenures_of(&scrape.name).filter(|one| one.span.start <= scrape.at).collect();
        let end = |index: usize| TenureEnd::of(history, tenures[index], tenures.get(index + 1).copied());
        let ends: Vec<_> = (0..tenures.len()).map(end).collect();

        let has_ended = |end: &&TenureEnd<'_>| {
            end.next.is_some()
                || end.at.min(end.tenure.promised_until) <= scrape.at
                || end.tenure.loss.is_some_and(|(at, _)| at <= scrape.at)
        };
        let mut allowed = holders_without_work(history, scrape);
        for _ in 0..allowed {
            verdict.is_excused(Oracle::Churn, Some(Excuse::IdleHolder));
        }
        for end in ends.iter().filter(has_ended) {
            let may_count = end.may_count(history, &ends)
                || verdict.is_excused(Oracle::Churn, end.excuse_for_counting(history, scrape));
            allowed += usize::from(may_count);
        }

        let mut times = scrape.changes.clone();
        times.sort_unstable();
        let mut times = times.into_iter();
        let recent = &ends[ends.len().saturating_sub(MIN_HISTORY_ENTRIES - 1)..];
        let missing = recent
            .iter()
            .filter(|end| end.is_due(history, scrape))
            .filter(|end| !verdict.is_excused(Oracle::Churn, end.excuse_for_missing(history, scrape)))
            .find(|end| !times.any(|time| end.possible_times(history).contains(&time)));

        verdict.check(Oracle::Churn, missing.is_none() && scrape.changes.len() <= allowed, || {
            let error = missing.map_or_else(
                || format!("more than {allowed} changes"),
                |end| format!("no change for {:?}", end.at),
            );
            let ends: Vec<_> = ends
                .iter()
                .map(|end| (end.tenure.process, end.tenure.span.start..end.at, end.cause))
                .collect();
            format!("{error}: {scrape:?}, after {ends:?}")
        });
    }
}

impl<'a> TenureEnd<'a> {
    fn of(history: &History, tenure: &'a Tenure, next: Option<&'a Tenure>) -> Self {
        let at = history.while_alive(tenure.process, &tenure.span).end;
        let cause = if at < tenure.span.end {
            Cause::Crash
        } else if tenure.loss.is_some() || tenure.has_failed {
            Cause::LossOrFailure
        } else if !tenure.is_shutdown {
            let is_chosen = tenure.name == NAME
                && history.switchovers().any(|(command, _)| command.ended_term == Some(tenure.term));
            if is_chosen { Cause::Switchover } else { Cause::Planned }
        } else if history.replaced.get(&tenure.process).is_some_and(|&deleted| deleted <= tenure.stopping_at)
        {
            Cause::Rollout
        } else if tenure.revision.is_some() {
            Cause::Eviction
        } else {
            Cause::Restart
        };
        Self { tenure, next, at, cause }
    }

    /// A crash is dated between the last renewal that was seen and the next election.
    fn possible_times(&self, history: &History) -> Span {
        let earliest = self
            .tenure
            .span
            .start
            .max(self.at.min(self.tenure.promised_until).saturating_sub(2 * history.ttl));
        earliest.saturating_sub(MAX_CLOCK_SKEW)
            ..self.next.map_or(NEVER, |next| next.span.start) + MAX_CLOCK_SKEW
    }

    /// Why the leader could not release its lease and record the cause.
    fn excuse_for_no_record(&self, history: &History) -> Option<Excuse> {
        excuse_for_no_write(
            history,
            self.tenure,
            &(self.tenure.stopping_at.min(self.at)..self.at.max(self.tenure.kept_until) + HISTORY_WRITE_TIME),
        )
    }

    /// Whether this end counts as churn, and the scraped process has had the time to learn of it.
    fn is_due(&self, history: &History, scrape: &Scrape) -> bool {
        let Some(next) = self.next else { return false };
        let reading = scrape.at.saturating_sub(HISTORY_READ_TIME)..scrape.at;
        let has_joined = !history.is_set
            || history.waiters(&scrape.name, &reading).any(|wait| wait.process == scrape.process);

        self.at.max(next.span.start) + HISTORY_WRITE_TIME <= reading.start
            && has_joined
            && match self.cause {
                Cause::Crash | Cause::LossOrFailure | Cause::Switchover => true,
                Cause::Eviction => {
                    let limit =
                        history.while_alive(next.process, &next.span).end.min(self.at + REPLACEMENT_TIME);
                    let replacing =
                        self.at + MAX_CLOCK_SKEW..limit.min(reading.start).saturating_sub(MAX_CLOCK_SKEW);
                    self.has_replacement(history, &replacing)
                }
                Cause::Rollout | Cause::Restart | Cause::Planned => false,
            }
    }

    /// Why the scrape may lack this change although it is due.
    fn excuse_for_missing(&self, history: &History, scrape: &Scrape) -> Option<Excuse> {
        let next = self.next?;
        let succession = self.at.min(next.span.start)..next.span.start + HISTORY_WRITE_TIME;
        let reading = scrape.at.saturating_sub(HISTORY_READ_TIME)..scrape.at;
        let watching = self.at + HISTORY_WRITE_TIME..scrape.at;
        let hidden = || first_excuse! { IdleHolder if self.is_hidden_by_release(history, next) };
        let of_cause = || match self.cause {
            Cause::Crash => hidden(),
            Cause::LossOrFailure if self.has_expired(history, next) => hidden(),
            Cause::Eviction => self.excuse_for_no_record(history).or_else(|| {
                let has_ended = has_kill_or_shutdown(history, &watching, |host| host != self.tenure.host);
                Health::of_all(history).excuse(&watching).or(first_excuse! {
                    ProcessEnded if has_ended,
                    MixedReleases if self.is_overtaken_by_release(history),
                })
            }),
            _ => self.excuse_for_no_record(history),
        };
        data_loss(history, &(self.tenure.span.start..scrape.at))
            .or_else(|| excuse_for_no_write(history, next, &succession))
            .or_else(|| Health::of_host(history, scrape.host).excuse(&reading))
            .or_else(of_cause)
    }

    /// Why this end may count although it was planned.
    fn excuse_for_counting(&self, history: &History, scrape: &Scrape) -> Option<Excuse> {
        // A program that shuts down may get the request while its work is already stopping.
        let is_switching = history.switchovers().any(|(command, _)| {
            (command.span.start..command.span.end + history.ttl).contains(&self.tenure.stopping_at)
                || command.ended_term == Some(self.tenure.term)
        });
        let is_retry = history
            .pod_switchovers
            .iter()
            .any(|&at| (at..at + history.ttl).contains(&self.tenure.stopping_at));
        let excuse = first_excuse! {
            Operator if is_switching || is_retry,
            OtherServer if self.next.is_some_and(|next| history.are_apart(self.tenure, next)),
        };
        excuse
            .or_else(|| self.excuse_for_no_record(history))
            .or_else(|| self.excuse_for_unread_record(history, scrape))
    }

    /// A successor that has missed the release takes this end for a crash, until it has read the history.
    fn excuse_for_unread_record(&self, history: &History, scrape: &Scrape) -> Option<Excuse> {
        let since = self.at..scrape.at;
        let has_led = history
            .tenures_of(&scrape.name)
            .any(|one| one.process == scrape.process && since.contains(&one.span.start));
        Health::of_host(history, scrape.host).excuse_unless(|health| {
            !has_led
                || steps(since.clone(), history.ttl / 10)
                    .any(|at| health.is_healthy(&(at..at + HISTORY_WRITE_TIME)))
        })
    }

    /// Whether the manual lets this end count.
    fn may_count(&self, history: &History, all: &[Self]) -> bool {
        // A name that leaves a set ends as a shutdown does.
        let is_stop = |end: &Self| {
            end.cause == Cause::Restart
                || end.excuse_for_no_record(history).is_some()
                || history.waits.iter().any(|wait| {
                    (wait.process, &wait.name) == (end.tenure.process, &end.tenure.name)
                        && (end.tenure.span.start..=end.at).contains(&wait.span.end)
                })
        };
        let stops = || all.iter().filter(|end| end.tenure.host == self.tenure.host && is_stop(end)).count();
        let is_loop_of_election = || all.iter().filter(|end| is_stop(end)).count() >= LOOP_STOPS;

        match self.cause {
            Cause::Crash | Cause::LossOrFailure | Cause::Switchover | Cause::Eviction => true,
            Cause::Rollout => self.has_replacement(
                history,
                &(self.at.saturating_sub(MAX_CLOCK_SKEW)..self.at + REPLACEMENT_TIME + MAX_CLOCK_SKEW),
            ),
            // A trial whose work does not get ready has failed.
            Cause::Planned if self.tenure.revision.is_some() => self.tenure.ready_at.is_none(),
            Cause::Restart | Cause::Planned => {
                is_stop(self)
                    && self.excuse_for_no_record(history).is_none()
                    && (stops() > MAX_RESTARTS || is_loop_of_election())
            }
        }
    }

    /// Whether a container of the leader's revision has started in this span.
    fn has_replacement(&self, history: &History, span: &Span) -> bool {
        history
            .pod_starts
            .iter()
            .any(|(at, revision)| Some(*revision) == self.tenure.revision && span.contains(at))
    }

    /// Whether a rollout has deleted a pod so soon after the leader's replacement has started that nobody need
    /// have seen the replacement.
    fn is_overtaken_by_release(&self, history: &History) -> bool {
        history.replaced.values().any(|&deleted| {
            let unseen = deleted.saturating_sub(HISTORY_READ_TIME).max(self.at);
            self.has_replacement(history, &(unseen..deleted))
                && !self.has_replacement(history, &(self.at..unseen))
        })
    }

    /// Whether a process has taken the expired lease, and has released it and ended without beginning its work.
    fn is_hidden_by_release(&self, history: &History, next: &Tenure) -> bool {
        let between = self.at..next.span.start;
        history.grants.iter().any(|grant| {
            grant.name == next.name
                && grant.is_released
                && between.contains(&grant.span.start)
                && history
                    .exits
                    .get(&grant.process)
                    .is_some_and(|exit| exit.at < grant.span.end + history.ttl)
                && grant.process != next.process
        })
    }

    /// Whether no voter had the leader's release when `next` began.
    fn has_expired(&self, history: &History, next: &Tenure) -> bool {
        let before = self.tenure.span.start..=next.span.start;
        !history.grants.iter().any(|grant| {
            belongs_to(grant, self.tenure) && grant.is_released && before.contains(&grant.span.end)
        })
    }
}

fn belongs_to(grant: &Grant, tenure: &Tenure) -> bool {
    grant.process == tenure.process && grant.name == tenure.name
}

fn excuse_for_no_write(history: &History, leader: &Tenure, span: &Span) -> Option<Excuse> {
    let is_killed =
        history.exits.get(&leader.process).is_some_and(|exit| exit.is_killed && exit.at <= span.end);
    Health::of_host(history, leader.host).excuse(span).or(first_excuse! { ProcessEnded if is_killed })
}

/// The history of leaderships is gone after a restart, and stays behind after a move. A majority that stays
/// healthy still has it.
fn data_loss(history: &History, span: &Span) -> Option<Excuse> {
    let all = Health::of_all(history);
    let loss = all.faults_affecting(span).find_map(|fault| match fault {
        Fault::VoterRestart(..) => Some(Excuse::LostData),
        Fault::AddressMove(_) => Some(Excuse::MovedAddress),
        _ => None,
    });
    loss.filter(|_| !all.is_healthy(span))
}

/// How often a process that felt a fault has held several voters, or the only one, without beginning its
/// work. Others may take it for a leader.
fn holders_without_work(history: &History, scrape: &Scrape) -> usize {
    let is_idle = |grant: &&Grant| {
        grant.name == scrape.name
            && grant.span.start <= scrape.at
            && (length(&grant.span) >= history.ttl / 2
                || Health::of_host(history, grant.host).faults_affecting(&grant.span).next().is_some())
            && !history
                .tenures
                .iter()
                .any(|tenure| belongs_to(grant, tenure) && overlap(&grant.span, &tenure.span))
    };
    let idle: Vec<_> = history.grants.iter().filter(is_idle).collect();
    if history.present_voters.len() == 1 {
        return idle.len();
    }

    let is_second = |&index: &usize| {
        let grant = idle[index];
        idle[..index]
            .iter()
            .filter(|other| other.process == grant.process && overlap(&other.span, &grant.span))
            .count()
            == 1
    };
    (0..idle.len()).filter(is_second).count()
}
