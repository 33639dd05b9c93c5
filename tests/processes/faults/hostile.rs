//! Hostile input: configurations, voters' responses, and HTTP requests. Nothing panics, grows without bound
//! or waits for ever, and leadership is not affected.

mod configuration;
mod http;
mod voters;

use quorate_testkit::candidate::Agent;

/// More than a candidate ever needs: it takes 6 to 12 MB.
const MAX_MEMORY_KB: u64 = 64 * 1024;

fn peak_memory_kb(agent: &Agent) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", agent.pid())).unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    peak.trim().trim_end_matches(" kB").parse().unwrap()
}

fn assert_unharmed(agent: &Agent, term: Option<u64>) {
    assert_eq!(agent.term(), term, "it does not lead as before:\n{}", agent.log());
    assert!(!agent.log().contains("panicked"), "{}", agent.log());
    let peak = peak_memory_kb(agent);
    assert!(peak < MAX_MEMORY_KB, "{peak} kB");
}
