//! `exec` for a set: what the commands of all its elections share.
//!
//! Each election has a gate and a task (`child`), which cost no process, thread or descriptor while no command runs.
//! The tasks run on the main thread: the elections' thread must not start processes, which would inherit its priority.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use anyhow::Context;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_agent::AgentExtension;
use quorate_config::Log;
use quorate_host::clock;
use quorate_proto::Moment;
use quorate_supervisor::gate::runner::{CommandPlan, RunnerContext};
use quorate_supervisor::gate::{Forwards, may_stop_command, stops_standby};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::ExecArguments;
use super::child::ElectionCommand;
use crate::cli::Exit;

/// What has no meaning for a set, as a sentence.
pub(super) fn refusal(arguments: &ExecArguments) -> Option<&'static str> {
    arguments.acquire_timeout.map(|_| {
        "--acquire-timeout: it is for one election, and several are given. A process of a set leaves the elections \
         outside of its share to others, so not being elected is no reason to give up. Start one exec for each job"
    })
}

/// The gates of the elections, and the task that watches their commands. Must be called within the main runtime.
pub(super) fn extension(
    plan: CommandPlan,
    log: Log,
    shutdown: CancellationToken,
) -> anyhow::Result<AgentExtension<'static>> {
    let forwards = Forwards::new().context("cannot listen for signals")?;
    let commands = Arc::new(Commands {
        plan,
        log,
        shutdown,
        guardians: watch::Sender::default(),
        signalled: Mutex::default(),
        exit: OnceLock::new(),
    });
    // Holds at most one entry for each election.
    let (sender, added) = mpsc::unbounded_channel();
    let companion = Box::pin(Arc::clone(&commands).supervise(added, forwards));
    let gates = Box::new(move |context: RunnerContext| {
        let (gate, command) = ElectionCommand::new(Arc::clone(&commands), context);
        // Without the receiver the process is ending, and no gate opens.
        let _ = sender.send(command);
        Ok(vec![gate])
    });
    Ok(AgentExtension { gates, companion, outlasts: true })
}

pub(super) struct Commands {
    /// With `{election}` in place of the name.
    pub(super) plan: CommandPlan,
    pub(super) log: Log,
    pub(super) shutdown: CancellationToken,
    /// The guardians of the children that have not been reaped, each with its election.
    pub(super) guardians: watch::Sender<BTreeMap<Pid, String>>,
    /// When a signal that may stop a command was last forwarded, and to which guardians.
    signalled: Mutex<Option<(Moment, BTreeSet<Pid>)>>,
    /// Set by the first command that ends the process.
    exit: OnceLock<Exit>,
}

impl Commands {
    /// Runs the task of each election, and forwards signals. Returns when the process ends and no task is left.
    async fn supervise(
        self: Arc<Self>,
        mut added: mpsc::UnboundedReceiver<ElectionCommand>,
        mut forwards: Forwards,
    ) -> anyhow::Result<Exit> {
        let mut tasks = JoinSet::new();
        loop {
            tokio::select! {
                biased;
                Some(command) = added.recv() => drop(tasks.spawn(command.run())),
                Some(ended) = tasks.join_next() => ended.context("the task of a command failed")?,
                signal = forwards.next() => self.forward(signal),
                () = self.shutdown.cancelled(), if tasks.is_empty() => {
                    return Ok(self.exit.get().copied().unwrap_or(Exit::Success));
                }
            }
        }
    }

    /// Forwards a signal to every command. If none runs, the signal may end this process.
    fn forward(&self, signal: Signal) {
        let guardians: BTreeSet<Pid> = self.guardians.borrow().keys().copied().collect();
        for &guardian in &guardians {
            // The guardian may have ended.
            let _ = kill(guardian, signal);
        }
        if guardians.is_empty() && stops_standby(signal) {
            tracing::info!(signal = signal.as_str(), "shutting down");
            self.shutdown.cancel();
        } else if !guardians.is_empty() && may_stop_command(signal) {
            *self.signalled.lock().unwrap_or_else(PoisonError::into_inner) =
                Some((clock::now().at, guardians));
        }
    }

    /// Whether a forwarded signal has ended all commands. Then it was meant to end this process, too, and not to reload.
    pub(super) fn all_exited_after_signal(&self) -> bool {
        let guardians = self.guardians.borrow();
        self.signalled.lock().unwrap_or_else(PoisonError::into_inner).as_ref().is_some_and(
            |(at, signalled)| {
                clock::now().at.observer_elapsed(*at) < self.plan.task.drain_timeout
                    && !signalled.iter().any(|guardian| guardians.contains_key(guardian))
            },
        )
    }

    /// Ends the process because of this election, unless it is ending already.
    pub(super) fn end_process(&self, election: &str, exit: Exit, option: &str) {
        if !self.shutdown.is_cancelled() {
            tracing::info!(election, option, "shutting down: the command of one election ends exec");
            self.exit.get_or_init(|| exit);
            self.shutdown.cancel();
        }
    }
}
