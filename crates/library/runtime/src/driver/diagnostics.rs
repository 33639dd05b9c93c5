//! The parts of the driver that only feed the log, the metrics and the status. No decision of the protocol core
//! depends on these parts.

pub(super) mod debug_log;
pub(super) mod inertness;
pub(super) mod loop_delay;
pub(super) mod other_leader;
pub(super) mod predecessor;
pub(super) mod quorum_log;
pub(super) mod renewal_evidence;
pub(super) mod renewal_metrics;
pub(super) mod reporter;
pub(super) mod wait_report;
