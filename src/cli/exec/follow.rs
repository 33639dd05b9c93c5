//! Runs the command of one election that the parent of this process leads.
//!
//! The runner, its fence and its guardian are those of a single election, but the lease is what the parent reports. If
//! the parent reports nothing any more, the command is still stopped in time. This process ends after all processes of
//! the command, which tells the parent that the lease may be released.

use std::env;
use std::sync::Arc;

use anyhow::{Context, bail};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::commands::ADDRESS;
use super::lease::{LeaseReceiver, LeaseUpdate};
use super::{ExecArguments, WhenExited, choose_isolation, exit, plan, stops};
use crate::cli::{Exit, Supervision, agent};
use crate::clock;
use crate::config::Loaded;
use crate::core::EndReason;
use crate::election::{BoxFuture, ElectionHandle, ElectionReason, Resigner};
use crate::gate::Gate;
use crate::gate::runner::{
    self, Acquire, CommandPlan, ExecOutcome, HANDED_ON, OnExit, OnLost, RunnerContext,
};
use crate::guardian::{ParentLease, StopListener};
use crate::{processes, telemetry};

pub(super) fn execute(
    loaded: Loaded,
    arguments: &ExecArguments,
    led: &ParentLease,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    let lease = led.open().context("the pipe of the lease cannot be read")?;
    let (deadline_sender, stops) = supervision.begin(&stops(), &HANDED_ON)?;
    // The command must not inherit an ignored stop signal.
    processes::unignore(arguments.stop_signal).context("--stop-signal cannot be used")?;
    let isolation = choose_isolation(arguments.pid_namespace)?;
    let config = loaded.config;
    let _written_at_the_end = telemetry::begin(config.log)?;
    let main = tokio::runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?;
    main.block_on(async {
        let (lease, stops) = (LeaseReceiver::new(lease)?, stops.listen().context("signals cannot be heard")?);
        let address = env::var(ADDRESS).ok().and_then(|address| address.parse().ok());
        let info = agent::settings(&config, address.unwrap_or(config.http.listen)).candidate_info;
        let leadership = ElectionHandle::new(info, clock::now());
        let (resigner, wishes) = Resigner::alone();
        let shutdown = CancellationToken::new();
        let context = RunnerContext {
            leadership: leadership.clone(),
            resigner,
            control: None,
            metrics_sink: Arc::new(()),
            shutdown: shutdown.clone(),
        };
        let nice = processes::raise_priority();
        let plan = CommandPlan {
            on_exit: OnExit::Exit,
            on_lost: OnLost::Exit,
            acquire: Acquire::Forever,
            ..plan(&config, arguments, isolation, nice, address)
        };
        let (gate, outcome) =
            runner::start(plan, context, deadline_sender).context("no thread for the command")?;
        let follower = Follower { leadership, shutdown, gate: Some(gate), closed: None, outcome };
        let outcome = follower.follow(lease, wishes, stops).await?;
        Ok(exit(outcome, WhenExited::Exit, None))
    })
}

struct Follower {
    leadership: ElectionHandle,
    shutdown: CancellationToken,
    /// `None` once the command has stopped.
    gate: Option<Box<dyn Gate>>,
    /// `Some` while the command is being stopped.
    closed: Option<BoxFuture<()>>,
    outcome: oneshot::Receiver<ExecOutcome>,
}

impl Follower {
    /// Returns how the command ended, once all its processes have.
    async fn follow(
        mut self,
        lease: LeaseReceiver,
        mut wishes: crate::election::ResignRequests,
        mut stops: StopListener,
    ) -> anyhow::Result<ExecOutcome> {
        let (mut lease, mut is_stopped) = (Some(lease), false);
        loop {
            tokio::select! {
                biased;
                outcome = &mut self.outcome => match outcome {
                    Ok(outcome) => return Ok(outcome),
                    Err(_) => bail!("the thread of the command broke"),
                },
                word = next_update(&mut lease) => match word {
                    Some(LeaseUpdate::Lead(term, until)) => {
                        self.leadership.elected(clock::now(), term, until, ElectionReason::Vacant);
                        self.gate.iter_mut().for_each(|gate| gate.open(term));
                    }
                    Some(LeaseUpdate::Until(until)) => drop(self.leadership.extended(clock::now(), until)),
                    Some(LeaseUpdate::Stop(reason)) => self.stop(reason),
                    None => {
                        lease = None;
                        self.stop(EndReason::Lost);
                    }
                },
                reason = wishes.next() => {
                    // Killed processes may never exit. The closed pipe tells the parent not to wait for them.
                    if reason == EndReason::Resigned {
                        lease = None;
                    }
                    self.stop(reason);
                }
                signal = stops.next() => {
                    if std::mem::replace(&mut is_stopped, true) {
                        std::process::exit(128 + signal as i32);
                    }
                    self.stop(EndReason::Resigned);
                }
                () = closed(&mut self.closed) => {
                    // Without its gate the runner ends, also if the command never ran.
                    self.closed = None;
                    self.gate = None;
                }
            }
        }
    }

    /// Only the first call counts, because the command is being stopped from then on.
    fn stop(&mut self, reason: EndReason) {
        if self.closed.is_some() {
            return;
        }
        let Some(gate) = &mut self.gate else { return };
        if reason == EndReason::Resigned {
            self.shutdown.cancel();
        }
        self.closed = Some(gate.close(reason));
        self.leadership.give_up(clock::now(), reason);
    }
}

async fn next_update(lease: &mut Option<LeaseReceiver>) -> Option<LeaseUpdate> {
    match lease {
        Some(lease) => lease.next().await,
        None => std::future::pending().await,
    }
}

async fn closed(closed: &mut Option<BoxFuture<()>>) {
    match closed {
        Some(closed) => closed.await,
        None => std::future::pending().await,
    }
}
