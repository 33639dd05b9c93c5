//! An operation that takes time, and how Python waits for it.

use std::sync::{Arc, Condvar, MutexGuard, PoisonError};
use std::time::Duration;

use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use quorate_host::sync::Mutex;
use tokio::task::AbortHandle;

use crate::deadline::Deadline;
use crate::errors;
use crate::inbox::{Inbox, Wakeup};
use crate::lease::reason_name;
use crate::process_local::ProcessLocal;
use crate::runtime::{self, Service};

/// How long the main thread waits before it handles signals. Nobody notices such a delay after a Ctrl-C.
const SIGNAL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Converts a result to a Python value.
type Response = Box<dyn FnOnce(Python<'_>) -> PyResult<Py<PyAny>> + Send>;

/// Python's handle to an asynchronous operation that is running, has ended, or was cancelled.
#[pyclass(frozen)]
pub struct Pending {
    /// The outcome, and the task that a cancellation aborts.
    home: ProcessLocal<(Arc<Outcome>, Option<AbortHandle>)>,
}

#[derive(Default)]
struct Slot {
    is_over: bool,
    response: Option<Response>,
    /// Whether a thread waits for `Outcome::ended`. Notifying nobody would still cost a system call.
    has_waiting_thread: bool,
    wakeup: Option<Wakeup>,
    /// The lease deadline at which the waiting thread ends the operation. Dropped when the operation ends.
    deadline: Option<Deadline>,
}

struct Outcome {
    slot: Mutex<Slot>,
    has_deadline: bool,
    ended: Condvar,
}

/// Ends an operation. If dropped, as when its task is aborted or panics, the operation ends without a result.
pub struct Completion(Arc<Outcome>);

impl Pending {
    /// Starts an operation. `convert` converts its result to a Python value.
    pub fn begin<T: Send + 'static>(
        operation: impl Future<Output = T> + Send + 'static,
        convert: fn(Python<'_>, T) -> PyResult<Py<PyAny>>,
    ) -> PyResult<Self> {
        Self::begin_until(None, operation, convert)
    }

    /// Starts an operation like `begin`, but the waiting thread ends the operation at `deadline`. The result
    /// is then why the work must stop.
    pub fn begin_until<T: Send + 'static>(
        deadline: Option<Deadline>,
        operation: impl Future<Output = T> + Send + 'static,
        convert: fn(Python<'_>, T) -> PyResult<Py<PyAny>>,
    ) -> PyResult<Self> {
        let service = Service::current()?;
        let outcome = Outcome::new(deadline);
        let completion = Completion(Arc::clone(&outcome));
        let task = service.runtime.spawn(async move { completion.finish(operation.await, convert) });
        Ok(Self { home: ProcessLocal::new((outcome, Some(task.abort_handle()))) })
    }

    /// Returns a handle to work that runs elsewhere, and continues if the handle is cancelled.
    pub fn detached() -> (Self, Completion) {
        let outcome = Outcome::new(None);
        (Self { home: ProcessLocal::new((Arc::clone(&outcome), None)) }, Completion(outcome))
    }
}

#[pymethods]
impl Pending {
    /// Waits without holding the GIL, and returns the result. The main thread also handles signals, and
    /// cancels the operation if a handler raises.
    fn wait(&self, py: Python<'_>, is_main_thread: bool) -> PyResult<Py<PyAny>> {
        let (outcome, _) = self.home.get().ok_or_else(|| errors::forked(py))?;
        let wait = || {
            let is_over = outcome.wait(is_main_thread);
            if !is_main_thread {
                runtime::park_if_closed();
            }
            is_over
        };
        while !py.detach(wait) {
            py.check_signals().inspect_err(|_| self.cancel())?;
        }
        self.result(py)
    }

    /// Puts `key` into an event loop's inbox once the operation has ended.
    fn then(&self, py: Python<'_>, inbox: &Inbox, key: u64) -> PyResult<()> {
        let ((outcome, _), wakeup) =
            self.home.get().zip(inbox.wakeup(key)).ok_or_else(|| errors::forked(py))?;
        let mut slot = outcome.slot();
        if slot.is_over {
            drop(slot);
            wakeup.send();
        } else {
            slot.wakeup = Some(wakeup);
        }
        Ok(())
    }

    /// Ends the operation if its deadline has passed. Returns the seconds until the next check, or 0 once the
    /// operation has ended. Returns `None` for an operation without a deadline, and in a child of a fork.
    fn check_deadline(&self) -> Option<f64> {
        let (outcome, _) = self.home.get()?;
        outcome.check_deadline().map(|left| left.as_secs_f64())
    }

    /// Takes the operation's result, which is available only once.
    fn result(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        let (outcome, _) = self.home.get().ok_or_else(|| errors::forked(py))?;
        let response = outcome.slot().response.take();
        response.ok_or_else(|| errors::cancelled(py))?(py)
    }

    /// Cancels the operation. Releases a lease that it has obtained meanwhile. Does nothing once the result was taken.
    fn cancel(&self) {
        if let Some((outcome, task)) = self.home.get() {
            // Nobody waits for the wake-up any more.
            outcome.slot().wakeup = None;
            if let Some(task) = task {
                task.abort();
            }
            outcome.end(None);
            // Drop the response after unlocking the slot, because the response may own a lease.
            let response = outcome.slot().response.take();
            drop(response);
        }
    }
}

impl Outcome {
    fn new(deadline: Option<Deadline>) -> Arc<Self> {
        let has_deadline = deadline.is_some();
        let slot = Mutex::new(Slot { deadline, ..Slot::default() });
        Arc::new(Self { slot, has_deadline, ended: Condvar::new() })
    }

    fn slot(&self) -> MutexGuard<'_, Slot> {
        self.slot.lock()
    }

    fn check_deadline(&self) -> Option<Duration> {
        if !self.has_deadline {
            return None;
        }
        let checked = self.slot().deadline.as_mut().map_or(Ok(Duration::ZERO), Deadline::check);
        if let Err(reason) = checked {
            self.end(Some(Box::new(move |py| reason_name(reason).into_py_any(py))));
        }
        Some(checked.unwrap_or_default())
    }

    /// Waits, and returns whether the operation has ended.
    fn wait(&self, is_main_thread: bool) -> bool {
        let is_running = |slot: &mut Slot| !slot.is_over;
        let timeout =
            self.check_deadline().into_iter().chain(is_main_thread.then_some(SIGNAL_POLL_INTERVAL)).min();
        let mut slot = self.slot();
        slot.has_waiting_thread = true;
        if let Some(timeout) = timeout {
            let waited = self.ended.wait_timeout_while(slot, timeout, is_running);
            return waited.unwrap_or_else(PoisonError::into_inner).0.is_over;
        }
        self.ended.wait_while(slot, is_running).unwrap_or_else(PoisonError::into_inner).is_over
    }

    /// Ends the operation. Only the first call counts.
    fn end(&self, response: Option<Response>) {
        let mut slot = self.slot();
        if slot.is_over {
            return;
        }
        (slot.is_over, slot.response) = (true, response);
        let has_waiting_thread = slot.has_waiting_thread;
        let wakeup = slot.wakeup.take();
        let deadline = slot.deadline.take();
        drop(slot);
        drop(deadline);
        if has_waiting_thread {
            self.ended.notify_all();
        }
        if let Some(wakeup) = wakeup {
            wakeup.send();
        }
    }
}

impl Completion {
    pub fn finish<T: Send + 'static>(self, value: T, convert: fn(Python<'_>, T) -> PyResult<Py<PyAny>>) {
        self.0.end(Some(Box::new(move |py| convert(py, value))));
    }
}

impl Drop for Completion {
    fn drop(&mut self) {
        self.0.end(None);
    }
}

/// Awaits `operation`, or returns `None` after `limit` milliseconds.
pub async fn with_timeout<T>(limit: Option<u64>, operation: impl Future<Output = T>) -> Option<T> {
    match limit {
        None => Some(operation.await),
        Some(limit) => tokio::time::timeout(Duration::from_millis(limit), operation).await.ok(),
    }
}
