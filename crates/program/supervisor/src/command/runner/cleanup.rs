//! Runs `--demote` while the command does not run: after its end, and before its first start.
//!
//! A promotion may leave something on the host that outlives the command, such as a floating address. A
//! killed `exec` cannot demote, and the next `exec` cannot detect the missed demotion, so every `exec` begins
//! with a demotion.
//!
//! Promise: the command is neither started nor promoted while this demotion runs, and the candidate does not
//! campaign. A failure is only logged, because there is no process left to kill.

use nix::sys::signal::{Signal, killpg};
use quorate_host::clock;
use quorate_proto::{Moment, Term};
use tokio::sync::oneshot;

use super::Transition;
use super::roles::RoleHooks;
use super::spawner::Spawner;
use crate::command::children::Child;
use crate::guardian::CommandSpec;

/// The value of `QUORATE_TERM` for the `--demote` that runs when `exec` starts. It is smaller than every real
/// term.
pub(super) const NO_TERM: Term = 0;

/// The exit codes of `sh` for a program that it may not execute, and for one that it does not find.
const NOT_RUNNABLE_EXIT_CODES: [u8; 2] = [126, 127];

/// A run of `--demote` while the command is not running.
pub(super) struct CleanupDemotion {
    election: String,
    child: Child,
    term: Term,
    /// When the demotion is killed.
    pub(super) kill_deadline: Moment,
    /// The senders that tell the election, once the demotion has ended, that the lease may be released;
    /// `None` if no release waits for this demotion.
    pub(super) close_confirmations: Option<Vec<oneshot::Sender<()>>>,
    /// A term that was won during the demotion, by a campaign that had started earlier.
    pub(super) pending_term: Option<Term>,
}

impl CleanupDemotion {
    /// Starts the demotion. `drain_deadline` is the end of the drain timeout, if the shutdown has begun.
    pub(super) fn start(
        election: String,
        task: &CommandSpec,
        roles: &RoleHooks,
        spawner: &Spawner,
        term: Term,
        drain_deadline: Option<Moment>,
    ) -> Option<Self> {
        if term == NO_TERM {
            tracing::info!(%election, "running --demote before the command starts: an earlier exec may have been killed");
        } else {
            tracing::info!(%election, term, "running --demote: the command has ended without a demotion");
        }

        let now = clock::now().at;
        let kill_deadline =
            drain_deadline.unwrap_or(now.plus(task.drain_timeout)).latest(now.plus(task.stop_grace));
        match spawner.start_role_hook(&roles.demote, term) {
            Ok(child) => Some(Self {
                election,
                child,
                term,
                kill_deadline,
                close_confirmations: None,
                pending_term: None,
            }),
            Err(error) => {
                tracing::error!(%election, term, %error,
                    "--demote cannot be started: check that nothing of a promotion is left on this host");
                None
            }
        }
    }

    /// Returns whether the demotion has exited or was killed at its deadline. If so, tells a waiting election
    /// that the work has stopped.
    pub(super) fn poll(&mut self, now: Moment) -> bool {
        let election = &self.election;
        let term = self.term;
        match self.child.ended.try_recv().map(|ended| ended.code) {
            Ok(0) => tracing::info!(%election, term, "--demote has succeeded"),
            Ok(code) if NOT_RUNNABLE_EXIT_CODES.contains(&code) => tracing::warn!(%election, term, code,
                "--demote failed because sh cannot find or execute a program in it: check its path and permissions, and \
                 that nothing of a promotion is left on this host"),
            Ok(code) => tracing::warn!(%election, term, code,
                "--demote failed while the command was not running: check that nothing of a promotion is left on this \
                 host, and let --demote exit with 0 if there is nothing to undo"),
            Err(_) if now.is_before(self.kill_deadline) => return false,
            Err(_) => {
                // The child has not been reaped, so its PID cannot have been reused.
                let _ = killpg(self.child.pid, Signal::SIGKILL);
                tracing::error!(%election, term,
                    "--demote was killed after timing.drainTimeout: check that nothing of a promotion is left on this \
                     host, and do not let --demote wait for a command that is not running");
            }
        }

        for done in self.close_confirmations.take().into_iter().flatten() {
            // Sending fails only if the election no longer waits for the work to stop.
            let _ = done.send(());
        }
        true
    }

    /// Records an `Open` or `Close` message from the election, to be acted on after the demotion.
    pub(super) fn apply_transition(&mut self, transition: Option<Transition>) {
        self.pending_term = None;
        match (transition, &mut self.close_confirmations) {
            (Some(Transition::Open(term)), _) => self.pending_term = Some(term),
            (Some(Transition::Close(_, done)), Some(close_confirmations)) => close_confirmations.push(done),
            // Sending fails only if the election no longer waits for the work to stop.
            (Some(Transition::Close(_, done)), None) => drop(done.send(())),
            (None, _) => {}
        }
    }
}
