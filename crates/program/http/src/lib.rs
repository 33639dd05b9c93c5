//! The program's shared HTTP code: a small client, a server with limits, and the addresses of this host's
//! candidates and of the Kubernetes API server.
//!
//! This crate has no routes, and knows nothing about elections.

pub mod agent_discovery;
#[cfg(feature = "kubernetes")]
pub mod api_server;
pub mod client;
pub mod server;
