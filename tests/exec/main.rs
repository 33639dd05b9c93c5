//! `quorate exec` as a process: real servers, real children, real signals.
//!
//! | topic | what it has |
//! |---|---|
//! | `setup` | first steps, variables, `wait` and `install`, backups, several clusters |
//! | `jobs` | commands that end: `--once`, schedules, limits, restarts, the job's exit code |
//! | `modes` | a command that is promoted and demoted; a command for each election of a set |
//! | `health` | health checks, probes, hooks, trials, and the state of the work |
//! | `stopping` | how the work and `exec` end, and that the lease is released only afterwards |
//! | `protection` | the guardian and the fence, when processes are stopped, frozen, starved or hidden |
//! | `reporting` | logs, results and the status file; no secret shows |
//! | `containers` | container engines, the release after a crash, and programs with and without `exec` |
//! | `host` | a host with several services: units, cron and the guides |
//! | `harness` | the processes of one `exec`, observed from outside, for all topics |
//!
//! The folder `programs` has work that the tests run.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not what it must be")]

mod harness;
mod host;

mod setup {
    mod backups;
    mod clusters;
    mod reduced_safety;
    mod single_url;
    mod variables;
    mod waits;
}

mod jobs {
    mod job_codes;
    mod limits;
    mod nested_jobs;
    mod once;
    mod restarts;
    mod schedules;
}

mod modes {
    mod demotions;
    mod roles;
    mod set_options;
    mod sets;
}

mod health {
    mod checks;
    pub mod lifecycle;
    mod probes;
    mod probes_http2;
    mod readiness;
    mod sidecar_probes;
    mod trial_liveness;
    pub mod trials;
    mod work_state;
}

mod stopping {
    mod exits;
    mod leftovers;
    mod other_users;
    mod paused;
    mod pod_stops;
    mod signalled;
    mod stops;
    mod stuck;
}

mod protection {
    mod cpu_quota;
    mod fence;
    pub mod freezer;
    mod guarded;
    mod unreadable;
}

mod reporting {
    mod decisions;
    mod logs;
    mod results;
    mod secrets;
    mod status_file;
}

mod containers {
    mod compared;
    mod crash_release;
    pub mod engines;
}

use std::time::Duration;

/// Long enough for a busy machine to renew in, short enough to wait for a lease to expire.
const TTL: Duration = Duration::from_secs(3);
/// For tests in which no lease lapses: the machine may stall for seconds.
const LONG_TTL: Duration = Duration::from_secs(10);
/// Longer than any test's timeout, so that waiting for a lease to expire fails the test.
const VERY_LONG_TTL: Duration = Duration::from_mins(2);
