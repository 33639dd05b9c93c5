//! Gates with an API server that misbehaves on request, as no real one does: it throttles, hangs, sends nonsense,
//! refuses a token, and lets another client write between a read and a write. This stand-in is only for that;
//! tests/kubernetes has the tests with a real API server.
#![cfg(feature = "kubernetes")]
#![expect(clippy::float_cmp, reason = "what is counted is whole")]

mod api_errors;
mod ca_rotation;
mod conflicts;
mod jobs;
mod mock_api_server;
mod named;
mod sets;
