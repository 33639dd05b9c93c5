//! Runs a command while this candidate leads, and proves that it has stopped.
//!
//! Promise: the command starts only before `soft`. It is asked to stop at `soft`, and when leadership is lost or
//! resigned. At `hard`, or when the drain timeout is over, it is killed with all its descendants. The gate reports
//! "closed" only when the kernel says that no descendant is left. None of this waits for the election's task: this
//! thread knows the claim and the time.
//!
//! The thread lives as long as the process, because the kernel kills the command when the thread that started it ends.

mod checks;
mod cleanup;
mod command_exit;
mod kill_deadline;
mod lease;
mod leftovers;
mod min_hold;
mod outer_leases;
mod plan;
mod policy;
mod priority;
mod promotable;
mod report;
mod restart;
mod rights;
mod roles;
mod term;
mod work;

use std::io::{self, IsTerminal};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::alarm::Alarm;
use quorate_host::clock;
use quorate_proto::{Moment, Term};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::children::{Child, Children};
use super::fence::Fence;
use super::signal_forwarding::{Forwards, stops_standby};
use super::{
    COMMAND_QUEUE_CAPACITY, Election, Gate, GateCommand, GateKind, Leadership, LeaseName, thread, threaded,
};
use crate::guardian::{DeadlineSender, Isolation, Task, namespace_command, work_command};
use crate::processes::ProcessExit;
use priority::WorkPriority;
use work::ProcessTree;

pub use super::signal_forwarding::FORWARDED;
pub use outer_leases::OuterLeases;
pub(super) use plan::set_environment;
pub use plan::{Acquire, CommandPlan, ELECTION, Environment, OnExit, OnLost};
pub use policy::Backoffs;
pub use report::Report;
pub use roles::Roles;

/// Why `exec` ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExecOutcome {
    /// It was asked to end, and there is no exit code of a command.
    ShutDown,
    /// The command ended, and `exec` ends with its exit code.
    Command(ProcessExit),
    /// The work has failed, and `exec` ends with this code.
    Failed(u8),
    /// Not elected in time.
    NotElected(Obstacle),
    /// Leadership was lost, and `--on-lost` or the watchdog ends the process then; or a handover has stopped a job.
    Lost,
}

/// Why a candidate was not elected in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// Another candidate or client holds the lease.
    Holder,
    /// The `exec` whose command has started this one holds the lease, so the wait would never end.
    Itself,
    /// Fewer than a quorum of voters respond.
    NoQuorum,
    /// Anything else, such as a pause: nobody is known to do the work.
    Other,
}

/// Starts the runner. Returns the gate, and a receiver for the outcome, which is sent when no command runs any more.
///
/// The election must have got [`CommandPlan::first_reports`]. `shutdown` is cancelled when the process must end; the
/// runner cancels it, too.
///
/// # Errors
///
/// The system refuses a thread, a signal handler or a timer.
pub fn start(
    plan: CommandPlan,
    election: Box<dyn Election>,
    shutdown: CancellationToken,
    deadline_sender: DeadlineSender,
) -> io::Result<(Box<dyn Gate>, oneshot::Receiver<ExecOutcome>)> {
    let (gate_commands, receiver) = mpsc::channel(COMMAND_QUEUE_CAPACITY);
    let (decided, outcome) = oneshot::channel();
    let begin = move || Runner::new(plan, election, shutdown, deadline_sender, receiver, decided);
    thread::start("quorate-work", begin, |runtime, runner| runtime.block_on(runner.run()))?;
    Ok((threaded(GateKind::Command, move |order| drop(gate_commands.try_send(order)), None), outcome))
}

struct Runner {
    plan: CommandPlan,
    election: Rc<dyn Election>,
    /// That of the present or the last term.
    leadership: Arc<dyn Leadership>,
    shutdown: CancellationToken,
    gate_commands: mpsc::Receiver<GateCommand>,
    forwards: Forwards,
    children: Children,
    fence: Fence,
    priority: WorkPriority,
    alarm: Alarm,
    /// When the pause after the last failure ends.
    failed_until: Moment,
    /// Whether the command has been started for any term.
    has_started: bool,
    /// Set once the process is to end.
    outcome: Option<ExecOutcome>,
    /// Until the outcome has been sent.
    decided: Option<oneshot::Sender<ExecOutcome>>,
}

impl Runner {
    fn new(
        plan: CommandPlan,
        election: Box<dyn Election>,
        shutdown: CancellationToken,
        deadline_sender: DeadlineSender,
        gate_commands: mpsc::Receiver<GateCommand>,
        decided: oneshot::Sender<ExecOutcome>,
    ) -> io::Result<Self> {
        Ok(Self {
            children: Children::new()?,
            fence: Fence::new(plan.watchdog, deadline_sender)?,
            priority: WorkPriority::default(),
            alarm: Alarm::new()?,
            forwards: Forwards::new()?,
            failed_until: Moment::default(),
            has_started: false,
            outcome: None,
            decided: Some(decided),
            plan,
            leadership: election.leadership(),
            election: election.into(),
            shutdown,
            gate_commands,
        })
    }

    /// Runs until the election has ended.
    async fn run(mut self) {
        if let Some(roles) = self.plan.roles.clone() {
            self.run_promotable(&roles).await;
        } else {
            let begun = clock::now().at;
            while let Some(term) = self.stand_by().await {
                if !self.has_started {
                    let waited = clock::now().at.observer_elapsed(begun);
                    self.plan.hold_at_least = self.plan.acquire.hold_after(waited, self.plan.hold_at_least);
                }
                self.lead(term).await;
            }
        }
        self.end(ExecOutcome::ShutDown);
        self.send_outcome();
    }

    /// Waits until this candidate leads; no command runs meanwhile. `None`: the election has ended.
    async fn stand_by(&mut self) -> Option<Term> {
        let mut given_up = self.election.acquire_failure(self.plan.acquire, self.plan.hold_at_least);
        loop {
            let is_campaigning = self.outcome.is_none() && !self.shutdown.is_cancelled();
            tokio::select! {
                biased;
                order = self.gate_commands.recv() => match order? {
                    GateCommand::Open(term) if is_campaigning => {
                        self.leadership = self.election.leadership();
                        return Some(term);
                    }
                    // `Close` follows at once.
                    GateCommand::Open(term) => tracing::debug!(election = self.leadership.election(), term,
                        "not starting the work: the process is ending"),
                    GateCommand::Close(_, done) => drop(done.send(())),
                },
                () = self.children.changed() => drop(self.children.reap()),
                signal = self.forwards.next() => if stops_standby(signal) { self.end_without_command(signal) },
                obstacle = &mut given_up, if is_campaigning => {
                    // After a start here, the leader is not proof that another host does this run.
                    let is_first = !self.has_started || obstacle != Obstacle::Holder;
                    self.end(ExecOutcome::NotElected(if is_first { obstacle } else { Obstacle::Other }));
                }
            }
        }
    }

    /// Starts the command for a term, or for none.
    fn start_command(&mut self, term: Option<Term>) -> io::Result<Child> {
        let task = &Task { nice: self.priority.for_start(self.plan.task.nice), ..self.plan.task.clone() };
        match self.plan.isolation {
            Isolation::Group => self.children.starter().start(self.prepare(work_command(task), term)),
            Isolation::Namespace => {
                let (exit_code, inherited) = io::pipe()?;
                let command = self.prepare(namespace_command(task, &inherited)?, term);
                self.children.start_keeper(command, exit_code)
            }
        }
    }

    fn prepare(&self, mut command: Command, term: Option<Term>) -> Command {
        command.process_group(0);
        set_environment(&mut command, &self.environment(term));
        if io::stdin().is_terminal() {
            // A terminal stops a background process group that reads from it.
            command.stdin(Stdio::null());
        }
        command
    }

    /// Variables that the command gets, and those that it must not inherit.
    fn environment(&self, term: Option<Term>) -> Environment {
        let mut environment = self.plan.environment.clone();
        let LeaseName { election, slot, label } = self.leadership.lease_name();
        environment.push(("QUORATE_ELECTION".to_owned(), Some(election.into())));
        environment.push(("QUORATE_SLOT".to_owned(), Some(slot.to_string().into())));
        environment.extend(term.map(|term| outer_leases::variable(&label, term)));
        environment.push(("QUORATE_TERM".to_owned(), term.map(|term| term.to_string().into())));
        environment
    }

    fn report(&self, report: Report) {
        self.election.report(report);
    }

    /// Ends the leadership, once, if killed processes do not exit. Otherwise they would keep the lease without limit.
    fn resign_if_stuck(&mut self, work: &mut ProcessTree, now: Moment) {
        if work.becomes_stuck(now) {
            tracing::debug!(
                election = self.leadership.election(),
                term = work.term,
                "handing over: killed processes have not exited"
            );
            self.hand_over(Duration::ZERO, false);
        }
    }

    fn end_without_command(&mut self, signal: Signal) {
        tracing::info!(signal = signal.as_str(), "shutting down");
        self.end(ExecOutcome::ShutDown);
    }

    fn end(&mut self, outcome: ExecOutcome) {
        if self.outcome.is_none() {
            self.outcome = Some(outcome);
            tracing::debug!(
                election = self.leadership.election(),
                ?outcome,
                "the command is not started again"
            );
        }
        // A command that runs on every candidate still has to be stopped.
        if self.plan.roles.is_none() {
            self.send_outcome();
        }
        self.shutdown.cancel();
    }

    fn send_outcome(&mut self) {
        if let (Some(decided), Some(outcome)) = (self.decided.take(), self.outcome) {
            // The receiver may be gone.
            let _ = decided.send(outcome);
        }
    }
}
