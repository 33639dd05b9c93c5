//! Runs commands while a candidate leads, and makes sure that they have ended before the lease has.
//!
//! - [`gate`]: what opens and closes with a leadership; the runner of commands, and health checks.
//! - [`guardian`]: the processes that kill the work in time, even if Quorate itself cannot run.
//! - [`processes`]: finds, signals and reaps the descendants of this process.
//!
//! Each uses only those below it in this list. Nothing here sends a request to a voter.

pub mod crash_loop;
pub mod executable;
pub mod gate;
pub mod guardian;
pub mod isolation;
pub mod processes;
pub mod protections;
