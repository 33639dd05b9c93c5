//! Runs commands while a candidate leads, and makes sure that they have exited before the lease expires.
//!
//! This crate knows no voters and no protocol. It reads a deadline from a [`gate::Leadership`], is asked to
//! stop through a [`gate::Gate`], and reports to a [`gate::Election`].
//!
//! - [`set`]: one command for each election of a set, in child processes.
//! - [`gate`]: what opens and closes with a leadership; the runner of commands, and health checks.
//! - [`guardian`]: the processes that kill the work in time, even if Quorate itself cannot run.
//! - [`processes`]: finds, signals and reaps the descendants of this process.
//!
//! Each module uses only the modules below it in this list. Before a process campaigns, it checks its command
//! ([`executable`]), chooses its [`isolation`], logs the [`protections`] of this host, and reads whether it
//! is in a [`crash_loop`].

pub mod crash_loop;
pub mod executable;
pub mod gate;
pub mod guardian;
pub mod isolation;
mod masking;
pub mod processes;
pub mod protections;
pub mod set;
