//! What a voter does and how it is reached, on every supported server version.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod admin;
mod connection;
mod model;
mod notes;
mod queue;
mod scripts;
