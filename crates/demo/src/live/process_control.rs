//! Carries out commands on the processes, on a thread of its own, so that the screen never waits.

use std::path::Path;
use std::process::ExitStatus;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::Signal;

use super::facts::{Act, Actor, DemoEvent, DemoEventKind, ProcessCommand};
use super::pollers::{Poller, watch_voter};
use crate::candidate::Candidate;
use crate::cluster::{Cluster, NAMES, Stop};
use crate::interrupt::Interrupt;
use crate::times::now;
use crate::watch::Follower;
use quorate_local::{RestartData, ServerOptions};

/// Time between two checks whether a candidate has ended.
const ENDED_INTERVAL: Duration = Duration::from_millis(20);

/// The voters' options in the live demo: data on disk survives SIGKILL, so that a restart *with its data* finds it.
pub(super) fn voter_options(binary: &Path) -> ServerOptions {
    ServerOptions::new(binary).line("appendonly yes")
}

/// Carries out commands until dropped; then ends all processes.
#[derive(Debug)]
pub(super) struct ProcessControl {
    orders: Option<Sender<ProcessCommand>>,
    thread: Option<JoinHandle<()>>,
}

impl ProcessControl {
    /// Takes over running voters. Candidates are started by commands.
    ///
    /// # Errors
    ///
    /// No thread can be started.
    pub(super) fn begin(
        cluster: Cluster,
        interrupt: Interrupt,
        tell: Sender<DemoEvent>,
    ) -> anyhow::Result<Self> {
        let (orders, taken) = channel();
        let work = move || Work::begin(cluster, interrupt, tell).and_then(|mut work| work.carry_on(&taken));
        let thread =
            std::thread::Builder::new().name("demo-processes".to_owned()).spawn(move || drop(work()));
        Ok(Self { orders: Some(orders), thread: Some(thread.context("no thread for the demo")?) })
    }

    pub(super) fn carry(&self, order: ProcessCommand) {
        // If the thread has ended, the screen notices it by the closed channel of events.
        let _ = self.orders.as_ref().map(|orders| orders.send(order));
    }
}

impl Drop for ProcessControl {
    fn drop(&mut self) {
        self.orders = None;
        if let Some(thread) = self.thread.take() {
            // An error means that the thread panicked, and so has ended.
            let _ = thread.join();
        }
    }
}

#[derive(Debug)]
struct Cast {
    candidate: Candidate,
    /// Dropped after the process, so that it waits for no response.
    _poller: Poller,
}

#[derive(Debug)]
struct Work {
    candidates: [Option<Cast>; NAMES.len()],
    cluster: Cluster,
    /// Dropped after the voters, for the same reason as in [`Cast`].
    _pollers: Vec<Follower>,
    interrupt: Interrupt,
    tell: Sender<DemoEvent>,
}

impl Work {
    fn begin(cluster: Cluster, interrupt: Interrupt, tell: Sender<DemoEvent>) -> anyhow::Result<Self> {
        let watched = cluster.voters.iter().enumerate();
        let pollers =
            watched.map(|(n, voter)| watch_voter(n, voter.socket(), &tell)).collect::<Result<_, _>>()?;
        Ok(Self { candidates: [const { None }; NAMES.len()], cluster, _pollers: pollers, interrupt, tell })
    }

    /// Runs until there is no sender of commands any more. Fails if there is no receiver of events.
    fn carry_on(&mut self, orders: &Receiver<ProcessCommand>) -> anyhow::Result<()> {
        loop {
            match orders.recv_timeout(ENDED_INTERVAL) {
                Ok(order) => self.carry(order)?,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            self.look_for_ends()?;
        }
    }

    fn carry(&mut self, order: ProcessCommand) -> anyhow::Result<()> {
        let begun = now();
        let done = match order.actor {
            Actor::Candidate(n) => self.candidate(n, order.act),
            Actor::Voter(n) => self.voter(n, order.act),
        };
        // A signal takes effect at once, a start when the process responds.
        let at = if matches!(order.act, Act::Start | Act::StartEmpty | Act::StartWithData) {
            now()
        } else {
            begun
        };
        let what = match done {
            Ok(()) => DemoEventKind::Done(order),
            Err(Stop::Interrupted) => return Ok(()),
            Err(stop) => DemoEventKind::Failed(order, stop.to_string()),
        };
        Ok(self.tell.send(DemoEvent { at, what })?)
    }

    fn candidate(&mut self, n: usize, act: Act) -> Result<(), Stop> {
        let signal = match act {
            Act::Kill => {
                self.candidates[n] = None;
                return Ok(());
            }
            Act::Start => return self.start(n),
            Act::Stop => Signal::SIGSTOP,
            Act::Resume => Signal::SIGCONT,
            Act::End => Signal::SIGTERM,
            Act::StartEmpty | Act::StartWithData => return Ok(()),
        };
        match &self.candidates[n] {
            Some(cast) => Ok(cast.candidate.signal(signal)?),
            None => Ok(()),
        }
    }

    fn start(&mut self, n: usize) -> Result<(), Stop> {
        let candidate = self.cluster.candidate(n, &self.interrupt)?;
        let poller = Poller::of_candidate(n, candidate.address, &self.tell)?;
        self.candidates[n] = Some(Cast { candidate, _poller: poller });
        Ok(())
    }

    fn voter(&mut self, n: usize, act: Act) -> Result<(), Stop> {
        let voter = &mut self.cluster.voters[n];
        match act {
            Act::Kill => voter.kill(),
            Act::Stop => voter.suspend()?,
            Act::Resume => voter.resume()?,
            // Killed first: it must write nothing more, and a stopped process cannot save, as `restart` would ask.
            Act::StartEmpty => {
                voter.kill();
                voter.restart(RestartData::Empty)?;
            }
            Act::StartWithData => {
                voter.kill();
                voter.restart(RestartData::Saved)?;
            }
            Act::End | Act::Start => {}
        }
        Ok(())
    }

    fn look_for_ends(&mut self) -> anyhow::Result<()> {
        for (n, place) in self.candidates.iter_mut().enumerate() {
            let Some(status) = place.as_mut().and_then(|cast| cast.candidate.ended()) else { continue };
            *place = None;
            self.tell.send(DemoEvent { at: now(), what: DemoEventKind::Ended(n, how(status)) })?;
        }
        Ok(())
    }
}

fn how(status: ExitStatus) -> String {
    status.code().map_or_else(|| status.to_string(), |code| format!("exit code {code}"))
}
