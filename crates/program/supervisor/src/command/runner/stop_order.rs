//! Decides when each process that a command has left behind gets the stop signal. No process gets it twice.
//!
//! A parent may forward the signal, or let its tasks finish, so the signal goes from the top down:
//!
//! 1. A process whose parent has exited gets the signal at once.
//! 2. The children that a shell had when it was signalled get theirs halfway to the kill. The shell may have
//!    put its trap off until they end. Later children are the trap's own commands, and are left to finish.
//!    Nested scripts share that wait, so the worker's time does not depend on their number.
//! 3. All others get the signal shortly before the kill.

use std::collections::{BTreeMap, BTreeSet};

use nix::unistd::Pid;
use quorate_proto::Moment;

use crate::processes::Descendant;

/// The `max_depth` that signals all processes, shortly before the kill.
pub(super) const UNLIMITED_DEPTH: usize = usize::MAX;

/// The progress of the stop signal through the processes of one run of a command.
#[derive(Default)]
pub(super) struct StopSignalSequencer {
    signalled: BTreeSet<Pid>,
    /// When each child of a signalled shell is due.
    shell_children: BTreeMap<Pid, Moment>,
}

impl StopSignalSequencer {
    /// Returns the processes that have to be signalled now. All down to `max_depth` are due at once.
    /// `processes` lists parents before their children.
    pub(super) fn take_processes_to_signal(
        &mut self,
        processes: &[Descendant],
        max_depth: usize,
        kill_at: Moment,
        now: Moment,
    ) -> Vec<Descendant> {
        let halfway = now.plus(kill_at.observer_elapsed(now) / 2);
        let mut due = Vec::new();
        let mut shells = Vec::new();

        for process in processes {
            let has_waited = self.shell_children.get(&process.pid).is_some_and(|at| !now.is_before(*at));
            let is_due = process.tree_depth <= max_depth || has_waited;
            if is_due && self.signalled.insert(process.pid) {
                due.push(*process);
            } else if shells.iter().any(|shell| process.is_child_of(shell)) {
                self.shell_children.entry(process.pid).or_insert(halfway);
            } else {
                continue;
            }
            // A shell whose wait is over may have got a forwarded signal, and be running its trap.
            if !has_waited && max_depth < UNLIMITED_DEPTH && process.is_shell() {
                shells.push(*process);
            }
        }

        due
    }
}
