//! Each cause in the history of leaderships names an event that did occur (docs/reference/churn.md).
//!
//! An unknown cause is no violation. It counts as an excuse, so that a run reports how often nobody knows. An end
//! for which nobody passes a cause fails an assertion of the runtime.

use std::time::Duration;

use quorate_proto::whole_ms;
use quorate_runtime::{Cause, HistoryEntry};

use super::health::{Health, affects_voter};
use super::{Excuse, Oracle, Verdict};
use crate::faults::Fault;
use crate::history::{CommandKind, History, Tenure};
use crate::process::max_clock_skew;
use crate::time::{Span, UNIX_TIME_AT_START, length, overlap};
use crate::world::VOTER_NAMES;

/// A stored end, and what really happened.
struct End<'a> {
    history: &'a History,
    /// `None` if the leader never began its work.
    tenure: Option<&'a Tenure>,
    health: Health<'a>,
    /// When a fault can have caused the end. The work stops within a TTL of the fault, and the release follows
    /// within another.
    window: Span,
}

pub(super) fn name_real_faults(history: &History, verdict: &mut Verdict) {
    for entry in &history.stored_entries {
        let Some(cause) = entry.cause() else { continue };
        let end = End::of(history, entry);
        let unknown = if end.was_killed() { Excuse::UnknownCrash } else { Excuse::UnknownCause };
        verdict.judge(
            Oracle::Cause,
            matches!(cause, Cause::Unknown | Cause::Lapsed).then_some(unknown),
            end.is_due_to(&cause),
            || {
                let faults: Vec<_> = end.health.faults_affecting(&end.window).collect();
                format!(
                    "{cause:?} for term {} in {:?}, which had {faults:?}: {:?}",
                    entry.term, end.window, end.tenure
                )
            },
        );
    }
}

impl<'a> End<'a> {
    fn of(history: &'a History, entry: &HistoryEntry) -> Self {
        let tenure = history.tenures_of(&entry.election).find(|tenure| tenure.term == entry.term);
        let health = tenure.map_or(Health::of_all(history), |tenure| Health::of_host(history, tenure.host));
        let at = entry.end().unwrap_or(entry.from).since_1970().saturating_sub(UNIX_TIME_AT_START);
        let skew = max_clock_skew(history.ended);
        // The entry of a silent client ends at its last `keep`, which precedes the fault.
        let later =
            if entry.recorded_cause == Some(Cause::ClientSilent) { history.ttl } else { Duration::ZERO };
        Self { history, tenure, health, window: at.saturating_sub(2 * history.ttl + skew)..at + later + skew }
    }

    fn is_due_to(&self, cause: &Cause) -> bool {
        let Self { history, tenure, .. } = *self;
        match cause {
            Cause::Voters { silent, failing, denying, .. } => {
                let index = |name: &String| VOTER_NAMES.iter().position(|voter| voter == name).unwrap();
                let is_faulty = |voter| self.has_fault(|fault| affects_voter(fault, voter));
                !(silent.is_empty() && failing.is_empty() && denying.is_empty())
                    && silent.iter().chain(failing).map(index).all(is_faulty)
                    && denying.iter().map(index).all(|voter| is_faulty(voter) || self.lacked_lease(voter))
            }
            // The host's clock may run fast.
            Cause::Stall { ms, .. } => *ms <= whole_ms(self.stalled().mul_f64(1.02)),
            Cause::Clock => self.has_fault(|fault| matches!(fault, Fault::VoterClockStep(..))),
            Cause::Work { .. } => tenure.is_none_or(|tenure| tenure.has_failed),
            Cause::Unready => tenure.is_none_or(|tenure| tenure.ready_at.is_none()),
            Cause::ContainerKilled => tenure.is_none() || self.was_killed(),
            Cause::ClientSilent | Cause::ClientLate => history.has_agents && self.may_have_been_silent(),
            // A name that leaves a set ends as a shutdown does.
            Cause::Shutdown | Cause::Interrupted => {
                history.is_set || tenure.is_none_or(|tenure| tenure.is_shutdown) || self.has_exited()
            }
            // An agent's client may stop by its own deadline, which the agent cannot know.
            Cause::Resigned => {
                history.has_agents || tenure.is_none_or(|tenure| tenure.loss.is_none() && !tenure.has_failed)
            }
            Cause::Pause => self.follows_command(|kind| matches!(kind, CommandKind::Pause)),
            Cause::Switchover => {
                self.follows_command(|kind| matches!(kind, CommandKind::Switchover { .. }))
                    || history.pod_switchovers.iter().any(|at| *at <= self.window.end)
            }
            Cause::Balance => history.is_set,
            Cause::Trial => tenure.is_none_or(|tenure| tenure.revision.is_some()),
            Cause::Failback | Cause::Completed => tenure.is_none_or(|tenure| !tenure.has_failed),
            // No workload has a status file, `quorate resign`, or work that is stuck or exits with 0.
            _ => false,
        }
    }

    fn follows_command(&self, is_match: impl Fn(&CommandKind) -> bool) -> bool {
        self.history
            .commands
            .iter()
            .any(|command| is_match(&command.kind) && command.span.start <= self.window.end)
    }

    /// Whether the leader's process has ended soon after the leadership, so that its shutdown may have begun
    /// while the work was stopping.
    fn has_exited(&self) -> bool {
        let exit = self.tenure.and_then(|tenure| self.history.exits.get(&tenure.process));
        exit.is_some_and(|exit| exit.at <= self.window.end + 2 * self.history.ttl)
    }

    fn has_fault(&self, is_match: impl Fn(Fault) -> bool) -> bool {
        self.health.faults_affecting(&self.window).any(is_match)
    }

    fn stalled(&self) -> Duration {
        let is_stall =
            |(span, fault): &&(Span, Fault)| matches!(fault, Fault::Stall(_)) && overlap(span, &self.window);
        self.health.faults().filter(is_stall).map(|(span, _)| length(span)).sum()
    }

    fn was_killed(&self) -> bool {
        let exit = self.tenure.and_then(|tenure| self.history.exits.get(&tenure.process));
        exit.is_some_and(|exit| exit.is_killed)
    }

    /// Whether the voter was without the leader's lease at some time before the work had to stop.
    fn lacked_lease(&self, voter: usize) -> bool {
        self.tenure.is_none_or(|tenure| {
            !self.history.grants_at(&tenure.name, voter).any(|grant| {
                grant.process == tenure.process
                    && grant.span.start <= tenure.span.start
                    && tenure.stopping_at <= grant.span.end
            })
        })
    }

    /// Whether the client was cut off or stalled, or has used up its promise in place of deleting its lease.
    fn may_have_been_silent(&self) -> bool {
        self.health.has_stall(&self.window)
            || self
                .tenure
                .is_none_or(|tenure| tenure.stopping_at + self.history.max_stop_time < tenure.span.end)
    }
}
