//! Measures when the machine did not run its processes. A stall is a fault that the test did not choose.
//!
//! Stalls are measured apart from the candidates, so a slow candidate cannot excuse itself. No safety check
//! uses them.

use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;
use quorate_testkit::candidate::{boot_time, eventually};

use crate::chaos::fixture::TTL;

const TICK: Duration = Duration::from_millis(10);
/// A request to a voter and its response wake up about this many threads, and each may be delayed.
const WAKE_UPS: u32 = 8;
/// [`WAKE_UPS`] shorter delays fit into the voter timeout of 400 ms.
const MIN_STALL: Duration = Duration::from_millis(50);

/// One thread per processor, because the host of a virtual machine can stall a single one. They stop when
/// this is dropped.
pub struct Stalls(Vec<Arc<Mutex<Processor>>>);

struct Processor {
    last_tick: Duration,
    stalls: Vec<Range<Duration>>,
}

impl Stalls {
    pub fn measure() -> Self {
        let allowed = sched_getaffinity(Pid::from_raw(0)).unwrap();
        Self((0..CpuSet::count()).filter(|cpu| allowed.is_set(*cpu).unwrap()).map(measure_on).collect())
    }

    /// How much of a past period was free of stalls, and of the timeouts and elections that they may have
    /// caused.
    pub fn time_without_stalls(&self, period: &Range<Duration>) -> Duration {
        let mut stalls = Vec::new();
        for processor in &self.0 {
            eventually("the stall is over", || processor.lock().unwrap().last_tick >= period.end);
            stalls.extend_from_slice(&processor.lock().unwrap().stalls);
        }
        time_without_stalls(period, stalls)
    }
}

fn measure_on(cpu: usize) -> Arc<Mutex<Processor>> {
    let processor = Arc::new(Mutex::new(Processor { last_tick: boot_time(), stalls: Vec::new() }));
    let shared = Arc::downgrade(&processor);
    std::thread::spawn(move || {
        let mut only = CpuSet::new();
        only.set(cpu).unwrap();
        sched_setaffinity(Pid::from_raw(0), &only).unwrap();
        while let Some(processor) = shared.upgrade() {
            std::thread::sleep(TICK);
            let mut processor = processor.lock().unwrap();
            let due = processor.last_tick + TICK;
            let now = boot_time();
            if now > due + MIN_STALL {
                processor.stalls.push(due..now);
            }
            processor.last_tick = now;
        }
    });
    processor
}

fn time_without_stalls(period: &Range<Duration>, mut stalls: Vec<Range<Duration>>) -> Duration {
    stalls.sort_by_key(|stall| stall.start);
    let mut total = Duration::ZERO;
    let mut from = period.start;
    for stall in stalls {
        total += stall.start.min(period.end).saturating_sub(from);
        let recovery = (WAKE_UPS * stall.end.saturating_sub(stall.start)).min(2 * TTL);
        from = from.max(stall.end + recovery);
    }
    total + period.end.saturating_sub(from)
}

#[test]
fn time_without_stalls_subtracts_overlapping_stalls_only_once() {
    let ms = Duration::from_millis;
    let period = ms(10_000)..ms(20_000);
    assert_eq!(time_without_stalls(&period, vec![ms(0)..ms(100), ms(21_000)..ms(22_000)]), ms(10_000));
    assert_eq!(time_without_stalls(&period, vec![ms(11_000)..ms(11_100); 2]), ms(9_100));
    assert_eq!(time_without_stalls(&period, vec![ms(19_000)..ms(25_000), ms(5_000)..ms(8_000)]), ms(7_000));
}
