//! Carries out commands on the processes, on a thread of its own, so that the screen never waits.

use std::process::ExitStatus;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::Context;

use super::facts::{Act, DemoEvent, DemoEventKind, ProcessCommand};
use super::pollers::poll_voter;
use crate::cluster::{Cluster, NAMES, Stop};
use crate::times::now;

/// Time between two checks whether a candidate has ended.
const ENDED_INTERVAL: Duration = Duration::from_millis(20);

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
    pub(super) fn begin(mut cluster: Cluster, events: Sender<DemoEvent>) -> anyhow::Result<Self> {
        let (orders, taken) = channel();
        let voters = cluster.voters().iter().enumerate();
        let pollers: Vec<_> =
            voters.map(|(n, voter)| poll_voter(n, voter.socket(), &events)).collect::<Result<_, _>>()?;
        let thread = std::thread::Builder::new().name("demo-processes".to_owned()).spawn(move || {
            // Ignore the error: it only means that the screen has closed.
            let _ = serve(&mut cluster, &taken, &events);
            // Stop the voters first, so that no poller waits for a response.
            drop((cluster, pollers));
        });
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

/// Runs until there is no sender of commands any more. Fails if there is no receiver of events.
fn serve(
    cluster: &mut Cluster,
    orders: &Receiver<ProcessCommand>,
    events: &Sender<DemoEvent>,
) -> anyhow::Result<()> {
    loop {
        match orders.recv_timeout(ENDED_INTERVAL) {
            Ok(order) => {
                if let Some(event) = carry_out(cluster, order) {
                    events.send(event)?;
                }
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
        for candidate in 0..NAMES.len() {
            if let Some(status) = cluster.take_exit(candidate) {
                events.send(DemoEvent { at: now(), what: DemoEventKind::Ended(candidate, how(status)) })?;
            }
        }
    }
}

/// The outcome of a command; `None` if the demo was interrupted.
fn carry_out(cluster: &mut Cluster, order: ProcessCommand) -> Option<DemoEvent> {
    let begun = now();
    let what = match cluster.apply(order.actor, order.act) {
        Ok(()) => DemoEventKind::Done(order),
        Err(Stop::Interrupted) => return None,
        Err(stop) => DemoEventKind::Failed(order, stop.to_string()),
    };
    // Date a signal from when it was sent, and a start from when the new process first responded.
    let is_start = matches!(order.act, Act::Start | Act::StartEmpty | Act::StartWithData);
    Some(DemoEvent { at: if is_start { now() } else { begun }, what })
}

fn how(status: ExitStatus) -> String {
    status.code().map_or_else(|| status.to_string(), |code| format!("exit code {code}"))
}
