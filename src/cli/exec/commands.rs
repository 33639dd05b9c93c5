//! `exec` for several elections: one command for each that this process leads.
//!
//! Each command has a child process of its own (`follow`), which ends after all processes that the command had started.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::lease::{LeaseSender, LeaseUpdate};
use super::{ExecArguments, WhenExited, WhenLost, choose_isolation, reachable, stops, watchdog};
use crate::cli::agent::{AgentContext, AgentExtension};
use crate::cli::http_server::TakenPort;
use crate::cli::{Exit, Supervision, agent, fences};
use crate::clock;
use crate::config::{Config, Loaded};
use crate::core::{Cooldown, EndReason, Moment, Term};
use crate::election::{ElectionHandle, Fact, MetricsSink, Resigner, WorkEnd};
use crate::gate::runner::{HANDED_ON, RunnerContext};
use crate::gate::{
    Forwards, GateCommand, GateKind, ORDERS_WAITING, may_stop_command, stops_standby, threaded,
};
use crate::guardian::led_command;

/// What is impossible for several elections, as a sentence.
pub(super) fn refusal(config: &Config, arguments: &ExecArguments) -> Option<&'static str> {
    let is_given = [
        (
            arguments.on_exit != WhenExited::Release,
            "--on-exit: for several elections only release is possible",
        ),
        (
            arguments.on_lost == Some(WhenLost::Exit),
            "--on-lost: for several elections only restandby is possible",
        ),
        (
            arguments.acquire_timeout.is_some(),
            "--acquire-timeout: it is for one election, and several are given",
        ),
        (
            !arguments.hold_at_least.is_zero(),
            "--hold-at-least: it is for one election, and several are given",
        ),
        (
            arguments.health.is_given(),
            "--health-http and --health-cmd: they are for one election, and several are given",
        ),
        (
            arguments.roles.roles().is_some(),
            "--promote and --demote: they are for one election, and several are given",
        ),
        (
            // The child process of each command reads the configuration again.
            arguments.config.pipe().is_some(),
            "the configuration cannot be a pipe for several elections: write it to a file",
        ),
    ];
    let refused = is_given.into_iter().find_map(|(is_given, sentence)| is_given.then_some(sentence));
    refused.or_else(|| agent::refusal(config))
}

pub(super) fn execute(
    loaded: Loaded,
    arguments: &ExecArguments,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    let (deadline_sender, stops) = supervision.begin(&stops(), &HANDED_ON)?;
    let isolation = choose_isolation(arguments.pid_namespace)?;
    let (config, _written_at_the_end) = agent::begin(loaded)?;
    fences::log_protections(&config.election, watchdog(&config), isolation, &deadline_sender);
    agent::campaign(
        &config,
        TakenPort::Replace,
        stops,
        false,
        |AgentContext { address, directory, shutdown }| {
            let commands = Arc::new(Commands {
                running: Mutex::default(),
                asked: Mutex::default(),
                drain_timeout: config.timing.drain_timeout,
                address: reachable(address),
                metrics_sink: directory.metrics_sink(),
                shutdown,
            });
            let forwards = Forwards::new().context("signals cannot be heard")?;
            tokio::spawn(Arc::clone(&commands).forward(forwards));
            let gates = Box::new(move |context: RunnerContext| {
                context.leadership.expect_work();
                let (sender, orders) = mpsc::channel(ORDERS_WAITING);
                tokio::spawn(Arc::clone(&commands).follow(context, orders));
                Ok(vec![threaded(GateKind::Command, move |order| drop(sender.try_send(order)), None)])
            });
            Ok(AgentExtension { gates, companion: Box::pin(std::future::pending()), outlasts: false })
        },
    )
}

struct Commands {
    /// The guardians of the running commands.
    running: Mutex<BTreeSet<i32>>,
    /// When a signal that may stop a command was last forwarded, and to which guardians.
    asked: Mutex<Option<(Moment, BTreeSet<i32>)>>,
    drain_timeout: Duration,
    /// Where the commands reach this process over HTTP.
    address: SocketAddr,
    metrics_sink: Arc<dyn MetricsSink>,
    shutdown: CancellationToken,
}

impl Commands {
    /// Forwards signals to every command. If none runs, a signal may end this process.
    async fn forward(self: Arc<Self>, mut forwards: Forwards) {
        loop {
            let signal = forwards.next().await;
            let running = lock(&self.running).clone();
            for &guardian in &running {
                // The guardian may have ended.
                let _ = kill(Pid::from_raw(guardian), signal);
            }
            if running.is_empty() && stops_standby(signal) {
                tracing::info!(signal = signal.as_str(), "shutting down");
                self.shutdown.cancel();
            } else if !running.is_empty() && may_stop_command(signal) {
                *lock(&self.asked) = Some((clock::now().at, running));
            }
        }
    }

    /// Runs the command of one election while it is led.
    async fn follow(self: Arc<Self>, context: RunnerContext, mut orders: mpsc::Receiver<GateCommand>) {
        let mut has_stopped = true;
        while let Some(order) = orders.recv().await {
            let mut closing = None;
            match order {
                GateCommand::Open(term) => {
                    has_stopped = self.work(&context, term, &mut orders, &mut closing).await
                }
                GateCommand::Close(reason, done) => closing = Some((reason, done)),
            }
            if let Some((_, done)) = closing {
                while !has_stopped && context.leadership.holds(clock::now().at) {
                    context.leadership.set_stuck(true);
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
                let _ = done.send(());
            }
        }
    }

    /// Runs the command for a leadership until all its processes have ended.
    async fn work(
        &self,
        RunnerContext { leadership, resigner, .. }: &RunnerContext,
        term: Term,
        orders: &mut mpsc::Receiver<GateCommand>,
        reason: &mut Option<(EndReason, oneshot::Sender<()>)>,
    ) -> bool {
        let election = &leadership.candidate_info().election;
        let ended = self.run(leadership, resigner, term, orders, reason).await;
        let reason = reason.as_ref().map(|(reason, _)| *reason);
        if reason.is_none() {
            let pause = leadership.candidate_info().ttl / 4;
            if !ended.as_ref().is_ok_and(ExitStatus::success) {
                leadership.work_failed(clock::now().at.plus(pause));
            }
            resigner.resign(Cooldown::For(pause));
        }
        let how = match (ended.as_ref().ok().and_then(ExitStatus::code), reason) {
            (Some(KILLED), _) => WorkEnd::Killed,
            (_, Some(_)) => WorkEnd::Stopped,
            (_, None) => WorkEnd::Exited,
        };
        self.metrics_sink.note(Fact::WorkEnded(how));
        if ended.as_ref().is_ok_and(ExitStatus::success) {
            leadership.work_succeeded();
        }
        let has_stopped = match ended {
            Ok(status) if status.code().is_some() => {
                tracing::info!(
                    election,
                    term,
                    code = status.code(),
                    "the command and all its processes have ended; releasing the lease"
                );
                true
            }
            // The command may still run, and may rely on the lease until that expires.
            Ok(status) => {
                tracing::error!(election, term, %status, "the guardian of the command was killed: the lease is kept until it expires");
                false
            }
            Err(error) => {
                tracing::error!(election, term, %error, "the command cannot be started: handing over");
                true
            }
        };
        if reason.is_none() && self.have_all_heeded() {
            self.shutdown.cancel();
        }
        has_stopped
    }

    /// Whether a forwarded signal ended all commands. Then it was meant to end this process, too, and not to reload.
    fn have_all_heeded(&self) -> bool {
        let asked = lock(&self.asked).clone();
        asked.is_some_and(|(at, asked)| {
            clock::now().at.observer_elapsed(at) < self.drain_timeout
                && asked.is_disjoint(&lock(&self.running))
        })
    }

    async fn run(
        &self,
        leadership: &ElectionHandle,
        resigner: &Resigner,
        term: Term,
        orders: &mut mpsc::Receiver<GateCommand>,
        reason: &mut Option<(EndReason, oneshot::Sender<()>)>,
    ) -> io::Result<ExitStatus> {
        let mut moves = leadership.deadline_changes();
        let (inherited, pipe) = io::pipe()?;
        let teller = LeaseSender::new(pipe)?;
        let Some(until) = leadership.until() else {
            return Err(io::Error::other("the leadership has ended already"));
        };
        teller.tell(LeaseUpdate::Lead(term, until));
        let mut command =
            tokio::process::Command::from(led_command(&leadership.candidate_info().election, &inherited)?);
        command.env(ADDRESS, self.address.to_string());
        // Several commands cannot share an input.
        let mut guardian = command.stdin(Stdio::null()).process_group(0).spawn()?;
        drop(inherited);
        let number = guardian.id().and_then(|id| i32::try_from(id).ok()).unwrap_or_default();
        lock(&self.running).insert(number);
        let ended = loop {
            tokio::select! {
                biased;
                ended = guardian.wait() => break ended,
                Some(GateCommand::Close(why, done)) = orders.recv(), if reason.is_none() => {
                    *reason = Some((why, done));
                    teller.tell(LeaseUpdate::Stop(why));
                }
                _ = moves.changed() => if leadership.until().is_some_and(|until| !teller.tell(LeaseUpdate::Until(until))) {
                    // From now on the drain timeout limits the wait for the guardian.
                    resigner.resign(Cooldown::For(Duration::ZERO));
                },
            }
        };
        lock(&self.running).remove(&number);
        ended
    }
}

/// The code of a command that was killed.
const KILLED: i32 = 128 + Signal::SIGKILL as i32;

/// The variable that tells each command the address of the process that takes part in the elections.
pub(super) const ADDRESS: &str = "QUORATE_ADDRESS";

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
