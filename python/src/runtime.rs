//! The package's threads in this process: one thread renews the leases, and one passes the logs to Python.

use std::cell::Cell;
use std::collections::HashMap;
use std::convert::Infallible;
use std::io;
use std::mem;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::sync::{Arc, MutexGuard, Weak};
use std::thread;
use std::time::Duration;

use pyo3::prelude::*;
use quorate_host::sync::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::hold::Holds;
use crate::lease::{Shared, cause_named};
use crate::logs::{self, Record};
use crate::process_local::{self, PerProcess};

/// How long a fork waits for the current step of the runtime's thread: microseconds, unless the machine is
/// busy.
const FORK_PAUSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long interpreter shutdown waits for leases to be released, and for each drain of the log queue.
/// The time is longer than a voter takes to respond.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long interpreter shutdown waits for candidates to write their last notes to the voters, which the
/// library limits to 200 ms. The timeout is reached only if a daemon thread keeps a leadership.
const LAST_NOTES_TIMEOUT: Duration = Duration::from_millis(500);
/// Set when the interpreter shuts down. A thread that attached to the interpreter afterwards could crash the
/// process.
static IS_CLOSED: AtomicBool = AtomicBool::new(false);
/// How many log records may be queued for Python. Further records are dropped while the program cannot keep
/// up.
const LOG_QUEUE_CAPACITY: usize = 1000;

static CURRENT: PerProcess<&'static Service> = PerProcess::new();

/// The tokio runtime and the log queue of one process. Never dropped: the threads run until the
/// process exits.
pub struct Service {
    pub runtime: Runtime,
    pub logs: LogQueue,
    /// Cancelled when the program exits, which stops all background campaigns.
    pub ending: CancellationToken,
    pub holds: Holds,
    /// A channel that closes once the thread for logs is attached to the interpreter.
    attaching: Mutex<Receiver<Infallible>>,
    releases: TaskTracker,
    /// The tasks that end elections and sets.
    candidates: TaskTracker,
    leases: Mutex<Leases>,
}

/// The leases that were not dropped yet, by address.
type Leases = HashMap<usize, Weak<Shared>>;

/// Passes log records to Python, without waiting for the GIL.
#[derive(Clone)]
pub struct LogQueue {
    records: SyncSender<Record>,
    /// The number of records that Python has not handled yet.
    waiting: Arc<AtomicUsize>,
}

impl LogQueue {
    pub fn send(&self, record: Record) {
        self.waiting.fetch_add(1, Ordering::SeqCst);
        if self.records.try_send(record).is_err() {
            // Too many logs are waiting.
            self.waiting.fetch_sub(1, Ordering::SeqCst);
        }
    }

    /// Waits for a limited time until Python has handled all queued records.
    fn drain(&self) {
        for _ in 0..RELEASE_TIMEOUT.as_millis() {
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

    /// The service of this process, or `None` if it has not been started.
    pub fn started() -> Option<&'static Self> {
        CURRENT.existing()
    }

    fn start() -> Result<Self, io::Error> {
        let (sender, records) = sync_channel(LOG_QUEUE_CAPACITY);
        let waiting = Arc::<AtomicUsize>::default();
        let logs = LogQueue { records: sender, waiting: Arc::clone(&waiting) };

        let for_logs = logs.clone();
        let runtime = Builder::new_multi_thread()
            // One worker thread is enough, because elections only wait for voters. A fork has to pause that
            // thread.
            .worker_threads(1)
            .thread_name("quorate")
            .enable_all()
            .on_thread_start(move || logs::send_to(&for_logs))
            .build()?;

        let (attaches, attaching) = channel();
        let write = move || write_logs(records, &waiting, attaches);
        thread::Builder::new().name("quorate-logs".to_owned()).spawn(write)?;

        Ok(Self {
            runtime,
            logs,
            ending: CancellationToken::new(),
            holds: Holds::default(),
            attaching: Mutex::new(attaching),
            releases: TaskTracker::new(),
            candidates: TaskTracker::new(),
            leases: Mutex::default(),
        })
    }

    /// Waits until the thread for logs is attached to the interpreter.
    fn wait_for_log_thread(&self) {
        let attaching = self.attaching.lock();
        // An error means that the thread is attached, or that the wait timed out on a busy machine.
        let _ = attaching.recv_timeout(FORK_PAUSE_TIMEOUT);
    }

    /// Calls a function that needs the runtime.
    ///
    /// uWSGI ends the interpreter from C's `exit`, which has destroyed the thread's local variables by then.
    /// Tokio panics without its thread-local variables, so another thread makes the call.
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
        self.leases.lock()
    }

    /// Returns a shutdown token for a candidate. The program's exit cancels the token, unless the candidate
    /// starts later, in an `atexit` handler.
    pub fn candidate_token(&self) -> CancellationToken {
        if is_closed() { CancellationToken::new() } else { self.ending.child_token() }
    }

    /// Runs a task that lasts until a candidate has written its last notes. Interpreter shutdown waits for
    /// the task.
    pub fn spawn_candidate(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.candidates.spawn_on(task, self.runtime.handle());
    }

    /// Runs a release in a task, which continues even if the caller does not wait. Interpreter shutdown waits
    /// for the task.
    pub fn release(&self, release: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.releases.spawn_on(release, self.runtime.handle())
    }
}

/// Passes each record to Python's `logging`. Runs in a native thread: a thread made by Python could be a
/// greenlet, and would block all other greenlets.
///
/// The thread attaches to the interpreter only once, because attaching during its shutdown could crash the
/// process.
fn write_logs(mut records: Receiver<Record>, waiting: &AtomicUsize, attaches: Sender<Infallible>) {
    // Fails if the interpreter has ended.
    Python::try_attach(|py| {
        drop(attaches);
        loop {
            let record;
            (record, records) = py.detach(|| (next_record(&records, waiting), records));
            let Some(record) = record else { break };
            record.write(py).unwrap_or_else(|error| error.write_unraisable(py, None));
            waiting.fetch_sub(1, Ordering::SeqCst);
        }
    });
}

/// Waits for the next record. Discards records once the interpreter is shutting down.
fn next_record(records: &Receiver<Record>, waiting: &AtomicUsize) -> Option<Record> {
    loop {
        let record = records.recv().ok()?;
        if !is_closed() {
            return Some(record);
        }
        waiting.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Whether the interpreter is shutting down.
pub fn is_closed() -> bool {
    IS_CLOSED.load(Ordering::SeqCst)
}

thread_local! {
    /// Dropped after this thread has forked, which lets the runtime's thread continue.
    static FORK_PAUSE: Cell<Option<Sender<()>>> = const { Cell::new(None) };
}

/// Python calls this before a fork. The function waits until no thread attaches to Python, and pauses the
/// runtime's thread between two steps, where that thread holds no lock and initialises nothing that the child
/// would wait for indefinitely.
#[pyfunction]
pub fn before_fork(py: Python<'_>) {
    let Some(service) = CURRENT.existing() else { return };
    let (holds, is_held) = channel();
    let (resume, resume_signal) = channel();
    service.runtime.spawn(async move {
        // An error means that the fork has not waited, or is over.
        let _ = holds.send(());
        let _ = resume_signal.recv();
    });
    py.detach(move || {
        service.wait_for_log_thread();
        let _ = is_held.recv_timeout(FORK_PAUSE_TIMEOUT);
    });
    FORK_PAUSE.set(Some(resume));
}

/// Resumes the runtime's thread. Python calls this in the parent after a fork.
#[pyfunction]
pub fn after_fork() {
    drop(FORK_PAUSE.take());
}

/// Discards the parent's state. Python calls this in each child of a fork.
#[pyfunction]
pub fn forked() {
    // Leak the sender, because the thread that waits on its channel does not exist in the child.
    mem::forget(FORK_PAUSE.take());
    // The parent may have forked during its shutdown.
    IS_CLOSED.store(false, Ordering::SeqCst);
    process_local::forked();
}

/// Blocks for ever if the interpreter is shutting down. Every thread but the main thread must call this
/// before it takes the GIL again.
pub fn park_if_closed() {
    while is_closed() {
        thread::park();
    }
}

/// Ends all candidates when the program exits for `cause`. If `is_work_over`, also begins to release all leases.
#[pyfunction]
pub fn end_work(py: Python<'_>, is_work_over: bool, cause: &str) {
    let Some(service) = CURRENT.existing() else { return };
    py.detach(|| {
        // A lease that is dropped here removes itself from the list, so the list must not be locked.
        let leases: Vec<_> = service.leases().values().filter_map(Weak::upgrade).collect();
        for lease in &leases {
            lease.set_cause(cause_named(cause));
        }
        service.ending.cancel();
        if is_work_over {
            for lease in leases {
                lease.end();
            }
        }
    });
}

/// Called at interpreter shutdown, after `end_work`. Waits for releases, the last notes of candidates, and
/// their logs.
#[pyfunction]
pub fn close(py: Python<'_>) {
    let Some(service) = CURRENT.existing() else {
        IS_CLOSED.store(true, Ordering::SeqCst);
        return;
    };
    py.detach(|| {
        service.wait_for_log_thread();
        // A lease that is not released within the limit expires, and so does a candidate's note at the
        // voters.
        for (tasks, limit) in
            [(&service.releases, RELEASE_TIMEOUT), (&service.candidates, LAST_NOTES_TIMEOUT)]
        {
            tasks.close();
            let _ = service.within_runtime(|| service.runtime.block_on(timeout(limit, tasks.wait())));
        }
        service.logs.drain();
        IS_CLOSED.store(true, Ordering::SeqCst);
        // Wait for a slow log handler that is still running.
        service.logs.drain();
    });
}
