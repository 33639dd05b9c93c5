//! What admission control knows about the caller of a lock.

use pyo3::prelude::*;
use quorate_runtime::admission;

/// The pace of one event loop: no more locks are won for it while it does not take those that it has won.
#[pyclass(frozen)]
#[derive(Default)]
pub struct Pace(pub admission::Pace);

#[pymethods]
impl Pace {
    #[new]
    fn new() -> Self {
        Self::default()
    }
}
