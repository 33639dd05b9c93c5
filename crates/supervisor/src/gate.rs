//! Gates: what opens and closes with a leadership, such as the command of `exec` and the status file.
//!
//! Promise: a lease is released only after every gate has closed, and expires if a gate takes too long (`closing`). A
//! gate learns of `soft` and of renewals from [`ElectionHandle`], and keeps its deadlines without the election's task.

mod backoff;
mod children;
mod closing;
pub mod fence;
pub mod health;
mod helper;
pub mod http_client;
pub mod lifecycle;
pub mod runner;
mod signal_forwarding;
pub mod thread;
pub mod worker_health;

pub use self::backoff::Backoff;
pub(crate) use self::closing::Closing;
pub use self::closing::GateKind;
pub use self::signal_forwarding::{Forwards, may_stop_command, stops_standby};

use std::time::Duration;

use quorate_proto::{EndReason, Term};
use quorate_runtime::{BoxFuture, ElectionHandle, Work};
use tokio::sync::oneshot;

/// Something that opens and closes with a leadership.
pub trait Gate: Send + 'static {
    /// What this gate controls.
    fn kind(&self) -> GateKind;

    /// This candidate leads from now on. Must not block.
    fn open(&mut self, term: Term);

    /// Begins to close at once. The future completes when nothing that this gate let through acts for the term any
    /// more. A gate that only publishes hints limits this time itself. A gate that cannot prove it stays pending: the
    /// lease is then not released, but expires.
    fn close(&mut self, reason: EndReason) -> BoxFuture<()>;
}

/// All gates of a candidate, as the work of its election.
pub struct Gates {
    /// The gates.
    pub all: Vec<Box<dyn Gate>>,
    /// The leadership that they follow.
    pub handle: ElectionHandle,
    /// How long they may take to close.
    pub drain_timeout: Duration,
}

impl Work for Gates {
    fn start(&mut self, term: Term) {
        self.all.iter_mut().for_each(|gate| gate.open(term));
    }

    fn stop(&mut self, reason: EndReason) -> BoxFuture<()> {
        let closing = Closing(self.all.iter_mut().map(|gate| (gate.kind(), gate.close(reason))).collect());
        Box::pin(closing.wait(self.handle.clone(), reason, self.drain_timeout))
    }
}

/// A command to a gate that runs in a thread of its own.
pub enum GateCommand {
    /// The candidate leads in this term.
    Open(Term),
    /// The leadership ends. The gate answers when it has closed.
    Close(EndReason, oneshot::Sender<()>),
}

/// Completes when the gate has closed. Stays pending if its thread ended without saying so: that proves nothing.
async fn closed(done: oneshot::Receiver<()>) {
    if done.await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// The election waits until a gate has closed before it opens the gate again, so at most two commands are queued.
pub const ORDERS_WAITING: usize = 2;

/// The election's half of a gate that runs in a thread of its own. `send` hands a command to the thread, and may fail
/// only if that has ended or hangs. `close` waits until the gate is closed, for at most `longest`.
pub fn threaded(
    kind: GateKind,
    send: impl FnMut(GateCommand) + Send + 'static,
    longest: Option<Duration>,
) -> Box<dyn Gate> {
    Box::new(ThreadedGate { kind, send, longest })
}

struct ThreadedGate<S> {
    kind: GateKind,
    send: S,
    longest: Option<Duration>,
}

impl<S: FnMut(GateCommand) + Send + 'static> Gate for ThreadedGate<S> {
    fn kind(&self) -> GateKind {
        self.kind
    }

    fn open(&mut self, term: Term) {
        (self.send)(GateCommand::Open(term));
    }

    fn close(&mut self, reason: EndReason) -> BoxFuture<()> {
        let (done, is_closed) = oneshot::channel();
        (self.send)(GateCommand::Close(reason, done));
        match self.longest {
            Some(limit) => Box::pin(async move { drop(tokio::time::timeout(limit, is_closed).await) }),
            None => Box::pin(closed(is_closed)),
        }
    }
}

#[cfg(test)]
mod tests;
