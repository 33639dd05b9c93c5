//! Stands between an election of the program and its work, in place of the supervisor.

use std::future::pending;
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::{EndReason, Term};
use quorate_runtime::{BoxFuture, JobEnd, Resigner, StopDecision, Work, WorkEvent, WorkHandle, WorkState};
use quorate_steering::ElectionSet;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::ballot_store::MemoryBallotStore;
use super::rollouts::Behavior;
use super::{NAME, TenureRecorder, WORK_INTERVAL};
use crate::process::Process;
use crate::time::{self, NEVER};

/// Passes each leadership on to the command.
pub(super) struct Gate {
    runs: mpsc::UnboundedSender<Run>,
    /// What stops the present run, and what shows its end.
    running: Option<(oneshot::Sender<EndReason>, CancellationToken)>,
}

/// The command has ended when this is dropped.
pub(super) struct Run {
    pub(super) term: Term,
    pub(super) stop: oneshot::Receiver<EndReason>,
    _running: DropGuard,
}

impl Gate {
    pub(super) fn new() -> (Self, mpsc::UnboundedReceiver<Run>) {
        let (runs, receiver) = mpsc::unbounded_channel();
        (Self { runs, running: None }, receiver)
    }
}

impl Work for Gate {
    fn start(&mut self, term: Term) {
        let (stopper, stop) = oneshot::channel();
        let ended = CancellationToken::new();
        self.running = Some((stopper, ended.clone()));
        // A process that is ending starts no command.
        let _ = self.runs.send(Run { term, stop, _running: ended.drop_guard() });
    }

    fn stop(&mut self, reason: EndReason) -> BoxFuture<()> {
        let (stopper, ended) = self.running.take().unwrap();
        // The command may have crashed.
        let _ = stopper.send(reason);
        Box::pin(ended.cancelled_owned())
    }
}

/// Runs `work` for each leadership of the set's only election. After the `shutdown` it hands over, and
/// returns.
pub(super) async fn campaign(
    mut set: ElectionSet,
    has_command: bool,
    ballot_store: Option<MemoryBallotStore>,
    work: impl AsyncFn(&WorkHandle, &Resigner, Run),
    shutdown: impl Future<Output = ()>,
) {
    let (mut joined, removed) = set.next().await;
    if let Some(store) = ballot_store {
        store.attach_to(&mut joined);
    }
    let handle = joined.task.work_handle();
    let resigner = joined.task.resigner.clone();
    if has_command {
        handle.report(WorkEvent::CommandExpected);
    }
    let (gate, mut next_runs) = Gate::new();
    let election = task::spawn(joined.run(gate, removed));

    let working = async {
        while let Some(run) = next_runs.recv().await {
            work(&handle, &resigner, run).await;
        }
    };
    let ending = async {
        shutdown.await;
        let has_left = set.end();
        election.await.unwrap().unwrap();
        has_left.await;
    };

    tokio::join!(working, ending);
}

/// A few timers replace the command of `exec`.
pub(super) async fn run_command(
    process: &Process,
    behavior: Behavior,
    revision: Option<usize>,
    handle: &WorkHandle,
    resigner: &Resigner,
    mut run: Run,
) {
    if process.shutdown.is_cancelled() {
        return;
    }

    let term = run.term;
    let holding = TenureRecorder::begin(process, NAME, term);
    holding.record(|tenure| tenure.revision = revision);

    let (start, life) = match behavior {
        Behavior::ReadyAfter(start) => (start, NEVER),
        Behavior::CrashesAfter(life) => (Duration::ZERO, life),
        Behavior::NeverReady => (NEVER, NEVER),
    };
    let command = async {
        handle.report(WorkEvent::State(term, WorkState::Starting));
        sleep(start).await;
        handle.report(WorkEvent::State(term, WorkState::Ready));
        holding.record(|tenure| tenure.ready_at = Some(time::now()));
        sleep(life).await;
        handle.report(WorkEvent::Crashed(term, 1));
        handle.report(WorkEvent::JobEnded(term, JobEnd::Failed));
        holding.record(|tenure| tenure.has_failed = true);
        process.shutdown.cancel();
    };

    let reason = tokio::select! {
        biased;
        () = work_until_soft_deadline(&holding, handle, term) => {
            resigner.ran_out(term);
            EndReason::Lapsed
        }
        reason = &mut run.stop => reason.unwrap(),
        () = command => EndReason::Resigned,
    };
    holding.stop(reason).await;
    handle.report(WorkEvent::State(term, WorkState::Stopped));
}

/// Returns when no renewal has come in time, as the supervisor stops its command then.
pub(super) async fn work_until_soft_deadline(holding: &TenureRecorder<'_>, handle: &WorkHandle, term: Term) {
    while let Some(claim) = handle.claim().filter(|claim| claim.term == term) {
        let now = clock::now().at;
        holding.record_work(claim.remaining(now), claim.is_before_soft_deadline(now));
        match claim.stop_decision(now) {
            StopDecision::MayContinue => sleep(WORK_INTERVAL.min(claim.soft.observer_elapsed(now))).await,
            StopDecision::GivenUp => sleep(WORK_INTERVAL).await,
            StopDecision::RanOut => return,
        }
    }
    pending::<()>().await;
}
