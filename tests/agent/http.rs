//! `GET /` by clients that do not know Quorate: a real browser, and programs written for other leader elections.

mod browser;
mod history_limit;
mod old_clients;
mod page;

use std::time::Duration;

/// Longer than any test waits: who waits for a lease to lapse is found out.
const TTL: Duration = Duration::from_secs(10);
