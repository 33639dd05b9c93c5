//! Values that belong to one process.
//!
//! A child of a fork has its parent's memory and none of its threads. Values of these threads are neither
//! used nor dropped in the child: that could wait for a lock that a thread held when the process forked.

use std::process;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_host::sync::Mutex;

/// The number of forks between the first process and this one. A process ID is not enough: it may repeat in
/// other PID namespaces.
static FORKS: AtomicU64 = AtomicU64::new(0);

#[derive(Clone, Copy, PartialEq, Eq)]
struct Process {
    id: u32,
    forks: u64,
}

impl Process {
    fn this() -> Self {
        Self { id: process::id(), forks: FORKS.load(Ordering::Relaxed) }
    }
}

/// Invalidates all values of the parent process. Called in the child of a fork.
pub fn forked() {
    FORKS.fetch_add(1, Ordering::Relaxed);
}

/// A value that exists only in the process that made it.
#[derive(Clone)]
pub struct ProcessLocal<T> {
    value: Option<T>,
    process: Process,
}

impl<T> ProcessLocal<T> {
    pub fn new(value: T) -> Self {
        Self { value: Some(value), process: Process::this() }
    }

    /// Returns the value, or `None` in a forked child of the process that made the value.
    pub fn get(&self) -> Option<&T> {
        if self.process == Process::this() { self.value.as_ref() } else { None }
    }
}

impl<T> Drop for ProcessLocal<T> {
    fn drop(&mut self) {
        if self.process != Process::this() {
            std::mem::forget(self.value.take());
        }
    }
}

/// A value that each process makes when it first needs it.
pub struct PerProcess<T> {
    /// Only threads that hold the GIL lock this mutex, and they keep the GIL until they unlock. So a fork by
    /// Python never finds the mutex locked.
    current: Mutex<Option<ProcessLocal<T>>>,
}

impl<T: Clone> PerProcess<T> {
    pub const fn new() -> Self {
        Self { current: Mutex::new(None) }
    }

    /// The value, if this process has made it.
    pub fn existing(&self) -> Option<T> {
        let current = self.current.lock();
        current.as_ref().and_then(ProcessLocal::get).cloned()
    }

    /// Removes the value, if this process has made it.
    pub fn take(&self) -> Option<T> {
        let mut current = self.current.lock();
        let value = current.as_ref().and_then(ProcessLocal::get).cloned();
        *current = None;
        value
    }

    /// Returns this process's value, which `make` creates on first use. `make` must not run Python code.
    pub fn get<E>(&self, make: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let mut current = self.current.lock();
        if let Some(value) = current.as_ref().and_then(ProcessLocal::get) {
            return Ok(value.clone());
        }
        let value = make()?;
        *current = Some(ProcessLocal::new(value.clone()));
        Ok(value)
    }
}
