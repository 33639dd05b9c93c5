//! Stands in for `kubernetes::KubernetesThread` in a build without the `kubernetes` feature, whose
//! configuration refuses all keys under `gates`.
#![expect(
    clippy::unnecessary_wraps,
    clippy::unused_async,
    reason = "the signatures are those of the real one"
)]

use std::io;
use std::sync::Arc;

use quorate_config::Config;
use quorate_runtime::{ElectionHandle, MetricsSink};
use quorate_steering::Directory;
use quorate_supervisor::activity::Activity;

/// An uninhabited type: this build never connects to Kubernetes.
pub(crate) enum KubernetesThread {}

impl KubernetesThread {
    pub(crate) fn start(_: &Config, _: &Directory) -> io::Result<Option<Self>> {
        Ok(None)
    }

    pub(crate) fn metrics_sink(&self, _: ElectionHandle, _: Arc<dyn MetricsSink>) -> Arc<dyn MetricsSink> {
        match *self {}
    }

    pub(crate) fn take_activity(&mut self) -> Option<Box<dyn Activity>> {
        match *self {}
    }

    pub(crate) async fn wait_for_failure(&mut self) {
        match *self {}
    }

    pub(crate) async fn shut_down(self) {
        match self {}
    }
}
