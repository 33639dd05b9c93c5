//! Health checks, probes and hooks of the work.
//!
//! One engine runs all three kinds: `handler` carries out an action, and `prober` counts the results. Two
//! front ends decide when an action runs and what is logged. [`lifecycle`] and `schedule` follow the kubelet.
//! [`health`] and [`worker_health`] follow the `--health-*` flags.

mod early_checks;
mod expansion;
mod grpc;
mod handler;
pub mod health;
mod health_target;
mod http;
mod http2;
pub mod lifecycle;
mod manifest;
mod prober;
mod schedule;
mod unknown;
pub mod worker_health;

pub(super) use self::handler::ProbeRunner;
pub(super) use self::schedule::ProbeFailure;
