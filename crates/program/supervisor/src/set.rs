//! One command for each election of a set, each in a child process with a guardian and a runner of its own.
//!
//! Each election has an activity and a task (`child`), which cost no process, thread or descriptor while no
//! command runs. The tasks run on the main thread: the elections' thread must not start processes, which
//! would inherit its priority.

mod check_turns;
mod child;
mod link;
mod parent_relay;
mod relayed;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::Moment;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

use self::check_turns::TurnQueue;
use self::child::ElectionCommand;
pub use self::parent_relay::{ParentRelayError, follow_parent};
use crate::activity::Activity;
use crate::command::runner::{CommandPlan, CpuQuotaScan, ExecOutcome};
use crate::command::{Election, ForwardedSignals, may_stop_command, stops_standby};

/// How to run the command of each election.
pub struct SetPlan {
    /// The plan for every command, with the placeholder `{election}` for the election's name.
    pub command: CommandPlan,
    /// Time between killing a command and the end of its lease.
    pub fence_margin: Duration,
    /// Builds the child process for the named election. The child must call [`follow_parent`] under a
    /// guardian (a supervising parent process).
    pub child: Box<dyn Fn(&str) -> Command + Send + Sync>,
}

/// Runs one command for each election of a set. Elections are added as they begin.
pub struct CommandSet {
    shared: Arc<SharedState>,
    /// Passes new elections to the supervising future. The unbounded channel holds at most one entry per
    /// election.
    new_command_sender: mpsc::UnboundedSender<ElectionCommand>,
}

impl CommandSet {
    /// Creates the set, and the future that runs its commands. The future completes after `shutdown`, when no
    /// command is left, and fails if the task of a command has panicked. Must be called within the main
    /// runtime.
    ///
    /// # Errors
    ///
    /// The system refuses a signal handler.
    pub fn new(
        plan: SetPlan,
        shutdown: CancellationToken,
    ) -> io::Result<(Self, impl Future<Output = Result<ExecOutcome, JoinError>>)> {
        let forwarded_signals = ForwardedSignals::new()?;
        let shared = Arc::new(SharedState {
            plan,
            // Raise the limit of open files, because each running command costs this process two descriptors.
            open_files_limit: crate::processes::replace_open_files_limit(None),
            shutdown,
            guardians: watch::Sender::default(),
            signalled_guardians: Mutex::default(),
            quota_scan: Mutex::default(),
            check_turns: TurnQueue::new(),
            outcome: OnceLock::new(),
        });
        let (new_command_sender, receiver) = mpsc::unbounded_channel();
        let supervising = Arc::clone(&shared).supervise(receiver, forwarded_signals);
        Ok((Self { shared, new_command_sender }, supervising))
    }

    /// Adds an election, and returns the handle with which the election starts and stops its command. The
    /// election must not have begun, and must have received [`CommandPlan::initial_reports`].
    #[must_use]
    pub fn add(&self, election: Box<dyn Election>) -> Box<dyn Activity> {
        let (activity, command) = ElectionCommand::new(Arc::clone(&self.shared), election);
        // Sending fails only while `exec` shuts down, and then no command is started anyway.
        let _ = self.new_command_sender.send(command);
        activity
    }
}

/// What the tasks of all elections share.
struct SharedState {
    plan: SetPlan,
    /// The soft limit of open files that this process was started with.
    open_files_limit: Option<u64>,
    shutdown: CancellationToken,
    /// The PIDs of the unreaped child processes, each with the election whose command it supervises.
    guardians: watch::Sender<BTreeMap<Pid, String>>,
    /// When a signal that may stop a command was last forwarded, and to which child processes.
    signalled_guardians: Mutex<Option<(Moment, BTreeSet<Pid>)>>,
    quota_scan: Mutex<CpuQuotaScan>,
    check_turns: TurnQueue,
    /// The outcome of `exec`, set by the first command that makes `exec` exit.
    outcome: OnceLock<ExecOutcome>,
}

impl SharedState {
    /// Runs the task of each election, and forwards signals. Returns when `exec` shuts down and no task is
    /// left.
    async fn supervise(
        self: Arc<Self>,
        mut new_command_sender: mpsc::UnboundedReceiver<ElectionCommand>,
        mut forwarded_signals: ForwardedSignals,
    ) -> Result<ExecOutcome, JoinError> {
        let mut tasks = JoinSet::new();
        loop {
            tokio::select! {
                biased;
                Some(command) = new_command_sender.recv() => drop(tasks.spawn(command.run())),
                Some(ended) = tasks.join_next() => ended?,
                signal = forwarded_signals.next() => self.forward(signal),
                () = self.shutdown.cancelled(), if tasks.is_empty() => {
                    return Ok(self.outcome.get().copied().unwrap_or(ExecOutcome::ShutDown));
                }
            }
        }
    }

    fn has_exclusive_quota(&self) -> bool {
        self.quota_scan.lock().is_quota_exclusive()
    }

    /// Forwards a signal to every command. If none runs, the signal may end this process.
    fn forward(&self, signal: Signal) {
        let guardians: BTreeSet<Pid> = self.guardians.borrow().keys().copied().collect();
        for &guardian in &guardians {
            // Ignore errors, because the guardian may have exited.
            let _ = kill(guardian, signal);
        }
        if guardians.is_empty() && stops_standby(signal) {
            tracing::info!(signal = signal.as_str(), "shutting down");
            self.shutdown.cancel();
        } else if !guardians.is_empty() && may_stop_command(signal) {
            *self.signalled_guardians.lock() = Some((clock::now().at, guardians));
        }
    }

    /// Whether all commands have exited after a forwarded signal. If so, the signal meant shutdown and not
    /// reload, and applies to this process, too.
    fn all_exited_after_signal(&self) -> bool {
        let guardians = self.guardians.borrow();
        self.signalled_guardians.lock().as_ref().is_some_and(|(at, signalled_guardians)| {
            clock::now().at.observer_elapsed(*at) < self.plan.command.task.drain_timeout
                && !signalled_guardians.iter().any(|guardian| guardians.contains_key(guardian))
        })
    }

    /// Shuts `exec` down because of this election's command, unless a shutdown has already begun.
    fn shut_down(&self, election: &str, outcome: ExecOutcome, option: &str) {
        if !self.shutdown.is_cancelled() {
            tracing::info!(election, option, "shutting down: the command of one election ends exec");
            self.outcome.get_or_init(|| outcome);
            self.shutdown.cancel();
        }
    }
}
