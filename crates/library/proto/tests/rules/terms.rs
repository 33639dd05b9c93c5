//! Terms stay near the clock, so that they grow over a reset.

use std::time::Duration;

use quorate_proto::{Bug, Cooldown, GrantTerm, Mutation, Term, observer_wait};

use super::assert_only_without_bug;
use super::lab::{Link, ONE_WAY_DELAY, Simulator, TTL};
use super::names::grant;

const SHORT: Duration = Duration::from_secs(1);

/// Takes and releases the name again and again. Returns the last term.
fn lock_quickly(sim: &mut Simulator, times: usize) -> Term {
    for _ in 0..times {
        sim.start_lock(0, SHORT);
        while !sim.leads(0) {
            sim.advance(ONE_WAY_DELAY);
        }
        sim.resign(0, Cooldown::Indefinite);
    }
    *sim.terms(0).last().unwrap()
}

/// The term of a new process after the only voter has lost its data.
fn term_after_a_restart(sim: &mut Simulator) -> Term {
    sim.crash(0);
    sim.restart_empty(0);
    sim.try_lock(1, SHORT, 2 * SHORT).unwrap()
}

#[test]
fn thousands_of_locks_a_second_do_not_take_terms_ahead_of_the_clock() {
    assert_only_without_bug(Bug::NoPauseAhead, |planted| {
        let mut sim = Simulator::new(1, 2, planted);
        lock_quickly(&mut sim, 10_000) < term_after_a_restart(&mut sim)
    });
}

#[test]
fn after_a_reset_the_clock_passes_terms_that_were_a_little_ahead() {
    assert_only_without_bug(Bug::TermWithoutClock, |planted| {
        let mut sim = Simulator::new(1, 2, planted);
        sim.try_lock(0, TTL, 2 * TTL).unwrap();
        let shown = sim.observe(0);
        let ahead = shown.time_us / 1000 + 400;
        sim.send_directly(0, grant(1, shown.seen, GrantTerm::Adopt(ahead)));
        ahead < term_after_a_restart(&mut sim)
    });
}

#[test]
fn a_term_that_is_far_ahead_blocks_no_lock() {
    let mut sim = Simulator::new(3, 2, Mutation::none());
    sim.participants[0].wall_ahead = Duration::from_hours(1);
    let ahead = sim.try_lock(0, TTL, 2 * TTL).unwrap();
    assert!(sim.try_lock(1, TTL, Duration::from_millis(4)) > Some(ahead));
}

/// The fast clock's lock reaches voters 0 and 1. Then voter 0 loses its data while voter 1 does not answer.
#[test]
fn a_lock_of_a_host_whose_clock_is_ahead_does_not_take_terms_ahead() {
    assert_only_without_bug(Bug::SuggestionNotCut, |planted| {
        let mut sim = Simulator::new(3, 2, planted);
        sim.try_lock(0, TTL, 2 * TTL).unwrap();
        sim.participants[1].wall_ahead = Duration::from_hours(1);
        sim.set_links(1, [2], Link::Cut);
        let before = sim.try_lock(1, TTL, TTL).unwrap();
        sim.set_links_for_all([1], Link::Cut);
        sim.restart_empty(0);
        sim.try_lock(0, TTL, 3 * observer_wait(TTL)).unwrap() > before
    });
}

#[test]
fn nor_do_thousands_of_its_locks_a_second() {
    assert_only_without_bug(Bug::NoPauseAhead, |planted| {
        let mut sim = Simulator::new(1, 2, planted);
        sim.try_lock(1, SHORT, 2 * SHORT).unwrap();
        sim.participants[0].wall_ahead = Duration::from_hours(1);
        lock_quickly(&mut sim, 10_000) < term_after_a_restart(&mut sim)
    });
}
