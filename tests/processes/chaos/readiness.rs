//! Readiness does not flap.
//!
//! `/readyz?role=any` stays 200 under every fault until the process is ended. `/readyz?role=leader` stays 200 while
//! there is no fault, the machine does not stall, and the leader gets CPU time.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, boot_time, send_request};

use crate::chaos::fixture::{ChaosFixture, TTL};
use crate::chaos::stalls::Stalls;

pub const VIOLATION: &str = "readiness flaps without a fault";

const READY_PATH: &str = "/readyz?role=any";
const LEADER_READY_PATH: &str = "/readyz?role=leader&forMs=0";
/// Between two probes of one path.
const PAUSE: Duration = Duration::from_millis(40);

/// The time without faults: a ttl for the last effects of a storm, and seven renewals.
const QUIET_DURATION: Duration = Duration::from_secs(5);

/// A period without faults.
pub struct QuietPeriod {
    pub period: Range<Duration>,
    /// By candidate: whether it waited for a processor long enough to miss renewals. [`Stalls`] does not show
    /// that, because the scheduler prefers threads that mostly sleep.
    was_starved: Vec<bool>,
}

/// A 200 that was followed by another code.
#[derive(Debug)]
pub struct ReadinessLoss {
    candidate: usize,
    path: &'static str,
    /// From the first request to the second response.
    within: Range<Duration>,
    message: String,
}

impl QuietPeriod {
    /// Lets the period pass. All candidates must be running.
    pub fn wait(fixture: &ChaosFixture) -> Self {
        let before: Vec<_> = fixture.agents().map(run_queue_time).collect();
        let begun = boot_time();
        std::thread::sleep(QUIET_DURATION);
        let period = begun..boot_time();
        let was_starved =
            fixture.agents().zip(before).map(|(agent, before)| run_queue_time(agent) > before + TTL / 2);
        Self { period, was_starved: was_starved.collect() }
    }
}

/// How long the thread of the election has waited for a processor. Zero if the kernel does not count that.
fn run_queue_time(agent: &Agent) -> Duration {
    let counters = std::fs::read_to_string(format!("/proc/{}/schedstat", agent.pid())).unwrap_or_default();
    Duration::from_nanos(counters.split(' ').nth(1).map_or(0, |ns| ns.parse().unwrap()))
}

pub fn probe(candidate: usize, address: SocketAddr, should_stop: &AtomicBool) -> Vec<ReadinessLoss> {
    let mut losses = Vec::new();
    let mut probes = [(READY_PATH, None), (LEADER_READY_PATH, None)];
    while !should_stop.load(Ordering::SeqCst) {
        for &mut (path, ref mut ready_at) in &mut probes {
            let sent = boot_time();
            // A killed or stopped candidate does not respond.
            let Ok((code, response)) = send_request(address, path) else { continue };
            if code == 200 {
                *ready_at = Some(sent);
            } else if let Some(from) = ready_at.take() {
                let message = response.lines().last().unwrap_or_default().to_owned();
                losses.push(ReadinessLoss { candidate, path, within: from..boot_time(), message });
            }
        }
        std::thread::sleep(PAUSE);
    }
    losses
}

pub fn check(losses: &[ReadinessLoss], quiet: &QuietPeriod, fixture: &ChaosFixture, stalls: &Stalls) {
    let has_cause = |loss: &ReadinessLoss| {
        if loss.path == READY_PATH {
            // In a change of voters, a candidate can be inert until it has seen the marks.
            let is_inert = loss.message.contains("inert") && loss.within.start < quiet.period.start;
            return fixture.was_ended(loss.candidate, &loss.within)
                || (is_inert && fixture.has_changed_voters);
        }
        // A missed renewal shows up to a ttl later. A leader outlasts a quarter of a ttl without renewals.
        let before = loss.within.start.saturating_sub(TTL)..loss.within.end;
        before.start < quiet.period.start
            || before.end > quiet.period.end
            || quiet.was_starved[loss.candidate]
            || before.start + stalls.time_without_stalls(&before) + TTL / 4 < before.end
    };
    let flaps: Vec<_> = losses.iter().filter(|loss| !has_cause(loss)).collect();
    assert!(flaps.is_empty(), "{VIOLATION}: {flaps:?}");
}
