//! The rules of protocol.md §4 in virtual time, each with the planted bug that its test catches.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test may end by a panic")]
#![expect(clippy::unchecked_time_subtraction, reason = "an overflow fails the test")]

use quorate_proto::{Bug, Mutation};

/// The mutation that a test asks for; if it asks for no bug, the one that `make mutants` plants in all tests
/// to see which of them fail.
fn planted(requested: Mutation) -> Mutation {
    requested.or_bug_named(std::env::var("QUORATE_PLANTED").ok().as_deref())
}

/// Asserts that something happens if the rule is left out, and only then.
#[track_caller]
fn assert_only_with_bug(bug: Bug, happens: impl Fn(Mutation) -> bool) {
    assert!(!happens(Mutation::none()));
    assert!(happens(Mutation::bug(bug)), "it does not depend on the rule");
}

/// Asserts that something holds unless the rule is left out.
#[track_caller]
fn assert_only_without_bug(bug: Bug, holds: impl Fn(Mutation) -> bool) {
    assert_only_with_bug(bug, |planted| !holds(planted));
}

mod changing_voters;
mod clocks;
mod crash_release;
mod crossed_addresses;
mod decisions;
mod deferring;
mod discovery;
mod electing;
mod ending;
mod invariants;
mod leading;
mod leases;
mod marks;
mod messages;
mod mismatched_voter;
mod names;
mod notifications;
mod outcomes;
mod promises;
mod quorum_first;
mod readmission;
mod record_cleanup;
mod recovery;
mod rejoining;
mod remembered_list;
mod resetting;
mod retries;
mod shared_wait_time;
mod short_tries;
mod simulator;
mod starting;
mod supersession;
mod terms;
mod trust;
mod two_lists;
mod unused_servers;
mod voter;
mod voter_change_rollout;
mod watching;
mod witnesses;
