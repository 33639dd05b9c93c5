//! Decides when each process that a command has left behind gets the stop signal. No process gets it twice.
//!
//! A parent may forward the signal, or let its tasks finish, so the signal goes from the top down:
//!
//! 1. A process whose parent has exited gets the signal at once.
//! 2. The children that a shell had when it was signalled get theirs halfway to the kill. The shell may have put
//!    its trap off until they end. Later children are the trap's own commands, and are left to finish.
//! 3. All others get the signal at the *last call*, shortly before the kill.

use std::collections::{BTreeMap, BTreeSet};

use nix::unistd::Pid;
use quorate_proto::Moment;

use crate::processes::Descendant;

/// The generation down to which the last call reaches.
pub(super) const ALL_GENERATIONS: usize = usize::MAX;

/// The progress of the stop signal through the processes of one run of a command.
#[derive(Default)]
pub(super) struct StopOrder {
    signalled: BTreeSet<Pid>,
    /// When each child of a signalled shell is due.
    shell_children: BTreeMap<Pid, Moment>,
}

impl StopOrder {
    /// Returns the processes that have to be signalled now. All down to `last_generation` are due at once.
    pub(super) fn take_due(
        &mut self,
        processes: &[Descendant],
        last_generation: usize,
        kill_at: Moment,
        now: Moment,
    ) -> Vec<Descendant> {
        let halfway = now.plus(kill_at.observer_elapsed(now) / 2);
        let mut due = Vec::new();
        for process in processes {
            let scheduled = self.shell_children.get(&process.pid).copied();
            let is_due =
                process.generation <= last_generation || scheduled.is_some_and(|at| !now.is_before(at));
            if !is_due || !self.signalled.insert(process.pid) {
                continue;
            }
            due.push(*process);
            if last_generation < ALL_GENERATIONS && process.is_shell() {
                // Nested scripts share one wait, so that the worker's time does not depend on their number.
                let at = scheduled.unwrap_or(halfway);
                let children = processes.iter().filter(|child| child.is_child_of(process));
                self.shell_children.extend(children.map(|child| (child.pid, at)));
            }
        }
        due
    }
}
