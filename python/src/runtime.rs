//! The threads of this process: one that keeps its leases, and two that call Python.

use std::cell::Cell;
use std::collections::HashMap;
use std::convert::Infallible;
use std::io;
use std::mem;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::Duration;

use pyo3::prelude::*;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::hold::Holds;
use crate::home::{self, PerProcess};
use crate::lease::Shared;
use crate::logs::{self, Record};

/// How long a fork waits for the current step of the runtime's thread: microseconds, unless the machine is busy.
const MAX_STEP: Duration = Duration::from_secs(1);
/// How long the end of the interpreter waits for leases to be released, which is longer than a voter takes to respond;
/// and how long for each queue to Python.
const LAST_RELEASES: Duration = Duration::from_secs(1);
/// How long it then waits for the last notes of candidates, which the library limits to 200 ms. All of it passes only
/// if a daemon thread keeps a leadership.
const LAST_NOTES_TIMEOUT: Duration = Duration::from_millis(500);
/// The interpreter ends. A thread that attached to it from now on could crash the process.
static IS_CLOSED: AtomicBool = AtomicBool::new(false);
/// How many logs may wait for Python. More are dropped: a program that cannot keep up has seen enough of them.
const LOG_QUEUE_CAPACITY: usize = 1000;

static CURRENT: PerProcess<&'static Service> = PerProcess::new();

/// Never dropped: its threads run until the process ends.
pub struct Service {
    pub runtime: Runtime,
    pub queue: Queue,
    /// The program ends, so nobody campaigns in the background any more.
    pub ending: CancellationToken,
    pub holds: Holds,
    /// Closed once the threads that call Python are attached to it.
    attaching: Mutex<Receiver<Infallible>>,
    releases: TaskTracker,
    /// The tasks that end elections and sets.
    candidates: TaskTracker,
    leases: Mutex<Leases>,
}

/// The leases that were not dropped yet, by address.
type Leases = HashMap<usize, Weak<Shared>>;

/// Passes calls and logs to Python, without waiting for it.
#[derive(Clone)]
pub struct Queue {
    calls: Sender<Py<PyAny>>,
    logs: SyncSender<Record>,
    /// How many of them are not handled yet.
    waiting: Arc<AtomicUsize>,
}

impl Queue {
    pub fn call(&self, callback: Py<PyAny>) {
        self.waiting.fetch_add(1, Ordering::SeqCst);
        // The receiver is never dropped.
        let _ = self.calls.send(callback);
    }

    pub fn log(&self, record: Record) {
        self.waiting.fetch_add(1, Ordering::SeqCst);
        if self.logs.try_send(record).is_err() {
            // Too many logs are waiting.
            self.waiting.fetch_sub(1, Ordering::SeqCst);
        }
    }

    /// Waits until all of them are handled, for a limited time.
    fn drain(&self) {
        for _ in 0..LAST_RELEASES.as_millis() {
            if self.waiting.load(Ordering::SeqCst) == 0 {
                break;
            }
            thread::sleep(Duration::from_millis(1));
        }
    }
}

impl Service {
    /// The service of this process, started at the first call.
    pub fn current() -> Result<&'static Self, io::Error> {
        CURRENT.get(|| Self::start().map(|service| &*Box::leak(Box::new(service))))
    }

    /// The same, if this process has used it.
    pub fn started() -> Option<&'static Self> {
        CURRENT.made()
    }

    fn start() -> Result<Self, io::Error> {
        let (calls, callbacks) = channel();
        let (logs, records) = sync_channel(LOG_QUEUE_CAPACITY);
        let waiting = Arc::<AtomicUsize>::default();
        let queue = Queue { calls, logs, waiting: Arc::clone(&waiting) };
        let for_logs = queue.clone();
        let runtime = Builder::new_multi_thread()
            // One is enough, because elections only wait for voters. A fork has to pause it.
            .worker_threads(1)
            .thread_name("quorate")
            .enable_all()
            .on_thread_start(move || logs::send_to(&for_logs))
            .build()?;
        let (attaches, attaching) = channel();
        let call = |py: Python<'_>, callback: Py<PyAny>| callback.call0(py).map(drop);
        serve("quorate-calls", callbacks, Arc::clone(&waiting), attaches.clone(), call)?;
        // A thread of its own, because a log handler may be slow, and callbacks that stop work must not wait for it.
        serve("quorate-logs", records, waiting, attaches, |py, record: Record| record.write(py))?;
        Ok(Self {
            runtime,
            queue,
            ending: CancellationToken::new(),
            holds: Holds::default(),
            attaching: Mutex::new(attaching),
            releases: TaskTracker::new(),
            candidates: TaskTracker::new(),
            leases: Mutex::default(),
        })
    }

    /// Waits until the threads that call Python are attached to it.
    fn wait_for_threads(&self) {
        let attaching = self.attaching.lock().unwrap_or_else(PoisonError::into_inner);
        // An error means that they are, or that the machine is too busy.
        let _ = attaching.recv_timeout(MAX_STEP);
    }

    /// Calls a function that needs the runtime.
    ///
    /// uWSGI ends the interpreter from C's `exit`, which has destroyed the thread's local variables by then. Tokio
    /// panics without its own, so another thread makes the call.
    pub fn within_runtime<T: Send>(&self, call: impl FnOnce() -> T + Send) -> T {
        let entered = || {
            let _runtime = self.runtime.enter();
            call()
        };
        if Handle::try_current().is_err_and(|error| error.is_thread_local_destroyed()) {
            return thread::scope(|scope| {
                scope.spawn(entered).join().unwrap_or_else(|panic| resume_unwind(panic))
            });
        }
        entered()
    }

    pub fn leases(&self) -> MutexGuard<'_, Leases> {
        self.leases.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A token for a candidate to end by. The end of the program cancels it, unless the candidate starts after that,
    /// in a function of `atexit`.
    pub fn candidate_token(&self) -> CancellationToken {
        if is_closed() { CancellationToken::new() } else { self.ending.child_token() }
    }

    /// Runs a task that lasts until a candidate has written its last notes. The end of the interpreter waits for it.
    pub fn spawn_candidate(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.candidates.spawn_on(task, self.runtime.handle());
    }

    /// Goes on with a release even if nobody waits for it. The end of the interpreter waits for it.
    pub fn release(&self, release: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.releases.spawn_on(release, self.runtime.handle())
    }
}

/// Calls Python for each event in turn. A thread made by Python could be a greenlet, and would block all others.
///
/// It stays attached: before Python 3.12, a child hangs if another thread attaches or detaches as its parent forks.
fn serve<T: Send + 'static>(
    name: &str,
    mut inbox: Receiver<T>,
    waiting: Arc<AtomicUsize>,
    attaches: Sender<Infallible>,
    carry_out: fn(Python<'_>, T) -> PyResult<()>,
) -> io::Result<()> {
    let serve = move || {
        // Fails if the interpreter has ended.
        Python::try_attach(|py| {
            drop(attaches);
            loop {
                let event;
                (event, inbox) = py.detach(|| (next(&inbox, &waiting), inbox));
                let Some(event) = event else { break };
                carry_out(py, event).unwrap_or_else(|error| error.write_unraisable(py, None));
                waiting.fetch_sub(1, Ordering::SeqCst);
            }
        });
    };
    thread::Builder::new().name(name.to_owned()).spawn(serve).map(drop)
}

/// Waits for the next event that Python can still be called for.
fn next<T>(inbox: &Receiver<T>, waiting: &AtomicUsize) -> Option<T> {
    loop {
        let event = inbox.recv().ok()?;
        if !is_closed() {
            return Some(event);
        }
        waiting.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Whether Python calls nobody back any more.
#[pyfunction]
pub fn is_closed() -> bool {
    IS_CLOSED.load(Ordering::SeqCst)
}

thread_local! {
    /// Dropped after this thread has forked, which lets the runtime's thread continue.
    static HELD: Cell<Option<Sender<()>>> = const { Cell::new(None) };
}

/// Python calls this before a fork. It waits until no thread attaches to Python, and pauses the runtime's thread between
/// two steps, where that thread holds no lock and initialises nothing that the child would wait for in vain.
#[pyfunction]
pub fn before_fork(py: Python<'_>) {
    let Some(service) = CURRENT.made() else { return };
    let (holds, is_held) = channel();
    let (go_on, may_go_on) = channel();
    service.runtime.spawn(async move {
        // An error means that the fork has not waited, or is over.
        let _ = holds.send(());
        let _ = may_go_on.recv();
    });
    py.detach(move || {
        service.wait_for_threads();
        let _ = is_held.recv_timeout(MAX_STEP);
    });
    HELD.set(Some(go_on));
}

/// Python calls this in the parent after a fork.
#[pyfunction]
pub fn after_fork() {
    drop(HELD.take());
}

/// Python calls this in each child of a fork.
#[pyfunction]
pub fn forked() {
    // The child does not have the thread that waits for this.
    mem::forget(HELD.take());
    // Its parent may have forked as it ended.
    IS_CLOSED.store(false, Ordering::SeqCst);
    home::forked();
}

/// Must be called before a thread other than the main one takes the interpreter again. Does not return if it has ended.
pub fn stay_away_from_the_end() {
    while is_closed() {
        thread::park();
    }
}

/// The program ends. Ends its candidates, and begins to release everything if its work is over.
#[pyfunction]
pub fn end_work(py: Python<'_>, is_work_over: bool) {
    let Some(service) = CURRENT.made() else { return };
    py.detach(|| {
        service.ending.cancel();
        if is_work_over {
            // A lease that is dropped here removes itself from the list, so the list must not be locked.
            let leases: Vec<_> = service.leases().values().filter_map(Weak::upgrade).collect();
            for lease in leases {
                lease.end();
            }
        }
    });
}

/// The interpreter ends, after `end_work`. Waits for releases, the last notes of candidates, and their logs.
#[pyfunction]
pub fn close(py: Python<'_>) {
    let Some(service) = CURRENT.made() else {
        IS_CLOSED.store(true, Ordering::SeqCst);
        return;
    };
    py.detach(|| {
        service.wait_for_threads();
        // A lease that is not released by then expires, and so does the note about a candidate.
        for (tasks, limit) in [(&service.releases, LAST_RELEASES), (&service.candidates, LAST_NOTES_TIMEOUT)]
        {
            tasks.close();
            let _ = service.within_runtime(|| service.runtime.block_on(timeout(limit, tasks.wait())));
        }
        service.queue.drain();
        IS_CLOSED.store(true, Ordering::SeqCst);
        // Waits for what is being handled, such as a log in a slow handler.
        service.queue.drain();
    });
}
