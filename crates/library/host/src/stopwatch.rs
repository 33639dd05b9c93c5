//! Measures the CPU time of the current thread.

use std::thread::{self, ThreadId};
use std::time::Duration;

use nix::time::ClockId;

/// Measures the CPU time that a task's thread uses, including the time of other tasks.
#[derive(Default)]
pub struct Stopwatch {
    last_lap: Option<(ThreadId, Duration)>,
}

impl Stopwatch {
    /// The CPU time since the last call. Zero at the first call, and if the task has moved to another thread.
    pub fn lap(&mut self) -> Duration {
        let thread = thread::current().id();
        let now = thread_time();
        match self.last_lap.replace((thread, now)) {
            Some((last_thread, before)) if last_thread == thread => now.saturating_sub(before),
            _ => Duration::ZERO,
        }
    }
}

fn thread_time() -> Duration {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.cpu_time();
    }
    ClockId::CLOCK_THREAD_CPUTIME_ID.now().map_or_default(Duration::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lap_counts_cpu_time_but_not_sleep() {
        let time = Duration::from_millis(100);
        let mut stopwatch = Stopwatch::default();
        stopwatch.lap();
        thread::sleep(time);
        assert!(stopwatch.lap() < time);
        let until = thread_time() + time;
        while thread_time() < until {}
        assert!(stopwatch.lap() >= time);
    }
}
