//! What the released programs stored opens whole.

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{boot, eventually, field, record, since};

use crate::upgrade::harness::Program::{Format1, Format2, Last, Present, Version02, Version03};
use crate::upgrade::harness::{LONG_TTL, MEMORY, Program, RECORD, Rollout, TTL};

/// A term of the year 2100: no clock leads to a larger one.
pub const FAR_AHEAD: u64 = 4_102_444_800_000;

/// Lets these programs lead one after the other. The last one still does. All terms are far ahead of the clock.
pub fn led_by(rollout: &mut Rollout, programs: &[Program]) {
    rollout.lead(programs[0]);
    rollout.end_all();
    if programs[0] == Format1 {
        rollout.redis(&["HSET", RECORD, "term", &FAR_AHEAD.to_string()]);
    } else {
        rollout.redis(&["HSET", MEMORY, ":floor", &FAR_AHEAD.to_string()]);
        rollout.redis(&["HDEL", MEMORY, "=orders"]);
    }
    for &program in programs {
        rollout.end_all();
        rollout.lead(program);
    }
    assert!(rollout.terms.last() > Some(&FAR_AHEAD), "{:?}", rollout.terms);
    assert_eq!(rollout.records_of_format_1(), if programs[0] == Format1 { 3 } else { 0 });
}

pub fn is_converted(rollout: &Rollout) {
    assert_eq!(rollout.records_of_format_1(), 0);
    let term = *rollout.terms.last().unwrap();
    for server in &rollout.voters.servers {
        // A voter that granted late may have a smaller term until the next renewal.
        eventually("the record has the term", || {
            record(server).map(|(_, term, is_released)| (term, is_released)) == Some((term, false))
        });
        eventually("the memory has a floor", || !field(server, ":floor").is_empty());
        assert!(field(server, ":highest").parse::<u64>().unwrap() >= term);
    }
}

fn opens_after_a_clean_end(programs: &[Program]) {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    led_by(&mut rollout, programs);
    rollout.end_all();
    rollout.lead(Present);
    is_converted(&rollout);
    rollout.end_all();
    // The way back. A program of format 1 has none.
    rollout.lead(if programs[0] == Format1 { Format2 } else { programs[0] });
    rollout.end_all();
}

fn opens_after_a_crash(programs: &[Program]) {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    led_by(&mut rollout, programs);
    let until = rollout.crash();
    // The records alone must keep the successor waiting.
    rollout.redis(&["DEL", "quorate:{orders}:lease"]);
    rollout.start(Present);
    rollout.await_successor(until);
    is_converted(&rollout);
    rollout.end_all();
}

#[test]
#[ignore = "needs a released program"]
fn what_1723ee8_released_opens() {
    opens_after_a_clean_end(&[Format1]);
}

#[test]
#[ignore = "needs a released program"]
fn what_1723ee8_held_when_it_was_killed_opens() {
    opens_after_a_crash(&[Format1]);
}

#[test]
#[ignore = "needs a released program"]
fn what_8712a15_released_opens() {
    opens_after_a_clean_end(&[Format2]);
}

#[test]
#[ignore = "needs a released program"]
fn what_8712a15_held_when_it_was_killed_opens() {
    opens_after_a_crash(&[Format2]);
}

#[test]
#[ignore = "needs a released program"]
fn what_8712a15_released_in_format_1_opens() {
    opens_after_a_clean_end(&[Format1, Format2]);
}

#[test]
#[ignore = "needs a released program"]
fn what_8712a15_held_in_format_1_when_it_was_killed_opens() {
    opens_after_a_crash(&[Format1, Format2]);
}

#[test]
#[ignore = "needs a released program"]
fn what_fff6d756_released_opens() {
    opens_after_a_clean_end(&[Version02]);
}

#[test]
#[ignore = "needs a released program"]
fn what_fff6d756_held_when_it_was_killed_opens() {
    opens_after_a_crash(&[Version02]);
}

#[test]
#[ignore = "needs a released program"]
fn what_00119d87_released_opens() {
    opens_after_a_clean_end(&[Version03]);
}

#[test]
#[ignore = "needs a released program"]
fn what_00119d87_held_when_it_was_killed_opens() {
    opens_after_a_crash(&[Version03]);
}

#[test]
#[ignore = "needs a released program"]
fn what_the_last_release_released_opens() {
    opens_after_a_clean_end(&[Last]);
}

#[test]
#[ignore = "needs a released program"]
fn what_the_last_release_held_when_it_was_killed_opens() {
    opens_after_a_crash(&[Last]);
}

/// The memory is new, but the record is not.
#[test]
#[ignore = "needs a released program"]
fn a_name_that_1723ee8_released_is_free_at_once() {
    let Some(mut rollout) = Rollout::new(LONG_TTL) else { return };
    rollout.lead(Format1);
    rollout.end_all();
    let job = ["exec", "--listen=127.0.0.1:0", "--acquire-timeout=5s", "--on-exit=exit", "--", "true"];
    let launched = boot();
    let (code, said) = rollout.command(Present, &job);
    assert_eq!(code, Some(0), "{said}");
    assert!(since(launched) < LONG_TTL, "{said}");
}

#[test]
#[ignore = "needs a released program"]
fn what_1723ee8_stored_opens_although_a_voter_has_restarted_since() {
    let Some(mut rollout) = Rollout::new(TTL) else { return };
    led_by(&mut rollout, &[Format1]);
    let until = rollout.crash();
    rollout.voters.servers[1].restart(RestartData::Saved).unwrap();
    rollout.start(Present);
    rollout.await_successor(until);
    is_converted(&rollout);
    rollout.end_all();
}
