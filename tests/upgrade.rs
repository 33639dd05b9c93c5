//! From the released program to this one, and back: candidates are replaced one by one, on real servers, and clients
//! see one leader at a time and growing terms.
#![expect(clippy::unwrap_used, reason = "a test ends where a value is not what it must be")]

mod common;

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use common::candidate::{Agent, Launch, Voters, boot, count, eventually, since};
use common::onlookers::Onlookers;

const TTL: Duration = Duration::from_secs(3);
/// Where each leader hands over: waiting for a lease to lapse would take seconds also on a busy machine.
const LONG_TTL: Duration = Duration::from_secs(10);

/// A program of the commit whose records have format 1, built once. None where the repository's history is missing, as in an
/// unpacked archive; that is said aloud, past the harness, which shows nothing of a test that passes.
#[expect(clippy::explicit_write, reason = "the harness would keep the words of a macro")]
fn released() -> Option<PathBuf> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/released.sh");
    let built = Command::new(script).arg("1723ee8").output().unwrap();
    let said = String::from_utf8_lossy(&built.stderr);
    if built.status.code() == Some(3) {
        writeln!(io::stderr(), "LEFT OUT, a test of the upgrade: {said}").unwrap();
        return None;
    }
    assert!(built.status.success(), "{said}");
    Some(PathBuf::from(String::from_utf8(built.stdout).unwrap().trim_end()))
}

/// Candidates of one election, of one program or the other.
struct Rollout {
    voters: Voters,
    released: PathBuf,
    agents: Vec<Agent>,
    terms: Vec<u64>,
    ttl: Duration,
}

impl Rollout {
    fn new(ttl: Duration) -> Option<Self> {
        let released = released()?;
        Some(Self { voters: Voters::new(3), released, agents: Vec::new(), terms: Vec::new(), ttl })
    }

    fn start(&mut self, identity: &str, is_released: bool) {
        let launch = Launch::new(identity, self.voters.urls(), self.ttl);
        let launch = if is_released { launch.by(&self.released) } else { launch };
        self.agents.push(launch.start());
    }

    fn has_leader(&self) -> bool {
        self.agents.iter().any(Agent::leads)
    }

    fn await_leader(&mut self) {
        eventually("there is a leader", || self.has_leader());
        let term = self.agents.iter().find_map(Agent::term).unwrap();
        assert!(self.terms.last().is_none_or(|last| *last < term), "{term} after {:?}", self.terms);
        self.terms.push(term);
    }

    /// As a rolling update does: the next one is there, and ready, before one of the others ends.
    fn replace(&mut self, wave: &str, number: u32, is_released: bool) {
        self.start(&format!("{wave}-{number}"), is_released);
        let onlookers = Onlookers::watch(&self.agents.iter().collect::<Vec<_>>());
        let next = self.agents.last().unwrap();
        eventually("the next one is ready", || next.code("/readyz") == 200);
        // The leader, so that there is a handover, unless it is of this wave; then the oldest.
        let leader = self.agents.iter().position(|agent| agent.leads() && !agent.identity.starts_with(wave));
        let ending = leader.unwrap_or_default();
        let ended = boot();
        let (code, log) = self.agents.remove(ending).end();
        assert_eq!((code, count(&log, "lost")), (Some(0), 0), "{log}");
        eventually("another one leads", || self.has_leader());
        assert!(since(ended) < self.ttl / 2, "nobody led for {:?}", since(ended));
        if leader.is_some() {
            self.await_leader();
        }
        assert_eq!(self.agents.iter().find_map(Agent::term), self.terms.last().copied());
        // Two at once would have been seen.
        onlookers.finish();
    }
}

#[test]
fn candidates_are_replaced_one_by_one_forward_and_back() {
    let Some(mut rollout) = Rollout::new(LONG_TTL) else { return };
    for identity in ["old-1", "old-2", "old-3"] {
        rollout.start(identity, true);
    }
    rollout.await_leader();
    for (wave, is_released) in [("new", false), ("back", true), ("again", false)] {
        for number in 1..=3 {
            rollout.replace(wave, number, is_released);
        }
        assert!(rollout.agents.iter().all(|agent| agent.identity.starts_with(wave)));
    }
    let logs: String = rollout.agents.iter().map(Agent::log).collect();
    assert_eq!(count(&logs, "epoch reset"), 0, "an upgrade is no loss");
}

#[test]
fn a_rollout_that_stops_half_way_keeps_a_leader_through_crashes() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.start("old", true);
    rollout.await_leader();
    rollout.start("new", false);
    for round in 0..4 {
        let leading = rollout.agents.iter().position(Agent::leads).unwrap();
        let is_released = rollout.agents[leading].identity.starts_with("old");
        let onlookers = Onlookers::watch(&rollout.agents.iter().collect::<Vec<_>>());
        let crashed = rollout.agents.remove(leading);
        crashed.crash();
        rollout.await_leader();
        onlookers.finish();
        // The next one is of the program that has just crashed, so that each follows the other.
        let name = if is_released { "old" } else { "new" };
        rollout.start(&format!("{name}-{round}"), is_released);
        eventually("both take part", || rollout.agents.iter().all(|agent| agent.code("/readyz") == 200));
    }
}

#[test]
fn a_name_that_the_released_program_has_never_led_is_not_taken_from_its_leader() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    rollout.start("new", false);
    rollout.await_leader();
    rollout.start("old", true);
    let onlookers = Onlookers::watch(&rollout.agents.iter().collect::<Vec<_>>());
    let standby = rollout.agents.last().unwrap();
    eventually("the released program sees who leads", || standby.sees("new"));
    std::thread::sleep(2 * TTL);
    assert!(rollout.agents[0].leads());
    onlookers.finish();
    // Clean, and the released program takes over.
    let (code, log) = rollout.agents.remove(0).end();
    assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
    rollout.await_leader();
}
