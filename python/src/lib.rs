//! The native part of the Python package `quorate`: the Rust library, with operations that Python can wait
//! for.
//!
//! This crate decides nothing about leases. package/quorate adds the interface that Python programs expect,
//! and package/quorate/_native.pyi describes the native module.
//!
//! - An operation that takes time runs on a runtime of the process and is a `pending::Pending`: a thread
//!   waits for it without the GIL, an event loop is woken through a pipe (`inbox`).
//! - No thread of the runtime ever waits for the GIL, so a busy Python program renews its leases in time.
//!   Logs go through a queue to a thread that may wait for the GIL (`runtime::write_logs`).
//! - A forked child neither uses nor drops its parent's native values (`process_local`).

mod background;
mod block;
mod deadline;
mod election;
mod elections;
mod errors;
mod events;
mod finish;
mod hold;
mod inbox;
mod leaderships;
mod lease;
mod lock;
mod logs;
mod loops;
mod metrics;
mod pace;
mod pending;
mod process_local;
mod runtime;
mod settings;
mod voters;

/// The Python module.
#[pyo3::pymodule(name = "_native")]
mod native {
    #[pymodule_export]
    use super::block::{CandidateBlock, LeaseBlock, LockBlock};
    #[pymodule_export]
    use super::election::Election;
    #[pymodule_export]
    use super::elections::Elections;
    #[pymodule_export]
    use super::events::Events;
    #[pymodule_export]
    use super::hold::wait_for_holds;
    #[pymodule_export]
    use super::inbox::Inbox;
    #[pymodule_export]
    use super::lease::Lease;
    #[pymodule_export]
    use super::lock::LockSettings;
    #[pymodule_export]
    use super::loops::Loop;
    #[pymodule_export]
    use super::metrics::Metrics;
    #[pymodule_export]
    use super::pace::Pace;
    #[pymodule_export]
    use super::pending::Pending;
    #[pymodule_export]
    use super::runtime::{after_fork, before_fork, close, end_work, forked};
    #[pymodule_export]
    use super::voters::Voters;

    #[pymodule_export]
    const VERSION: &str = env!("CARGO_PKG_VERSION");

    // The package checks these ranges itself, because a Python integer may not fit into the Rust type.
    #[pymodule_export]
    const PRIORITY: (u16, u16) = (*quorate_validation::PRIORITY.start(), *quorate_validation::PRIORITY.end());
    #[pymodule_export]
    const WEIGHT: (u16, u16) = (*quorate_validation::WEIGHT.start(), *quorate_validation::WEIGHT.end());
    #[pymodule_export]
    const LOCK_LIMIT: (usize, usize) =
        (*quorate_validation::LOCK_LIMIT.start(), *quorate_validation::LOCK_LIMIT.end());

    #[pymodule_init]
    fn init() {
        super::logs::install();
    }
}
