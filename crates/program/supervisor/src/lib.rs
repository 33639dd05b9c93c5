//! Runs commands while a candidate leads, and makes sure that they have exited before the lease expires.
//!
//! This crate knows no voters and no protocol. It reads a deadline from a [`command::Leadership`], is asked
//! to stop through an [`activity::Activity`], and reports to a [`command::Election`].
//!
//! - [`set`]: one command for each election of a set, in child processes.
//! - [`command`]: the runner of one command, and health checks.
//! - [`activity`]: what opens and closes with a leadership.
//! - [`guardian`]: the processes that kill the work in time, even if Quorate itself cannot run.
//! - [`processes`]: finds, signals and reaps the descendants of this process.
//!
//! Each module uses only the modules below it in this list. Before a process campaigns, it checks its command
//! ([`executable`]), chooses its [`isolation`], logs the [`protections`] of this host, and reads whether it
//! is in a [`crash_loop`].

pub mod activity;
pub mod command;
pub mod crash_loop;
pub mod executable;
pub mod guardian;
pub mod isolation;
mod masking;
pub mod processes;
pub mod protections;
pub mod set;
