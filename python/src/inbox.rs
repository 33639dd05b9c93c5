//! Tells an event loop which of its operations have ended, through a pipe that the loop polls.
//!
//! Only numbers pass through here, so the runtime's thread needs no GIL to wake a loop.

use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::mem;
use std::os::fd::{AsRawFd, RawFd};
use std::sync::{Arc, MutexGuard};

use pyo3::prelude::*;
use quorate_host::sync::Mutex;

use crate::errors;
use crate::process_local::ProcessLocal;

/// The base class of Python's inboxes. Python gives each operation a key, and collects the keys of those that
/// have ended.
#[pyclass(subclass)]
pub struct Inbox {
    /// `None` once the inbox is closed.
    pipe: Option<ProcessLocal<Arc<Pipe>>>,
}

/// Both ends are closed together, so a write never raises SIGPIPE.
struct Pipe {
    /// The keys stay out of the pipe, which thousands of operations would fill.
    keys: Mutex<Vec<u64>>,
    reader: PipeReader,
    writer: PipeWriter,
}

/// Puts the key of one operation into an inbox.
pub struct Wakeup {
    pipe: Arc<Pipe>,
    key: u64,
}

impl Inbox {
    fn pipe(&self) -> Option<&Arc<Pipe>> {
        self.pipe.as_ref()?.get()
    }

    /// Returns `None` if the inbox is not usable.
    pub fn wakeup(&self, key: u64) -> Option<Wakeup> {
        Some(Wakeup { pipe: Arc::clone(self.pipe()?), key })
    }
}

#[pymethods]
impl Inbox {
    #[new]
    #[pyo3(signature = (*_arguments))]
    fn new(_arguments: &Bound<'_, PyAny>) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        let pipe = Pipe { keys: Mutex::default(), reader, writer };
        Ok(Self { pipe: Some(ProcessLocal::new(Arc::new(pipe))) })
    }

    /// The descriptor that is readable when there are keys to take. Python makes it non-blocking.
    fn fileno(&self, py: Python<'_>) -> PyResult<RawFd> {
        Ok(self.pipe().ok_or_else(|| errors::forked(py))?.reader.as_raw_fd())
    }

    /// Whether the inbox is open, and was made by this process.
    fn is_usable(&self) -> bool {
        self.pipe().is_some()
    }

    /// Adds a key. Any thread may call this.
    fn wake(&self, key: u64) {
        if let Some(wakeup) = self.wakeup(key) {
            wakeup.send();
        }
    }

    /// Takes all keys, oldest first. Returns `None` if the inbox is not usable: the child of a fork must not
    /// empty its parent's pipe.
    fn take(&self) -> Option<Vec<u64>> {
        let pipe = self.pipe()?;
        // Read first, so that a key that comes too late for this call leaves its byte in the pipe. An error
        // means that the pipe is empty.
        let _ = (&pipe.reader).read(&mut [0; 16]);
        Some(mem::take(&mut *pipe.keys()))
    }

    /// Closes the pipe, as soon as no running operation refers to the inbox.
    fn close(&mut self) {
        self.pipe = None;
    }
}

impl Pipe {
    fn keys(&self) -> MutexGuard<'_, Vec<u64>> {
        self.keys.lock()
    }
}

impl Wakeup {
    pub fn send(self) {
        let mut keys = self.pipe.keys();
        keys.push(self.key);
        let is_first = keys.len() == 1;
        drop(keys);
        if is_first {
            // Cannot fail or block: at most one byte is written for each call of `take`, which reads more.
            let _ = (&self.pipe.writer).write_all(&[0]);
        }
    }
}
