//! What other tests rely on in the test kit. Each case is a race, so it is repeated.

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Launch, UNREACHABLE_VOTERS, Voters, boot_time, count, since};
use quorate_testkit::{TEST_TIMEOUT, TTL};

const ROUNDS: usize = 20;

#[test]
#[ignore = "tier 2"]
fn captured_log_does_not_lag_observed_state() {
    let voters = Voters::warmed_up(3, TTL);
    for _ in 0..ROUNDS {
        let agent = Launch::new("one", voters.urls(), TTL).start();
        let begun = boot_time();
        // The pauses of `eventually` would give the line time to arrive.
        while !agent.leads() {
            assert!(since(begun) < 2 * TEST_TIMEOUT, "it never leads");
        }
        assert_eq!(count(&agent.log(), "elected"), 1);
        agent.terminate();
    }
}

#[test]
fn sigstop_helper_waits_for_all_threads() {
    let agent = Launch::new("one", UNREACHABLE_VOTERS, TTL).start();
    for _ in 0..ROUNDS {
        agent.signal(Signal::SIGSTOP);
        for task in std::fs::read_dir(format!("/proc/{}/task", agent.pid())).unwrap() {
            let status = std::fs::read_to_string(task.unwrap().path().join("status")).unwrap();
            assert!(status.contains("T (stopped)"), "{status}");
        }
        agent.signal(Signal::SIGCONT);
    }
}
