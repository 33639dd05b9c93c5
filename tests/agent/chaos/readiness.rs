//! Readiness does not flap.
//!
//! `/readyz` stays 200 under every fault until the process is ended. `/readyz?role=leader` stays 200 while there is no
//! fault, the machine does not stall, and the leader gets processor time.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, boot, send_request};

use crate::chaos::stalls::Stalls;
use crate::chaos::world::{TTL, World};

pub const VIOLATION: &str = "readiness flaps without a fault";

const AS_CANDIDATE: &str = "/readyz";
const AS_LEADER: &str = "/readyz?role=leader";
/// Between two probes of one path.
const PAUSE: Duration = Duration::from_millis(40);

/// The time without faults: a ttl for the last effects of a storm, and seven renewals.
const QUIET: Duration = Duration::from_secs(5);

/// A period without faults.
pub struct Quiet {
    pub period: Range<Duration>,
    /// By candidate: whether it waited for a processor long enough to miss renewals. [`Stalls`] does not show that,
    /// because the scheduler prefers threads that mostly sleep.
    was_starved: Vec<bool>,
}

/// A 200 that was followed by another code.
#[derive(Debug)]
pub struct Loss {
    candidate: usize,
    path: &'static str,
    /// From the first request to the second response.
    within: Range<Duration>,
    message: String,
}

impl Quiet {
    /// Lets the period pass. All candidates must be running.
    pub fn wait(world: &World) -> Self {
        let before: Vec<_> = world.agents().map(run_queue_time).collect();
        let begun = boot();
        std::thread::sleep(QUIET);
        let period = begun..boot();
        let was_starved =
            world.agents().zip(before).map(|(agent, before)| run_queue_time(agent) > before + TTL / 2);
        Self { period, was_starved: was_starved.collect() }
    }
}

/// How long the thread of the election has waited for a processor. Zero if the kernel does not count that.
fn run_queue_time(agent: &Agent) -> Duration {
    let counters = std::fs::read_to_string(format!("/proc/{}/schedstat", agent.pid())).unwrap_or_default();
    Duration::from_nanos(counters.split(' ').nth(1).map_or(0, |ns| ns.parse().unwrap()))
}

pub fn probe(candidate: usize, address: SocketAddr, is_over: &AtomicBool) -> Vec<Loss> {
    let mut losses = Vec::new();
    let mut probes = [(AS_CANDIDATE, None), (AS_LEADER, None)];
    while !is_over.load(Ordering::SeqCst) {
        for &mut (path, ref mut ready_at) in &mut probes {
            let sent = boot();
            // A killed or stopped candidate does not respond.
            let Ok((code, response)) = send_request(address, path) else { continue };
            if code == 200 {
                *ready_at = Some(sent);
            } else if let Some(from) = ready_at.take() {
                let message = response.lines().last().unwrap_or_default().to_owned();
                losses.push(Loss { candidate, path, within: from..boot(), message });
            }
        }
        std::thread::sleep(PAUSE);
    }
    losses
}

pub fn check(losses: &[Loss], quiet: &Quiet, world: &World, stalls: &Stalls) {
    let has_cause = |loss: &Loss| {
        if loss.path == AS_CANDIDATE {
            // In a change of voters, a candidate can be inert until it has seen the marks.
            let is_inert = loss.message.contains("inert") && loss.within.start < quiet.period.start;
            return world.was_ended(loss.candidate, &loss.within) || (is_inert && world.has_changed_voters);
        }
        // A missed renewal shows up to a ttl later. A leader outlasts a quarter of a ttl without renewals.
        let before = loss.within.start.saturating_sub(TTL)..loss.within.end;
        before.start < quiet.period.start
            || before.end > quiet.period.end
            || quiet.was_starved[loss.candidate]
            || before.start + stalls.undisturbed(&before) + TTL / 4 < before.end
    };
    let flaps: Vec<_> = losses.iter().filter(|loss| !has_cause(loss)).collect();
    assert!(flaps.is_empty(), "{VIOLATION}: {flaps:?}");
}
