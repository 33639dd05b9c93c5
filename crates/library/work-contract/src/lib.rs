//! The values that an election and its work exchange. *Work* is whatever must run only while a candidate leads.
//!
//! The election publishes a [`Claim`] with the deadlines, and the supervisor reports a [`WorkState`]. Both depend on this
//! crate, so that neither depends on the other. It reads no clock and does no I/O.

mod claim;
mod failure;
mod state;
mod watchdog;

pub use claim::{Claim, ENDS, Margins, StopDecision};
pub use failure::FailureCause;
pub use state::{CutOff, JobEnd, RunResult, WorkEnd, WorkState};
pub use watchdog::Watchdog;
