//! Lets one thread run many simulated processes. While a simulated process is current, this crate calls its
//! [`Process`] methods instead of the operating system.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use quorate_proto::Now;

use crate::net::Stream;
use crate::sync::Mutex;

/// The outcome of a request to the simulated network.
pub type Pending<T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send>>;

/// The operating system services of one simulated process.
pub trait Process: Send + Sync {
    /// Reads the simulated clocks.
    fn now(&self) -> Now;
    /// Fills `bytes` from the simulation's random number generator.
    fn fill_random(&self, bytes: &mut [u8]);
    /// Resolves a host name in the simulated network.
    fn resolve(&self, host: &str, port: u16) -> Pending<Vec<SocketAddr>>;
    /// Opens a connection in the simulated network.
    fn connect(&self, address: SocketAddr) -> Pending<Box<dyn Stream>>;
    /// Reads a file from the process's simulated volume. `None` if the file does not exist.
    fn read_file(&self, path: &Path) -> Option<Vec<u8>>;
    /// Replaces a file on the process's simulated volume.
    fn replace_file(&self, path: PathBuf, bytes: Vec<u8>);
    /// Registers a task with the simulated scheduler. Dropping the result unregisters the task.
    fn new_task(self: Arc<Self>) -> Box<dyn Task>;
    /// How many of the process's tasks are waiting for the CPU.
    fn run_queue_length(&self) -> usize;
    /// The CPU time that the process has used.
    fn cpu_time(&self) -> Duration;
    /// The process's values of all `ProcessLocal` statics.
    fn locals(&self) -> &Locals;
}

/// Decides when one task runs.
pub trait Task: Send {
    /// Ready if the task may be polled once.
    fn poll_turn(&mut self, context: &mut Context<'_>) -> Poll<()>;
}

/// The value of each [`ProcessLocal`](crate::process_local::ProcessLocal) in one process, by the address of
/// its static.
#[derive(Default)]
pub struct Locals(Mutex<BTreeMap<usize, Arc<dyn Any + Send + Sync>>>);

/// A future that is polled and dropped inside the simulated process that created it. Outside a simulation the
/// wrapper has no effect.
pub(crate) struct InProcess<F> {
    /// The wrapped future. `None` only during `drop`.
    future: Option<Pin<Box<F>>>,
    owner: Option<(Arc<dyn Process>, Box<dyn Task>)>,
}

/// A guard that makes the previous simulated process current again when dropped, even after a panic.
struct RestoreProcessGuard(Option<Arc<dyn Process>>);

thread_local! {
    static CURRENT: RefCell<Option<Arc<dyn Process>>> = const { RefCell::new(None) };
}

/// Runs `action` with `process` as this thread's current simulated process.
pub fn enter<T>(process: Arc<dyn Process>, action: impl FnOnce() -> T) -> T {
    let _restore = RestoreProcessGuard(CURRENT.replace(Some(process)));
    action()
}

pub(crate) fn current() -> Option<Arc<dyn Process>> {
    CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
}

impl Locals {
    pub(crate) fn get<T: Default + Send + Sync + 'static>(&self, address: usize) -> Arc<T> {
        let mut all = self.0.lock();
        let value = all.entry(address).or_insert_with(|| Arc::new(T::default()));
        // The downcast cannot fail, because each address belongs to one static of one type.
        Arc::clone(value).downcast().unwrap_or_default()
    }
}

impl<F> InProcess<F> {
    pub(crate) fn new(future: F) -> Self {
        let owner = current().map(|process| (Arc::clone(&process), process.new_task()));
        Self { future: Some(Box::pin(future)), owner }
    }
}

impl<F: Future> Future for InProcess<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Self { future: Some(future), owner } = self.get_mut() else { return Poll::Pending };
        let Some((process, task)) = owner else { return future.as_mut().poll(context) };
        ready!(task.poll_turn(context));
        enter(Arc::clone(process), || future.as_mut().poll(context))
    }
}

impl<F> Drop for InProcess<F> {
    fn drop(&mut self) {
        if let Some((process, _task)) = self.owner.take() {
            enter(process, || self.future = None);
        }
    }
}

impl Drop for RestoreProcessGuard {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}
