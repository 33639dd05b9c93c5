//! Where a part runs: the servers that were started for it, how far away they are, and their processor time.
//!
//! Shared by the two programs that measure.

use std::env;
use std::process;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, Result};
use nix::time::ClockId;
use nix::unistd::Pid;

/// The variable that has the round trip to the servers, if a relay delays it.
pub const ROUND_TRIP_MS: &str = "BENCH_ROUND_TRIP_MS";

/// The processor time that this process and the servers have used.
#[derive(Clone, Copy)]
pub struct ProcessorTime {
    client: Duration,
    servers: Duration,
}

impl ProcessorTime {
    pub fn now() -> Result<Self> {
        let servers = numbers("BENCH_PIDS")?.into_iter().map(cpu).sum::<Result<_>>()?;
        Ok(Self { client: cpu(process::id())?, servers })
    }

    /// The milliseconds that client and servers have used since, for each of so many locks.
    pub fn since_for_each(self, locks: usize) -> Result<(f64, f64)> {
        let now = Self::now()?;
        let locks = f64::from(u32::try_from(locks.max(1))?);
        let each = |now: Duration, before| now.saturating_sub(before).as_secs_f64() * 1000.0 / locks;
        Ok((each(now.client, self.client), each(now.servers, self.servers)))
    }
}

/// The user and system time of a process so far.
pub fn cpu(pid: u32) -> Result<Duration> {
    Ok(ClockId::pid_cpu_clock_id(Pid::from_raw(i32::try_from(pid)?))?.now()?.into())
}

/// `BENCH_PORTS` or `BENCH_PIDS`.
pub fn numbers<T: FromStr>(variable: &str) -> Result<Vec<T>> {
    let listed = env::var(variable).with_context(|| format!("{variable} is not set: run bench/run.sh"))?;
    let parse = |text: &str| text.parse().ok().with_context(|| format!("{variable}: not a number: {text}"));
    listed.split(',').map(parse).collect()
}

/// The round trip that a relay adds; 0 on plain loopback.
pub fn round_trip_ms() -> u32 {
    env::var(ROUND_TRIP_MS).ok().and_then(|ms| ms.parse().ok()).unwrap_or(0)
}

/// The name of a figure, with the distance at which it is measured.
pub fn with_distance(what: &str) -> String {
    match round_trip_ms() {
        0 => what.to_owned(),
        ms => format!("{what}, {ms} ms away"),
    }
}
