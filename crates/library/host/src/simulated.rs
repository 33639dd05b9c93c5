//! Lets one thread run many simulated processes. While one of them is current, this crate asks it instead of the system.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use quorate_proto::Now;

use crate::net::Stream;

/// The outcome of a request to the simulated network.
pub type Pending<T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send>>;

/// What a simulated process has instead of an operating system.
pub trait Process: Send + Sync {
    /// Its clocks.
    fn now(&self) -> Now;
    /// Its random bits.
    fn fill_random(&self, bytes: &mut [u8]);
    /// Its name service.
    fn resolve(&self, host: &str, port: u16) -> Pending<Vec<SocketAddr>>;
    /// Opens a connection.
    fn connect(&self, address: SocketAddr) -> Pending<Box<dyn Stream>>;
    /// Reads a file of its volume.
    fn read_file(&self, path: &Path) -> Option<Vec<u8>>;
    /// Replaces such a file.
    fn replace_file(&self, path: PathBuf, bytes: Vec<u8>);
    /// Registers a task, until the result is dropped.
    fn new_task(self: Arc<Self>) -> Box<dyn Task>;
    /// How many of its tasks wait for the processor.
    fn run_queue_length(&self) -> usize;
    /// The CPU time that the process has used.
    fn cpu_time(&self) -> Duration;
    /// Its static variables.
    fn locals(&self) -> &Locals;
}

/// Decides when one task runs.
pub trait Task: Send {
    /// Ready if the task may be polled once.
    fn poll_turn(&mut self, context: &mut Context<'_>) -> Poll<()>;
}

/// The value of each [`ProcessLocal`](crate::process_local::ProcessLocal) in one process, by the address of its static.
#[derive(Default)]
pub struct Locals(Mutex<BTreeMap<usize, Arc<dyn Any + Send + Sync>>>);

/// A future that is polled and dropped as a task of the process that has made it, if one has.
pub(crate) struct InProcess<F> {
    /// `None` only while it is dropped.
    future: Option<Pin<Box<F>>>,
    owner: Option<(Arc<dyn Process>, Box<dyn Task>)>,
}

/// Makes the process before it current again, also after a panic.
struct Restore(Option<Arc<dyn Process>>);

thread_local! {
    static CURRENT: RefCell<Option<Arc<dyn Process>>> = const { RefCell::new(None) };
}

/// Runs `act` with this process as the current one.
pub fn enter<T>(process: Arc<dyn Process>, act: impl FnOnce() -> T) -> T {
    let _restore = Restore(CURRENT.replace(Some(process)));
    act()
}

pub(crate) fn current() -> Option<Arc<dyn Process>> {
    CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
}

impl Locals {
    pub(crate) fn get<T: Default + Send + Sync + 'static>(&self, address: usize) -> Arc<T> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let value = all.entry(address).or_insert_with(|| Arc::new(T::default()));
        // A static has only one type.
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

impl Drop for Restore {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}
