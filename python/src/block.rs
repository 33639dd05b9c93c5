//! The `with` blocks of leases, locks, elections and sets.
//!
//! `__exit__` is native code, because Python may run a signal handler before the first line of any Python
//! function. If the handler raises, as that of Ctrl-C does, the function has done nothing, and `with` does
//! not call it again: the lease would stay held. So the release begins whatever Python code raises.
//!
//! The methods of `_native` are called by name, because in `quorate.testing` that attribute is a Python
//! object.
//!
//! Nothing here is cached by `intern!` or `PyOnceLock`. Both release the GIL while they fill their cell, and
//! the child of a fork at that moment would wait for the cell for ever.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyTuple};

use crate::process_local::PerProcess;

/// The indices of the fields of a `Block` tuple in `_blocks.py`.
const OWNER: usize = 0;
const LEASE: usize = 1;

/// The base class of Python's leases. Each instance has a native lease as `_native`.
#[pyclass(frozen, subclass)]
pub struct LeaseBlock;

#[pymethods]
impl LeaseBlock {
    #[new]
    #[pyo3(signature = (*_arguments, **_named))]
    fn new(_arguments: &Bound<'_, PyTuple>, _named: Option<&Bound<'_, PyDict>>) -> Self {
        Self
    }

    fn __exit__(
        slf: &Bound<'_, Self>,
        kind: &Bound<'_, PyAny>,
        error: &Bound<'_, PyAny>,
        _traceback: &Bound<'_, PyAny>,
    ) -> PyResult<()> {
        let native = slf.getattr("_native")?;
        // A child of a fork may leave a block that its parent entered. The child has nothing to release.
        if !native.call_method0("is_in_owner_process")?.is_truthy()? {
            return Ok(());
        }
        let is_lost = native.call_method0("is_lost")?.is_truthy()?;
        let recorded = record_exit(slf.as_any(), error);
        let releasing = native.call_method1("leave", (error,))?;
        recorded?;
        slf.call_method1("_finish_exit", (releasing, is_lost && kind.is_none())).map(drop)
    }
}

/// The base class of Python's locks. Its list `_open_blocks` has the `with` blocks that have not ended.
#[pyclass(frozen, subclass)]
pub struct LockBlock;

#[pymethods]
impl LockBlock {
    #[new]
    #[pyo3(signature = (*_arguments, **_named))]
    fn new(_arguments: &Bound<'_, PyTuple>, _named: Option<&Bound<'_, PyDict>>) -> Self {
        Self
    }

    /// Acquire the lock, and return its lease, which is released when the block exits.
    fn __enter__<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let block = slf.call_method0("_enter_block")?;
        open_blocks(slf)?.append(&block)?;
        block.get_item(LEASE)
    }

    fn __exit__(
        slf: &Bound<'_, Self>,
        kind: &Bound<'_, PyAny>,
        error: &Bound<'_, PyAny>,
        traceback: &Bound<'_, PyAny>,
    ) -> PyResult<()> {
        let lease = match leave(&open_blocks(slf)?)? {
            Some(lease) => lease,
            // Running Python code adds no risk here: `__exit__` was called by a Python function, which a
            // signal could have interrupted as well.
            None => slf.call_method1("_leave", (error,))?,
        };
        if lease.is_none() {
            return Ok(());
        }
        lease.call_method1("__exit__", (kind, error, traceback)).map(drop)
    }
}

/// The base class of Python's elections and sets. Each instance has its native counterpart as `_native`.
#[pyclass(frozen, subclass)]
pub struct CandidateBlock {
    /// The number of open `with` blocks. The blocks share the leadership, so only the last block to end stops
    /// the candidate.
    blocks: PerProcess<Arc<AtomicUsize>>,
}

impl CandidateBlock {
    fn blocks(&self) -> Arc<AtomicUsize> {
        let Ok(blocks) = self.blocks.get(|| Ok::<_, Infallible>(Arc::default()));
        blocks
    }
}

#[pymethods]
impl CandidateBlock {
    #[new]
    #[pyo3(signature = (*_arguments, **_named))]
    fn new(_arguments: &Bound<'_, PyTuple>, _named: Option<&Bound<'_, PyDict>>) -> Self {
        Self { blocks: PerProcess::new() }
    }

    /// Campaign in the background until the last open block exits.
    fn __enter__<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        // Count the block before starting, so that a block that ends in another thread meanwhile does not
        // stop the candidate.
        slf.get().blocks().fetch_add(1, Ordering::SeqCst);
        slf.call_method0("start").inspect_err(|_| drop(Self::__exit__(slf, &PyTuple::empty(slf.py()))))
    }

    #[pyo3(signature = (*arguments))]
    fn __exit__(slf: &Bound<'_, Self>, arguments: &Bound<'_, PyTuple>) -> PyResult<()> {
        // The GIL excludes other threads. The count may be 0: a set does not count its blocks, and a forked
        // child begins at 0.
        let blocks = slf.get().blocks();
        // Python code lets other threads run, so it must not come between the count and the stop.
        let is_last = blocks.load(Ordering::SeqCst) <= 1;
        let recorded = match arguments.get_item(1) {
            Ok(error) if is_last => record_exit(slf.as_any(), &error),
            _ => Ok(()),
        };
        let others = blocks.load(Ordering::SeqCst).saturating_sub(1);
        blocks.store(others, Ordering::SeqCst);
        if others > 0 {
            return recorded;
        }
        let stopping = slf.getattr("_native")?.call_method0("stop")?;
        recorded?;
        slf.call_method1("_finish_exit", (stopping,)).map(drop)
    }
}

/// Records the exception that leaves a block, if any, as the cause of the end. This runs Python code, so the caller
/// must begin the release even if the result is an error.
fn record_exit(block: &Bound<'_, PyAny>, error: &Bound<'_, PyAny>) -> PyResult<()> {
    if error.is_none() { Ok(()) } else { block.call_method1("_record_exit", (error,)).map(drop) }
}

fn open_blocks<'py>(lock: &Bound<'py, LockBlock>) -> PyResult<Bound<'py, PyList>> {
    Ok(lock.getattr("_open_blocks")?.cast_into()?)
}

/// Removes the innermost block that a `with` statement of the calling function has entered, and returns its
/// lease.
///
/// A function is identified by the address of its frame, which stays the same if a generator goes on in
/// another thread.
fn leave<'py>(open_blocks: &Bound<'py, PyList>) -> PyResult<Option<Bound<'py, PyAny>>> {
    // An error means that no Python function is the caller.
    let Ok(frame) = open_blocks.py().import("sys")?.call_method0("_getframe") else { return Ok(None) };
    let owner = (frame.as_ptr().addr(), true).into_pyobject(open_blocks.py())?;
    for (index, block) in open_blocks.iter().enumerate().rev() {
        if block.get_item(OWNER)?.eq(&owner)? {
            open_blocks.del_item(index)?;
            return block.get_item(LEASE).map(Some);
        }
    }
    Ok(None)
}
