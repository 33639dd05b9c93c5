//! The `for` and `async for` loops over an election.
//!
//! Python does not tell an iterator why its loop has ended: a generator gets the same `GeneratorExit` after a
//! `break` and after an exception. But the interpreter drops the loop's iterator while it unwinds the stack, so a
//! native destructor finds the exception still raised. Python hides that exception from `__del__`.
//!
//! Assumption: the loop has the only reference to its iterator. Otherwise no exception is seen.

use std::panic::{AssertUnwindSafe, catch_unwind};

use pyo3::panic::PanicException;
use pyo3::prelude::*;
use pyo3::{PyTraverseError, PyVisit};

/// Wraps an iterator or an asynchronous iterator, and reports the exception that leaves its loop.
#[pyclass(frozen, weakref)]
pub struct Loop {
    iterator: Py<PyAny>,
    /// Called with the exception, before `iterator` is dropped and releases the leadership.
    on_error: Py<PyAny>,
}

#[pymethods]
impl Loop {
    #[new]
    fn new(iterator: Py<PyAny>, on_error: Py<PyAny>) -> Self {
        Self { iterator, on_error }
    }

    fn __iter__(slf: Py<Self>) -> Py<Self> {
        slf
    }

    fn __next__(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        self.iterator.call_method0(py, "__next__")
    }

    fn __aiter__(slf: Py<Self>) -> Py<Self> {
        slf
    }

    fn __anext__(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        self.iterator.call_method0(py, "__anext__")
    }

    /// Lets the garbage collector free the loop of an abandoned task, which releases its leadership.
    fn __traverse__(&self, visit: PyVisit<'_>) -> Result<(), PyTraverseError> {
        visit.call(&self.iterator)?;
        visit.call(&self.on_error)
    }

    /// Passes on a generator's `close` and `throw`, which `yield from` calls.
    fn __getattr__(&self, py: Python<'_>, name: &str) -> PyResult<Py<PyAny>> {
        self.iterator.getattr(py, name)
    }
}

impl Drop for Loop {
    fn drop(&mut self) {
        Python::try_attach(|py| {
            // `take` resumes a panic of this module, but the interpreter needs an exception to go on unwinding.
            let raised = catch_unwind(AssertUnwindSafe(|| PyErr::take(py)))
                .unwrap_or_else(|_| Some(PanicException::new_err("the native module has panicked")));
            if let Some(raised) = raised {
                if let Err(error) = self.on_error.call1(py, (raised.value(py),)) {
                    error.write_unraisable(py, None);
                }
                raised.restore(py);
            }
        });
    }
}
