//! `GET /` by clients that do not know Quorate: a real browser, and programs written for other leader
//! elections.

mod browser;
mod health;
mod history_limit;
mod old_clients;
mod page;
mod readiness;
mod status;

use std::time::Duration;

/// Longer than any test's timeout, so that waiting for a lease to expire fails the test.
const TTL: Duration = Duration::from_secs(10);
