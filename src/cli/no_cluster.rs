//! Stands in for `kubernetes::Cluster` in a build without it, whose configuration refuses all gates.
#![expect(
    clippy::unnecessary_wraps,
    clippy::unused_async,
    reason = "the signatures are those of the real one"
)]

use std::io;
use std::sync::Arc;

use crate::config::Config;
use crate::election::{Directory, ElectionHandle, MetricsSink};
use crate::gate::Gate;

/// There is never one.
pub(super) enum Cluster {}

impl Cluster {
    pub(super) fn start(_: &Config, _: &Directory) -> io::Result<Option<Self>> {
        Ok(None)
    }

    pub(super) fn metrics_sink(&self, _: ElectionHandle, _: Arc<dyn MetricsSink>) -> Arc<dyn MetricsSink> {
        match *self {}
    }

    pub(super) fn take_gate(&mut self) -> Option<Box<dyn Gate>> {
        match *self {}
    }

    pub(super) async fn broken(&mut self) {
        match *self {}
    }

    pub(super) async fn end(self) {
        match self {}
    }
}
