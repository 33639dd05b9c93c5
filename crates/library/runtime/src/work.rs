//! The work that runs while a candidate leads, and that the election's task can stop.

use std::pin::Pin;

use quorate_proto::{EndReason, Term};
use quorate_work_contract::Claim;

/// A boxed future, which object-safe traits can return.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Work that must have stopped before the lease is released.
pub trait Work: Send + 'static {
    /// Called before anybody can learn that this candidate leads. Must not block.
    fn prepare(&mut self, _claim: &Claim) {}

    /// Called when this candidate becomes the leader. Must not block.
    fn start(&mut self, _term: Term) {}

    /// Stops the work. The future must complete only when the work can no longer act for this leadership, and
    /// must enforce its own timeout.
    fn stop(&mut self, reason: EndReason) -> BoxFuture<()>;
}

/// A [`Work`] with nothing to stop, for applications that check the leadership before each action.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoWork;

impl Work for NoWork {
    fn stop(&mut self, _: EndReason) -> BoxFuture<()> {
        Box::pin(std::future::ready(()))
    }
}
