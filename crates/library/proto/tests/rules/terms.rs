//! Terms stay near the clock, so that they grow over a reset.

use std::time::Duration;

use quorate_proto::{Bug, Cooldown, GrantTerm, Mutation, Term, observer_wait};

use super::assert_only_without_bug;
use super::names::grant;
use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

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
fn rapid_locking_keeps_terms_increasing_across_data_loss() {
    assert_only_without_bug(Bug::NoPauseAhead, |planted| {
        let mut sim = Simulator::new(1, 2, planted);
        lock_quickly(&mut sim, 10_000) < term_after_a_restart(&mut sim)
    });
}

#[test]
fn term_after_reset_exceeds_term_slightly_ahead_of_clock() {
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
fn term_far_ahead_of_clock_does_not_block_lock() {
    let mut sim = Simulator::new(3, 2, Mutation::none());
    sim.participants[0].wall_ahead = Duration::from_hours(1);
    let ahead = sim.try_lock(0, TTL, 2 * TTL).unwrap();
    assert!(sim.try_lock(1, TTL, Duration::from_millis(4)) > Some(ahead));
}

/// The fast clock's lock reaches voters 0 and 1. Then voter 0 loses its data while voter 1 does not answer.
#[test]
fn fast_host_clock_does_not_inflate_terms() {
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
fn rapid_locking_with_fast_clock_does_not_inflate_terms() {
    assert_only_without_bug(Bug::NoPauseAhead, |planted| {
        let mut sim = Simulator::new(1, 2, planted);
        sim.try_lock(1, SHORT, 2 * SHORT).unwrap();
        sim.participants[0].wall_ahead = Duration::from_hours(1);
        lock_quickly(&mut sim, 10_000) < term_after_a_restart(&mut sim)
    });
}
