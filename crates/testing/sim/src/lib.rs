//! Runs the real libraries, the operators' commands and the voters' scripts on one thread, under virtual
//! time.
//!
//! Promise: a seed determines the whole run. Workloads write into a [`history::History`] what users would
//! see, and the [`oracles`] read nothing else. Races between threads, suspends, signals, TLS and witnesses
//! are not simulated.

#![expect(
    clippy::disallowed_methods,
    reason = "the clock of tokio is the true time, and tasks of the world belong to no process"
)]
#![expect(clippy::unwrap_used, clippy::panic, clippy::missing_panics_doc, reason = "a panic fails the run")]

mod addresses;
pub mod coverage;
pub mod faults;
mod grants;
pub mod history;
pub mod network;
pub mod oracles;
pub mod process;
pub mod scenario;
pub mod time;
mod voter;
pub mod workloads;
pub mod world;

pub use voter::standalone;
