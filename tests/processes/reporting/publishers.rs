//! Publishers against a mock API server that misbehaves on request: it throttles, hangs, sends nonsense,
//! refuses a token, and lets another client write between a read and a write. tests/kubernetes has the tests
//! with a real API server.
#![cfg(feature = "kubernetes")]

mod api_errors;
mod ca_rotation;
mod conflicts;
mod jobs;
mod mock_api_server;
mod named;
mod sets;
