//! Health checks, probes and hooks of the work.

mod expansion;
mod grpc;
mod handler;
pub mod health;
mod http;
mod http2;
pub mod lifecycle;
mod manifest;
mod schedule;
mod unknown;
pub mod worker_health;

pub(super) use self::handler::Handlers;
pub(super) use self::schedule::Failure;
