//! From the released programs to this one, on real servers: clients see one leader at a time and growing terms.
#![cfg(feature = "cli")]
#![expect(clippy::unwrap_used, reason = "a test ends where a value is not what it must be")]

#[path = "../common/mod.rs"]
mod common;

mod commands;
mod harness;
mod side_by_side;
mod stored;
mod unused;
