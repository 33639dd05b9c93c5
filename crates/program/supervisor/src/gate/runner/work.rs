//! Signals, stops and kills the processes of one run of a command.

use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use quorate_proto::{EndReason, Moment, Term};
use quorate_work_contract::{Claim, CutOff};
use tokio::sync::oneshot;

use super::CommandPlan;
use super::kill_deadline::Limit;
use super::leftovers::TIMED_OUT;
use super::rights::SignalRights;
use super::stop_order::{ALL_GENERATIONS, StopOrder};
use crate::gate::SETTLE_TIME;
use crate::gate::children::Child;
use crate::gate::signal_forwarding::may_stop_command;
use crate::processes::{self, ProcessExit, Signalled};

/// The time between two sweeps that kill descendants. A process that is forked during one sweep is found by
/// the next.
pub(super) const SWEEP_PAUSE: Duration = Duration::from_millis(5);
/// How often to poll for new orphans. The kernel does not report when a process loses its parent.
const ORPHAN_SEARCH_INTERVAL: Duration = Duration::from_millis(100);

/// Why work is killed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KillReason {
    /// The hard deadline has passed: the lease is about to end.
    HardDeadline,
    /// The work has not stopped within its grace period or the drain timeout.
    StopTimeout,
    /// The command's demotion has failed, or has not ended in time.
    NotDemoted,
}

impl KillReason {
    fn word(self) -> &'static str {
        match self {
            Self::HardDeadline => "hard_deadline",
            Self::StopTimeout => "stop_timeout",
            Self::NotDemoted => "not_demoted",
        }
    }
}

#[expect(clippy::struct_excessive_bools, reason = "each marks an independent step that is taken once")]
pub(super) struct ProcessTree {
    /// The name of the election, for logs.
    pub(super) election: String,
    /// The term, for logs; `None` if the command runs on every candidate.
    pub(super) term: Option<Term>,
    pid: Pid,
    pub(super) begun: Moment,
    ended: oneshot::Receiver<ProcessExit>,
    /// How the command itself ended. Processes that it started may be left.
    pub(super) end: Option<ProcessExit>,
    /// Whether the command was asked to stop because `--hold-at-most` has passed.
    pub(super) is_overdue: bool,
    /// Whether the command was asked to stop because a probe or hook has failed.
    pub(super) is_given_up: bool,
    /// The command ended by itself, and the processes that it left behind had to be stopped.
    pub(super) are_children_cut_off: bool,
    /// Why the leadership ended, if its end stopped the processes that the command had left behind.
    pub(super) children_stop_reason: Option<EndReason>,
    ended_at: Moment,
    stop_order: StopOrder,
    has_signalled_all: bool,
    /// When to search again for orphaned processes that have not received the stop signal yet.
    pub(super) next_search: Option<Moment>,
    killed: Option<Moment>,
    /// Whether permission for the first SIGKILL was denied for every process.
    has_escaped_kill: bool,
    is_stuck: bool,
    has_logged_survivors: bool,
    pub(super) rights: SignalRights,
    /// The last forwarded signal that may have asked the command to stop, and when.
    forwarded: Option<(Signal, Moment)>,
}

impl ProcessTree {
    pub(super) fn new(Child { pid, ended }: Child, election: &str, term: Option<Term>, now: Moment) -> Self {
        Self {
            election: election.to_owned(),
            term,
            pid,
            begun: now,
            ended,
            end: None,
            is_overdue: false,
            is_given_up: false,
            are_children_cut_off: false,
            children_stop_reason: None,
            ended_at: now,
            stop_order: StopOrder::default(),
            has_signalled_all: false,
            next_search: None,
            killed: None,
            has_escaped_kill: false,
            is_stuck: false,
            has_logged_survivors: false,
            rights: SignalRights::new(term, now),
            forwarded: None,
        }
    }

    pub(super) fn record_exit(&mut self, now: Moment) {
        if self.end.is_none() {
            self.end = self.ended.try_recv().ok();
            self.ended_at = now;
        }
    }

    /// How long the command itself has run.
    pub(super) fn ran_for(&self) -> Duration {
        self.ended_at.observer_elapsed(self.begun)
    }

    pub(super) fn was_killed(&self) -> bool {
        self.killed.is_some()
    }

    /// Whether a kill has been tried, and was permitted for some process.
    pub(super) fn was_hit_by_kill(&self) -> bool {
        self.was_killed() && !self.has_escaped_kill
    }

    /// Returns `true` once, when the processes of a command that has exited or exceeded `--hold-at-most` have
    /// survived their kill for [`SETTLE_TIME`].
    pub(super) fn becomes_stuck(&mut self, now: Moment) -> bool {
        let is_late = self.killed.is_some_and(|killed| now.observer_elapsed(killed) > SETTLE_TIME);
        (self.end.is_some() || self.is_overdue) && is_late && !std::mem::replace(&mut self.is_stuck, true)
    }

    pub(super) fn request_stop(&mut self, stop_signal: Signal) {
        let is_refused = self.signal(stop_signal) == Err(Errno::EPERM);
        self.rights.log_refused(usize::from(is_refused));
        // Resume the process, because a suspended process cannot handle the stop signal.
        let _ = self.signal(Signal::SIGCONT);
        tracing::debug!(
            election = self.election,
            term = self.term,
            signal = stop_signal.as_str(),
            "sent the stop signal to the command"
        );
    }

    pub(super) fn forward(&mut self, signal: Signal, now: Moment) {
        if may_stop_command(signal) {
            self.forwarded = Some((signal, now));
        }
        // Ignore errors, because the command may be exiting.
        let _ = self.signal(signal);
        tracing::debug!(
            election = self.election,
            term = self.term,
            signal = signal.as_str(),
            "forwarded a signal to the command"
        );
    }

    /// The remaining drain timeout, if the command exited in time after a forwarded signal that may have
    /// asked it to stop. The exit code does not matter, because a server that was asked to stop exits with 0.
    pub(super) fn left_to_stop(&self, drain_timeout: Duration) -> Option<Duration> {
        let (_, asked) = self.forwarded?;
        drain_timeout.checked_sub(self.ended_at.observer_elapsed(asked))
    }

    /// Whether the command ended soon after a forwarded signal that may have asked it to stop.
    pub(super) fn was_signalled(&self, plan: &CommandPlan) -> bool {
        self.left_to_stop(plan.task.drain_timeout + SETTLE_TIME).is_some()
    }

    /// How the work was interrupted, if at all. A service that stops in time on request does not count as
    /// interrupted.
    pub(super) fn cut_off(&self, plan: &CommandPlan, is_by_itself: bool) -> Option<CutOff> {
        if is_by_itself {
            (self.are_children_cut_off || self.was_killed()).then_some(CutOff::Children)
        } else if self.was_hit_by_kill() {
            Some(CutOff::Killed)
        } else {
            (self.is_overdue || plan.runs_once()).then_some(CutOff::Stopped)
        }
    }

    /// Records that the command's leftover processes have to stop now, and logs a warning.
    pub(super) fn cut_off_children(&mut self, reason: &str) {
        self.are_children_cut_off = true;
        let remedy = (reason == TIMED_OUT)
            .then_some("let the command wait for them or end them, or raise --children-timeout");
        tracing::warn!(election = %self.election, term = self.term, reason, remedy,
            "stopping the processes that the command left behind: their work may be incomplete");
    }

    /// The last forwarded signal that may have asked the command to stop.
    pub(super) fn last_forwarded(&self) -> Option<Signal> {
        self.forwarded.map(|(signal, _)| signal)
    }

    /// The forwarded signal that ended the command. A shell that dies of a signal has not passed the signal
    /// on to its children.
    fn died_of_forwarded(&self) -> Option<Signal> {
        let (signal, _) = self.forwarded?;
        self.end.filter(|ended| ended.is_from(signal)).map(|_| signal)
    }

    fn signal(&self, signal: Signal) -> nix::Result<()> {
        if self.end.is_none() { kill(self.pid, signal) } else { Ok(()) }
    }

    /// Once the command has exited, sends the stop signal to the processes that are due by the [`StopOrder`].
    /// `claim` is `None` on a standby.
    pub(super) fn signal_leftovers(
        &mut self,
        plan: &CommandPlan,
        limit: Limit,
        claim: Option<&Claim>,
        now: Moment,
    ) {
        if self.end.is_none() || self.has_signalled_all || self.was_killed() {
            return;
        }
        let last_call = limit.last_call(claim, plan.task.stop_grace);
        // The last search signals all remaining processes. It begins one interval early, because searching
        // `/proc` takes time.
        self.has_signalled_all = !now.plus(ORPHAN_SEARCH_INTERVAL).is_before(last_call);
        let stop_signal = self.died_of_forwarded().unwrap_or(plan.task.stop_signal);
        let last_generation =
            if self.has_signalled_all { ALL_GENERATIONS } else { plan.isolation.generation_of_command() };
        // If `/proc` cannot be read, the leftover processes get no stop signal, and are killed later.
        let found = processes::find_descendants().unwrap_or_default();
        let due = self.stop_order.take_due(&found, last_generation, limit.kill_at, now);
        self.rights.log_refused(processes::signal_each(&due, Some(stop_signal)).refused);
        // A suspended process cannot handle the stop signal.
        processes::signal_each(&due, Some(Signal::SIGCONT));
        if self.has_signalled_all && self.next_search.is_some() {
            tracing::info!(
                election = self.election,
                term = self.term,
                "asking all remaining processes to stop: they are killed within timing.stopGrace"
            );
        } else if !due.is_empty() {
            tracing::debug!(
                election = self.election,
                term = self.term,
                signal = stop_signal.as_str(),
                "the command has exited: sent the stop signal to the processes that it left behind"
            );
        }
        self.next_search = (!self.has_signalled_all).then(|| now.plus(ORPHAN_SEARCH_INTERVAL));
    }

    /// Kills the process group, and all descendants that left it. Logs processes that survive the kill for
    /// longer than `timeout`: they are in an uninterruptible wait, or belong to another user.
    pub(super) fn kill(&mut self, reason: KillReason, now: Moment, timeout: Duration) -> Signalled {
        self.next_search = None;
        if self.end.is_none() || processes::has_child_in_group(self.pid) {
            // Kill the group first, which takes one system call. Under CPU throttling, a search of `/proc`
            // takes many time slices.
            let _ = killpg(self.pid, Signal::SIGKILL);
        }
        // If /proc cannot be read, only the group is killed.
        let killed = processes::signal_descendants(Signal::SIGKILL).unwrap_or_default();
        self.rights.log_refused(killed.refused);
        if self.killed.is_none() {
            self.has_escaped_kill = killed.found > 0 && killed.unkillable.len() == killed.found;
            tracing::debug!(
                election = self.election,
                term = self.term,
                reason = reason.word(),
                processes = killed.found,
                "killed the command and its descendants"
            );
        }
        let since = *self.killed.get_or_insert(now);
        if !self.has_logged_survivors && now.observer_elapsed(since) > timeout {
            self.has_logged_survivors = true;
            tracing::error!(
                term = self.term,
                processes = killed.found,
                "killed processes have not exited yet; the lease is not released until they do"
            );
        }
        killed
    }
}
