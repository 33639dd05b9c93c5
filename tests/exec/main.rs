//! `quorate exec` as a process: real servers, real children, real signals.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not what it must be")]

mod backups;
mod clusters;
mod compared;
mod containers;
mod cpu_quota;
mod crash_release;
mod decisions;
mod demotions;
mod exits;
mod fence;
mod freezer;
mod guarded;
mod harness;
mod health;
mod health_readiness;
mod host;
mod job_codes;
mod jobs;
mod leftovers;
mod lifecycle;
mod limits;
mod logs;
mod nested_jobs;
mod once;
mod other_users;
mod paused;
mod pod_stops;
mod probes;
mod probes_http2;
mod reduced_safety;
mod restarts;
mod results;
mod roles;
mod secrets;
mod set_options;
mod sets;
mod sidecar_probes;
mod signalled;
mod single_url;
mod status_file;
mod stops;
mod stuck;
mod trials;
mod unreadable;
mod variables;
mod waits;
mod work_state;

use std::time::Duration;

/// Long enough for a busy machine to renew in, short enough to wait for a lease to expire.
const TTL: Duration = Duration::from_secs(3);
/// For tests in which no lease lapses: the machine may stall for seconds.
const LONG_TTL: Duration = Duration::from_secs(10);
/// Longer than any test's timeout, so that waiting for a lease to expire fails the test.
const VERY_LONG_TTL: Duration = Duration::from_mins(2);
