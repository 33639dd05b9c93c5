//! Locks that are kept after their block has ended, until `hold_at_least` has passed.
//!
//! The voters keep a lock for one ttl at most, so only a running process can hold it for longer.

use std::mem;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use pyo3::prelude::*;
use tokio::runtime::Handle;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use crate::pending::Pending;
use crate::runtime::{self, Service};

/// `hold_at_least` and `hold_in_background`.
#[derive(Clone, Copy)]
pub struct MinHold {
    pub duration: Duration,
    pub is_in_background: bool,
}

/// The same for a lock that was taken.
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
    pub fn lasts(&self) -> bool {
        Instant::now() < self.end
    }

    /// Whether the caller goes on meanwhile. In a late function of `atexit` it waits, because nobody else would.
    pub fn is_in_background(&self) -> bool {
        self.is_in_background && !runtime::is_closed()
    }
}

/// The holds in the background of this process.
#[derive(Default)]
pub struct Holds(Mutex<TaskTracker>);

impl Holds {
    fn tasks(&self) -> MutexGuard<'_, TaskTracker> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn spawn(&self, hold: impl Future<Output = ()> + Send + 'static, runtime: &Handle) {
        self.tasks().spawn_on(hold, runtime);
    }
}

/// Waits until the present holds in the background are released; `None` without any.
///
/// Later ones do not count: a daemon thread could keep the program from ending for ever.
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
