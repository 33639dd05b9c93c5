//! A lock or a leadership that this process has.

use std::ptr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use pyo3::IntoPyObjectExt;
use pyo3::exceptions::PySystemExit;
use pyo3::prelude::*;
use quorate::{Cause, EndReason, Leadership, Lock, NotAcquired};
use quorate_host::sync::Mutex;
use tokio::task::JoinHandle;
use tokio_util::task::AbortOnDropHandle;

use crate::deadline::Deadline;
use crate::errors;
use crate::hold::{Hold, MinHold};
use crate::leaderships::Leaderships;
use crate::logs::Record;
use crate::pending::{Pending, with_timeout};
use crate::process_local::ProcessLocal;
use crate::runtime::Service;

/// How long an `async with` block runs before its lease is watched, unless the deadline is sooner. Watching
/// wakes the runtime's thread twice, which a short block is spared. Only a renewal finds that a lease is lost,
/// and renewals are at least 40 times as far apart.
const WATCH_DELAY: Duration = Duration::from_millis(5);

/// The lease of one term. The lease is released by `release`, or in the background when the last reference is
/// gone, unless `needs_release` is set.
///
/// The automatic release is native code, because a Ctrl-C that arrives while Python runs a `__del__` is lost.
#[pyclass(frozen)]
pub struct Lease {
    shared: ProcessLocal<Arc<Shared>>,
    /// Whether this handle was returned to Python as the result of an acquisition.
    is_user_handle: bool,
    /// Whether the program's work may go on without a reference to the lease, as after
    /// `if voters.lock(name).acquire():`.
    needs_release: AtomicBool,
    /// The name of the lock or the election. For several locks, all names joined by commas.
    #[pyo3(get)]
    name: String,
    /// The fencing token. For several locks, the token of the first lock.
    #[pyo3(get)]
    pub term: u64,
    /// The name and term of each lock or election in the lease.
    #[pyo3(get)]
    terms: Vec<(String, u64)>,
    /// The slot's index, for a lock with several holders. Otherwise 0.
    #[pyo3(get)]
    slot: usize,
}

/// A reference that does not keep a lease from being released.
#[derive(Default)]
pub struct WeakLease(Weak<Shared>);

/// The state that all handles of a lease share. Dropping the state releases the lease.
pub struct Shared {
    held: Mutex<Option<Held>>,
    service: &'static Service,
}

struct Held {
    leaderships: Leaderships,
    /// The lock guards, which release more quickly than a leadership does. Empty for an election.
    locks: Vec<Lock>,
    /// The minimum holding time, which applies if a `with` block ends without an error.
    hold: Option<Hold>,
    /// The task of `release_after`, which releases the lease after a delay.
    timer: Option<AbortOnDropHandle<()>>,
    /// What the history will record. The cause waits here, because passing it on tells the work to stop.
    cause: Cause,
}

impl WeakLease {
    pub fn is_dropped(&self) -> bool {
        self.0.strong_count() == 0
    }

    /// See [`Shared::set_cause`].
    pub fn set_cause(&self, cause: Cause) {
        if let Some(shared) = self.0.upgrade() {
            shared.set_cause(cause);
        }
    }

    /// See [`Leaderships::drain`].
    pub fn drain(&self) {
        if let Some(shared) = self.0.upgrade() {
            shared.read_leaderships(Leaderships::drain);
        }
    }

    /// Tells the work to stop, and keeps the lease until it is released.
    pub fn give_up(&self) {
        if let Some(shared) = self.0.upgrade()
            && let Some(held) = &*shared.held()
        {
            held.leaderships.give_up(&held.cause);
        }
    }
}

impl Held {
    async fn release(self) {
        let Self { leaderships, locks, hold, .. } = self;
        if let Some(hold) = hold {
            tokio::time::sleep_until(hold.end).await;
        }
        if locks.is_empty() {
            join_all(leaderships.0.into_iter().map(Leadership::resign)).await;
        } else {
            drop(leaderships);
            join_all(locks.into_iter().map(Lock::release)).await;
        }
    }
}

impl Shared {
    fn held(&self) -> MutexGuard<'_, Option<Held>> {
        self.held.lock()
    }

    fn take(&self) -> Option<Held> {
        self.held().take()
    }

    /// Calls a function on the leadership, unless it was released.
    fn read_leaderships<T>(&self, read: impl FnOnce(&Leaderships) -> T) -> Option<T> {
        self.held().as_ref().map(|held| read(&held.leaderships))
    }

    /// Sets why the program ends this leadership, and stops no work. The first cause other than `Resigned` counts,
    /// and none counts once the work has been told to stop. A lock has no history.
    pub fn set_cause(&self, cause: Cause) {
        if let Some(held) = &mut *self.held()
            && held.locks.is_empty()
            && held.cause == Cause::Resigned
            && held.leaderships.may_work()
        {
            held.cause = cause;
        }
    }

    /// Releases the lease at the end of the program, unless a timer will release it.
    pub fn end(&self) {
        if self.held().as_ref().is_some_and(|held| held.timer.is_none()) {
            drop(self.release());
        }
    }

    /// Keeps a lease that Python no longer references, until the lease is released or lost. The work cannot
    /// notice a loss, so the release then waits for all remaining validity.
    fn keep(self: &Arc<Self>) {
        let Some(leadership) = self.read_leaderships(Clone::clone) else { return };
        let kept = Arc::clone(self);
        self.service.runtime.spawn(async move {
            leadership.wait().await;
            drop(leadership);
            tokio::time::sleep(kept.read_leaderships(Leaderships::remaining).unwrap_or_default()).await;
            // Release explicitly, because the election may still have a handle to the lease.
            drop(kept.release());
        });
    }

    /// Releases the lease in the background, and skips `hold_at_least`.
    fn release(&self) -> Option<JoinHandle<()>> {
        self.release_then(true, || ())
    }

    /// Releases the lease in the background, and then calls `done`. Neither `done` nor the returned task waits
    /// for a `hold_at_least` that runs in the background.
    fn release_then(&self, skip_hold: bool, done: impl FnOnce() + Send + 'static) -> Option<JoinHandle<()>> {
        if let Some(mut held) = self.take() {
            if held.locks.is_empty() {
                // Pass the cause now, because the end of a set may overtake the task that releases.
                held.leaderships.give_up(&held.cause);
            }
            held.hold = held.hold.filter(|hold| !skip_hold && hold.is_active());
            if held.hold.is_none_or(|hold| !hold.is_in_background()) {
                return Some(self.service.release(held.release().map(|()| done())));
            }
            self.service.holds.spawn(held.release(), self.service.runtime.handle());
        }
        done();
        None
    }

    fn begin_release(&self, skip_hold: bool) -> Pending {
        let (pending, completion) = Pending::detached();
        self.release_then(skip_hold, || completion.finish((), |py, ()| Ok(py.None())));
        pending
    }
}

impl Lease {
    pub fn for_locks(locks: Vec<Lock>, min_hold: MinHold, service: &'static Service) -> Self {
        let leaderships = Leaderships(locks.iter().map(Lock::leadership).collect());
        let hold = Some(min_hold.begin());
        Self::new(Held { leaderships, locks, hold, timer: None, cause: Cause::Resigned }, service)
    }

    pub fn for_election(leadership: Leadership, service: &'static Service) -> Self {
        let leaderships = Leaderships(vec![leadership]);
        let held = Held { leaderships, locks: Vec::new(), hold: None, timer: None, cause: Cause::Resigned };
        Self::new(held, service)
    }

    fn new(held: Held, service: &'static Service) -> Self {
        let terms: Vec<_> =
            held.leaderships.0.iter().map(|one| (one.election().to_owned(), one.term())).collect();
        let name = terms.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
        let term = terms.first().map_or(0, |(_, term)| *term);
        let slot = held.locks.first().map_or(0, Lock::slot);
        let shared = Arc::new(Shared { held: Mutex::new(Some(held)), service });
        service.leases().insert(Arc::as_ptr(&shared).addr(), Arc::downgrade(&shared));
        let shared = ProcessLocal::new(shared);
        Self { shared, is_user_handle: false, needs_release: false.into(), name, term, terms, slot }
    }

    /// Passes the result of an attempt to Python.
    pub fn convert_result(py: Python<'_>, attempt: Result<Self, NotAcquired>) -> PyResult<Py<PyAny>> {
        let mut lease = attempt.map_err(|error| errors::to_exception(py, error))?;
        lease.is_user_handle = true;
        lease.into_py_any(py)
    }

    pub fn downgrade(&self) -> WeakLease {
        WeakLease(self.shared.get().map_or_default(Arc::downgrade))
    }

    fn shared(&self, py: Python<'_>) -> PyResult<&Arc<Shared>> {
        self.shared.get().ok_or_else(|| errors::forked(py))
    }

    /// Releases the lease at once. Call this only after the work has stopped.
    pub async fn end(&self) {
        if let Some(releasing) = self.shared.get().and_then(|shared| shared.release()) {
            // An error means that the process ends.
            let _ = releasing.await;
        }
    }

    /// For work that may not have stopped: releases the leadership when all validity that was promised has
    /// passed.
    pub fn abandon(&self) {
        drop(self.shared.get().and_then(|shared| shared.take()));
    }

    fn read_leaderships<T: Default>(&self, read: impl FnOnce(&Leaderships) -> T) -> T {
        self.shared.get().and_then(|shared| shared.read_leaderships(read)).unwrap_or_default()
    }
}

#[pymethods]
impl Lease {
    /// Returns another handle to this lease. The lease is released when no handle is left.
    pub fn clone_handle(&self) -> Self {
        let shared = self.shared.clone();
        let name = self.name.clone();
        let terms = self.terms.clone();
        Self {
            shared,
            is_user_handle: false,
            needs_release: false.into(),
            name,
            term: self.term,
            terms,
            slot: self.slot,
        }
    }

    /// Sets whether the lease stays held when the last reference is gone.
    fn set_needs_release(&self, needs_release: bool) {
        self.needs_release.store(needs_release, Ordering::SeqCst);
    }

    /// Sets what the history records when the leadership is released.
    fn set_cause(&self, cause: &str) {
        self.downgrade().set_cause(cause_named(cause));
    }

    /// Whether this process has obtained the lease, released or not: false in a child of a fork.
    pub fn is_in_owner_process(&self) -> bool {
        self.shared.get().is_some()
    }

    /// Whether the lease was neither released nor abandoned.
    fn is_unreleased(&self) -> bool {
        self.read_leaderships(|_| true)
    }

    /// Whether the lease's validity has ended without a release, so that another process may hold the lease.
    pub fn is_lost(&self) -> bool {
        self.read_leaderships(|leadership| leadership.remaining().is_zero())
    }

    /// Whether the work may go on.
    pub fn may_work(&self) -> bool {
        self.read_leaderships(Leaderships::may_work)
    }

    /// Why the work must stop; `None` if the work may go on, or the lease has been released.
    fn stop_reason(&self) -> Option<&'static str> {
        let _inside = self.shared.get()?.service.runtime.enter();
        self.read_leaderships(Leaderships::stop_reason).map(reason_name)
    }

    /// Logs a warning without waiting for Python's log handlers, which may take longer than the work has to
    /// stop.
    fn warn(&self, message: String) {
        if let Some(shared) = self.shared.get() {
            shared.service.logs.send(Record::warning(message));
        }
    }

    /// For how many seconds no other process can hold the lease.
    fn remaining(&self) -> f64 {
        self.read_leaderships(Leaderships::remaining).as_secs_f64()
    }

    /// Starts the election's `heartbeat_timeout` anew.
    fn heartbeat(&self, py: Python<'_>) -> PyResult<()> {
        self.shared(py)?.read_leaderships(Leaderships::heartbeat);
        Ok(())
    }

    /// Asks the voters whether the lease is still held. The result is a bool.
    fn verify(&self, py: Python<'_>) -> PyResult<Pending> {
        let leadership = self.shared(py)?.read_leaderships(Clone::clone);
        let verify = async move {
            match leadership {
                Some(leadership) => leadership.verify().await,
                None => false,
            }
        };
        Pending::begin(verify, |py, is_held| is_held.into_py_any(py))
    }

    /// Waits until the work must stop. The result is the reason, or `None` after `limit` milliseconds.
    #[pyo3(signature = (limit = None))]
    fn wait(&self, py: Python<'_>, limit: Option<u64>) -> PyResult<Pending> {
        let shared = self.shared(py)?;
        let leadership = shared.read_leaderships(Clone::clone);
        let deadline =
            leadership.clone().map(|held| Deadline::new(held, shared.service.runtime.handle().clone()));
        let wait = async move {
            let Some(leadership) = leadership else { return Some(reason_name(EndReason::Resigned)) };
            with_timeout(limit, leadership.wait()).await.map(reason_name)
        };
        Pending::begin_until(deadline, wait, |py, reason| reason.into_py_any(py))
    }

    /// In how many seconds an `async with` block has to begin its `wait`.
    fn watch_delay(&self) -> f64 {
        self.read_leaderships(Leaderships::time_to_stop).unwrap_or_default().min(WATCH_DELAY).as_secs_f64()
    }

    /// Releases the lease. Call this only after the work has stopped. The release continues even if the
    /// caller does not wait.
    fn release(&self, py: Python<'_>) -> PyResult<Pending> {
        Ok(self.shared(py)?.begin_release(true))
    }

    /// Releases the lease at the end of a `with` block. If the block succeeded, the lease is first kept until
    /// `hold_at_least` has passed.
    pub fn leave(&self, py: Python<'_>, error: &Bound<'_, PyAny>) -> PyResult<Pending> {
        Ok(self.shared(py)?.begin_release(has_failed(error).unwrap_or(true)))
    }

    /// Releases the lease after `limit` milliseconds. Until then the lease is kept, even without any
    /// reference.
    fn release_after(&self, py: Python<'_>, limit: u64) -> PyResult<()> {
        let shared = self.shared(py)?;
        let kept = Arc::clone(shared);
        let timer = shared.service.runtime.spawn(async move {
            tokio::time::sleep(Duration::from_millis(limit)).await;
            drop(kept.release());
        });
        if let Some(held) = &mut *shared.held() {
            held.timer = Some(AbortOnDropHandle::new(timer));
        }
        Ok(())
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if !self.is_user_handle {
            return;
        }
        let Some(shared) = self.shared.get() else { return };
        if shared.held().as_ref().is_none_or(|held| held.timer.is_some()) {
            return;
        }

        let needs_release = self.needs_release.load(Ordering::SeqCst);
        let outcome = if needs_release && self.may_work() {
            shared.keep();
            "stays locked until this program ends,"
        } else {
            if needs_release {
                // Release explicitly, because the election may still have a handle to the lease.
                drop(shared.release());
            }
            "was released"
        };

        let name = &self.name;
        let term = self.term;
        shared.service.logs.send(Record::warning(format!(
            "'{name}' (term {term}) {outcome} because nothing refers to its lease: use `with`, or keep it until release()"
        )));
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.service.leases().remove(&ptr::from_ref(self).addr());
        drop(self.release());
    }
}

/// Whether a `with` block has failed, given its exception or `None`. A `sys.exit()` with 0 or no code is a
/// success, because many commands end that way.
fn has_failed(error: &Bound<'_, PyAny>) -> PyResult<bool> {
    if !error.is_instance_of::<PySystemExit>() {
        return Ok(!error.is_none());
    }
    let code = error.getattr("code")?;
    Ok(!code.is_none() && !code.eq(0)?)
}

/// The cause for one of the names in `_causes.py`.
pub fn cause_named(name: &str) -> Cause {
    match name {
        "error" => Cause::Error,
        "shutdown" => Cause::Shutdown,
        _ => Cause::Resigned,
    }
}

/// The name of an end reason in the Python API.
pub fn reason_name(reason: EndReason) -> &'static str {
    match reason {
        EndReason::Resigned => "released",
        EndReason::Lapsed => "lapsed",
        EndReason::ClockDiverged | EndReason::ClockStood => "suspended",
        EndReason::HeldTooLong => "held-too-long",
        EndReason::NoHeartbeat => "no-heartbeat",
        _ => "lost",
    }
}
