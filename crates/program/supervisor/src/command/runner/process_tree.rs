//! Signals, stops and kills the processes of one run of a command.

use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};
use quorate_proto::{EndReason, Moment, Term, words};
use quorate_work_contract::{Claim, CutOff};
use tokio::sync::oneshot;

use super::kill_deadline::KillDeadline;
use super::signal_permissions::SignalPermissionMonitor;
use super::stop_order::{StopSignalSequencer, UNLIMITED_DEPTH};
use super::{CommandPlan, StopCause};
use crate::activity::CLOSE_GRACE_PERIOD;
use crate::command::children::{Child, Children};
use crate::command::signal_forwarding::may_stop_command;
use crate::guardian::unkillable::HIDDEN_PROCESS_REMEDY;
use crate::processes::{self, Descendant, Descendants, ProcessExit, SignalOutcome};

/// The reason that is logged when leftover processes are stopped after their timeout.
pub(super) const CHILDREN_TIMEOUT_REASON: &str = "children_timeout";

/// The time between two sweeps that kill descendants. A process that is forked during one sweep is found by
/// the next.
pub(super) const KILL_RETRY_INTERVAL: Duration = Duration::from_millis(5);
/// How often to poll for new orphans. The kernel does not report when a process loses its parent.
const ORPHAN_SEARCH_INTERVAL: Duration = Duration::from_millis(100);
/// How many leftover processes a warning names. Parents come first.
const MAX_NAMED_PROCESSES: usize = 5;

words! {
    #[derive(Clone, Copy, PartialEq, Eq)]
    pub(super) enum KillReason {
        /// The hard deadline has passed: the lease is about to end.
        HardDeadline = "hard_deadline",
        /// The work has not stopped within its grace period or the drain timeout.
        StopTimeout = "stop_timeout",
        /// The command's demotion has failed, or has not ended in time.
        NotDemoted = "not_demoted",
    }
}

#[expect(clippy::struct_excessive_bools, reason = "each marks an independent step that is taken once")]
pub(super) struct ProcessTree {
    /// The name of the election, for logs.
    pub(super) election: String,
    /// The term, for logs; `None` if the command runs on every candidate.
    pub(super) term: Option<Term>,
    pid: Pid,
    pub(super) started_at: Moment,
    ended: oneshot::Receiver<ProcessExit>,
    /// How the command itself ended. Processes that it started may be left.
    pub(super) exit_status: Option<ProcessExit>,
    /// Whether the command has died of a SIGKILL that Quorate did not send.
    pub(super) was_killed_from_outside: bool,
    /// Whether the command was asked to stop because `--hold-at-most` has passed.
    pub(super) is_past_max_hold: bool,
    /// Whether the command was asked to stop because a probe or hook has failed.
    pub(super) has_failed_probe: bool,
    /// Whether the health check has failed, so that a handover follows.
    pub(super) has_failed_health_check: bool,
    /// Why Quorate has stopped the command or its leftover processes; `None` if a signal to `exec` came first.
    pub(super) stop_cause: Option<StopCause>,
    /// The command ended by itself, and the processes that it left behind had to be stopped.
    pub(super) were_children_stopped: bool,
    /// Whether those processes were part of a job, which has therefore not succeeded.
    pub(super) is_job_incomplete: bool,
    /// Why the leadership ended, if its end stopped the processes that the command had left behind.
    pub(super) children_stop_reason: Option<EndReason>,
    ended_at: Moment,
    stop_order: StopSignalSequencer,
    has_signalled_all: bool,
    /// When to search again for orphaned processes that have not received the stop signal yet.
    pub(super) next_orphan_scan: Option<Moment>,
    killed_at: Option<Moment>,
    /// Whether permission for the first SIGKILL was denied for every process.
    was_kill_denied: bool,
    is_stuck: bool,
    has_logged_survivors: bool,
    pub(super) signal_permission: SignalPermissionMonitor,
    /// The last forwarded signal that may have asked the command to stop, and when.
    last_forwarded_signal: Option<(Signal, Moment)>,
}

impl ProcessTree {
    pub(super) fn new(Child { pid, ended }: Child, election: &str, term: Option<Term>, now: Moment) -> Self {
        Self {
            election: election.to_owned(),
            term,
            pid,
            started_at: now,
            ended,
            exit_status: None,
            was_killed_from_outside: false,
            is_past_max_hold: false,
            has_failed_probe: false,
            has_failed_health_check: false,
            stop_cause: None,
            were_children_stopped: false,
            is_job_incomplete: false,
            children_stop_reason: None,
            ended_at: now,
            stop_order: StopSignalSequencer::default(),
            has_signalled_all: false,
            next_orphan_scan: None,
            killed_at: None,
            was_kill_denied: false,
            is_stuck: false,
            has_logged_survivors: false,
            signal_permission: SignalPermissionMonitor::new(term, now),
            last_forwarded_signal: None,
        }
    }

    pub(super) fn record_exit(&mut self, now: Moment) {
        if self.exit_status.is_none() {
            self.exit_status = self.ended.try_recv().ok();
            self.ended_at = now;
            self.was_killed_from_outside = !self.was_killed()
                && self.exit_status.is_some_and(|ended| ended.is_caused_by(Signal::SIGKILL));
        }
    }

    /// How long the command itself has run.
    pub(super) fn ran_for(&self) -> Duration {
        self.ended_at.observer_elapsed(self.started_at)
    }

    pub(super) fn was_killed(&self) -> bool {
        self.killed_at.is_some()
    }

    /// Whether a kill has been tried, and was permitted for some process.
    pub(super) fn was_kill_delivered(&self) -> bool {
        self.was_killed() && !self.was_kill_denied
    }

    /// Returns `true` once, when the processes of a command that has exited or exceeded `--hold-at-most` have
    /// survived their kill for [`CLOSE_GRACE_PERIOD`].
    pub(super) fn detect_stuck(&mut self, now: Moment) -> bool {
        let is_late =
            self.killed_at.is_some_and(|killed_at| now.observer_elapsed(killed_at) > CLOSE_GRACE_PERIOD);
        (self.exit_status.is_some() || self.is_past_max_hold)
            && is_late
            && !std::mem::replace(&mut self.is_stuck, true)
    }

    pub(super) fn request_stop(&mut self, stop_signal: Signal) {
        let is_refused = self.signal(stop_signal) == Err(Errno::EPERM);
        self.signal_permission.log_refused(usize::from(is_refused));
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
            self.last_forwarded_signal = Some((signal, now));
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
    pub(super) fn remaining_drain_time(&self, drain_timeout: Duration) -> Option<Duration> {
        let (_, forwarded_at) = self.last_forwarded_signal?;
        drain_timeout.checked_sub(self.ended_at.observer_elapsed(forwarded_at))
    }

    /// Whether the command ended soon after a forwarded signal that may have asked it to stop.
    pub(super) fn was_signalled(&self, plan: &CommandPlan) -> bool {
        self.remaining_drain_time(plan.task.drain_timeout + CLOSE_GRACE_PERIOD).is_some()
    }

    /// How the work was interrupted, if at all. A service that stops in time on request does not count as
    /// interrupted.
    pub(super) fn cut_off(&self, plan: &CommandPlan, exited_by_itself: bool) -> Option<CutOff> {
        if exited_by_itself {
            (self.were_children_stopped || self.was_killed()).then_some(CutOff::Children)
        } else if self.was_kill_delivered() {
            Some(CutOff::Killed)
        } else {
            (self.is_past_max_hold || plan.is_meant_to_end()).then_some(CutOff::Stopped)
        }
    }

    /// To be called before the command's leftover processes, `left`, are stopped.
    pub(super) fn check_job_is_complete(&mut self, plan: &CommandPlan, left: &Descendants) {
        let are_daemons = left.running_from(plan.isolation.command_tree_depth()).all(|one| one.is_daemon);
        // The children of process 1 would end with the container anyway, and jobs rely on that to stop a proxy.
        self.is_job_incomplete = plan.rules.kind.is_job()
            && !plan.is_process_one
            && self.exit_status.is_some_and(|ended| ended.code == 0)
            && !(left.is_complete && are_daemons);
    }

    /// Records that the command's leftover processes have to stop now, and logs a warning. Does nothing if
    /// only checks, probes or hooks still run, because the command has not started those.
    pub(super) fn mark_children_stopped(&mut self, plan: &CommandPlan, children: &Children, reason: &str) {
        let helpers = children.running_groups();
        let mut left = Descendants::find();
        left.found.retain(|one| match getpgid(Some(one.pid)) {
            Ok(group) => !helpers.contains(&group),
            Err(error) => error != Errno::ESRCH,
        });
        let running = || left.running_from(plan.isolation.command_tree_depth());
        // Without helpers, the remaining child is the command's, even if it has forked away from the search.
        if !helpers.is_empty() && left.is_complete && running().next().is_none() {
            return;
        }

        self.were_children_stopped = true;
        self.check_job_is_complete(plan, &left);
        let processes: Vec<_> = running().take(MAX_NAMED_PROCESSES).map(Descendant::label).collect();
        let remedy = if running().any(|one| one.is_daemon) {
            Some(
                "a daemon ends with the command: start a server through its service manager, as by systemctl",
            )
        } else {
            (reason == CHILDREN_TIMEOUT_REASON)
                .then_some("let the command wait for them or end them, or raise --children-timeout")
        };
        tracing::warn!(election = %self.election, term = self.term, reason,
            processes = processes.join(", "), remedy,
            "stopping the processes that the command left behind: their work may be incomplete");
    }

    /// The last forwarded signal that may have asked the command to stop.
    pub(super) fn last_forwarded(&self) -> Option<Signal> {
        self.last_forwarded_signal.map(|(signal, _)| signal)
    }

    /// The forwarded signal that ended the command. A shell that dies of a signal has not passed the signal
    /// on to its children.
    fn fatal_forwarded_signal(&self) -> Option<Signal> {
        let (signal, _) = self.last_forwarded_signal?;
        self.exit_status.filter(|ended| ended.is_caused_by(signal)).map(|_| signal)
    }

    fn signal(&self, signal: Signal) -> nix::Result<()> {
        if self.exit_status.is_none() { kill(self.pid, signal) } else { Ok(()) }
    }

    /// Once the command has exited, sends the stop signal to the processes that are due by the
    /// [`StopSignalSequencer`]. `claim` is `None` on a standby.
    pub(super) fn signal_leftovers(
        &mut self,
        plan: &CommandPlan,
        kill_deadline: KillDeadline,
        claim: Option<&Claim>,
        now: Moment,
    ) {
        if self.exit_status.is_none() || self.has_signalled_all || self.was_killed() {
            return;
        }

        let signal_all_at = kill_deadline.signal_all_at(claim, plan.task.stop_grace);
        // The last search signals all remaining processes. It begins one interval early, because searching
        // `/proc` takes time.
        self.has_signalled_all = !now.plus(ORPHAN_SEARCH_INTERVAL).is_before(signal_all_at);
        let stop_signal = self.fatal_forwarded_signal().unwrap_or(plan.task.stop_signal);
        let max_depth =
            if self.has_signalled_all { UNLIMITED_DEPTH } else { plan.isolation.command_tree_depth() };

        // Processes that cannot be found get no stop signal, and are killed later.
        let found = Descendants::find().found;
        let due = self.stop_order.take_processes_to_signal(&found, max_depth, kill_deadline.kill_at, now);
        self.signal_permission.log_refused(processes::signal_each(&due, Some(stop_signal)).refused);
        // A suspended process cannot handle the stop signal.
        processes::signal_each(&due, Some(Signal::SIGCONT));

        if self.has_signalled_all && self.next_orphan_scan.is_some() {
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

        self.next_orphan_scan = (!self.has_signalled_all).then(|| now.plus(ORPHAN_SEARCH_INTERVAL));
    }

    /// Kills the process group, and all descendants that left it. Logs processes that survive the kill for
    /// longer than `timeout`: they are in an uninterruptible wait, or belong to another user.
    pub(super) fn kill(&mut self, reason: KillReason, now: Moment, timeout: Duration) -> SignalOutcome {
        self.next_orphan_scan = None;
        if self.exit_status.is_none() || processes::has_child_in_group(self.pid) {
            // Kill the group first, which takes one system call. Under CPU throttling, a search of `/proc`
            // takes many time slices.
            let _ = killpg(self.pid, Signal::SIGKILL);
        }

        let killed = processes::signal_descendants(Signal::SIGKILL);
        self.signal_permission.log_refused(killed.refused);
        if self.killed_at.is_none() {
            self.was_kill_denied = killed.found > 0 && killed.unkillable.len() == killed.found;
            tracing::debug!(
                election = self.election,
                term = self.term,
                reason = reason.word(),
                processes = killed.found,
                "killed the command and its descendants"
            );
        }

        let since = *self.killed_at.get_or_insert(now);
        if !self.has_logged_survivors && now.observer_elapsed(since) > timeout {
            self.has_logged_survivors = true;
            tracing::error!(
                term = self.term,
                processes = killed.found,
                remedy = killed.may_have_missed_some.then_some(HIDDEN_PROCESS_REMEDY),
                "killed processes have not exited yet; the lease is not released until they do"
            );
        }
        killed
    }
}
