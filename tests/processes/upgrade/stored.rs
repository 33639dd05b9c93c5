//! This version reads the records that the last release has stored.

use quorate_testkit::candidate::{eventually, memory_field, record};

use crate::upgrade::harness::Program::{Current, Last};
use crate::upgrade::harness::{MEMORY_KEY, Rollout, TTL};

/// A term of the year 2100: no clock leads to a larger one.
pub const FAR_FUTURE_TERM: u64 = 4_102_444_800_000;

/// Lets the last release lead, in a term that is far ahead of the clock.
pub fn lead_in_far_future_term(rollout: &mut Rollout) {
    rollout.lead(Last);
    rollout.end_all();
    rollout.redis(&["HSET", MEMORY_KEY, ":floor", &FAR_FUTURE_TERM.to_string()]);
    rollout.redis(&["HDEL", MEMORY_KEY, "=orders"]);
    rollout.lead(Last);
    assert!(rollout.terms.last() > Some(&FAR_FUTURE_TERM), "{:?}", rollout.terms);
}

pub fn assert_converted(rollout: &Rollout) {
    assert_eq!(rollout.records_of_format_1(), 0);
    let term = *rollout.terms.last().unwrap();
    for server in &rollout.voters.servers {
        // A voter that granted late may have a smaller term until the next renewal.
        eventually("the record has the term", || {
            record(server).map(|(_, term, is_released)| (term, is_released)) == Some((term, false))
        });
        eventually("the memory has a floor", || !memory_field(server, ":floor").is_empty());
        assert!(memory_field(server, ":highest").parse::<u64>().unwrap() >= term);
    }
}

#[test]
#[ignore = "tier 2"]
fn upgrades_from_last_release_after_clean_exit() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    lead_in_far_future_term(&mut rollout);
    rollout.end_all();
    rollout.lead(Current);
    assert_converted(&rollout);
    rollout.end_all();
    // The way back.
    rollout.lead(Last);
    rollout.end_all();
}

#[test]
#[ignore = "tier 2"]
fn upgrades_from_last_release_after_crash() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    lead_in_far_future_term(&mut rollout);
    let until = rollout.crash();
    // The records alone must keep the successor waiting.
    rollout.redis(&["DEL", "quorate:{orders}:lease"]);
    rollout.start(Current);
    rollout.await_successor(until);
    assert_converted(&rollout);
    rollout.end_all();
}
