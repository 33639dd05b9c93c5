//! The `with` blocks of leases, locks, elections and sets.
//!
//! They end in native code, because Python may run a signal handler before the first line of any Python function. If
//! the handler raises, as that of Ctrl-C does, the function has done nothing, and `with` does not call it again: the
//! lease would stay. So its release begins before any Python code runs.
//!
//! `_native` is asked by the names of its methods, because that of `quorate.testing` is a Python object.
//!
//! Nothing here is cached by `intern!` or `PyOnceLock`. They let go of the interpreter while they fill their cell, and
//! the child of a fork at that moment would wait for the cell for ever.

use std::ptr;

use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyTuple};

use crate::errors;

/// The base class of Python's leases. Each has a native lease as `_native`.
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
        // A child of a fork may leave a block that its parent entered. It has nothing to release.
        if !native.call_method0("is_ours")?.is_truthy()? {
            return Ok(());
        }
        let is_lost = native.call_method0("is_lost")?.is_truthy()?;
        let releasing = native.call_method1("leave", (error,))?;
        slf.call_method1("_left", (releasing, is_lost && kind.is_none())).map(drop)
    }
}

/// The base class of Python's locks. Its list `_inside` has the threads inside of its blocks, with their leases.
#[pyclass(frozen, subclass)]
pub struct LockBlock;

#[pymethods]
impl LockBlock {
    #[new]
    #[pyo3(signature = (*_arguments, **_named))]
    fn new(_arguments: &Bound<'_, PyTuple>, _named: Option<&Bound<'_, PyDict>>) -> Self {
        Self
    }

    fn __enter__<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let lease = slf.call_method0("_take")?;
        inside(slf)?.append((this_thread(slf.py())?, &lease))?;
        Ok(lease)
    }

    fn __exit__(
        slf: &Bound<'_, Self>,
        kind: &Bound<'_, PyAny>,
        error: &Bound<'_, PyAny>,
        traceback: &Bound<'_, PyAny>,
    ) -> PyResult<()> {
        let lease = leave(&inside(slf)?)?;
        lease.call_method1("__exit__", (kind, error, traceback)).map(drop)
    }
}

/// The base class of Python's elections and sets. Each has a native one as `_native`.
#[pyclass(frozen, subclass)]
pub struct CandidateBlock;

#[pymethods]
impl CandidateBlock {
    #[new]
    #[pyo3(signature = (*_arguments, **_named))]
    fn new(_arguments: &Bound<'_, PyTuple>, _named: Option<&Bound<'_, PyDict>>) -> Self {
        Self
    }

    #[pyo3(signature = (*_error))]
    fn __exit__(slf: &Bound<'_, Self>, _error: &Bound<'_, PyTuple>) -> PyResult<()> {
        let stopping = slf.getattr("_native")?.call_method0("stop")?;
        slf.call_method1("_left", (stopping,)).map(drop)
    }
}

fn inside<'py>(lock: &Bound<'py, LockBlock>) -> PyResult<Bound<'py, PyList>> {
    Ok(lock.getattr("_inside")?.cast_into()?)
}

/// The lease of the block that this thread entered last, or of the only one: frameworks may leave it in another thread.
fn leave<'py>(inside: &Bound<'py, PyList>) -> PyResult<Bound<'py, PyAny>> {
    let thread = this_thread(inside.py())?;
    let mut left = (inside.len() == 1).then_some(0);
    for (place, entry) in inside.iter().enumerate() {
        if entry.get_item(0)?.eq(thread)? {
            left = Some(place);
        }
    }
    let place = left.ok_or_else(|| errors::not_held(inside.py()))?;
    let lease = inside.get_item(place)?.get_item(1)?;
    inside.del_item(place)?;
    Ok(lease)
}

thread_local! {
    /// Its address names the thread. gevent and eventlet replace Python's `get_ident` by Python code.
    static THREAD: u8 = const { 0 };
}

/// This thread, and the address of its running greenlet; 0 for its first one, which it has without the module, too.
fn this_thread(py: Python<'_>) -> PyResult<(usize, usize)> {
    let modules = py.import("sys")?.getattr("modules")?.cast_into::<PyDict>()?;
    let mut address = 0;
    // Another thread may be importing it.
    if let Some(Ok(current)) = modules.get_item("greenlet")?.map(|module| module.getattr("getcurrent")) {
        let greenlet = current.call0()?;
        if !greenlet.getattr("parent")?.is_none() {
            address = greenlet.as_ptr().addr();
        }
    }
    Ok(THREAD.with(|thread| (ptr::from_ref(thread).addr(), address)))
}
