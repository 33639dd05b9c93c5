//! Terms stay near the clock, so that they grow over a reset.

use std::time::Duration;

use quorate_proto::{Bug, Cooldown, GrantTerm, Mutation, Term, observer_wait};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::names::grant;
use super::only_without;

const SHORT: Duration = Duration::from_secs(1);

/// Takes and releases the name again and again. Returns the last term.
fn lock_quickly(lab: &mut Lab, times: usize) -> Term {
    for _ in 0..times {
        lab.start_lock(0, SHORT);
        while !lab.leads(0) {
            lab.pass(ONE_WAY);
        }
        lab.resign(0, Cooldown::ForGood);
    }
    *lab.terms(0).last().unwrap()
}

/// The term of a new process after the only voter has lost its data.
fn term_after_a_restart(lab: &mut Lab) -> Term {
    lab.crash(0);
    lab.restart_empty(0);
    lab.try_lock(1, SHORT, 2 * SHORT).unwrap()
}

#[test]
fn thousands_of_locks_a_second_do_not_take_terms_ahead_of_the_clock() {
    only_without(Bug::NoPauseAhead, |planted| {
        let mut lab = Lab::new(1, 2, planted);
        lock_quickly(&mut lab, 10_000) < term_after_a_restart(&mut lab)
    });
}

#[test]
fn after_a_reset_the_clock_passes_terms_that_were_a_little_ahead() {
    only_without(Bug::TermWithoutClock, |planted| {
        let mut lab = Lab::new(1, 2, planted);
        lab.try_lock(0, TTL, 2 * TTL).unwrap();
        let shown = lab.observe(0);
        let ahead = shown.time_us / 1000 + 400;
        lab.ask_directly(0, grant(1, shown.seen, GrantTerm::Adopt(ahead)));
        ahead < term_after_a_restart(&mut lab)
    });
}

#[test]
fn a_term_that_is_far_ahead_blocks_no_lock() {
    let mut lab = Lab::new(3, 2, Mutation::none());
    lab.participants[0].wall_ahead = Duration::from_hours(1);
    let ahead = lab.try_lock(0, TTL, 2 * TTL).unwrap();
    assert!(lab.try_lock(1, TTL, Duration::from_millis(4)) > Some(ahead));
}

/// The fast clock's lock reaches voters 0 and 1. Then voter 0 loses its data while voter 1 does not answer.
#[test]
fn a_lock_of_a_host_whose_clock_is_ahead_does_not_take_terms_ahead() {
    only_without(Bug::SuggestionNotCut, |planted| {
        let mut lab = Lab::new(3, 2, planted);
        lab.try_lock(0, TTL, 2 * TTL).unwrap();
        lab.participants[1].wall_ahead = Duration::from_hours(1);
        lab.cut(1, [2], Link::Cut);
        let before = lab.try_lock(1, TTL, TTL).unwrap();
        lab.cut_for_all([1], Link::Cut);
        lab.restart_empty(0);
        lab.try_lock(0, TTL, 3 * observer_wait(TTL)).unwrap() > before
    });
}

#[test]
fn nor_do_thousands_of_its_locks_a_second() {
    only_without(Bug::NoPauseAhead, |planted| {
        let mut lab = Lab::new(1, 2, planted);
        lab.try_lock(1, SHORT, 2 * SHORT).unwrap();
        lab.participants[0].wall_ahead = Duration::from_hours(1);
        lock_quickly(&mut lab, 10_000) < term_after_a_restart(&mut lab)
    });
}
