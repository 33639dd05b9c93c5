//! Locks that are kept after their `with` block has ended, until `hold_at_least` has passed.
//!
//! The voters keep a lock for one TTL at most, so only a running process can hold it for longer.

use std::mem;
use std::sync::MutexGuard;
use std::time::Duration;

use pyo3::prelude::*;
use quorate_host::sync::Mutex;
use tokio::runtime::Handle;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use crate::pending::Pending;
use crate::runtime::{self, Service};

/// A lock's minimum holding time, from the settings `hold_at_least` and `hold_in_background`.
#[derive(Clone, Copy)]
pub struct MinHold {
    pub duration: Duration,
    pub is_in_background: bool,
}

/// The running minimum holding time of a lock that has been taken.
#[derive(Clone, Copy)]
pub struct Hold {
    pub end: Instant,
    is_in_background: bool,
}

impl MinHold {
    #[expect(clippy::disallowed_methods, reason = "only when to release; no validity rests on it")]
    pub fn begin(self) -> Hold {
        Hold { end: Instant::now() + self.duration, is_in_background: self.is_in_background }
    }
}

impl Hold {
    #[expect(clippy::disallowed_methods, reason = "only when to release; no validity rests on it")]
    pub fn is_active(&self) -> bool {
        Instant::now() < self.end
    }

    /// Whether the caller continues while the lock is still held. A late `atexit` handler has to wait,
    /// because nothing else would keep the process alive.
    pub fn is_in_background(&self) -> bool {
        self.is_in_background && !runtime::is_closed()
    }
}

/// The background tasks that keep this process's locks until `hold_at_least` has passed.
#[derive(Default)]
pub struct Holds(Mutex<TaskTracker>);

impl Holds {
    fn tasks(&self) -> MutexGuard<'_, TaskTracker> {
        self.0.lock()
    }

    pub fn spawn(&self, hold: impl Future<Output = ()> + Send + 'static, runtime: &Handle) {
        self.tasks().spawn_on(hold, runtime);
    }
}

/// Waits until the locks that are now held in the background are released. Returns `None` if no lock is held
/// there.
///
/// Locks that are added later are not awaited, because a daemon thread could otherwise keep the program from
/// ever exiting.
#[pyfunction]
pub fn wait_for_holds() -> PyResult<Option<Pending>> {
    let Some(service) = Service::started() else { return Ok(None) };
    let holds = mem::take(&mut *service.holds.tasks());
    if holds.is_empty() {
        return Ok(None);
    }
    holds.close();
    Pending::begin(async move { holds.wait().await }, |py, ()| Ok(py.None())).map(Some)
}
