//! What an election and a set have in common.

use std::time::Duration;

use pyo3::prelude::*;
use quorate::ElectionBuilder;

use crate::metrics::Metrics;
use crate::voters::set_if_given;

/// The settings of a candidate, from a dictionary. Durations are in milliseconds.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct Settings {
    ttl: u64,
    stop_grace: Option<u64>,
    identity: Option<String>,
    address: Option<String>,
    key_prefix: String,
    priority: u16,
    failback_after: Option<u64>,
    metrics: Option<Py<Metrics>>,
}

impl Settings {
    pub fn ttl(&self) -> Duration {
        Duration::from_millis(self.ttl)
    }

    /// Describes a candidate of this process.
    pub fn describe(&self, builder: ElectionBuilder) -> ElectionBuilder {
        let Self { ttl: _, stop_grace, identity, address, key_prefix, priority, failback_after, metrics } =
            self;
        let mut builder = builder.ttl(self.ttl()).key_prefix(key_prefix).priority(*priority);
        builder = set_if_given(builder, stop_grace.map(Duration::from_millis), ElectionBuilder::stop_grace);
        builder = set_if_given(builder, identity.as_ref(), ElectionBuilder::identity);
        builder = set_if_given(builder, address.as_ref(), ElectionBuilder::address);
        builder =
            set_if_given(builder, failback_after.map(Duration::from_millis), ElectionBuilder::failback_after);
        set_if_given(builder, metrics.as_ref(), |builder, metrics| {
            builder.metrics(&metrics.get().of_this_process())
        })
    }
}
