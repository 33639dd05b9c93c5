//! The program's shared HTTP code: a small client, a server with limits, and the addresses of this host's
//! candidates and of the Kubernetes API server.
//!
//! This crate has no routes, and knows nothing about elections.

#[cfg(feature = "kubernetes")]
pub mod api_server;
pub mod candidate_discovery;
pub mod client;
pub mod server;
