//! The values that an election and its work exchange. *Work* is whatever must run only while a candidate
//! leads.
//!
//! The election publishes a [`Claim`] with the deadlines, and keeps a [`WorkStatus`] from what the work
//! reports. This crate reads no clock and does no I/O.

mod claim;
mod failure;
pub mod handler_fields;
mod state;
mod status;
mod watchdog;

pub use claim::{Claim, Margins, StopDecision};
pub use failure::{FailureCause, FailureDetail, describe_exit_code};
pub use state::{CutOff, JobEnd, RunResult, WorkEnd, WorkState};
pub use status::{CooldownCause, MAX_LIVENESS_WAIT, WorkEvent, WorkResults, WorkStatus};
pub use watchdog::Watchdog;
