//! Runs the command of `exec` while the candidate leads, with its probes and hooks.
//!
//! The [`runner`] learns of the soft deadline and of renewals from [`Leadership`], and keeps its deadlines
//! without the election's task.

mod backoff;
mod children;
mod election;
mod helper;
pub mod kill_timer;
mod probes;
pub mod runner;
mod signal_forwarding;

pub use self::backoff::Backoff;
pub use self::election::{Election, Leadership, LeaseName};
pub use self::probes::{health, lifecycle, worker_health};
pub use self::signal_forwarding::{ForwardedSignals, may_stop_command, stops_standby};
