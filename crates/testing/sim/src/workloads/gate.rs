//! Stands between an election of the program and its work, in place of the supervisor.

use std::future::pending;

use quorate_host::clock;
use quorate_proto::{EndReason, Term};
use quorate_runtime::{BoxFuture, StopDecision, Work, WorkHandle};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{ACT_INTERVAL, Holding};

/// Passes each leadership on to the command.
pub(super) struct Gate {
    pub(super) runs: mpsc::UnboundedSender<Run>,
    /// What stops the present run, and what shows its end.
    pub(super) running: Option<(oneshot::Sender<EndReason>, CancellationToken)>,
}

/// The command has ended when this is dropped.
pub(super) struct Run {
    pub(super) term: Term,
    pub(super) stop: oneshot::Receiver<EndReason>,
    _running: DropGuard,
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

/// Returns when no renewal has come in time, as the supervisor stops its command then.
pub(super) async fn act_until_soft(holding: &Holding<'_>, handle: &WorkHandle, term: Term) {
    while let Some(claim) = handle.claim().filter(|claim| claim.term == term) {
        let now = clock::now().at;
        holding.act(claim.remaining(now), claim.leads_before_soft(now));
        match claim.stop_decision(now) {
            StopDecision::Leads => sleep(ACT_INTERVAL.min(claim.soft.observer_elapsed(now))).await,
            StopDecision::GivenUp => sleep(ACT_INTERVAL).await,
            StopDecision::RanOut => return,
        }
    }
    pending::<()>().await;
}
