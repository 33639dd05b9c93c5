//! The settings that an election and a set of elections have in common.

use std::time::Duration;

use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use quorate::ElectionBuilder;

use crate::metrics::Metrics;
use crate::voters::set_if_given;

/// The settings of a candidate, from a dictionary. Durations are in milliseconds.
pub struct Settings {
    ttl: u64,
    stop_grace: Option<u64>,
    heartbeat_timeout: Option<u64>,
    identity: Option<String>,
    address: Option<String>,
    key_prefix: String,
    priority: u16,
    failback_after: Option<u64>,
    metrics: Option<Py<Metrics>>,
}

impl FromPyObject<'_, '_> for Settings {
    type Error = PyErr;

    fn extract(settings: Borrowed<'_, '_, PyAny>) -> PyResult<Self> {
        Ok(Self {
            ttl: item(&settings, "ttl")?,
            stop_grace: item(&settings, "stop_grace")?,
            heartbeat_timeout: item(&settings, "heartbeat_timeout")?,
            identity: item(&settings, "identity")?,
            address: item(&settings, "address")?,
            key_prefix: item(&settings, "key_prefix")?,
            priority: item(&settings, "priority")?,
            failback_after: item(&settings, "failback_after")?,
            metrics: item(&settings, "metrics")?,
        })
    }
}

impl Settings {
    pub fn ttl(&self) -> Duration {
        Duration::from_millis(self.ttl)
    }

    /// Applies these settings to the builder of a candidate in this process.
    pub fn configure(&self, builder: ElectionBuilder) -> ElectionBuilder {
        let Self {
            ttl: _,
            stop_grace,
            heartbeat_timeout,
            identity,
            address,
            key_prefix,
            priority,
            failback_after,
            metrics,
        } = self;
        let mut builder = builder.ttl(self.ttl()).key_prefix(key_prefix).priority(*priority);
        builder = set_if_given(builder, stop_grace.map(Duration::from_millis), ElectionBuilder::stop_grace);
        builder = set_if_given(
            builder,
            heartbeat_timeout.map(Duration::from_millis),
            ElectionBuilder::heartbeat_timeout,
        );
        builder = set_if_given(builder, identity.as_ref(), ElectionBuilder::identity);
        builder = set_if_given(builder, address.as_ref(), ElectionBuilder::address);
        builder =
            set_if_given(builder, failback_after.map(Duration::from_millis), ElectionBuilder::failback_after);
        set_if_given(builder, metrics.as_ref(), |builder, metrics| {
            builder.metrics(&metrics.get().for_this_process())
        })
    }
}

/// Reads one setting from a dictionary.
///
/// `derive(FromPyObject)` would cache the key by `intern!`, which can hang the child of a fork: see `block`.
fn item<'py, T: FromPyObjectOwned<'py>>(settings: &Bound<'py, PyAny>, key: &str) -> PyResult<T> {
    settings.get_item(key)?.extract::<T>().map_err(|error| {
        let error: PyErr = error.into();
        PyTypeError::new_err(format!("{key}: {}", error.value(settings.py())))
    })
}
