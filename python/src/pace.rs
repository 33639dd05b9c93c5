//! Backpressure from a Python event loop to the admission control for locks.

use pyo3::prelude::*;
use quorate_runtime::admission;

/// The backpressure of one event loop: no further locks are acquired for the loop while it falls behind in
/// collecting acquired locks.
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
