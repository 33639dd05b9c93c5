//! Runs a command while this candidate leads, and proves that it has stopped.
//!
//! Promise: the command starts only before `soft`. It is asked to stop at `soft`, and when leadership is lost or
//! resigned. At `hard`, or when the drain timeout is over, it is killed with all its descendants. The gate reports
//! "closed" only when the kernel says that no descendant is left. None of this waits for the election's task: this
//! thread knows the claim and the time.
//!
//! The thread lives as long as the process, because the kernel kills the command when the thread that started it ends.

mod acquire;
mod checks;
mod cleanup;
mod ending;
mod keeping;
mod leading;
mod lease;
mod nesting;
mod plan;
mod policy;
mod promotable;
mod report;
mod roles;
mod slots;
mod stopping;
mod work;

use std::io::{self, IsTerminal};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_proto::{Moment, Term};
use quorate_redis::without_slot;
use quorate_runtime::{Alarm, CandidateControl, ElectionHandle, MetricsSink, Resigner};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::children::Children;
use super::fence::Fence;
use super::signal_forwarding::{Forwards, stops_standby};
use super::{Gate, GateCommand, GateKind, ORDERS_WAITING, thread, threaded};
use crate::guardian::{DeadlineSender, work_command};
use crate::processes::ProcessExit;
use work::ProcessTree;

pub use super::signal_forwarding::FORWARDED;
pub use acquire::{Acquire, Obstacle};
pub(super) use plan::set_environment;
pub use plan::{CommandPlan, ELECTION, Environment, OnExit, OnLost};
pub use policy::Backoffs;
pub use report::Report;
pub use roles::Roles;
pub use slots::{Slots, SlotsBuilder};

/// What a runner depends on.
pub struct RunnerContext {
    /// The leadership to follow.
    pub handle: ElectionHandle,
    /// Hands leadership over.
    pub resigner: Resigner,
    /// Says whether to campaign.
    pub control: CandidateControl,
    /// Counts events.
    pub metrics_sink: Arc<dyn MetricsSink>,
    /// Cancelled when the process must end. The runner cancels it, too.
    pub shutdown: CancellationToken,
}

impl RunnerContext {
    /// Notes that the election runs this command. To be called before the election begins.
    pub fn expect_command(&self, plan: &CommandPlan) {
        self.handle.expect_work();
        if plan.roles.is_some() {
            // Here, because the election may begin before the runner has started the first demotion.
            self.apply(Report::Preparing(true));
        }
        plan.first_report().into_iter().for_each(|report| self.apply(report));
    }
}

/// All that a runner knows of its election.
pub struct ElectionLink {
    /// The lease to follow.
    pub handle: ElectionHandle,
    /// Cancelled when the process must end. The runner cancels it, too.
    pub shutdown: CancellationToken,
    /// Passes a report to the election. Must not block.
    pub reporter: Box<dyn Fn(Report) + Send>,
    /// With `--limit`: all slots. The lease to follow is then that of the slot that was won.
    pub slots: Option<Slots>,
}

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

/// Starts the runner. Returns the gate, and a receiver for the outcome, which is sent when no command runs any more.
///
/// # Errors
///
/// The system refuses a thread, a signal handler or a timer.
pub fn start(
    plan: CommandPlan,
    context: RunnerContext,
    deadline_sender: DeadlineSender,
) -> io::Result<(Box<dyn Gate>, oneshot::Receiver<ExecOutcome>)> {
    context.expect_command(&plan);
    let (handle, shutdown) = (context.handle.clone(), context.shutdown.clone());
    let link = ElectionLink {
        handle,
        shutdown,
        reporter: Box::new(move |report| context.apply(report)),
        slots: None,
    };
    start_linked(plan, link, deadline_sender)
}

/// Like [`start`], for an election that may run in another process.
///
/// # Errors
///
/// The same as those of [`start`].
pub fn start_linked(
    plan: CommandPlan,
    link: ElectionLink,
    deadline_sender: DeadlineSender,
) -> io::Result<(Box<dyn Gate>, oneshot::Receiver<ExecOutcome>)> {
    let (orders, receiver) = mpsc::channel(ORDERS_WAITING);
    let (decided, outcome) = oneshot::channel();
    let begin = move || Runner::new(plan, link, deadline_sender, receiver, decided);
    thread::start("quorate-work", begin, |runtime, runner| runtime.block_on(runner.run()))?;
    Ok((threaded(GateKind::Command, move |order| drop(orders.try_send(order)), None), outcome))
}

struct Runner {
    plan: CommandPlan,
    handle: ElectionHandle,
    reporter: Rc<dyn Fn(Report) + Send>,
    slots: Option<Slots>,
    shutdown: CancellationToken,
    orders: mpsc::Receiver<GateCommand>,
    forwards: Forwards,
    children: Children,
    fence: Fence,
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
        link: ElectionLink,
        deadline_sender: DeadlineSender,
        orders: mpsc::Receiver<GateCommand>,
        decided: oneshot::Sender<ExecOutcome>,
    ) -> io::Result<Self> {
        let ElectionLink { handle, shutdown, reporter, slots } = link;
        Ok(Self {
            children: Children::new()?,
            fence: Fence::new(plan.watchdog, deadline_sender)?,
            alarm: Alarm::new()?,
            forwards: Forwards::new()?,
            failed_until: Moment::default(),
            has_started: false,
            outcome: None,
            decided: Some(decided),
            plan,
            handle,
            reporter: reporter.into(),
            slots,
            shutdown,
            orders,
        })
    }

    /// Runs until the election has ended.
    async fn run(mut self) {
        if let Some(roles) = self.plan.roles.clone() {
            self.run_promotable(&roles).await;
        } else {
            while let Some(term) = self.stand_by().await {
                self.lead(term).await;
            }
        }
        self.end(ExecOutcome::ShutDown);
        self.send_outcome();
    }

    /// Waits until this candidate leads; no command runs meanwhile. `None`: the election has ended.
    async fn stand_by(&mut self) -> Option<Term> {
        let CommandPlan { acquire, hold_at_least, .. } = self.plan;
        let handles = self.slots.as_ref().map_or_else(|| vec![self.handle.clone()], Slots::handles);
        let mut given_up = Box::pin(acquire::given_up(acquire, hold_at_least, handles));
        loop {
            let is_campaigning = self.outcome.is_none() && !self.shutdown.is_cancelled();
            tokio::select! {
                biased;
                order = self.orders.recv() => match order? {
                    GateCommand::Open(term) if is_campaigning => {
                        if let Some(slots) = &self.slots {
                            self.handle = slots.won().1;
                        }
                        return Some(term);
                    }
                    // `Close` follows at once.
                    GateCommand::Open(_) => {}
                    GateCommand::Close(_, done) => drop(done.send(())),
                },
                () = self.children.changed() => drop(self.children.reap()),
                signal = self.forwards.next() => if stops_standby(signal) { self.end_without_command(signal) },
                obstacle = &mut given_up, if is_campaigning => {
                    // After a start here, the leader is no proof that another host does this run.
                    let is_first = !self.has_started || obstacle != Obstacle::Holder;
                    self.end(ExecOutcome::NotElected(if is_first { obstacle } else { Obstacle::Other }));
                }
            }
        }
    }

    /// The command for a term, or for none, ready to start.
    fn command(&self, term: Option<Term>) -> Command {
        let mut command = work_command(self.plan.isolation, &self.plan.task);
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
        let election = &self.handle.candidate_info().election;
        let (name, slot) = (without_slot(election), self.slots.as_ref().map_or(0, |slots| slots.won().0));
        environment.push(("QUORATE_ELECTION".to_owned(), Some(name.into())));
        environment.push(("QUORATE_SLOT".to_owned(), Some(slot.to_string().into())));
        environment.extend(term.map(|term| nesting::variable(election, term)));
        environment.push(("QUORATE_TERM".to_owned(), term.map(|term| term.to_string().into())));
        environment
    }

    fn report(&self, report: Report) {
        (self.reporter)(report);
    }

    /// Ends the leadership, once, if killed processes do not exit. Otherwise they would keep the lease without limit.
    fn resign_if_stuck(&mut self, work: &mut ProcessTree, now: Moment) {
        if work.becomes_stuck(now) {
            self.hand_over(Duration::ZERO, false);
        }
    }

    fn end_without_command(&mut self, signal: Signal) {
        tracing::info!(signal = signal.as_str(), "shutting down");
        self.end(ExecOutcome::ShutDown);
    }

    fn end(&mut self, outcome: ExecOutcome) {
        self.outcome.get_or_insert(outcome);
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
