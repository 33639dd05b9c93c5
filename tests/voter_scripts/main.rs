//! The five operations and every rule of their prelude, on every supported server version.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

#[path = "../common/mod.rs"]
mod common;

mod marks;
mod migration;
mod operations;
mod prelude;
mod quick;
mod unused;
